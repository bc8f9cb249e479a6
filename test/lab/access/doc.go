// Package access tries every way into a secured broker with unmodified clients: each listener and mechanism, with right, wrong, expired and missing
// credentials, writing to a topic that is allowed, one that is denied and one that is unknown.
//
//	go run ./test/lab access                    # a node of ours must answer as the originals did
//	go run ./test/lab access -peer kafka        # writes Apache Kafka's answers to originals.txt
//	go run ./test/lab access -peer rocketmq     # and those of Apache RocketMQ and its proxy
//
// An expired password is one that has been replaced. Where a node of ours answers otherwise on purpose, table.go says why.
package access
