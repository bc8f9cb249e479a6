package mqttcompat

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// inbox holds a client's publishes and releases until they are stored. They are acknowledged in order.
type inbox struct {
	pending []*incoming
	bytes   int
	// unreleased has the partition that deduplicates each QoS 2 message, or the zero value if that may be any.
	unreleased map[uint16]cluster.Queue
	open       int // QoS 1 publishes without PUBACK, and releases without PUBCOMP
	limit      int // of open and unreleased together
	broken     atomic.Bool
	wake       chan struct{} // see await
}

// incoming is a PUBLISH or PUBREL.
type incoming struct {
	response mqtt.Type // 0 for QoS 0
	id       uint16
	qos      byte
	dup      bool
	counted  bool // in inbox.open
	calls    int  // unfinished
	err      error
	fatal    bool // the error closes the connection
	frame    wire.Frame
}

// Limits at which a connection is not read until earlier packets are handled.
const (
	maxPending      = 4096
	maxPendingBytes = 4 << 20
	maxControlBytes = 64 << 10
)

func (s *session) awaitRoom() error {
	return s.await(s.ctx, func() bool {
		return len(s.inbox.pending) < maxPending && s.inbox.bytes < maxPendingBytes && len(s.control) < maxControlBytes
	})
}

func (s *session) publish(p *mqtt.Publish, frame wire.Frame) error {
	f, began := s.front, time.Now()
	in := &incoming{id: p.ID, qos: p.QoS, dup: p.Dup, calls: 1, frame: frame, counted: p.QoS == 1}
	in.response = [...]mqtt.Type{0, mqtt.TypePubAck, mqtt.TypePubRec}[p.QoS]
	acl, err := s.admit(p, in)
	if err != nil {
		frame.Release()
		return err
	}
	done := func(r *cluster.Result) { s.complete(in, r.Err(), r.Uncertain) }
	call := &cluster.Call{Broken: &s.inbox.broken, Done: done}
	call.Op = cluster.Op{Record: recordOf(p, s.idBytes), Stream: s.connection.Number, AtMostOnce: p.QoS == 0}
	call.Expires = stamp(&call.Record, f.nowMs(), p.Properties.MessageExpiry)
	shard, err := f.route(s.ctx, &s.caller, acl, p.Topic, p.Retain, &call.Op)
	if p.QoS == 2 {
		call.Owner, call.PacketID = s.owner, p.ID
		s.expectRelease(p, call.Queue)
	}
	if err != nil {
		s.complete(in, err, false)
		return nil
	}
	f.cluster.Submit(shard, call)
	if meter := f.svc.Guard.KafkaMeter(&s.caller); meter != nil {
		meter.Worked(time.Since(began))
		meter.Produced(len(frame.Bytes))
		access.Sleep(s.ctx, meter.Throttle(), s.conn.Draining())
	}
	return nil
}

