// Package stalls measures how long planned operations delay third-party Java clients with their default settings.
//
// Three nodes serve producers and consumers of every kind. Each producer sends two messages a second. A message's wait
// runs from the start of its first send until it is acknowledged, for the producer, and until it is first received, for
// each consumer. A check fails if a message is lost, overtaken, or waits longer than the limit.
//
//	go run ./test/lab rolling-restart -binary bin/duolog
//	go run ./test/lab partition-moves -binary bin/duolog
package stalls
