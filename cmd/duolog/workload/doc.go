// Package workload generates load on a broker over either protocol and measures it from the client side. The broker can
// be duolog, Apache Kafka or Apache RocketMQ. `duolog bench` is its command line, and the comparison benchmarks run the
// same code against all three.
//
//	result, err := workload.Produce(ctx, workload.Options{Protocol: workload.Kafka, Topic: "bench", ...}, nil)
//
// At a fixed rate, a record's latency is measured from its scheduled send time, not from the actual one. This avoids
// coordinated omission: a stall counts against every record that should have been sent during it.
//
// The Kafka side uses franz-go. The RocketMQ side uses protocol/remoting/client, with any number of concurrent requests
// on one connection. The package starts no broker and stores no results.
package workload
