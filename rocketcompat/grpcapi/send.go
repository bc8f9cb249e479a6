package grpcapi

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"unicode"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// Limits of a message other than its body size (class ProxyConfig).
const (
	maxUserProperties = 128
	maxPropertyBytes  = 16 << 10 // including tag and keys
	maxGroupBytes     = 64       // length of a message group name
)

// SendMessage stores messages of one topic (class SendMessageActivity).
func (s *messaging) SendMessage(ctx context.Context, r *v2.SendMessageRequest) (*v2.SendMessageResponse, error) {
	c, err := s.server.client(ctx)
	for _, m := range r.GetMessages() {
		if err == nil {
			err = c.resolveTopic(ctx, m.GetTopic())
		}
	}
	if err == nil && len(r.GetMessages()) > 0 { // the checks below reveal the topic's settings
		topic := c.ref(nameOf(r.GetMessages()[0].GetTopic()), "", 0).Topic
		if denied := s.server.service.Guard.Authorize(&c.caller, access.OnTopic(image.Write, topic)); denied != nil {
			response := &v2.SendMessageResponse{Status: statusOf(denied)}
			for range r.GetMessages() {
				response.Entries = append(response.Entries, &v2.SendResultEntry{Status: response.Status})
			}
			return response, nil
		}
	}
	if err == nil {
		err = c.checkMessages(r.GetMessages())
	}
	if err == nil { // once for all messages, because a client repeats the whole request
		meter := s.server.service.Guard.Meter(&c.caller)
		err = meter.AdmitSend()
		meter.Delay(ctx, s.server.draining.Done())
	}
	if err != nil {
		return &v2.SendMessageResponse{Status: statusOf(err)}, nil
	}
	sending := make([]func() *v2.SendResultEntry, len(r.GetMessages()))
	expandable := s.server.service.Options().MaxExpandedBytes
	for i, m := range r.GetMessages() {
		sending[i] = c.send(ctx, m, &expandable)
	}
	response := &v2.SendMessageResponse{}
	for _, stored := range sending {
		entry := stored()
		response.Entries = append(response.Entries, entry)
		response.Status = combineStatus(response.Status, entry.Status)
	}
	return response, nil
}

// combineStatus merges one result's status into all, the combined status of the earlier results.
func combineStatus(all, one *v2.Status) *v2.Status {
	if all == nil || all.Code == one.Code {
		return one
	}
	return &v2.Status{Code: v2.Code_MULTIPLE_RESULTS, Message: "results differ; see the status of each entry"}
}

// checkMessages validates the messages of a request.
func (c *client) checkMessages(messages []*v2.Message) error {
	if len(messages) == 0 {
		return reject(v2.Code_MESSAGE_CORRUPTED, "the request contains no messages")
	}
	svc := c.server.service
	for _, m := range messages {
		if nameOf(m.GetTopic()) != nameOf(messages[0].GetTopic()) {
			return reject(v2.Code_MESSAGE_CORRUPTED, "all messages of a request must have the same topic")
		}
		if isLite(m.GetSystemProperties()) {
			return errLiteTopics
		}
		topic := c.ref(nameOf(m.GetTopic()), "", 0).Topic
		// One oversized body rejects the whole request, before any of its messages is stored.
		if limit := svc.Produce.SizeLimit(topic.Topic); len(m.GetBody()) > limit {
			return reject(v2.Code_MESSAGE_BODY_TOO_LARGE, "the body has %d bytes; the limit of topic %q is %d (%s)",
				len(m.GetBody()), topic.Name, limit, image.MaxMessageBytes)
		}
		if group, ok := m.GetUserProperties()[message.PropertyShardingKey]; ok && m.SystemProperties != nil {
			delete(m.UserProperties, message.PropertyShardingKey) // the proxy stores it as the message group
			m.SystemProperties.MessageGroup = new(cmp.Or(m.SystemProperties.GetMessageGroup(), group))
		}
		if err := checkMessage(m); err != nil {
			return err
		}
		if err := checkType(m.GetSystemProperties(), topic, svc.Router.MessageType(topic)); err != nil {
			return err
		}
	}
	return nil
}

