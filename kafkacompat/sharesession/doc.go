// Package sharesession implements share sessions (KIP-932). A session holds the partitions that a share group member
// fetches, so that requests list only changes, and the epoch of the member's next request.
//
// A session belongs to one member on one node, and to the connection that opened it:
//
//	partitions, err := sessions.Fetch(&sharesession.Request{Key: key, Epoch: 0, Add: partitions, …})
//
// Sessions do not track records: leases are state of the partition's shard.
package sharesession
