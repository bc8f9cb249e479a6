package mirror

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/service/fault"
)

func TestTopicFindings(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fixture)
		want   string
	}{
		"equal":             {func(*fixture) {}, ""},
		"new topic":         {func(f *fixture) { f.addSource("logs", 1) }, "topic:logs waits"},
		"empty retry topic": {func(f *fixture) { f.addSource("%RETRY%g", 0) }, ""},
		"used retry topic":  {func(f *fixture) { f.addSource("%RETRY%g", 1) }, "topic:%RETRY%g waits"},
		"new partition":     {func(f *fixture) { f.growSource(0) }, "partitions:orders waits"},
		"hidden topic": {func(f *fixture) { f.catalog.Hidden = []string{"secret"} },
			"topic:secret refuses"},
		"several clusters": {func(f *fixture) { f.catalog.Clusters = []string{"east", "west"} },
			"clusters refuses"},
		"deleted topic": {func(f *fixture) { f.catalog.Topics = nil }, ""},
		"new topic after the promotion": {func(f *fixture) {
			f.mirror.State = image.Promoted
			f.addSource("logs", 1)
		}, "topic:logs refuses"},
		"new partition after the promotion": {func(f *fixture) {
			f.promote()
			f.growSource(0)
		}, "partitions:orders refuses"},
		"write after the promotion": {func(f *fixture) {
			f.promote()
			f.source().Partitions[0].End = 6
		}, "writes:orders refuses"},
		"write after the removal": {func(f *fixture) {
			f.promote()
			f.mirrored.Detached = true
			f.source().Partitions[0].End = 6
		}, ""},
		"recreated after the promotion": {func(f *fixture) {
			f.promote()
			f.source().ID = image.UUID{3}
		}, "writes:orders refuses"},
		"pending messages after the promotion": {func(f *fixture) {
			f.promote()
			f.mirror.Source.Protocol = image.ByRocketMQ
			f.source().Pending.Delayed = 1
			f.catalog.Unattributed.Half = 1
		}, "pending:orders waits, pending waits"},
	} {
		f := newFixture()
		c.change(f)
		compared, g := f.compare(t), new(manager)
		g.checkBrokers(t.Context(), compared)
		g.checkTopics(t.Context(), compared)
		g.checkOffsets(t.Context(), compared)
		g.checkPending(t.Context(), compared)
		if got := effects(compared.findings); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestGroupFindings(t *testing.T) {
	for name, c := range map[string]struct {
		change      func(*groupCopy, *groupOffset)
		want, state string
	}{
		"copied": {func(*groupCopy, *groupOffset) {}, "", mirrorapi.GroupCopied},
		"not copied": {func(_ *groupCopy, o *groupOffset) { o.here = -1 },
			"offsets:g:orders waits", mirrorapi.GroupCopied},
		"denied": {func(g *groupCopy, _ *groupOffset) { g.Denied = true },
			"group:g refuses", mirrorapi.GroupFailed},
		"failed": {func(g *groupCopy, _ *groupOffset) { g.err = errors.New("timeout") },
			"offsets:g waits", mirrorapi.GroupFailed},
		"members at the source": {func(g *groupCopy, _ *groupOffset) { g.Reads = []string{"orders", "orders", "logs"} },
			"members:g:orders waits", mirrorapi.GroupCopied},
		"reset here": {func(_ *groupCopy, o *groupOffset) { o.here, o.copied = 1, false },
			"offsets:g:orders refuses", mirrorapi.GroupMoved},
		"ahead of the copy": {func(_ *groupCopy, o *groupOffset) { o.limit, o.here = 2, 2 },
			"offsets:g:orders waits", mirrorapi.GroupClamped},
		"acknowledged later records": {func(_ *groupCopy, o *groupOffset) { o.acknowledged = 1 },
			"acknowledged:g:orders refuses", mirrorapi.GroupCopied},
		"commit after the promotion": {func(_ *groupCopy, o *groupOffset) {
			o.topic.State = image.Promoted
			o.final, o.recorded = true, 2
		}, "commits:g:orders refuses", mirrorapi.GroupCopied},
		"no commit after the promotion": {func(_ *groupCopy, o *groupOffset) {
			o.topic.State = image.Promoted
			o.final, o.recorded = true, 3
		}, "", mirrorapi.GroupCopied},
	} {
		compared := newFixture().compare(t)
		o := &groupOffset{topic: compared.topics[0], source: 3, limit: 5, recorded: -1, here: 3, copied: true}
		group := &groupCopy{Group: source.Group{Name: "g"}, offsets: []*groupOffset{o}}
		c.change(group, o)
		compared.groups = []*groupCopy{group}
		new(manager).checkGroups(t.Context(), compared)
		got, state := effects(compared.findings), groupStates(compared.groups)[0].State
		if got != c.want || state != c.state {
			t.Errorf("%s: got %q in the state %s", name, got, state)
		}
	}
}

func TestConfigFindings(t *testing.T) {
	for _, c := range []struct {
		name, there            string
		here                   []setting
		text, command, warning string
	}{
		{name: image.RetentionMs, there: "5", here: []setting{{"5", "here"}}},
		{name: image.RetentionMs, there: "5", here: []setting{{"9", "here"}}, warning: "and 9 here"},
		{
			name: image.RetentionMs, there: "5", here: []setting{{"9", "on node 1"}, {"4", "on node 2"}},
			text: "and 4 on node 2", command: "duolog topic alter orders --config=retention.ms=5",
		},
		{
			name: image.MaxMessageBytes, there: "9000", here: []setting{{"1000", "here"}},
			text: "cannot follow", command: "duolog mirror accept old config:orders:max.message.bytes",
		},
	} {
		f := newFixture()
		f.source().Configs = map[string]string{c.name: c.there}
		compared := f.compare(t)
		compared.checkConfig(compared.topics[0], c.name, c.here, controller.Defaults{MaxMessageBytes: 1000})
		got := append(compared.findings, mirrorapi.Finding{})[0]
		if !matches(got.Text, c.text) || got.Command != c.command ||
			!matches(strings.Join(compared.warnings, ""), c.warning) {
			t.Errorf("%+v: got %v, with the warnings %q", c, compared.findings, compared.warnings)
		}
	}
}

func TestPromotionWaitsOnlyForItsTopics(t *testing.T) {
	findings := []mirrorapi.Finding{
		{Name: "orders", Topics: []string{"orders"}}, {Name: "logs", Topics: []string{"logs"}},
		{Name: "general", Temporary: true}, {Name: "accepted", Accepted: true},
		{Name: "unlisted", Topics: []string{source.Unlisted}},
	}
	for _, c := range []struct {
		mirror, topic image.MirrorState
		want          string
	}{
		{image.Mirroring, image.Mirroring, "orders logs unlisted general"},
		{image.Mirroring, image.Promoting, "orders general"},
		{image.Promoting, image.Promoting, "orders logs unlisted general"},
		{image.Promoting, image.Promoted, "logs unlisted general"},
		{image.Promoted, image.Promoted, ""},
	} {
		f := newFixture()
		f.mirror.State, f.mirrored.State = c.mirror, c.topic
		compared := f.compare(t)
		var names []string
		for _, line := range compared.obstacles(findings, topicsIn(compared.img, "old", image.Promoting)) {
			name, _, _ := strings.Cut(line[1:], "]")
			names = append(names, name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestUnavailableSourceCanBeAcceptedOnlyAfterPromotion(t *testing.T) {
	for state, command := range map[image.MirrorState]string{
		image.Promoting: "duolog mirror failover old", image.Promoted: "duolog mirror accept old source",
	} {
		f := newFixture()
		f.mirrored.State = state
		c := f.compare(t)
		c.addUnavailable(errors.New("connection refused"))
		if got := c.findings[0]; got.Command != command || got.Required != (state == image.Promoting) {
			t.Errorf("%v: got %+v", state, got)
		}
	}
}

func TestRejectionShowsThreeFindings(t *testing.T) {
	m := &image.Mirror{Name: "old"}
	must.OK(t, rejection("the promotion", m, nil))
	err := rejection("the promotion", m, slices.Repeat([]mirrorapi.Finding{{Name: "lag"}}, 5))
	text := err.Error()
	if fault.KindOf(err) != fault.Illegal || strings.Count(text, "[lag]") != 3 ||
		!strings.HasSuffix(text, "and 2 more: duolog mirror verify old") {
		t.Errorf("got %v", err)
	}
}

func TestRecordsCursor(t *testing.T) {
	want := recordsPosition{Topic: "a/b", Index: 1, Offset: 2, Until: 3}
	if got, err := parseRecordsPosition(want.String()); got != want || err != nil {
		t.Errorf("got %+v and %v", got, err)
	}
	for _, cursor := range []string{"records/", "records/1/2/3", "records/-1/0/0/t", "records/0/-1/0/t", "round/1"} {
		if _, err := parseRecordsPosition(cursor); fault.KindOf(err) != fault.Invalid {
			t.Errorf("%s: got %v", cursor, err)
		}
	}
}
