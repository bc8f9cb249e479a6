// Package filtering measures the cost of filters: the broker's CPU time per message that a consumer's pulls scan.
// Apache RocketMQ and duolog receive the same messages and pulls in alternating runs. The results are in
// docs/benchmark-details.md.
package filtering
