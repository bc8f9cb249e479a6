package controller

import (
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// ControlMirror changes the state of a mirror's topics, atomically. Its result is nil.
type ControlMirror struct {
	Mirror MirrorRef
	Do     MirrorAction
	// All applies the action to the mirror itself and to all its topics, instead of only to those in Topics.
	All    bool
	Topics []ControlledTopic
}

// ControlledTopic is a topic of a ControlMirror.
type ControlledTopic struct {
	Name string
	// SourceEnds holds, for FailOver and Switch, the last known end offset of each mirrored partition, or -1.
	SourceEnds []int64
}

// MirrorAction is the effect of a ControlMirror.
type MirrorAction uint8

// The actions. Their numbers are stored in commands. Those from Switch on are proposed by the mirror's manager.
const (
	Pause MirrorAction = iota + 1
	Resume
	Promote
	FailOver
	// Remove ends the mirroring of promoted topics and, with All, deletes the mirror. RemoveWithTopics also deletes the
	// topics that are not promoted.
	Remove
	RemoveWithTopics
	// Switch ends the copy of promoting topics. It is rejected if the promotion of any of them was canceled.
	Switch
	// Complete marks switching topics as promoted.
	Complete
)

// Kind implements Command.
func (*ControlMirror) Kind() Kind { return KindControlMirror }

func (c *ControlMirror) fields(e *enc.Codec) {
	c.Mirror.fields(e)
	enc.UintUpTo(e, &c.Do, Complete)
	enc.Bool(e, &c.All)
	enc.List(e, &c.Topics, math.MaxInt32, func(t *ControlledTopic) {
		enc.String(e, &t.Name, maxTextBytes)
		enc.List(e, &t.SourceEnds, image.MaxQueues, func(end *int64) { enc.Int(e, end) })
	})
}

func (c *ControlMirror) decide(d *draft) any {
	m, err := findMirror(d.img, c.Mirror.Name, c.Mirror.ID)
	if err != nil {
		return err
	}
	ends := map[string][]int64{}
	for _, t := range c.Topics {
		if known, ok := d.img.MirrorTopic(t.Name); !ok || known.Mirror != m.Name {
			return reject(ErrUnknownMirror, "mirror %q has no topic %s", m.Name, quoted(t.Name))
		}
		ends[t.Name] = t.SourceEnds
	}
	var records []image.Record
	maxEpoch := int32(0)
	for old := range d.img.MirrorTopics(m.Name) {
		sourceEnds, listed := ends[old.Name]
		if !listed && !c.All {
			continue
		}
		topic, exists := d.img.TopicByID(old.TopicID)
		t := *old
		if err := c.change(&t, exists, listed, sourceEnds); err != nil {
			return err
		}
		if t.State != old.State {
			t.Changed = d.now
		}
		if c.Do == RemoveWithTopics && exists && old.ReadOnly() {
			records = append(records, image.RemoveTopic(t.Name))
			maxEpoch = max(maxEpoch, highestEpoch(d.img, topic))
		}
		if c.All && c.removes() {
			records = append(records, image.RemoveMirrorTopic(t.Name))
		} else {
			records = append(records, &t)
		}
	}
	if c.All {
		records = append(records, c.changeMirror(*m))
	}
	d.put(records...)
	d.releaseRegistry(m)
	c.dropReversed(d)
	if maxEpoch > 0 {
		d.raiseEpochFloor(maxEpoch)
	}
	return nil
}

func (c *ControlMirror) removes() bool { return c.Do == Remove || c.Do == RemoveWithTopics }

// change applies the action to one topic. exists is false if the topic was deleted, and listed if the command names it.
func (c *ControlMirror) change(t *image.MirrorTopic, exists, listed bool, sourceEnds []int64) error {
	switch ended := t.State == image.Switching || t.State == image.Promoted; {
	case c.removes():
		if exists && t.ReadOnly() && (c.Do == Remove || t.State == image.Switching) {
			return reject(ErrMirrorState, "topic %q is %v: promote it first, or delete it with the mirror "+
				"(--delete-topics)", t.Name, t.State)
		}
		t.State, t.Detached = image.Promoted, true
	case c.Do == Complete:
		if t.State == image.Switching {
			t.State = image.Promoted
		}
	case ended:
	case c.Do == Pause && t.State != image.Failed:
		t.State = image.Paused
	case c.Do == Resume:
		t.State = image.Mirroring
	case c.Do == Promote && t.State == image.Failed && exists:
		return reject(ErrMirrorState, "topic %q has failed and is not a complete copy: delete the topic to copy it "+
			"again, or use failover", t.Name)
	case c.Do == Promote:
		t.State = image.Promoting
	case c.Do == Switch && (t.State != image.Promoting || !listed || len(sourceEnds) != len(t.Partitions)):
		return reject(ErrMirrorState, "the promotion of topic %q was canceled, or the topic has changed", t.Name)
	case c.Do == Switch, c.Do == FailOver:
		t.Detached = t.State == image.Failed
		t.Forced = c.Do == FailOver
		t.State = image.Switching
		t.Partitions = slices.Clone(t.Partitions)
		for i := range min(len(sourceEnds), len(t.Partitions)) {
			t.Partitions[i].SourceEnd = sourceEnds[i]
		}
	}
	return nil
}

func (c *ControlMirror) changeMirror(m image.Mirror) image.Record {
	switch {
	case c.removes():
		return image.RemoveMirror(m.Name)
	case m.State == image.Promoted:
	case c.Do == Pause:
		m.State = image.Paused
	case c.Do == Resume:
		m.State = image.Mirroring
	case c.Do == Promote:
		m.State = image.Promoting
	case c.Do == FailOver, c.Do == Switch:
		m.State = image.Promoted
	}
	return &m
}
