// Package txn is the Kafka transaction coordinator. A producer with a transactional id writes to many queues and
// commits group offsets atomically.
//
// The package owns the producer id and epoch of each transactional id, which fence earlier producers; the queues and
// groups in each transaction; and its outcome. The records belong to the queues (rocketcore) and the pending offsets to
// the groups ([group]); each receives the outcome as a marker, a [TransactionEnd].
//
// A [Machine] is the state machine: every call takes the current time and returns effects. It has no goroutine, clock
// or file. The rules follow Kafka's TransactionCoordinator: KIP-98, KIP-360 (producer recovery after an error) and both
// versions of KIP-890 (an epoch bump per transaction).
//
// A [Host] runs the machine with a clock, a [Storage] (the shard) and goroutines. State changes immediately, but
// responses wait until it is durable. A transaction ends in two phases. First the decision is stored, which makes it
// final. Then markers are sent to every queue and group, with retries until all have them, and the transaction is
// complete. After a crash, the next coordinator resumes from the stored state.
package txn
