package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestTryRejectsBrokenPackage(t *testing.T) {
	const installSettings = `root=${1#--root=}; mkdir -p "$root/etc/duolog"; echo listeners=x >"$root/` + configFile +
		`"`
	for _, test := range []struct{ dpkg, want string }{
		{"echo corrupt; exit 1", "dpkg: exit status 1\ncorrupt"},
		{"true", configFile},
		{installSettings, "/usr/bin/duolog"}, // the empty root has no binary
	} {
		t.Run("", func(t *testing.T) {
			inSourceTree(t)
			fakePrograms(t, map[string]string{"dpkg": test.dpkg})
			err := (&release{version: "v1.2.3", to: t.TempDir()}).run(nil, false, true)
			if !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}
