// Package peers connects a node to the other nodes of its cluster. On top of the connections of protocol/peer, it finds
// the nodes' addresses, discovers or joins a cluster, compares the security settings of joining nodes, and carries the
// messages, snapshots and repair requests of all logs.
package peers
