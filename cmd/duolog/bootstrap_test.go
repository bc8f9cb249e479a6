package main

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
)

// TestBootstrapList checks that the first reachable address of a list is used.
func TestBootstrapList(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	free, err := loopback.FreeAddresses(1)
	must.OK(t, err)
	for _, list := range []string{free[0] + "," + n.addresses["PLAINTEXT"], free[0] + "; " + n.addresses["NAMESRV"]} {
		v := cliRunner{t, list}
		v.ok("topic", "list")
		v.ok("dlq", "list")
	}
	cliRunner{t, "::1"}.fails(1, "write an IPv6 address with a port as [::1]:9092", "topic", "list")
}
