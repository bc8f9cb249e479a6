package controller

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// PutMirror creates a mirror or, with Update, replaces the source settings and the throttle of the mirror with that
// id. Creating a mirror again with the same id has no effect. Its result is nil.
type PutMirror struct {
	Mirror image.Mirror
	Update bool
}

// Kind implements Command.
func (*PutMirror) Kind() Kind { return KindPutMirror }

func (c *PutMirror) version() uint8 {
	if c.Mirror.Cluster != "" {
		return 2
	}
	return 1
}

func (c *PutMirror) fields(e *enc.Codec) {
	enc.String(e, &c.Mirror.Name, maxTextBytes)
	image.MirrorFields(e, &c.Mirror)
	enc.Bool(e, &c.Update)
}

func (c *PutMirror) decide(d *draft) any {
	m := c.Mirror
	if c.Update {
		old, err := findMirror(d.img, m.Name, m.ID)
		if err != nil {
			return err
		}
		next := *old
		next.Source, next.BytesPerSecond = m.Source, m.BytesPerSecond
		d.put(&next)
		return nil
	}
	switch old, exists := d.img.Mirror(m.Name); {
	case !image.KafkaLegal(m.Name):
		return reject(ErrInvalidRequest, `mirror name %s: must be 1 to 249 letters, digits, ".", "_" or "-"`,
			quoted(m.Name))
	case exists && old.ID == m.ID:
		return nil
	case exists:
		return reject(ErrMirrorState, "mirror %q already exists", m.Name)
	case len(slices.Collect(d.img.Mirrors())) >= image.MaxMirrors:
		return reject(ErrInvalidRequest, "the limit of %d mirrors is reached", image.MaxMirrors)
	}
	// A producer that keeps an id of the source must not share it with a producer of this cluster. The source may be a
	// duolog cluster that has jumped too, so the distance is random.
	next := d.img.NextProducerID()
	if m.Source.Protocol == image.ByKafka && next < math.MaxInt64/2 {
		m.ProducerIDs = next + (int64(binary.BigEndian.Uint16(m.ID[14:]))+1)<<32
		d.put(&image.ProducerIDs{Next: m.ProducerIDs})
	}
	m.Created = d.now
	d.put(&m)
	return nil
}

// findMirror finds a mirror by name and id. The id keeps a late command from affecting a recreated mirror.
func findMirror(img *image.Image, name string, id image.UUID) (*image.Mirror, error) {
	if m, ok := img.Mirror(name); ok && m.ID == id {
		return m, nil
	}
	return nil, reject(ErrUnknownMirror, "mirror %s does not exist", quoted(name))
}

// MirrorRef identifies the mirror of a command.
type MirrorRef struct {
	Name string
	ID   image.UUID
}

// RefOf returns the reference to a mirror.
func RefOf(m *image.Mirror) MirrorRef { return MirrorRef{m.Name, m.ID} }

func (r *MirrorRef) fields(e *enc.Codec) {
	enc.String(e, &r.Name, image.MaxNameBytes)
	enc.UUID(e, &r.ID)
}

// OwnMirrorRules records which ACLs and quotas a mirror has created. Its result is nil.
type OwnMirrorRules struct {
	Mirror MirrorRef
	Owned  []uint64
}

// Kind implements Command.
func (*OwnMirrorRules) Kind() Kind { return KindOwnMirrorRules }

func (c *OwnMirrorRules) fields(e *enc.Codec) {
	c.Mirror.fields(e)
	enc.List(e, &c.Owned, image.MaxMirrorOwned, func(h *uint64) { enc.Uint(e, h) })
}

func (c *OwnMirrorRules) decide(d *draft) any {
	m, err := findMirror(d.img, c.Mirror.Name, c.Mirror.ID)
	if err != nil {
		return err
	}
	next := *m
	next.Owned = slices.Sorted(slices.Values(c.Owned))
	d.put(&next)
	return nil
}

// ReportMirror records what the leaders of a mirror's partitions have observed. Reports about deleted topics are
// ignored, and repeated ones have no effect. Its result is nil.
type ReportMirror struct{ Reports []MirrorReport }

// MirrorReport is a report about one topic.
type MirrorReport struct {
	TopicID image.UUID
	// Stopped lists partitions of a switching topic with their End and Aborted. The first report counts, because a
	// later one may come after some of the abort markers.
	Stopped []image.MirrorPartition
	Events  []image.MirrorEvent
	Failed  bool // stops a topic that is being copied, and detaches a promoted one
}

// Kind implements Command.
func (*ReportMirror) Kind() Kind { return KindReportMirror }

func (c *ReportMirror) fields(e *enc.Codec) {
	enc.List(e, &c.Reports, math.MaxInt32, func(r *MirrorReport) {
		enc.UUID(e, &r.TopicID)
		enc.List(e, &r.Stopped, image.MaxQueues, func(p *image.MirrorPartition) { image.MirrorPartitionFields(e, p) })
		enc.List(e, &r.Events, image.MaxQueues, func(v *image.MirrorEvent) { image.MirrorEventFields(e, v) })
		enc.Bool(e, &r.Failed)
	})
}

func (c *ReportMirror) decide(d *draft) any {
	for i := range c.Reports {
		r := &c.Reports[i]
		if topic, ok := d.img.TopicByID(r.TopicID); ok {
			if t, ok := d.img.MirrorOf(topic); ok {
				d.put(r.apply(*t, d.now))
			}
		}
	}
	return nil
}

func (r *MirrorReport) apply(t image.MirrorTopic, now int64) *image.MirrorTopic {
	if t.State == image.Switching {
		t.Partitions = slices.Clone(t.Partitions)
		for _, stopped := range r.Stopped {
			if p := t.Partition(stopped.Partition); p != nil && !p.Stopped {
				p.Stopped = true
				p.End = stopped.End
				p.Aborted = stopped.Aborted
			}
		}
	}
	for _, event := range r.Events {
		event.Time = now
		t.Events = slices.DeleteFunc(slices.Clone(t.Events), func(old image.MirrorEvent) bool {
			return old.Partition == event.Partition && old.Text == event.Text
		})
		t.Events = append(t.Events, event)
		if len(t.Events) > image.MaxMirrorEvents {
			t.Events[1].Lost += t.Events[0].Lost // keeps the total
			t.Events = t.Events[1:]
		}
	}
	switch {
	case !r.Failed, t.State == image.Failed:
	case t.State == image.Switching, t.State == image.Promoted:
		t.Detached = true
	default:
		t.State, t.Changed = image.Failed, now
	}
	return &t
}
