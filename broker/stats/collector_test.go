package stats

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// newCollector returns the collector of a single node without fronts and shards, whose metadata is open.
func newCollector(t *testing.T, problems ...Problem) *Collector {
	o := config.Options{FS: vfs.NewMemory(), Logger: slog.New(slog.DiscardHandler)}.WithDefaults()
	must.OK(t, o.FS.MkdirAll(o.DataDir))
	meta, err := kraft.Open(t.Context(), kraft.Config{FS: o.FS, Dir: o.DataDir, NodeID: 1, Logger: o.Logger})
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, meta.Close()) })
	must.OK(t, meta.Register(t.Context(), nil))
	disk := diskspace.New(t.Context(), o.FS, o.DataDir, func() diskspace.Limits {
		return diskspace.Limits{LowPercent: 90, HighPercent: 95}
	})
	return New(t.Context(), Node{
		Options: func() *config.Options { return &o }, Metadata: meta, Disk: func() *diskspace.Monitor { return disk },
		Stores:    func() map[image.ShardID]*rocketcore.Store { return nil },
		DataDir:   func() (string, int64, int64) { return o.DataDir, 30, 100 },
		Problems:  func() []Problem { return problems },
		Listeners: func() []Listener { return nil },
	})
}

// A node reports on itself even while it is fenced, as it is before it serves clients.
func TestCollectIncludesOwnNode(t *testing.T) {
	problem := Problem{Cause: DiskHung, Dir: "data"}
	s := newCollector(t, problem)
	found := s.Collect(t.Context(), Request{Nodes: true})
	want := []NodeStats{{ID: 1, Version: "dev", DataDir: "data", DiskFree: 30, DiskTotal: 100,
		Problems: []Problem{problem}}}
	if !reflect.DeepEqual(found.Nodes, want) || len(found.Unreachable) > 0 {
		t.Errorf("got %+v, want %+v", found, want)
	}
}

func TestCacheHoldsUntilInvalidated(t *testing.T) {
	s := newCollector(t)
	if first := s.Topics(); s.Topics() == first {
		t.Error("a small result is cached")
	}
	large := &Response{}
	s.topics.result = large
	s.topics.until = time.Now().Add(time.Hour)
	if s.Topics() != large {
		t.Error("a cached result is not used")
	}
	s.Invalidate()
	if s.Topics() == large {
		t.Error("an invalidated result is used")
	}
}

func TestDueQueryIsValidated(t *testing.T) {
	s := newCollector(t)
	for q, valid := range map[DueQuery]bool{
		{Step: 1, Buckets: 1}:                 true,
		{Step: 1, Buckets: MaxDueBuckets}:     true,
		{Step: 1, Buckets: MaxDueBuckets + 1}: false,
		{Step: 1}:                             false,
		{Buckets: 1}:                          false,
	} {
		if _, err := s.countDue(t.Context(), q, nil); (err == nil) != valid {
			t.Errorf("%+v: %v", q, err)
		}
	}
}

func TestScrapeTablesBecomeSamples(t *testing.T) {
	o := config.Options{}.WithDefaults()
	samples := map[*metrics.Family][]string{}
	c := &scrape{
		Collector: New(t.Context(), Node{Options: func() *config.Options { return &o }}), now: 10_000,
		show: func(f *metrics.Family, value float64, labels ...string) {
			samples[f] = append(samples[f], fmt.Sprint(labels, " ", value))
		},
		topics: []topicRow{
			{name: "orders", led: true, records: 7, recordsRead: 2},
			{name: "prices", led: true, compacted: true, dirty: 64},
			{name: "followed", recordsRead: 5},
		},
		queues: []queueRow{
			{topic: "orders", number: 0, replicas: 3, inSync: 3}, {topic: "orders", number: 1, replicas: 3, inSync: 2},
		},
		lags: []lagRow{{group: "billing", topic: "orders", records: 4, since: 7500}, {group: "audit", topic: "orders"}},
	}
	c.emitTables()
	for family, want := range map[*metrics.Family][]string{
		topicRead:      {"[orders] 2", "[prices] 0", "[followed] 5"},
		topicRecords:   {"[orders] 7", "[prices] 0"}, // only leaders report writes
		topicDirty:     {"[prices] 64"},
		partitionUnder: {"[orders 0] 0", "[orders 1] 1"},
		groupLag:       {"[billing orders] 4", "[audit orders] 0"},
		groupLagTime:   {"[billing orders] 2.5", "[audit orders] 0"},
		rocketLagTime:  {"[duolog broker 1 orders billing] 2500", "[duolog broker 1 orders audit] 0"},
	} {
		if got := samples[family]; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", family.Name, got, want)
		}
	}
}

func TestLogStatusMetrics(t *testing.T) {
	r := metrics.New()
	RegisterLogStatus(r, "metadata",
		func() raftlog.Status { return raftlog.Status{Commit: 9, Applied: 8, IsLeader: true} })
	w := httptest.NewRecorder()
	r.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for name, value := range map[string]int{"commit_index": 9, "applied_index": 8, "leader": 1} {
		if want := fmt.Sprintf("duolog_log_%s{log=%q} %d\n", name, "metadata",
			value); !strings.Contains(w.Body.String(), want) {
			t.Errorf("no sample %q in %s", want, w.Body)
		}
	}
}
