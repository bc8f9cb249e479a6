package main

import "testing"

// TestDrainWithoutPartitions checks that a single node cannot be drained even without topics, because it still leads a
// shard.
func TestDrainWithoutPartitions(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	verbs{t, n.addresses["PLAINTEXT"]}.fails(1, "there is no other node that could take its replicas", "node", "drain", "1")
}