// checkMessage rejects the messages that Apache RocketMQ rejects, and those whose fields would be decoded as further
// properties. An empty tag, key or message group counts as absent.
func checkMessage(m *v2.Message) error {
	p := m.GetSystemProperties()
	bytes := len(p.GetTag())
	for name, value := range m.GetUserProperties() {
		bytes += len(name) + len(value)
		if reserved(name) || strings.ContainsFunc(name+value, unicode.IsControl) {
			return reject(v2.Code_ILLEGAL_MESSAGE_PROPERTY_KEY,
				"property %q has a reserved name, or control characters", fault.Clip(name))
		}
	}
	for _, key := range p.GetKeys() {
		bytes += len(key)
		if isMalformed(key) {
			return reject(v2.Code_ILLEGAL_MESSAGE_KEY, "key %q is blank, or has control characters", fault.Clip(key))
		}
	}
	switch {
	case len(m.GetBody()) == 0:
		return reject(v2.Code_MESSAGE_BODY_EMPTY, "the message has no body")
	case isBlank(p.GetMessageId()) || strings.ContainsAny(p.GetMessageId(), propertySeparators):
		return reject(v2.Code_ILLEGAL_MESSAGE_ID, "the message id is blank, or contains U+0001 or U+0002")
	case strings.ContainsAny(p.GetTraceContext()+p.GetBornHost(), propertySeparators):
		return reject(v2.Code_BAD_REQUEST, "the trace context or the born host contains U+0001 or U+0002")
	case isMalformed(p.GetTag()) || strings.Contains(p.GetTag(), "|"):
		return reject(v2.Code_ILLEGAL_MESSAGE_TAG, "tag %q is blank, or has a | or control characters",
			fault.Clip(p.GetTag()))
	case isMalformed(p.GetMessageGroup()) || len(p.GetMessageGroup()) >= maxGroupBytes:
		return reject(v2.Code_ILLEGAL_MESSAGE_GROUP,
			"message group %q is blank, has control characters, or has %d bytes or more",
			fault.Clip(p.GetMessageGroup()), maxGroupBytes)
	case len(m.GetUserProperties()) > maxUserProperties || bytes > maxPropertyBytes:
		return reject(v2.Code_MESSAGE_PROPERTIES_TOO_LARGE,
			"the message has %d properties, of %d bytes with its tag and keys; the limits are %d and %d",
			len(m.GetUserProperties()), bytes, maxUserProperties, maxPropertyBytes)
	}
	return nil
}

// isMalformed reports whether a tag, key or message group is present, but blank or with control characters.
func isMalformed(s string) bool {
	return s != "" && (isBlank(s) || strings.ContainsFunc(s, unicode.IsControl))
}

// isBlank reports whether s has only white space as Java defines it, which excludes no-break spaces.
func isBlank(s string) bool {
	return strings.TrimSpace(s) == "" && !strings.ContainsAny(s, "\u00a0\u2007\u202f")
}

// send starts storing a message. The returned function waits for the result.
func (c *client) send(ctx context.Context, m *v2.Message, expandable *int) func() *v2.SendResultEntry {
	p, topic := m.GetSystemProperties(), nameOf(m.GetTopic())
	failed := func(err error) func() *v2.SendResultEntry {
		return func() *v2.SendResultEntry { return &v2.SendResultEntry{Status: statusOf(err)} }
	}
	ref := c.ref(topic, "", -1)
	if err := c.chooseQueue(&ref, p.GetMessageGroup()); err != nil {
		return failed(err)
	}
	body, err := c.server.bodyOf(m, expandable)
	if err != nil {
		return failed(err)
	}
	flag := int32(0)
	if p.GetMessageType() == v2.MessageType_TRANSACTION {
		flag = rocketfmt.SysTransactionPrepared
	}
	born := time.Now()
	if p.GetBornTimestamp().IsValid() {
		born = p.GetBornTimestamp().AsTime()
	}
	start := func() service.Wait[produce.Sent] { // an attempt modifies its request
		return c.server.service.Send.Start(&produce.Send{
			QueueRef: ref, ProducerGroup: topic, Template: topics.Template{Topic: route.TemplateTopic}, SysFlag: flag,
			BornTime: born.UnixMilli(), Items: []produce.Item{{Body: body, Properties: propertiesOf(m, topic)}},
			MaxReconsumeTimes: -1,
		})
	}
	wait := start()
	return func() *v2.SendResultEntry {
		sent, err := wait(ctx)
		for b := (backoff{}); leaderMoved(err) && b.wait(ctx, c.server); {
			ref = c.ref(topic, "", -1)
			if err = c.chooseQueue(&ref, p.GetMessageGroup()); err == nil {
				sent, err = start()(ctx)
			}
		}
		// only the kind and text of an error survive forwarding to the leader
		if fault.KindOf(err) == fault.InvalidMessage && strings.HasSuffix(err.Error(), "(timer.max.delay.ms)") {
			err = reject(v2.Code_ILLEGAL_DELIVERY_TIME, "%v", err)
		}
		if err != nil {
			return failed(err)()
		}
		entry := &v2.SendResultEntry{
			Status: statusOf(nil), MessageId: p.GetMessageId(), Offset: sent.QueueOffset,
			RecallHandle: sent.RecallHandle,
		}
		if flag != 0 {
			entry.TransactionId = (&transaction{number: sent.QueueOffset, position: int64(sent.Position),
				broker: ref.Broker}).String()
		}
		return entry
	}
}

