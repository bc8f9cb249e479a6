// Package nullbroker is the least that a benchmark's client takes for a broker. It reads what producers send, counts it and drops it. It answers
// consumers with the same bytes again and again. It has no disk and checks nothing.
//
// What a client reaches against it is the limit of that client and that machine: a broker that keeps messages has more to do.
package nullbroker
