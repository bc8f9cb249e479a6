// Package message defines the engine's basic types and storage formats: topics and queues, offsets and positions,
// record batches and their records, and the additional attributes of RocketMQ messages.
//
// Both protocols share one storage format: the Kafka record batch, version 2. A Kafka batch is stored unchanged. A
// RocketMQ message becomes a batch of one record (ToRecord, Build), and its fields without a Kafka counterpart are
// stored next to the batch as Attributes. FromRecord converts any record to a RocketMQ message. Both conversions are
// lossless; docs/format/batch.md has the rules.
//
// A batch from a client is validated before any other use:
//
//	b, err := message.CheckBatch(raw, message.Limits{})   // length, magic, CRC, counts
//	err = b.CheckProduced()                               // fields that only a broker may set
//	_, err = b.CheckRecords(message.RecordRules{Now: now}) // decompresses and checks each record
//
// A reader that needs records rather than bytes iterates over the batch:
//
//	it, err := b.Iterate(message.Limits{})
//	defer it.Close()
//	for it.Next() {
//		use(it.Record())    // valid until the next call of Next
//	}
//	err = it.Err()
//
// Malformed input never causes a panic or an allocation beyond the Limits. The package has no state except pools of
// decompressors, no topic configuration, and no I/O. Names such as %RETRY% belong to the RocketMQ front, error codes to
// the fronts, and the index and log to the engine.
package message
