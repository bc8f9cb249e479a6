// Package mirror tests mirrors between two whole duolog nodes through the HTTP API, in virtual time. test/sim adds
// crashes, and test/lab/migration uses Apache Kafka and Apache RocketMQ as sources.
package mirror
