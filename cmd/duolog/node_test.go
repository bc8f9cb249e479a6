package main

import "testing"

// TestDrainWithoutPartitions checks that a single node cannot be drained even without topics, because it still leads a
// shard.
func TestDrainWithoutPartitions(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	cliRunner{t, n.addresses["PLAINTEXT"]}.fails(1, "no other node can take the replicas", "node", "drain", "1")
}
