package main

import "testing"

func TestQuotaCommands(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("quota", "set", "user:alice,client-id:*", "producer_byte_rate=1048576", "request_percentage=12.5")
	v.ok("quota", "set", "ip:10.0.0.1", "connection_creation_rate=5")
	if got := fields(v.ok("quota", "list"),
		"user:alice,client-id:*"); got != "user:alice,client-id:* producer_byte_rate 1048576" {
		t.Errorf("%q", got)
	}
	v.ok("quota", "remove", "user:alice,client-id:*")
	v.fails(1, "has no quota", "quota", "remove", "user:alice,client-id:*")
	v.fails(1, "is not a valid quota", "quota", "set", "ip:10.0.0.1", "producer_byte_rate=1")
	v.fails(2, "invalid quota entity", "quota", "set", "alice", "producer_byte_rate=1")
	v.fails(2, "LIMIT=NUMBER", "quota", "set", "user:alice", "producer_byte_rate=much")
}
