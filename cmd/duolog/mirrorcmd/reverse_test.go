package mirrorcmd

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestReverseRequiresConfirmation(t *testing.T) {
	null, err := os.Open(os.DevNull)
	must.OK(t, err)
	defer func() { _ = null.Close() }() // read-only
	for _, in := range []io.Reader{strings.NewReader("yes\n"), null} {
		cmd := New()
		cmd.SetArgs([]string{"reverse", "old"})
		cmd.SetIn(in)
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, errNotConfirmed) {
			t.Errorf("with the input %T: got %v", in, err)
		}
	}
	for answer, agrees := range map[string]bool{"y\n": true, " Yes\r\n": true, "\n": false, "": false, "yep\n": false} {
		if err := askToContinue(strings.NewReader(answer), io.Discard); (err == nil) != agrees {
			t.Errorf("answer %q: got %v", answer, err)
		}
	}
}
