// Package shards runs a node's shard replicas.
//
// A [Set] keeps them in sync with the metadata image: it opens the replicas that the image assigns to this node, opens
// and deletes their queues, and deletes those that have moved away. It reopens, repairs or recreates a replica that
// fails, and reports the shards that accept no writes.
//
// While a replica leads, it reports itself and its in-sync followers to the metadata quorum, changes the shard's
// membership, and transfers leadership when another replica should lead.
package shards
