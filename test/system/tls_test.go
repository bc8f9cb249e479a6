package system

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
)

// TestClusterInTLS checks that nodes using mutual TLS lose no data when a leader dies, and reload certificates at run
// time.
func TestClusterInTLS(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dir := t.TempDir()
	issue := func(by *authority.Authority, known ...*authority.Authority) {
		t.Helper()
		certificate, key, err := by.Issue("node", "127.0.0.1", time.Now().Add(24*time.Hour))
		must.OK(t, err)
		roots := ""
		for _, a := range known {
			roots += a.PEM
		}
		for name, text := range map[string]string{"node.pem": key + certificate, "ca.pem": roots} {
			fresh := filepath.Join(dir, name+".new")
			must.OK(t, os.WriteFile(fresh, []byte(text), 0o600))
			must.OK(t, os.Rename(fresh, filepath.Join(dir, name)))
		}
	}
	var authorities [2]*authority.Authority
	for i := range authorities {
		var err error
		if authorities[i], err = authority.New("nodes"); err != nil {
			t.Fatal(err)
		}
	}
	issue(authorities[0], authorities[:]...)
	c := startCluster(ctx, t, "--listener-security-protocol-map=CONTROLLER:SSL",
		"--ssl-keystore-location="+filepath.Join(dir, "node.pem"), "--ssl-truststore-location="+
			filepath.Join(dir, "ca.pem"))
	c.startLoad(ctx)
	c.injectFault(ctx, "kill", nodeFaults["kill"], c.leader(ctx, 0))
	issue(authorities[1], authorities[:]...)
	c.injectFault(ctx, "restart", nodeFaults["restart"], c.leader(ctx, 1))
	c.checkHistory(ctx)
	c.inspect()
}
