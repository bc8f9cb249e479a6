package mirrorcmd

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mirrorapi"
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

func TestReversePlanAsText(t *testing.T) {
	for _, test := range []struct {
		request       mirrorapi.Reverse
		mode          string
		plan, outcome string
	}{
		{mirrorapi.Reverse{}, mirrorapi.CopyBack, "offsets, are written to a:1", "duolog mirror status old"},
		{mirrorapi.Reverse{Finish: true}, mirrorapi.CopyBack, "reject writes here", "copying back"},
		{mirrorapi.Reverse{Cancel: true}, mirrorapi.CopyBack, "accept writes again", "canceled"},
		{mirrorapi.Reverse{}, mirrorapi.SwapRoles, "The cluster at a:1 replaces", "swapped the roles"},
		{mirrorapi.Reverse{DryRun: true}, mirrorapi.SwapRoles, "read-only copies", "nothing was changed"},
	} {
		plan := &mirrorapi.ReversePlan{
			Mode: test.mode, Addresses: []string{"a:1"}, Applied: !test.request.DryRun, Warnings: []string{"slow"},
			Topics: []mirrorapi.PlannedReversal{{Name: "orders", Partitions: 2, Offsets: -1, Change: "renamed"}},
		}
		wantPrinted(t, func(w io.Writer) error { return printReversePlan(w, plan, &test.request) },
			test.plan, "orders 2 - renamed groups: - warning: slow")
		if got := (&reverseCommand{request: test.request}).outcome("old", plan); !strings.Contains(got, test.outcome) {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

func TestFinishWaitsFor(t *testing.T) {
	plan := &mirrorapi.ReversePlan{Topics: []mirrorapi.PlannedReversal{{Name: "orders"}}}
	reversal := func(state string, reasons ...string) *mirrorapi.Reversal {
		return &mirrorapi.Reversal{Waiting: reasons, Topics: []mirrorapi.ReversedTopic{
			{Name: "orders", State: state}, {Name: "unplanned", State: mirrorapi.Reversing},
		}}
	}
	for _, test := range []struct {
		reversal *mirrorapi.Reversal
		want     string
		fails    bool
	}{
		{reversal: reversal(mirrorapi.Finished)},
		{reversal: reversal(mirrorapi.Finishing), want: "the source is being checked"},
		{reversal: reversal(mirrorapi.Finishing, "a", "b", "c", "d"), want: "a; b; c"},
		{reversal: reversal(mirrorapi.Reversing), fails: true},
		{fails: true},
	} {
		if got, err := finishWaitsFor(test.reversal, plan); got != test.want || (err != nil) != test.fails {
			t.Errorf("%+v: %q, %v", test.reversal, got, err)
		}
	}
}