// admit resolves a publish's topic alias, checks the client's use of the protocol, and queues the acknowledgement.
func (s *session) admit(p *mqtt.Publish, in *incoming) (rules.ACL, error) {
	switch alias := p.Properties.TopicAlias; {
	case p.Properties.SubscriptionIDs != nil:
		return nil, protocolError("a client's PUBLISH has a subscription identifier")
	case len(p.Topic) > maxTopicBytes:
		return nil, errLongName(p.Topic)
	case alias > maxTopicAliases:
		return nil, mqtt.Errorf(mqtt.InvalidTopicAlias, "topic alias %d is above the maximum of %d", alias,
			maxTopicAliases)
	case p.Topic == "":
		p.Topic = s.topicNames[alias]
		if p.Topic == "" {
			return nil, protocolError("topic alias %d is not defined", alias)
		}
	case alias != 0 && s.topicNames == nil:
		s.topicNames = map[uint16]string{alias: p.Topic}
	case alias != 0:
		s.topicNames[alias] = p.Topic
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &s.inbox
	if _, repeated := b.unreleased[p.ID]; p.QoS > 0 && !repeated && b.open+len(b.unreleased) >= b.limit {
		return nil, mqtt.Errorf(mqtt.ReceiveMaximumExceeded, "more than %d publishes are unacknowledged", b.limit)
	}
	b.push(in)
	return s.rules(), nil
}

func errLongName(name string) error {
	return mqtt.Errorf(mqtt.InvalidTopicName, "the topic name has %d bytes, the limit is %d", len(name), maxTopicBytes)
}

func (b *inbox) push(in *incoming) {
	b.pending, b.bytes = append(b.pending, in), b.bytes+len(in.frame.Bytes)
	if in.counted {
		b.open++
	}
}

func rulesOf(o *Options, c *route.Caller) rules.ACL {
	return o.ACL.For(strings.TrimPrefix(c.Principal, "User:"), c.ClientID)
}

// authorizePublish returns the topic and the record key of a name, if the caller may publish to it.
func (f *Front) authorizePublish(c *route.Caller, acl rules.ACL, name string) (topic, key string, err error) {
	if allowed, _ := acl.Decide(rules.Publish, name); !allowed {
		return "", "", fault.New(fault.Unauthorized, "%s is not authorized to publish to %q (mqtt.acl)",
			fault.Clip(c.Principal), fault.Clip(name))
	}
	topic, key = f.options().Mapping.Map(name)
	return topic, key, f.svc.Guard.AuthorizeFound(c, image.Write, topic)
}

// route authorizes a publish, completes its operation, and returns the shard to submit it to.
func (f *Front) route(
	ctx context.Context, c *route.Caller, acl rules.ACL, name string, retain bool, op *cluster.Op,
) (image.ShardID, error) {
	topic, key, err := f.authorizePublish(c, acl, name)
	if err != nil {
		return image.NoShard, err
	}
	t, err := f.topicFor(ctx, topic)
	if err != nil {
		return image.NoShard, err
	}
	op.Kind, op.Record.Key = cluster.Publish, []byte(key)
	if err := f.svc.Produce.AdmitRecord(c, t, &op.Record); err != nil {
		return image.NoShard, err
	}
	op.Queue = cluster.Queue{Topic: message.TopicID(t.ID), Number: partitionOf(op.Record.Key, t.OrderedPartitions())}
	shard := f.cluster.ShardOfQueue(op.Queue)
	if shard == image.NoShard {
		return shard, fault.New(fault.Unavailable, "the topic was deleted")
	}
	if !retain {
		return shard, nil
	}
	op.Name = name
	for other := range f.svc.Image().Shards() { // the name may have had another partition with fewer ordered ones
		if other.ID != shard && len(t.OnShard(other.ID)) > 0 {
			f.cluster.Submit(other.ID,
				&cluster.Call{Op: cluster.Op{Kind: cluster.Unretain, Name: name, Queue: op.Queue}})
		}
	}
	return shard, nil
}

// expectRelease records where the packet identifier of a QoS 2 message must be released. An earlier connection may have
// stored a repeated message in another shard.
func (s *session) expectRelease(p *mqtt.Publish, q cluster.Queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.Dup {
		q = cluster.Queue{}
	}
	if s.inbox.unreleased == nil {
		s.inbox.unreleased = map[uint16]cluster.Queue{}
	}
	s.inbox.unreleased[p.ID] = q
}

// release handles PUBREL. PUBCOMP follows the commit, because the client may then reuse the identifier.
func (s *session) release(id uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, known := s.inbox.unreleased[id]
	if !known && !s.resumed {
		s.send(&mqtt.Ack{Kind: mqtt.TypePubComp, ID: id, Reason: mqtt.PacketIDNotFound}, nil)
		return
	}
	delete(s.inbox.unreleased, id)
	in := &incoming{response: mqtt.TypePubComp, id: id, counted: known}
	s.inbox.push(in)
	in.calls = s.submitRelease(id, q, func(r *cluster.Result) { s.complete(in, r.Err(), true) })
}

// submitRelease releases an identifier in the shard of a partition or, if there is no such partition, in all shards.
// It returns the number of calls.
func (s *session) submitRelease(id uint16, q cluster.Queue, done func(*cluster.Result)) (calls int) {
	op := cluster.Op{Kind: cluster.Release, Stream: s.connection.Number, Owner: s.owner, PacketID: id}
	op.Since = s.front.svc.Image().Version()
	shard := s.front.cluster.ShardOfQueue(q)
	for other := range s.front.svc.Image().Shards() {
		if shard == image.NoShard || shard == other.ID {
			s.front.cluster.Submit(other.ID, &cluster.Call{Op: op, Done: done, Broken: &s.inbox.broken})
			calls++
		}
	}
	return calls
}

// complete records the result of a call, and sends the acknowledgements that are due. fatal marks an error that a
// reason code must not report, because the operation may have taken effect.
func (s *session) complete(in *incoming, err error, fatal bool) {
	in.frame.Release()
	s.mu.Lock()
	defer s.mu.Unlock()
	in.calls--
	if err != nil {
		in.err, in.fatal = err, fatal
	}
	b := &s.inbox
	for len(b.pending) > 0 && b.pending[0].calls == 0 {
		in := b.pending[0]
		b.pending[0] = nil
		b.pending = b.pending[1:]
		b.bytes -= len(in.frame.Bytes)
		if in.counted {
			b.open--
		}
		s.respond(in)
	}
	if len(b.pending) == 0 {
		b.pending = nil
	}
	s.wakeReader()
}

// respond acknowledges a packet. An error that the client should retry, or that its protocol cannot report, closes the
// connection: the client then sends the packet again.
func (s *session) respond(in *incoming) {
	open := !s.closed && s.ctx.Err() == nil
	if in.err == nil {
		if in.response != mqtt.TypePubComp {
			s.front.count.published[in.qos].Inc()
			s.front.svc.Traffic.MQTTIn.Add(1)
		}
		if in.response != 0 && open {
			s.control = mqtt.AppendAck(s.control, in.response, in.id)
			s.flush()
		}
		return
	}
	cause := errorOf(in.err)
	if in.response != mqtt.TypePubComp {
		s.front.count.rejected.With(cause.Reason.String()).Inc()
	}
	switch {
	case in.fatal || cause.Reason == mqtt.ServerBusy || cause.Reason == mqtt.SessionTakenOver ||
		in.response != 0 && s.version != mqtt.V5:
		s.Close(cause)
	case in.response == 0:
		if skipped, ok := s.front.rejectLog.Allow(time.Now()); ok {
			s.front.svc.Log.Warn("QoS 0 publish rejected", "client", s.caller.Remote, "client_id", fault.Clip(s.id),
				"reason", cause, "suppressed", skipped)
		}
	case open:
		if in.qos == 2 && in.dup { // an earlier copy may be stored, and the client will not send PUBREL
			s.submitRelease(in.id, cluster.Queue{}, nil)
		}
		ack := &mqtt.Ack{Kind: in.response, ID: in.id, Reason: cause.Reason}
		delete(s.inbox.unreleased, in.id)
		if !s.terse {
			ack.Properties.ReasonString = cause.Text
		}
		s.send(ack, &ack.Properties)
	}
}
