package mirror

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestCompareConfig(t *testing.T) {
	for _, c := range []struct {
		name, there, here string
		want              relation
	}{
		{image.RetentionMs, "1000", "1000", equal},
		{image.RetentionMs, "1000", "999", different},
		{image.RetentionMs, "1000", "-1", higher},
		{image.RetentionMs, "-1", "604800000", different},
		{image.RetentionBytes, "-1", "-2", equal},
		{image.RetentionBytes, "-1", "0", different},
		{image.MaxMessageBytes, "8388608", "4194304", different},
		{image.MaxMessageBytes, "many", "4194304", different},
		{image.SegmentMs, "1000", "2000", different},
		{image.CleanupPolicy, "compact,delete", "delete, compact", equal},
		{image.CleanupPolicy, "compact", "compact,delete", different},
		{image.DirtyRatio, "0.50", "0.5", equal},
		{image.TimestampType, "CreateTime", "LogAppendTime", different},
	} {
		if got := compareConfig(c.name, c.there, c.here); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// onePartition returns a topic whose source ends at an offset.
func onePartition(end int64, p progress) *comparedTopic {
	return &comparedTopic{
		MirrorTopic: &image.MirrorTopic{Name: "orders", Partitions: make([]image.MirrorPartition, 1)},
		here:        &image.Topic{Name: "orders"},
		from:        []*source.Partition{{End: end}}, progress: []*progress{&p}, lastEnds: []int64{end},
	}
}

func TestGroupOffsetRules(t *testing.T) {
	for name, c := range map[string]struct {
		groupOffset
		copies, differs bool
	}{
		"absent":                          {groupOffset{here: -1, recorded: -1}, true, true},
		"absent, members of other topics": {groupOffset{here: -1, recorded: -1, members: true}, true, true},
		"absent, consumed here":           {groupOffset{here: -1, recorded: -1, reads: true}, false, true},
		"equal":                           {groupOffset{here: 50, copied: true}, false, false},
		"reset at the source":             {groupOffset{here: 60, copied: true}, true, true},
		"reset here":                      {groupOffset{here: 10, recorded: 50}, false, true},
		"just reset here":                 {groupOffset{here: 10, recorded: -1}, false, true},
		"back at the source":              {groupOffset{here: 10, recorded: 20}, true, true},
		"on both sides":                   {groupOffset{here: 10, recorded: 20, members: true}, false, true},
		"ahead here":                      {groupOffset{here: 60, recorded: 20}, false, true},
		"moved":                           {groupOffset{here: 60, recorded: 50, reads: true}, false, false},
		"deleted after the promotion":     {groupOffset{here: -1, recorded: 50, ended: true, final: true}, false, true},
		"new after the promotion":         {groupOffset{here: -1, recorded: -1, ended: true, final: true}, true, true},
		"left at the source":              {groupOffset{here: 10, copied: true, ended: true}, true, true},
		"reset after the promotion":       {groupOffset{here: 10, recorded: 20, ended: true}, false, true},
	} {
		o := c.groupOffset
		o.topic, o.source, o.limit = onePartition(100, progress{}), 50, 100
		if o.copies() != c.copies || o.differs() != c.differs {
			t.Errorf("%s: copies %v, differs %v", name, o.copies(), o.differs())
		}
	}
}

func TestIdleness(t *testing.T) {
	type round struct {
		end, copied, produced int64 // produced is -1 for Kafka
		idle                  bool
	}
	for name, rounds := range map[string][]round{ // three seconds apart
		"stopped":           {{5, 5, -1, false}, {5, 5, -1, false}, {5, 5, -1, true}},
		"producing":         {{5, 5, -1, false}, {5, 5, -1, false}, {6, 6, -1, false}, {6, 6, -1, false}},
		"behind":            {{5, 4, -1, false}, {5, 4, -1, false}, {5, 4, -1, false}, {5, 5, -1, true}},
		"late write":        {{5, 5, -1, false}, {5, 5, -1, false}, {5, 6, -1, false}},
		"delayed messages":  {{5, 5, 5, false}, {6, 5, 5, false}, {7, 6, 5, false}, {8, 7, 5, true}},
		"RocketMQ producer": {{5, 5, 5, false}, {6, 6, 5, false}, {7, 7, 7, false}, {8, 8, 7, false}},
		"stalled copy":      {{5, 5, 5, false}, {6, 5, 5, false}, {7, 5, 5, false}, {8, 5, 5, false}},
	} {
		var a activity
		for i, r := range rounds {
			p, now := progress{Copied: r.copied}, time.Unix(int64(3*i), 0)
			if r.produced >= 0 {
				p.Produced = &r.produced
			}
			var idle bool
			a, idle = a.next(onePartition(r.end, p), now, now)
			if idle != r.idle {
				t.Errorf("%s: round %d is idle: %v", name, i, idle)
			}
		}
	}
}

func TestOffsetFindings(t *testing.T) {
	healthy := progress{Copied: 5, Verified: true}
	for want, change := range map[string]func(*comparedTopic){
		"":                         func(*comparedTopic) {},
		"lag:orders waits":         func(t *comparedTopic) { t.from[0].End, t.idle = 6, false },
		"transaction:orders waits": func(t *comparedTopic) { t.progress[0].Open = true },
		"start:orders waits":       func(t *comparedTopic) { t.progress[0].Start = 2 },
		"unavailable:orders waits": func(t *comparedTopic) { t.from[0].End = -1 },
		"copy:orders waits":        func(t *comparedTopic) { t.progress[0].Err = "timeout" },
		"copy:orders refuses":      func(t *comparedTopic) { t.progress[0].Err, t.progress[0].Denied = "denied", true },
		"paused:orders waits":      func(t *comparedTopic) { t.State = image.Paused },
		"failed:orders refuses":    func(t *comparedTopic) { t.State = image.Failed },
		"deleted:orders refuses":   func(t *comparedTopic) { t.from[0], t.lastEnds[0] = nil, 6 },
		"writes:orders refuses":    func(t *comparedTopic) { t.State = image.Promoted },
		"undeliverable:orders refuses": func(t *comparedTopic) {
			t.Events = []image.MirrorEvent{{Text: undeliverableEvent}}
		},
	} {
		topic := onePartition(5, healthy)
		topic.idle = true
		change(topic)
		c := &comparison{
			mirror:  &image.Mirror{Name: "old", Source: image.MirrorSource{Protocol: image.ByKafka}},
			catalog: &source.Catalog{}, topics: []*comparedTopic{topic}, img: new(image.Image),
		}
		new(manager).checkOffsets(t.Context(), c)
		var got []string
		for _, f := range c.findings {
			got = append(got, f.Name, map[bool]string{true: "waits", false: "refuses"}[f.Temporary])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %v, want %q", c.findings, want)
		}
	}
}

func TestAbsentBrokerIsNoDeletion(t *testing.T) {
	topic := onePartition(5, progress{Copied: 5})
	topic.Partitions[0].Broker, topic.from[0] = "broker-b", nil
	c := &comparison{
		mirror:  &image.Mirror{Name: "old"},
		catalog: &source.Catalog{Brokers: []string{"broker-a"}}, topics: []*comparedTopic{topic},
	}
	new(manager).checkBrokers(t.Context(), c)
	if len(c.findings) != 1 || c.findings[0].Name != "broker:broker-b" || c.isDeleted(topic, 0) {
		t.Errorf("got %v", c.findings)
	}
}

func TestRetentionOfOldMessages(t *testing.T) {
	now := time.UnixMilli(10_000)
	for retention, want := range map[string]int{"8000": 1, "9000": 0, "-1": 0} {
		topic, c := onePartition(5, progress{}), &comparison{}
		topic.from[0].Oldest = 1000
		c.checkRetention(topic, []setting{{value: retention}}, now)
		if len(c.findings) != want {
			t.Errorf("retention.ms=%s: %v", retention, c.findings)
		}
	}
}

func TestRouteDifference(t *testing.T) {
	a0, a1, b0 := source.Queue{Broker: "a"}, source.Queue{Broker: "a", Number: 1}, source.Queue{Broker: "b"}
	for want, there := range map[string][]source.Queue{
		"": {a0, b0, a1},
		"queue 1 of the route is a/1 at the source, and the copy of b/0 here": {a0, a1, b0},
		"producers write to 2 queues at the source, and to 3 here":            {a0, b0},
	} {
		if got := routeDifference(there, []source.Queue{a0, b0, a1}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestChoiceOfClusters(t *testing.T) {
	for _, c := range []struct {
		level          int32
		chosen, listed string
		want           string
	}{
		{controller.FeatureLevel, "", "east", ""},
		{controller.FeatureLevel, "", "east west", "choose one or more with --cluster: east,west"},
		{controller.FeatureLevel, "west", "east west", ""},
		{controller.FeatureLevel, "north", "east west", `no cluster "north"`},
		{13, "west", "east west", "upgrade finalize"},
		{13, "west,east", "east west", ""},
	} {
		img, err := new(image.Image).Apply(&image.Cluster{ID: "c", FeatureLevel: c.level, Slots: 1})
		must.OK(t, err)
		catalog := &source.Catalog{Clusters: strings.Fields(c.listed)}
		got := clusterProblem(img, &image.Mirror{Cluster: c.chosen}, catalog)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestAcceptance(t *testing.T) {
	findings := []mirrorapi.Finding{
		{Name: "writes:a", Evidence: "1"}, {Name: "writes:b", Evidence: "2"}, {Name: "lag:a", Required: true},
	}
	for given, want := range map[string]int{"writes:a": 1, "writes:*": 2, "*": 2, "writes": -1, "lag:a": -1} {
		selected, err := selectFindings(findings, []string{given}, true)
		if (err != nil) != (want < 0) || len(selected) != max(want, 0) {
			t.Errorf("%s: got %v and %v", given, selected, err)
		}
	}
	marked := markAccepted(findings, map[string]string{"writes:a": "1", "writes:b": "outdated", "lag:a": ""})
	if got := open(marked, selector(nil, true)); len(got) != 2 || got[0].Name != "writes:b" {
		t.Errorf("open findings: %v", got)
	}
}

func TestPrintedCommands(t *testing.T) {
	for want, got := range map[string]string{
		"duolog mirror accept old members:my+20app+3A1:%RETRY%G": commandLine("mirror accept", "old",
			mirrorapi.FindingName("members", "my app:1", "%RETRY%G")),
		`duolog group reset 'it'\''s' --to-offset=1`: commandLine("group reset", "it's", "--to-offset=1"),
		"duolog topic alter --config=a=b -- -t":      commandLine("topic alter", "-t", "--config=a=b"),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// batchesOf returns a batch for each word. A letter is a record with that value, and "-" an offset without one.
func batchesOf(words string) (batches []rocketcore.MirrorBatch) {
	base := 0
	for word := range strings.FieldsSeq(words) {
		var records []message.Record
		for i, letter := range strings.Trim(word, "-") {
			records = append(records, message.Record{OffsetDelta: int32(i), Value: []byte{byte(letter)}})
		}
		b := message.Gap(len(word))
		if len(records) > 0 {
			b = message.Build(records, message.BuildOptions{})
		}
		batches = append(batches, rocketcore.MirrorBatch{Base: message.Offset(base), Batch: b})
		base += len(word)
	}
	return batches
}

func TestCompareRecords(t *testing.T) {
	for _, c := range []struct {
		there, here     string
		sparse          bool
		records, offset int64
		difference      string
	}{
		{"ab cd", "a bcd", false, 4, 4, ""},
		{"a -- d", "a - - d", false, 2, 4, ""},
		{"abcde", "abcd", false, 4, 4, ""},
		{"ab cd", "ab cx", false, 4, 3, "the values differ"},
		{"ab cd", "a - cd", false, 1, 1, "only the source has a record"},
		{"a -- d", "ab cd", false, 1, 1, "only the copy has a record"},
		{"a - cd", "ab - d", true, 2, 4, ""},
		{"a - cd", "ab - x", true, 2, 3, "the values differ"},
	} {
		here := batchesOf(c.here)
		local := func(offset int64) ([]record, int64, int64, error) {
			end := func(b rocketcore.MirrorBatch) int64 { return int64(b.Base) + int64(b.Batch.Span()) }
			b := here[slices.IndexFunc(here, func(b rocketcore.MirrorBatch) bool { return end(b) > offset })]
			records, err := decode(b.Base, b.Batch)
			return records, end(b), 0, err
		}
		out := recordsResponse{Next: recordsPosition{Until: 4}}
		must.OK(t, compareChunk(&source.Chunk{Batches: batchesOf(c.there)}, local, c.sparse, &out))
		if !out.Done || out.Records != c.records || out.Next.Offset != c.offset || out.Difference != c.difference {
			t.Errorf("%+v: got %+v", c, out)
		}
	}
}
