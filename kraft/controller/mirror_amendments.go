package controller

import (
	"maps"
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// AmendMirror changes a mirror's selection, its accepted findings, or the recorded group offsets of its topics. Its
// result is nil.
type AmendMirror struct {
	Mirror MirrorRef
	// Exclude and Cluster replace those of the mirror, unless they are nil.
	Exclude, Cluster *string
	Accept           []image.MirrorAcceptance
	Revoke           []string
	Topics           []MirrorTopicGroups // deleted topics are ignored
}

// MirrorTopicGroups replaces the fields Groups and GroupsFinal of a mirrored topic.
type MirrorTopicGroups struct {
	TopicID image.UUID
	Groups  []image.MirrorGroup
	Final   bool
}

// Kind implements Command.
func (*AmendMirror) Kind() Kind { return KindAmendMirror }

func (c *AmendMirror) fields(e *enc.Codec) {
	c.Mirror.fields(e)
	enc.Optional(e, &c.Exclude, image.MaxMirrorText)
	enc.Optional(e, &c.Cluster, image.MaxMirrorText)
	image.MirrorAcceptanceFields(e, &c.Accept)
	enc.List(e, &c.Revoke, image.MaxMirrorAcceptances, func(name *string) { enc.String(e, name, image.MaxMirrorText) })
	enc.List(e, &c.Topics, math.MaxInt32, func(t *MirrorTopicGroups) {
		enc.UUID(e, &t.TopicID)
		image.MirrorGroupFields(e, &t.Groups)
		enc.Bool(e, &t.Final)
	})
}

func (c *AmendMirror) decide(d *draft) any {
	m, err := findMirror(d.img, c.Mirror.Name, c.Mirror.ID)
	if err != nil {
		return err
	}
	if c.Exclude != nil || c.Cluster != nil || len(c.Accept)+len(c.Revoke) > 0 {
		next := c.amend(*m)
		if len(next.Accepted) > image.MaxMirrorAcceptances {
			return reject(ErrInvalidRequest, "a mirror can have %d accepted findings", image.MaxMirrorAcceptances)
		}
		d.put(next)
	}
	for _, change := range c.Topics {
		topic, ok := d.img.TopicByID(change.TopicID)
		if !ok {
			continue
		}
		if old, ok := d.img.MirrorOf(topic); ok && old.Mirror == m.Name {
			t := *old
			t.Groups, t.GroupsFinal = change.Groups, change.Final
			d.put(&t)
		}
	}
	return nil
}

func (c *AmendMirror) amend(m image.Mirror) *image.Mirror {
	if c.Exclude != nil {
		m.Exclude = *c.Exclude
	}
	if c.Cluster != nil {
		m.Cluster = *c.Cluster
	}
	accepted := map[string]image.MirrorAcceptance{}
	for _, a := range slices.Concat(m.Accepted, c.Accept) {
		accepted[a.Finding] = a
	}
	for _, name := range c.Revoke {
		delete(accepted, name)
	}
	m.Accepted = nil
	for _, name := range slices.Sorted(maps.Keys(accepted)) {
		m.Accepted = append(m.Accepted, accepted[name])
	}
	return &m
}
