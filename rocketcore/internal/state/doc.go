// Package state is a shard's replicated state machine: its state, and the commands that change it. It is deterministic:
// the same log entries give the same state and results on every replica, and it reads no clock, file or setting.
//
// Each command has its own file, which defines its encoding, the batches it stores, its effect on the state, and its
// description for inspectors. command.go lists all commands. The state consists of tables (table.go), each with a file
// that defines its rows and their checkpoint encoding.
//
//	proposal := state.Propose(&state.Trim{Starts: starts})   // for the log
//
//	results := make([]any, len(entry.Commands))
//	effects := s.Apply(entry, results)                       // the only way to change a State
//	q := s.Queues.Get(key)
//
//	for b := range state.Batches(entry) { … }                // the batches that an entry stored or delivered
//
//	s.Freeze(); s.Write(lock, emit); s.Release(true)         // a checkpoint, concurrent with Apply
//
// One goroutine applies entries to a State; others may read it between entries. The owner provides the lock.
package state
