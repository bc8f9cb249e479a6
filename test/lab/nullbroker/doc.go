// Package nullbroker is the least that a benchmark's client takes for a broker. It reads what producers send, counts it and drops it. It answers
// consumers with the same bytes again and again. It has no disk and checks nothing.
//
// What a client reaches against it is the limit of that client and that machine: a broker that keeps messages has more to do.
//
// With a Log it is the bare broker: it writes what it is sent to a file, syncs that if it is told to, and gives consumers those very bytes. It still
// checks nothing, converts nothing and replicates nothing. It stands for the bare loop of a broker's writes and syncs, under the same client.
package nullbroker