// chooseQueue selects a writable queue of a topic: the one for the message's group, or a random one.
func (c *client) chooseQueue(ref *route.QueueRef, group string) error {
	s, img := c.server.service, c.server.service.Image()
	found, err := s.Router.Route(img, &c.caller, ref.Topic)
	if t := ref.Topic.Topic; (group != "" || err != nil) && t != nil && !route.IsBuiltinStore(t) {
		// Include brokers that are electing a leader: a message group must not move, or there is no other broker.
		found.Brokers = nil
		for shard, shape := range s.Router.Shapes(img, t) {
			if group != "" {
				shape.Write = min(shape.Write, int(route.OrderedQueues(t, shard.ID)))
			}
			found.Brokers = append(found.Brokers, route.Broker{Name: shard.Name, Shape: shape})
		}
	} else if err != nil { // the send may auto-create the topic from the template
		if found, err = s.Router.Route(img, &c.caller, route.Resource{Name: route.TemplateTopic}); err != nil {
			return nil // the send reports the error
		}
	}
	all := 0
	brokers := slices.DeleteFunc(found.Brokers, func(b route.Broker) bool { return b.Perm&rocketfmt.PermWrite == 0 })
	for _, b := range brokers {
		all += b.Write
	}
	if all == 0 {
		return reject(v2.Code_FORBIDDEN, "topic %q currently has no writable queue", ref.Topic.Name)
	}
	queue := rand.IntN(all)
	if group != "" {
		queue = jump(uint64(message.TagHash(group)), all)
	}
	for ; queue >= brokers[0].Write; brokers = brokers[1:] {
		queue -= brokers[0].Write
	}
	ref.Broker, ref.QueueID = brokers[0].Name, int32(queue)
	return nil
}

// jump maps a key to one of n buckets so that few keys move when n grows (Lamping and Veach, "A Fast, Minimal Memory,
// Consistent Hash Algorithm").
func jump(key uint64, n int) int {
	chosen, next := int64(-1), int64(0)
	for next < int64(n) {
		chosen = next
		key = key*2862933555777941757 + 1
		next = int64(float64(chosen+1) * (float64(1<<31) / float64(key>>33+1)))
	}
	return int(chosen)
}

// RecallMessage cancels a delayed message.
func (s *messaging) RecallMessage(ctx context.Context, r *v2.RecallMessageRequest) (*v2.RecallMessageResponse, error) {
	c, err := s.server.client(ctx)
	if err == nil {
		err = c.resolveTopic(ctx, r.GetTopic())
	}
	if err != nil {
		return &v2.RecallMessageResponse{Status: statusOf(err)}, nil
	}
	h, _ := produce.ParseRecallHandle(r.GetRecallHandle()) // the operation reports the error
	id, err := onLeader(ctx, s.server, s.server.service.Recall.Do,
		&produce.Recall{QueueRef: c.ref(nameOf(r.GetTopic()), h.Broker, 0), Handle: r.GetRecallHandle()})
	return &v2.RecallMessageResponse{Status: statusOf(err), MessageId: id}, nil
}
