package mqttcompat

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/report"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Retained lists up to limit retained messages that match a filter and sort after a name, in the order of their names.
// A leading wildcard also matches names that begin with $. It lists only the topics that the caller may read.
func (f *Front) Retained(
	ctx context.Context, c *route.Caller, filter, after string, limit int,
) (none report.RetainedPage, _ error) {
	if !mqtt.ValidFilter(filter) {
		return none, fault.New(fault.Invalid, "%q is not a valid topic filter", fault.Clip(filter))
	}
	l := f.layout()
	view := f.svc.Guard.View(c)
	hidden := func(topic string) bool { return !view.AllowsTopic(image.Read, topic) }
	scan := cluster.Scan{Filter: filter, After: after, Dollar: true, Before: cluster.Positions{}, Visible: true}
	for _, q := range l.partitions(slices.DeleteFunc(l.mapping.Topics(filter), hidden)) {
		scan.Before = append(scan.Before, cluster.Position{Queue: q, Offset: 1<<63 - 1})
	}
	results, err := f.onAllShards(ctx, cluster.Op{Kind: cluster.Locate, Scans: []cluster.Scan{scan}})
	if err != nil {
		return none, err
	}
	page, next := []report.Retained{}, ""
	for _, result := range results {
		p := &result.Pages[0]
		if p.More && p.Last == after {
			return none, fault.New(fault.Busy, "a shard is busy with other scans of retained messages; try again")
		}
		endsFirst := next == "" || p.Last < next // the merged page is complete only up to there
		if p.More && endsFirst {
			next = p.Last
		}
		for i := range p.Messages {
			stored := &p.Messages[i]
			if topic, _ := l.mapping.Map(stored.Name); topic == l.topicOf(stored.Queue) {
				page = append(page, retainedOf(topic, stored, filter == stored.Name))
			}
		}
	}
	page = slices.DeleteFunc(page, func(m report.Retained) bool { return next != "" && m.Name > next })
	slices.SortFunc(page, func(a, b report.Retained) int { return cmp.Compare(a.Name, b.Name) })
	limit = pageSize(limit)
	if len(page) > limit {
		page, next = page[:limit], page[limit-1].Name
	}
	return report.RetainedPage{Messages: page, Next: next}, nil
}

// retainedOf describes a message with its whole payload, or with a preview.
func retainedOf(topic string, stored *cluster.Retained, whole bool) report.Retained {
	m := publicationOf(stored.Position, topic, stored.Name, &stored.Record)
	r := report.Retained{
		Name: m.name, Bytes: len(m.payload), QoS: int(m.qos), ContentType: m.properties.ContentType, ClientID: m.client,
		Timestamp: stored.Record.Timestamp, Expires: m.expires, Topic: topic, Partition: m.Queue.Number,
		Offset: int64(m.Offset), Truncated: !whole && len(m.payload) > report.PreviewBytes,
	}
	shown := m.payload
	if r.Truncated {
		shown = shown[:report.PreviewBytes]
	}
	if utf8.Valid(m.payload) {
		r.Payload = strings.ToValidUTF8(string(shown), "") // the preview may end inside a character
	} else {
		r.PayloadBase64 = shown
	}
	return r
}

// DeleteRetained deletes the retained message of a name without notifying subscribers. It requires Write on the
// name's topic.
func (f *Front) DeleteRetained(ctx context.Context, c *route.Caller, name string) error {
	if !mqtt.ValidName(name) {
		return fault.New(fault.Invalid, "%q is not a valid topic name", fault.Clip(name))
	}
	topic, _ := f.options().Mapping.Map(name)
	if err := f.svc.Guard.AuthorizeFound(c, image.Write, topic); err != nil {
		return err
	}
	results, err := f.onAllShards(ctx, cluster.Op{Kind: cluster.Unretain, Name: name})
	if err == nil && !slices.ContainsFunc(results, func(r cluster.Result) bool { return r.Deleted || r.Uncertain }) {
		return fault.New(fault.NotFound, "%q has no retained message", fault.Clip(name))
	}
	return err
}
