// Package differential sends the same Kafka requests to a node of ours and to Apache Kafka, in every version that both
// advertise, with good and bad contents, and compares the answers field by field: error codes, defaults, what is null, what
// is there at all, and whether the connection is closed instead.
//
//	findings, err := differential.Compare(ctx, kafka, ours)
//	for _, f := range findings { … f.Known … }
//
// probes*.go list the requests, apart.go what differs between any two clusters (ids, ports, times), and known.go each
// difference that is left, with its reason. README.md shows that list; a difference that is not in it, and an
// entry that no longer differs, are failures. `make conformance-peers` runs it.
//
// It compares one answer to one request. What a sequence of requests does to a client is package conformance's matter.
package differential
