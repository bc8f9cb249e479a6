package profile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// A password may come from a pipe, and commands connect more than once.
func TestPasswordIsReadOnce(t *testing.T) {
	o := Options{
		"login": "alice", "login-mechanism": "PLAIN", "login-password-file": filepath.Join(t.TempDir(), "password"),
	}
	for _, content := range []string{"pencil", ""} {
		must.OK(t, os.WriteFile(o["login-password-file"], []byte(content), 0o600))
		if got, err := o.Security(); err != nil || got.Password != "pencil" {
			t.Fatal(got, err)
		}
	}
}
