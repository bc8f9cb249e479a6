package passwords

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/testing/must"
)

const (
	first  = "the first key of all"
	second = "another key, made later"
)

func read(t *testing.T, lines ...string) *Keys {
	t.Helper()
	k, err := Read([]byte(strings.Join(lines, "\n")))
	must.OK(t, err)
	return k
}

// TestSealAndOpen checks that a password opens only with its key and for its user, including after a key rotation.
func TestSealAndOpen(t *testing.T) {
	old := read(t, first)
	kept := old.Seal("alice", "pencil")
	if strings.Contains(string(kept), "pencil") || kept == old.Seal("alice", "pencil") {
		t.Error("the sealed value contains the password or is deterministic")
	}
	for _, test := range []struct {
		keys  *Keys
		user  string
		opens bool
	}{
		{old, "alice", true}, {read(t, second, "", first), "alice", true}, {old, "bob", false},
		{read(t, second), "alice", false}, {nil, "alice", false},
	} {
		if got, ok := test.keys.Open(test.user, kept); ok != test.opens || ok && got != "pencil" {
			t.Errorf("%s: %q, %v", test.user, got, ok)
		}
	}
	for _, broken := range []string{"", "\x01", "\x02" + string(kept[1:]), string(kept[:len(kept)-1]),
		string(kept) + "x"} {
		if _, ok := old.Open("alice", scram.Secret(broken)); ok {
			t.Errorf("%q is opened", broken)
		}
	}
}

func TestBadKeys(t *testing.T) {
	for text, want := range map[string]string{"": "no key", " \n\n": "no key", "short": "at least 16",
		strings.Repeat(first+"\n", 17): "more than 16"} {
		if _, err := Read([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
