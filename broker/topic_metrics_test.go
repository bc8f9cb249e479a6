package broker

import (
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore"
)

// rowsOf returns the series of a metric in a scrape.
func rowsOf(b *Broker, name string) (rows []string) {
	w := httptest.NewRecorder()
	b.metrics.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(w.Body.String()) {
		if rest, ok := strings.CutPrefix(line, name); ok && strings.ContainsAny(rest[:1], "{ ") {
			rows = append(rows, strings.TrimSpace(rest))
		}
	}
	slices.Sort(rows)
	return rows
}

// A group's lag is exported in records and in time, and accounts for records that retention has deleted.
func TestLagMetrics(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	topic := ensure(t, b, "orders", 2)
	for range 5 {
		must.OK(t, put(t, b, topic, 1))
	}
	store, _ := node{b}.Store(topic.Queues[1].Shard)
	if _, err := store.Queues().Trim(testContext(t), queue(topic, 1), 2); err != nil {
		t.Fatal(err)
	}
	progress := []rocketcore.CommittedOffset{
		{Queue: queue(topic, 0), LeaderEpoch: -1}, {Queue: queue(topic, 1), Offset: 1, LeaderEpoch: -1},
	}
	must.OK(t, store.Offsets().Commit(testContext(t), "billing", progress))
	store.Stats().CountDelivery(queue(topic, 1), "billing", 1, 70)
	for name, want := range map[string]string{
		"duolog_topic_records_total":            `{topic="orders"} 5`,
		"duolog_group_lag_records":              `{group="billing",topic="orders"} 3`,
		"kafka_consumergroup_lag":               `{consumergroup="billing",partition="0",topic="orders"} 0 {consumergroup="billing",partition="1",topic="orders"} 3`,
		"kafka_topic_partition_leader":          `{partition="0",topic="orders"} 1 {partition="1",topic="orders"} 1`,
		"duolog_topic_read_bytes_total":         `{topic="orders"} 70`,
		"rocketmq_messages_out_total":           `{cluster="duolog",consumer_group="billing",node_id="1",node_type="broker",topic="orders"} 1`,
		"kafka_topic_partition_in_sync_replica": `{partition="0",topic="orders"} 1 {partition="1",topic="orders"} 1`,
	} {
		if got := strings.Join(rowsOf(b, name), " "); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	if late := rowsOf(b, "duolog_group_lag_seconds"); len(late) != 1 ||
		!regexp.MustCompile(`^{group="billing",topic="orders"} [0-9.e-]+$`).MatchString(late[0]) {
		t.Errorf("lag in time: %v", late)
	}
}

// A scrape respects the series limit and reports how many were omitted.
func TestScrapesAreBounded(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Monitoring.MetricsTopics = 2
	b := open(t, o)
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		ensure(t, b, name, 5)
	}
	if got := rowsOf(b, "duolog_topic_records_total"); len(got) != 2 {
		t.Errorf("topics: %v", got)
	}
	if got := rowsOf(b, "kafka_topic_partition_current_offset"); len(got) != 8 {
		t.Errorf("queues: %v", got)
	}
	want := []string{`{what="groups"} 0`, `{what="queues"} 2`, `{what="topics"} 3`}
	if got := rowsOf(b, "duolog_metrics_left_out"); !slices.Equal(got, want) {
		t.Errorf("left out: %v, want %v", got, want)
	}
}

// The series of a metric are contiguous, because parsers reject a metric that appears twice.
func TestMetricSeriesAreContiguous(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	for _, name := range []string{"a", "b"} {
		topic := ensure(t, b, name, 2)
		store, _ := node{b}.Store(topic.Queues[0].Shard)
		store.Stats().CountDelivery(queue(topic, 0), "billing", 1, 70)
		must.OK(t, store.Offsets().Commit(testContext(t), "billing",
			[]rocketcore.CommittedOffset{{Queue: queue(topic, 0), LeaderEpoch: -1}}))
	}
	w := httptest.NewRecorder()
	b.metrics.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	seen := map[string]bool{}
	for line := range strings.Lines(w.Body.String()) {
		if name, ok := strings.CutPrefix(line, "# TYPE "); ok {
			if seen[name] {
				t.Errorf("%s appears twice", strings.TrimSpace(name))
			}
			seen[name] = true
		}
	}
	if len(seen) < 30 {
		t.Errorf("there are %d metrics", len(seen))
	}
}
