// Package grouplog presents a shard's group state as records of Kafka's __consumer_offsets topic, for monitoring tools
// that read it.
//
//	log := grouplog.New(store.Records(), store.Offsets(), topicName)
//	records := log.Read(from, maxBytes)
//
// The records are not stored: they are generated on read from committed offsets and group records. The topic behaves
// like a compacted one. Every change in the shard's recent history appears, with deletions as tombstones; for older
// changes only the latest per key does. docs/decisions/offsets-topic.md explains how its offsets stay valid.
package grouplog
