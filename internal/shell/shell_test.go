package shell

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/text"
)

func TestShellReadsQuotedWords(t *testing.T) {
	words := []string{
		"orders", "", "a b", "it's", `$(echo x) "y" \ *`, "~", "#", "=ls", "a=b", "[::1]:9092", "订单", "a\n'b\\1",
		"\x1b[2J", "\xff7", "\u202e", "!x", "{a,b}",
	}
	line := Join(words...)
	if !text.IsPrintable(line) {
		t.Errorf("%q is not printable", line)
	}
	out, err := exec.Command("bash", "-c", `printf '%s\0' `+line).Output()
	must.OK(t, err)
	if want := strings.Join(words, "\x00") + "\x00"; string(out) != want {
		t.Errorf("%s gives %q, want %q", line, out, want)
	}
}

func TestOperandsEndFlags(t *testing.T) {
	if got := Operands("a b", "0") + " | " + Operands("-a"); got != "'a b' 0 | -- -a" {
		t.Error(got)
	}
}
