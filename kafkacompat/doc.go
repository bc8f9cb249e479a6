// Package kafkacompat implements Kafka's semantics on the storage engine. It translates requests into engine operations
// and proposals to the metadata quorum, and their results into Kafka responses.
//
// It owns the API table (apis.go), from which ApiVersions responses and docs/compatibility.md are derived; the mapping
// from errors to Kafka error codes (errors.go); and one file per API, which starts with the supported versions and what
// each changed. It reaches the surrounding node through the [Node] interface, which package broker implements.
//
// A [Front] keeps no topic state: it reads the metadata image on every request, so it needs no change notifications.
// Its only background work, from New to Close, is to coordinate the groups and transactions of the shards that this
// node leads (packages group and txn).
//
//	front, err := kafkacompat.New(node, kafkacompat.Options{Logger: log})
//	defer front.Close()
//	listener, err := wire.Listen("127.0.0.1:9092", wire.Options{Name: "PLAINTEXT", Speaks: wire.Kafka})
//	go listener.Serve(front.Serve)
//
// It does not decode bytes (protocol/kafka), store data (rocketcore), place partitions, or validate names and configs
// (kraft/controller). Unsupported APIs are not advertised.
package kafkacompat
