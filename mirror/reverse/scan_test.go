package reverse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
)

// remoteQueue is a partition of the source that serves one batch per page.
type remoteQueue struct {
	source.Destination
	batches []rocketcore.MirrorBatch
	end     int64
}

func (q *remoteQueue) add(b rocketcore.MirrorBatch) {
	b.Base = message.Offset(q.end)
	q.batches = append(q.batches, b)
	q.end += int64(b.Batch.Span())
}

func (q *remoteQueue) Scan(_ context.Context, _ source.Address, from int64) (*source.Page, error) {
	for i, b := range q.batches {
		if next := int64(b.Base) + int64(b.Batch.Span()); next > from {
			return &source.Page{Batches: q.batches[i : i+1], Next: next, End: q.end}, nil
		}
	}
	return &source.Page{Next: from, End: q.end}, nil
}

func TestScanResolvesPendingBatch(t *testing.T) {
	pending := message.Producer{ID: 7, Epoch: 1, Sequence: 4}
	for name, c := range map[string]struct {
		producers []message.Producer // of batches with two records, from offset 10 on
		want      string
	}{
		"not arrived": {nil, "next 10, pending true, foreign 0, duplicates 0, spans []"},
		"arrived": {[]message.Producer{pending},
			"next 12, pending false, foreign 0, duplicates 0, spans [{10 12 10 12 0}]"},
		"behind another producer": {[]message.Producer{{ID: 8}, pending},
			"next 12, pending false, foreign 2, duplicates 0, spans [{10 12 12 14 0}]"},
		"of an earlier epoch": {[]message.Producer{{ID: 7, Sequence: 4}},
			"next 10, pending true, foreign 0, duplicates 2, spans []"},
	} {
		remote := &remoteQueue{end: 10}
		for _, p := range c.producers {
			records := []message.Record{{}, {OffsetDelta: 1}}
			remote.add(rocketcore.MirrorBatch{Batch: message.Build(records, message.BuildOptions{Producer: &p})})
		}
		l := &lane{to: remote, ledger: newLedger(10)}
		g := &l.ledger
		g.Producer, g.Pending = pending, []run{{10, 12}}
		must.OK(t, l.scan(t.Context(), false))
		got := fmt.Sprintf("next %d, pending %v, foreign %d, duplicates %d, spans %v", g.Next, g.Pending != nil,
			g.Foreign, g.Duplicates, g.Spans)
		if got != c.want || g.Scanned != remote.end {
			t.Errorf("%s: got %s, scanned to %d", name, got, g.Scanned)
		}
	}
}

func TestScanWaitsBeforeItTrustsAShortSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := &lane{to: &remoteQueue{end: 8}, ledger: newLedger(10)}
		for _, want := range []error{errSettling, errSettling, errTruncated} {
			if err := l.scan(t.Context(), false); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
			time.Sleep(settleTime / 2)
		}
	})
}

// stored returns a message as a RocketMQ source returns it.
func stored(t *testing.T, m message.Message) rocketcore.MirrorBatch {
	t.Helper()
	record, attributes, err := message.ToRecord(m)
	must.OK(t, err)
	return rocketcore.MirrorBatch{
		Batch:      message.Build([]message.Record{record}, message.BuildOptions{}),
		Attributes: message.EncodeAttributes([]message.Attributes{attributes}),
	}
}

func TestOriginIdentifiesCopiedMessages(t *testing.T) {
	q := message.Queue{Number: 1}
	for name, c := range map[string]struct {
		change func(*message.Message)
		own    bool
	}{
		"copy":             {func(*message.Message) {}, true},
		"retry of a copy":  {func(m *message.Message) { m.ReconsumeTimes++ }, false},
		"of another queue": {func(m *message.Message) { prepare(m, message.Queue{}, 42) }, false},
		"of a producer":    {func(m *message.Message) { m.Properties = nil }, false},
	} {
		m := message.Message{Body: []byte("a")}
		prepare(&m, q, 42)
		c.change(&m)
		if offset, own := Origin(q, new(stored(t, m))); own != c.own || (own && offset != 42) {
			t.Errorf("%s: got %d and %v", name, offset, own)
		}
	}
}

func TestCopiedMessageIsNotDelayedAgain(t *testing.T) {
	m := message.Message{Properties: []message.Property{
		{Name: "DELAY", Value: "3"}, {Name: delivery.RealTopic, Value: "orders"}, {Name: "TAGS", Value: "a"},
	}}
	m.SysFlag = rocketfmt.SysCompressed
	prepare(&m, message.Queue{}, 0)
	var names []string
	for _, p := range m.Properties {
		names = append(names, p.Name)
	}
	want := []string{delivery.OriginalPrefix + "DELAY", "TAGS", source.OriginProperty}
	if !slices.Equal(names, want) || m.SysFlag != 0 {
		t.Errorf("got %v with the flags %b", m.Properties, m.SysFlag)
	}
}

// The mirror appends late messages of a RocketMQ source here. They must be recognized, and not sent back.
func TestLateMessagesAreMatched(t *testing.T) {
	remote, digests := &remoteQueue{end: 10}, map[string]uint64{}
	for _, body := range []string{"deleted here", "second", "third", "local"} {
		b := stored(t, message.Message{Body: []byte(body)})
		records, err := b.Batch.Records(message.Limits{})
		must.OK(t, err)
		digests[body] = digest(&records[0], true)
		if body != "local" {
			remote.add(b)
		}
	}
	l := &lane{to: remote, ledger: newLedger(10), partition: partition{rocketMQ: true, trailed: true}}
	must.OK(t, l.scan(t.Context(), false))
	must.OK(t, l.fillLate(t.Context()))
	for i, c := range []struct {
		body      string
		late      bool
		unmatched int64
	}{{"local", false, 3}, {"second", true, 1}, {"second", false, 1}, {"third", true, 0}} {
		late := l.matchLate(&entry{offset: 10 + int64(i), digest: digests[c.body]})
		if late != c.late || l.ledger.Unmatched != c.unmatched {
			t.Errorf("%+v: got %v with %d unmatched messages", c, late, l.ledger.Unmatched)
		}
	}
}
