package bench

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/internal/testing/must"
)

// fakeRuns returns rounds at the given rates and p99 latency (ms). Each lasts one second and uses one second of CPU.
func fakeRuns(description string, p99 float64, rates ...float64) (runs []measured) {
	for _, rate := range rates {
		m := measured{cpu: time.Second, clientCPU: time.Second, rss: int64(rate) << 10, Result: workload.Result{
			Description: description, Records: int64(rate), Seconds: 1, PerSecond: rate,
			Latency: &workload.Latency{P50: p99 / 2, P99: p99},
		}}
		if description == "transactions" {
			m.Transactions = m.Records / 100
		}
		runs = append(runs, m)
	}
	return runs
}

// Ratios compare runs of the same round, so that a slow period affects both servers.
func TestTableReportsMediansAndRange(t *testing.T) {
	text := (&table{
		part: part{
			servers: []contender{apacheKafka, ourSync}, pairs: []pair{{"defaults", 1, 0}},
			loads: []load{produceOne, endToEnd, {name: "commit", args: words("transactions")}},
		},
		idle: []int64{400 << 20, 20 << 20},
		runs: [][][]measured{
			{fakeRuns("produce", 1, 100e3, 50e3, 200e3), fakeRuns("produce", 1, 200e3, 150e3, 204_800)},
			{fakeRuns("latency", 8, 1000), fakeRuns("latency", 6, 1000)},
			{fakeRuns("transactions", 8, 25e3), fakeRuns("transactions", 2, 50e3)},
		},
	}).markdown()
	for _, want := range []string{
		"`produce --topic large` | 100 k/s, 10.00 µs | 200 k/s, 5.00 µs |", "| **2.00 ×** (1.02 to 3.00), CPU 0.50 × |",
		"| p50 3.0, p99 6.0 ms at 1.0 k/s", "| p99 **0.75 ×**", "| 500 transactions/s, 2.00 ms",
		"| 400, 195 MiB | 20, 200 MiB |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the table lacks %q:\n%s", want, text)
		}
	}
}

func TestPublishReplacesOnlyItsSection(t *testing.T) {
	s := settings{
		binary: "no-such-binary", document: filepath.Join(t.TempDir(), "page.md"), rounds: 3, duration: time.Second,
	}
	other := beginMark("pop") + "popped\n" + endMark
	must.OK(t, os.WriteFile(s.document, []byte("above\n"+beginMark("tls")+"outdated\n"+endMark+other), 0o600))
	must.OK(t, s.publish("tls", "current\n"))
	bytes, err := os.ReadFile(s.document)
	must.OK(t, err)
	if page := string(bytes); !strings.HasPrefix(page, "above\n"+beginMark("tls")+"\ncurrent\n") ||
		!strings.HasSuffix(page, endMark+other) ||
		strings.Contains(page, "outdated") || !strings.Contains(page, "-only tls -rounds 3 -time 1s") {
		t.Errorf("the page is:\n%s", page)
	}
	if err := s.publish("share", "text"); err == nil {
		t.Error("a part without marks was dropped silently")
	}
}
