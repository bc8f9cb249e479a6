// Package suites runs the integration tests of Kafka client libraries against duolog clusters: franz-go and sarama at
// the versions in test/go.mod, and librdkafka at the version that package clients builds.
//
//	go run ./test/lab suites -binary bin/duolog                          # all; `make client-suites`
//	go run ./test/lab suites -only sarama -run '^TestFuncConsumerGroup'  # a subset
//	go run ./test/lab suites -only librdkafka -run 0103 -peer kafka      # against Apache Kafka
//
// The Go tests are compiled from a copy of their module, with only port numbers replaced. sarama's tests drop
// connections and stop brokers, so they get the toxiproxy that they expect and a stub `docker` command that emulates
// `docker compose`. A subset of librdkafka's tests runs once for each consumer group protocol. suites.go defines how
// each suite runs, which tests fail or are skipped, and why; README.md shows that list. Unlisted tests must pass, and
// listed tests must not.
package suites
