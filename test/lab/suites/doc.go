// Package suites runs the integration tests that the authors of Kafka clients wrote for themselves against clusters of ours: those of
// franz-go and sarama, of the versions that test/go.mod names, and librdkafka's, of the version that package clients builds.
//
//	go run ./test/lab suites -binary bin/duolog                          # all; `make client-suites`
//	go run ./test/lab suites -only sarama -run '^TestFuncConsumerGroup'  # some
//	go run ./test/lab suites -only librdkafka -run 0103 -peer kafka      # what Apache Kafka makes of them
//
// Go's tests are compiled from a copy of their module, in which port numbers are replaced, and are run as they are. sarama's cut
// connections and stop brokers: toxiproxy, which they expect, stands between, and a command `docker` of ours does what they ask of
// `docker compose`. Of librdkafka's tests some numbers are run, once for each protocol of consumer groups. suites.go says for each suite
// how it is run, which of its tests fail or skip themselves, and why; README.md shows that. What is not listed there must pass,
// and what is listed must not.
package suites
