package controller

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// PutReversal replaces the reversal of a mirror. Reversal.Revision is that of the current record, or 0 if there is
// none. Topics that no longer exist are dropped. Its result is nil.
type PutReversal struct {
	Mirror   MirrorRef
	Reversal image.Reversal
}

// Kind implements Command.
func (*PutReversal) Kind() Kind { return KindPutReversal }

func (c *PutReversal) fields(e *enc.Codec) {
	c.Mirror.fields(e)
	image.ReversalFields(e, &c.Reversal)
}

func (c *PutReversal) decide(d *draft) any {
	m, err := findMirror(d.img, c.Mirror.Name, c.Mirror.ID)
	if err != nil {
		return err
	}
	old, ok := d.img.Reversal(m.Name)
	if !ok {
		old = &image.Reversal{}
	}
	if old.Revision != c.Reversal.Revision {
		return reject(ErrMirrorState, "the reversal of mirror %q has changed in the meantime; try again", m.Name)
	}
	next := &image.Reversal{Mirror: m.Name, Revision: old.Revision + 1, All: c.Reversal.All}
	for _, t := range c.Reversal.Topics {
		topic, exists := d.img.TopicByID(t.TopicID)
		if !exists || topic.Name != t.Name {
			continue
		}
		if err := CheckReversible(d.img, m, topic); err != nil {
			return err
		}
		next.Topics = append(next.Topics, t)
	}
	slices.SortStableFunc(next.Topics, func(a, b image.ReversedTopic) int { return strings.Compare(a.Name, b.Name) })
	next.Topics = slices.CompactFunc(next.Topics, func(a, b image.ReversedTopic) bool { return a.Name == b.Name })
	d.put(next)
	return nil
}

// CheckReversible returns the reason why a mirror cannot copy a topic back to its source, or nil.
func CheckReversible(img *image.Image, m *image.Mirror, topic *image.Topic) error {
	reversal, _ := img.Reversed(topic.ID)
	state, mirrored := img.MirrorOf(topic)
	switch {
	case reversal != nil && reversal.Mirror == m.Name:
		return nil
	case reversal != nil:
		return reject(ErrMirrorState, "mirror %q already copies topic %q back", reversal.Mirror, topic.Name)
	case len(topic.Moves) > 0:
		return reject(ErrMirrorState, "a partition of topic %q is moving; wait until it has arrived", topic.Name)
	case !mirrored:
		return nil
	case state.Mirror != m.Name:
		return reject(ErrMirrorState, "topic %q belongs to mirror %q", topic.Name, state.Mirror)
	case state.State != image.Promoted:
		return reject(ErrMirrorState, "topic %q is %v; only a promoted topic can be copied back", topic.Name,
			state.State)
	case state.Detached:
		return reject(ErrMirrorState, "topic %q was removed from the mirror, or has failed", topic.Name)
	}
	return nil
}

// dropReversed ends the reversal of the topics that a ControlMirror removes.
func (c *ControlMirror) dropReversed(d *draft) {
	old, ok := d.img.Reversal(c.Mirror.Name)
	if !ok || !c.removes() {
		return
	}
	if c.All {
		d.put(image.RemoveReversal(old.Mirror))
		return
	}
	removed := map[string]bool{}
	for _, t := range c.Topics {
		removed[t.Name] = true
	}
	next := *old
	next.Revision++
	next.Topics = slices.DeleteFunc(slices.Clone(old.Topics), func(t image.ReversedTopic) bool {
		return removed[t.Name]
	})
	d.put(&next)
}

// ReplaceWithMirror creates a mirror, and frees the names of the topics that it is going to copy, atomically. Repeating
// it has no effect. Its result is nil.
type ReplaceWithMirror struct {
	Put    PutMirror
	Topics []ReplacedTopic
}

// ReplacedTopic is a topic that is deleted or, if KeepAs is set, renamed.
type ReplacedTopic struct {
	ID     image.UUID
	KeepAs string
}

// Kind implements Command.
func (*ReplaceWithMirror) Kind() Kind { return KindReplaceWithMirror }

func (c *ReplaceWithMirror) fields(e *enc.Codec) {
	c.Put.fields(e)
	enc.List(e, &c.Topics, math.MaxInt32, func(t *ReplacedTopic) {
		enc.UUID(e, &t.ID)
		enc.String(e, &t.KeepAs, image.MaxNameBytes)
	})
}

func (c *ReplaceWithMirror) decide(d *draft) any {
	if _, err := findMirror(d.img, c.Put.Mirror.Name, c.Put.Mirror.ID); err == nil {
		return nil
	}
	trial := &draft{img: d.img, now: d.now}
	maxEpoch := int32(0)
	for _, t := range c.Topics {
		topic, ok := trial.img.TopicByID(t.ID)
		if !ok {
			return reject(ErrMirrorState, "a topic was deleted in the meantime; try again")
		}
		maxEpoch = max(maxEpoch, highestEpoch(trial.img, topic))
		if err := replaceTopic(trial, topic, t.KeepAs); err != nil {
			return err
		}
	}
	trial.raiseEpochFloor(maxEpoch)
	if err := c.Put.decide(trial); err != nil {
		return err
	}
	d.put(trial.records...)
	return nil
}

func replaceTopic(d *draft, topic *image.Topic, keepAs string) error {
	if state, ok := d.img.MirrorOf(topic); ok {
		return reject(ErrMirrorState, "topic %q belongs to mirror %q; delete that mirror first", topic.Name,
			state.Mirror)
	}
	if len(topic.Moves) > 0 {
		return reject(ErrMirrorState, "a partition of topic %q is moving; wait until it has arrived", topic.Name)
	}
	d.put(image.RemoveTopic(topic.Name))
	if keepAs == "" {
		return nil
	}
	if err := checkNewName(d.img, keepAs, image.ByKafka, false); err != nil {
		return err
	}
	kept := *topic
	kept.Name = keepAs
	kept.Alias = ""
	kept.Internal = false
	kept.Configs = maps.Clone(topic.Configs)
	delete(kept.Configs, image.Alias)
	d.put(&kept)
	return nil
}
