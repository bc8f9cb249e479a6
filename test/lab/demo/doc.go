// Package demo demonstrates that clients of both protocols share one log. It starts the duolog binary on free ports in
// a temporary directory and runs unmodified clients against it:
//
//   - sarama (lz4) and franz-go (zstd) write records with keys, tags and headers to four partitions;
//   - two groups of rocketmq-client-go push consumers read them, one filtering on the tag "paid";
//   - a rocketmq-client-go producer writes messages, and franz-go reads them.
//
// The demo succeeds only if every record arrives unchanged and exactly once. `duolog demo` shows the same without
// third-party clients, which the binary does not include.
package demo
