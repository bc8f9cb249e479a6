// Package sim is a deterministic simulation that runs whole nodes in one process, on virtual time, with faults chosen
// by a seed. Each node runs the production code (package broker): the metadata quorum, replicated shards and all
// fronts. Its disk loses data and fails (internal/vfs), its network is simulated by this package, and its clock is
// virtual (testing/synctest) and may be skewed.
//
//	make sim SEEDS=2000          run many seeds
//	make sim SEED=17             replay one seed and print all events
//
// # Phases
//
// A [World] starts the nodes, runs clients that produce and consume through both protocols, and injects faults into
// both until the fault phase ends. Meanwhile an operator adds machines, drains and removes one, cancels drains,
// reassigns shards, moves coordinator slots and single partitions, and changes the voters of the metadata quorum. Nodes
// also crash between the steps of both kinds of move. Simulations with an even seed have three racks. Then all faults
// end, every node must serve again, and an audit reads all queues. Clients record their operations, and package history
// checks them.
//
// # Invariants
//
//   - An acknowledged record is at the offset that the cluster reported: rules lost and changed of package history, for
//     idempotent and plain Kafka producers and for RocketMQ producers.
//   - Offsets are contiguous and unique: rules dense and stale. Replicas agree: each node compares its shards' state
//     hashes with the leaders' every few entries, and a node that exits by itself is a violation.
//   - An idempotent producer's record is stored once, and its retries get the same offset: rules repeated and order,
//     and producer.send. A plain producer's record is stored at most as often as it was sent.
//   - Committed offsets never decrease, and no group skips records: rules committed and skipped, for a group without
//     members, a group with changing members, and a RocketMQ group. A group's generations increase, and a member of a
//     stale generation cannot commit: member.join and consumer.visit.
//   - A delayed message is delivered once, not early, and not at all if it was recalled: rules repeated, early, lost
//     and withdrawn.
//   - A half message is visible if and only if it was committed: rules lost, repeated and withdrawn.
//   - A message that a group sends back is redelivered once per failure, and then becomes one dead letter: retrier,
//     whose copies must each be stored once.
//   - A reader that reaches the end of a compacted topic has the newest update of each key, whichever replica leads,
//     and sees tombstones for as long as they must be retained. No update changes its offset: table.
//   - A cluster restored from disk copies made one after another is consistent: World.restore.
//   - Transactions: read_committed readers and RocketMQ consumers see every committed record exactly once, and nothing
//     else. A reader past the end of a transaction has not seen only part of it. A fenced producer can neither write
//     nor end a transaction. After the faults, no transaction stays open, and offsets committed in transactions match
//     the stored records: ledger.
//   - In a group of the consumer protocol (KIP-848), a partition has at most one owner at a time, as seen by the
//     members, and exactly one after the faults: ownership.
//   - Leases, in a group with POP and share consumers: neither an acknowledged record nor one leased to another
//     consumer is redelivered. A record whose lease has expired is redelivered with an increased delivery count, until
//     it becomes one dead letter: tasks.
//   - MQTT: no session and no acknowledged message is lost, and a QoS 2 message is stored and delivered exactly once:
//     clients.runMQTT.
//   - Mirrors, in simulations of their own that are not replayed bit for bit: after a promotion or failover, every
//     committed record and the group's offset equal those of the source, and a late message is stored once: migrate.
//   - Without intervention, the cluster ends fully replicated, rack-safe and balanced: World.converges.
//   - Half failures, in simulations of their own: 15 seconds after a disk hangs or slows down, or a link breaks, every
//     partition and coordinator and metadata changes work, through any node. Leadership does not flap, and only the
//     affected nodes report a problem: World.injectHalfFailure.
//
// For most invariants, a test injects a bug that breaks it and expects the simulation to fail.
//
// # Determinism
//
// Every decision of this package follows from the seed. The random choices of the Go runtime (which ready case a select
// takes, map iteration order) do not, so a seed gives the same kind of history, but not an identical one. ./exact
// builds a runtime in which these choices follow from the seed too, so that a seed replays bit for bit. `make sim` runs
// that way.
package sim
