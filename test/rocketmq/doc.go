// Package rocketmq tests a broker with the unmodified rocketmq-client-go: producers, and consumers of each kind.
//
// The client has data races of its own, for example in its response futures, so these tests run without the race
// detector.
package rocketmq
