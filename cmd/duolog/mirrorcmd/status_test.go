package mirrorcmd

import (
	"io"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// wantPrinted checks that a function prints each of the texts, whatever the width of its columns.
func wantPrinted(t *testing.T, write func(io.Writer) error, texts ...string) {
	t.Helper()
	var out strings.Builder
	must.OK(t, write(&out))
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range texts {
		if strings.Count(got, want) != 1 {
			t.Errorf("the output does not have %q once:\n%s", want, &out)
		}
	}
}

func TestStatusAsText(t *testing.T) {
	s := &mirrorapi.Status{
		Summary: mirrorapi.Summary{
			Name: "old", State: mirrorapi.Mirroring, Protocol: mirrorapi.Kafka, Addresses: []string{"a:1", "b:2"},
			BytesPerSecond: 1 << 20, Lag: mirrorapi.Lag{Offsets: 5, Ms: 61_000}, Problems: []string{"no access"},
		},
		Topics: []mirrorapi.Topic{{
			Name: "orders", State: mirrorapi.Promoted, Partitions: 1, Failover: true, LagAtSwitch: new(int64(3)),
			Late:    2,
			Aborted: []mirrorapi.Transaction{{ProducerID: 7, FirstOffset: 4}},
			Details: []mirrorapi.Partition{{Source: "orders-0", Copied: 9, SourceEnd: -1}},
		}},
		Groups:   []mirrorapi.Group{{Name: "billing", State: mirrorapi.GroupClamped}},
		Pending:  &mirrorapi.Pending{Delayed: 1, Half: 2},
		Registry: &mirrorapi.RegistryStatus{URLs: []string{"http://r"}, Subjects: 1, Versions: 2, Error: "timeout"},
		Waiting:  []string{"no access", "a producer is active"},
		Reverse: &mirrorapi.Reversal{
			Delayed: 4, Groups: []mirrorapi.Group{{State: mirrorapi.GroupAhead}},
			Topics: []mirrorapi.ReversedTopic{{Name: "orders", State: mirrorapi.Reversing, Partitions: 1, Lag: -1}},
		},
	}
	wantPrinted(t, func(w io.Writer) error { return printMirror(w, s) },
		"source kafka a:1,b:2 last contact never throttle 1MiB/s lag 5 (1m1s) groups 1 clamped",
		"orders 0 orders-0 9 unknown -", "the last known lag at the failover was 3",
		"aborted the transaction of producer 7 in partition 0 from offset 4", "2 messages arrived from the source",
		"group billing: has consumed records that are not copied", "orders reversing 1 unknown 0",
		"groups at the source: 1 ahead", "pending here: 4 delayed", "1 delayed and 2 half messages",
		"2 versions of 1 subject at http://r, 0 not copied; read-only here", "schemas: timeout",
		"no access", "a promotion waits: a producer is active")
}

func TestVerificationAsText(t *testing.T) {
	v := &mirrorapi.Verification{
		Topics: 1, Partitions: 2, Records: 3,
		Findings: []mirrorapi.Finding{{Name: "a", Text: "differs", Command: "fix"},
			{Name: "b", Text: "x", Accepted: true}},
		Skipped: []mirrorapi.SkippedTopic{
			{Name: "x", Reason: "excluded"}, {Name: "y", Reason: "internal"}, {Name: "z", Reason: "excluded"},
		},
	}
	for records, summary := range map[bool]string{false: "0 groups: 2 findings", true: "3 records: 2 findings"} {
		wantPrinted(t, func(w io.Writer) error { return printVerification(w, v, records) },
			"not copied (excluded): x, z not copied (internal): y", "finding a differs fix accepted b x", summary)
	}
}

func TestPromotionWaitsFor(t *testing.T) {
	for _, test := range []struct {
		mirror, topic string
		all           bool
		reasons       []string
		want          string
		stopped       bool
	}{
		{mirror: mirrorapi.Promoted, topic: mirrorapi.Promoted, all: true},
		{mirror: mirrorapi.Mirroring, topic: mirrorapi.Promoted},
		{mirror: mirrorapi.Promoting, topic: mirrorapi.Promoted, all: true, want: "the source is being checked"},
		{topic: mirrorapi.Switching, reasons: []string{"a", "b", "c", "d"}, want: "a\nb\nc"},
		{topic: mirrorapi.Mirroring, stopped: true},
	} {
		s := &mirrorapi.Status{Topics: []mirrorapi.Topic{{State: test.topic}}, Waiting: test.reasons}
		s.State = test.mirror
		if got, err := waitingFor(s, test.all); got != test.want || (err != nil) != test.stopped {
			t.Errorf("%+v: %q, %v", test, got, err)
		}
	}
}
