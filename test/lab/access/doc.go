// Package access tests authentication and authorization with unmodified clients. It covers each listener and mechanism
// with valid, wrong, expired and missing credentials, writing to an allowed, a denied and an unknown topic.
//
//	go run ./test/lab access                    # compares duolog with the recorded Apache results
//	go run ./test/lab access -peer kafka        # records Apache Kafka's results in originals.txt
//	go run ./test/lab access -peer rocketmq     # records those of Apache RocketMQ and its proxy
//
// An expired password is one that has been replaced. table.go explains the intentional differences.
package access
