package access

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Copies authorizes the records of a topic that holds copies or traces of other topics' messages. Each requires Read on
// its source, in addition to the permission on the topic itself. A nil *Copies allows everything. It serves one request
// and is not safe for concurrent use.
type Copies struct {
	guard  *Guard
	caller route.Caller
	topic  *image.Topic

	img     *image.Image
	decided map[subject]bool // valid for img
}

// subject is a name in a record that determines whether the record is visible.
type subject struct {
	kind subjectKind
	name string
}

type subjectKind uint8

const (
	sourceTopic subjectKind = iota
	tracedTopic
	tracedGroup
)

// Copies returns the authorizer of a topic's records, or nil if the permission on the topic covers them all.
func (g *Guard) Copies(c *route.Caller, t *image.Topic) *Copies {
	if !g.Enabled() || t.Name != route.TraceTopic && !delivery.HoldsCopies(t) {
		return nil
	}
	return &Copies{guard: g, caller: *c, topic: t}
}

// Visible reports whether the caller may read a record of a batch.
func (c *Copies) Visible(found *rocketcore.Found, r *message.Record) bool {
	return c == nil || c.visible(found, r)
}

func (c *Copies) visible(found *rocketcore.Found, r *message.Record) bool {
	c.refresh()
	if c.topic.Name == route.TraceTopic {
		return c.traceVisible(r.Value)
	}
	source := delivery.SourceOf(c.img, c.topic, found, r)
	return source == "" || c.allows(subject{sourceTopic, source})
}

// AuthorizeRead is Visible for a request that addresses one record. The error does not name the source.
func (c *Copies) AuthorizeRead(found *rocketcore.Found, r *message.Record) error {
	if c.Visible(found, r) {
		return nil
	}
	return fault.New(fault.Unauthorized, "%s is not authorized to Read the source topic of the message"+DenialHint,
		fault.Clip(c.caller.Principal))
}

// refresh discards the decisions of an earlier image, because a long poll outlasts changes of ACLs.
func (c *Copies) refresh() {
	if img := c.guard.env.Image(); img != c.img {
		c.img, c.decided = img, map[subject]bool{}
	}
}

// allows decides on a subject once per image.
func (c *Copies) allows(s subject) bool {
	allowed, known := c.decided[s]
	switch {
	case known:
		return allowed
	case s.kind == tracedTopic:
		allowed = c.allowsTracedTopic(s.name)
	case s.kind == tracedGroup:
		allowed = c.allowsTracedGroup(s.name)
	case s.name == delivery.UnknownSource:
		allowed = c.guard.Authorizer.Settings().AllowsAllTopics(c.img, c.caller.AuthClient(), image.Read)
	default: // logs a denial, which is the only sign of a skipped record
		allowed = c.guard.Authorizer.Authorize(c.img, c.caller.AuthClient(), image.Read, image.TopicResource, s.name)
	}
	c.decided[s] = allowed
	return allowed
}

// AuthorizeCopy checks a record that a client writes to a topic that holds copies. The client must be authorized to
// read every source that the record names. A group's rules allow only such records.
func (g *Guard) AuthorizeCopy(c *route.Caller, topic string, r *message.Record) error {
	if !g.Enabled() {
		return nil
	}
	img, named := g.env.Image(), false
	for _, source := range delivery.NamedSources(img, topic, r) {
		if source == "" {
			continue
		}
		if err := g.Authorize(c, Requirement{image.Read, image.TopicResource, source}); err != nil {
			return err
		}
		named = true
	}
	if named {
		return nil
	}
	if g.Authorizer.Settings().Decide(img, c.AuthClient(), image.Write, image.TopicResource, topic).ByGroupRule() {
		return fault.New(fault.Unauthorized,
			"%s is not authorized to Write Topic %q: a group's ACL allows only messages with the property %s",
			fault.Clip(c.Principal), topic, delivery.RetryTopic)
	}
	return nil
}

// AuthorizeCopies is AuthorizeCopy for each record of a valid batch. It allows any batch if the topic holds no copies.
func (g *Guard) AuthorizeCopies(c *route.Caller, t *image.Topic, b message.Batch) error {
	if !g.Enabled() || !delivery.HoldsCopies(t) {
		return nil
	}
	records, err := b.Iterate(message.Limits{})
	if err != nil {
		return err
	}
	defer records.Close()
	for records.Next() {
		if err := g.AuthorizeCopy(c, t.Name, records.Record()); err != nil {
			return err
		}
	}
	return records.Err()
}
