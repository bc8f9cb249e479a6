// Package fetchsession implements incremental fetch sessions (KIP-227). A session remembers a consumer's partitions, so
// that requests and responses carry only changes. The package has no access to logs, clocks or sockets, and identifies
// partitions by the names or ids that clients use.
//
// A session starts with a full fetch, whose response carries the session id. Later fetches list only partitions that
// are added, removed or moved to another offset. Each fetch has the next epoch of the session; any other epoch means
// that the client has missed a response and must start a new session.
//
//	s, epoch, full, err := cache.Open(now, request) // s is nil for a sessionless fetch
//	for m := range s.Members() { read(m) }          // in read order
//	b := s.BeginResponse(epoch, full)               // before the response is written
//	for ... { if b.Include(m, state) { write(m) } }
//	b.End()
//
// The number of sessions and of their partitions is limited. A new session evicts one that has been idle for two
// minutes, or a smaller one that is at least that old. If there is none, the client gets no session
// (FetchSessionCache).
package fetchsession
