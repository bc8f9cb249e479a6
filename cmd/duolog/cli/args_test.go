package cli

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
)

func TestConfigValues(t *testing.T) {
	for _, test := range []struct{ args, want, problem string }{
		{args: "retention.ms=1d retention.bytes=1KiB", want: "map[retention.bytes:1024 retention.ms:86400000]"},
		{args: "a=b=c empty=", want: "map[a:b=c empty:]"},
		{args: "retention.ms", problem: "not of the form KEY=VALUE"},
		{args: "retention.ms=1GiB", problem: `invalid value "1GiB" for retention.ms`},
	} {
		got, err := ConfigValues(strings.Fields(test.args))
		if test.problem == "" && (err != nil || fmt.Sprint(got) != test.want) {
			t.Errorf("%s: %v, %v; want %s", test.args, got, err, test.want)
		}
		if test.problem != "" && (!errors.Is(err, admin.ErrUsage) || !strings.Contains(err.Error(), test.problem)) {
			t.Errorf("%s: %v, want the usage error %q", test.args, err, test.problem)
		}
	}
}

func TestArgumentCounts(t *testing.T) {
	cmd := &cobra.Command{Use: "describe"}
	for _, test := range []struct {
		check cobra.PositionalArgs
		args  []string
		want  string
	}{
		{Exactly("a name"), []string{"a"}, "<nil>"},
		{Exactly("a name"), nil, "usage: describe takes a name, got 0 arguments"},
		{Exactly("a name"), []string{"a", "b"}, "usage: describe takes a name, got 2 arguments"},
		{AtLeast("a name"), []string{"a", "b"}, "<nil>"},
		{AtLeast("a name"), nil, "usage: describe takes a name"},
	} {
		if got := fmt.Sprint(test.check(cmd, test.args)); got != test.want {
			t.Errorf("%q: %s, want %s", test.args, got, test.want)
		}
	}
}

func TestBounds(t *testing.T) {
	for value, valid := range map[int]bool{-1: false, 0: false, 1: true, 10: true, 11: false} {
		if err := CheckBounds([]Bound{{"size", 1, 1}, {"limit", value, 10}}); (err == nil) != valid {
			t.Errorf("%d: %v", value, err)
		}
	}
}
