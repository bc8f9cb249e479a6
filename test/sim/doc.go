// Package sim runs whole nodes in one process, on virtual time, while a seed decides what befalls them. A node is what the binary
// runs (package broker): the metadata quorum, replicated shards, both fronts. Its disk forgets and fails (internal/vfs), its network is
// the one of this package, its clock is the bubble's (testing/synctest) and may be wrong.
//
//	make sim SEEDS=2000          many seeds
//	make sim-seed SEED=17        one of them again, with everything that happened
//
// # What a simulation does
//
// A [World] starts the nodes, has clients write and read through both protocols, and does harm to both until its time is over. Meanwhile
// an operator lets further machines join, drains and removes one, cancels drains, reassigns shards, and changes who votes in the
// metadata quorum. Simulations with an even seed have three racks. Then all faults end,
// every node must serve again, and an audit reads all queues. Clients log what they did; package history judges it.
//
// # What is checked
//
//  1. An acknowledged record is where the cluster said that it is: the rules lost and changed of package history, for idempotent and
//     plain producers of Kafka and for RocketMQ's.
//  2. Offsets are dense, and no two records have the same: dense and stale. Replicas agree: each node compares the hashes of its shards'
//     states with the leaders' every few entries, and a node that ends by itself is a violation.
//  3. An idempotent producer's record is there once, and its repetitions are told the same offset: repeated, order and producer.send.
//     A plain producer's is there no more often than it was sent.
//  4. Committed offsets do not go back, and no group gets past what it has not got: committed and skipped, for a group without members, for one
//     whose members come and go, and for one of RocketMQ's. A group's generations rise, and who is of an old one commits nothing:
//     member.join and consumer.visit.
//  5. A delayed message comes once, not before its time, and not at all when it was recalled: repeated, early, lost and withdrawn.
//  6. A half message is seen exactly if it was committed: lost, repeated and withdrawn.
//  7. A message that a group sends back comes again, once for each failure, and then is one dead letter: retrier, whose copies are
//     records that are there once.
//  8. Who reads a compacted topic to its end has the newest update of each key, whichever replica leads, and hears of deletions for as long
//     as they are to stay; no update changes its offset: table.
//  9. A cluster that was restored from copies of its disks, made one after another, is whole: World.restore.
//  10. Transactions: readers of committed records and RocketMQ's consumers are shown all of what was committed, once, and nothing else; nobody who was
//     past the end of a transaction had seen a part of it. Who was fenced writes nothing more and ends nothing. When the faults are over, no transaction
//     stays open, and offsets that were committed in transactions are those of the records that are there: ledger.
//  11. A partition of a group of the consumer protocol (KIP-848) has one member at a time, as the members see it, and each has one when the
//     faults are over: division.
//  12. Leases, in a group that pops and shares: an acknowledged record is not delivered again, nor one that another consumer has. One whose lease has
//     lapsed is, with its attempts counted, until it is one dead letter: tasks.
//  13. Left to itself, the cluster ends fully replicated, rack-safe and balanced: World.converges.
//
// For most there is a test that takes away what it rests on, and wants the simulation to fail.
//
// # What repeats
//
// Everything that this package decides follows from the seed. What Go's runtime decides at random (which ready case a select takes, where
// a map begins) does not, so that a seed gives the same kind of history, but not the same one. ./exact compiles a runtime that has
// these choices follow from the seed as well; then a seed replays bit for bit. That is how `make sim` runs.
package sim
