package main

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/testing/must"
)

// hostileNames are client or group names that could break terminal output.
var hostileNames = []string{
	"a\nb", "a\tb", "\x1b[2J", "\u009b2J", "caf\xe9", "abc\u202edef", strings.Repeat("語", 10_000), "\r",
}

// indexControl returns the index of the first terminal control character.
func indexControl(shown string) int {
	return strings.IndexFunc(shown, func(r rune) bool {
		return r != '\n' && unicode.In(r, unicode.Cc, unicode.Cf)
	})
}

// TestNamesAreEscaped checks that a name cannot add lines or columns to a table or the log, or control the terminal.
func TestNamesAreEscaped(t *testing.T) {
	for _, name := range hostileNames {
		var b strings.Builder
		g := &admin.GroupDescription{Group: admin.Group{Name: name, Kind: "consumer", State: "Stable"}}
		g.Members = []admin.Member{{ID: name, Client: name, Host: "/127.0.0.1"}}
		g.Offsets = []admin.Progress{{Topic: "orders"}}
		must.OK(t, writeGroup(&b, g))
		if lines := strings.Count(b.String(), "\n"); lines != 6 || indexControl(b.String()) >= 0 ||
			len(b.String()) > 5000 {
			t.Errorf("%.20q makes %d lines: %.300q", name, lines, b.String())
		}
		for _, format := range []string{"text", "json"} {
			b.Reset()
			log, _ := newLogger(&b, &config.Options{
				Monitoring: config.MonitoringOptions{LogLevel: "info", LogFormat: format},
			})
			log.Info("a group came", "group", name, "err", errors.New("group "+name+" is odd"))
			if line := b.String(); strings.Count(line, "\n") != 1 || indexControl(line) >= 0 ||
				len(line) > 3*maxLogged {
				t.Errorf("%.20q in a log of form %s: %.300q", name, format, line)
			}
		}
		b.Reset()
		must.OK(t, output.WriteJSON(&b, name, ""))
		var again string
		if err := json.Unmarshal([]byte(b.String()), &again); err != nil ||
			again != strings.ToValidUTF8(name, "\ufffd") || indexControl(b.String()) >= 0 {
			t.Errorf("%.20q as JSON is %.50q and reads %.20q, %v", name, b.String(), again, err)
		}
	}
}
