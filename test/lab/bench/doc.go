// Package bench measures nodes, the real binary, on this machine: all of it in one run, so that ratios mean something where the
// digits don't. One generator makes every load, `duolog bench`.
//
// Run measures one binary, or two in turns; docs/benchmark-details.md is written by hand from it. Versus measures Apache Kafka and Apache
// RocketMQ beside us, in turns, with and without fsync. Each of its parts (parts.go) writes a section of docs/benchmark-details.md.
package bench
