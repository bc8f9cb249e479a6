// Package node runs the duolog binary as a process for tests, the demo and benchmarks. It starts a node on free ports
// of 127.0.0.1, waits until it is ready, kills it, restarts it on the same ports, and reads its resource usage from
// /proc.
//
//	func TestMain(m *testing.M) { node.Main(m) }
//	…
//	n, err := node.Start(ctx, node.Options{DataDir: dir})
//	… n.Kafka, n.NameServer …
//	n.Kill()
//	n, err = node.Start(ctx, n.Again())
//	err = n.Stop()
//
// It depends only on the startup output of `duolog start`.
package node
