// Package filtering measures what filters cost a broker: the CPU time of its process for each message that a consumer's pulls pass over. Apache
// RocketMQ and a node of ours get the same messages and the same pulls, in turns. docs/filtering.md has the figures.
package filtering
