package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
)

// Trace is the history of a message, whichever protocol produced it.
type Trace struct {
	// Message is nil if the message is not stored in the cluster and is known only from client traces.
	Message *Message `json:"message,omitempty"`
	// Steps are in chronological order.
	Steps []Step `json:"steps"`
	// Groups are the groups that consume the topic.
	Groups []Reader `json:"groups,omitempty"`
}

// Events of a Step.
const (
	StepWritten    = "written"     // a client created the message
	StepSent       = "sent"        // a producer reported the result of its send
	StepPrepared   = "prepared"    // stored as a half message, awaiting the producer's decision
	StepCommitted  = "committed"   // the producer reported a commit
	StepRolledBack = "rolled back" // the producer reported a rollback
	StepRecalled   = "recalled"    // a client recalled the message before delivery
	StepWaits      = "waits"       // scheduled for delivery at this time; with a group, for a retry
	StepStored     = "stored"      // assigned an offset and visible to consumers
	StepRetried    = "retried"     // redelivered to a group after a failure
	StepDead       = "dead letter" // moved to a group's dead-letter topic
	StepConsumed   = "consumed"    // a consumer reported the result of consuming it
)

// Step is one event in a message's history.
type Step struct {
	Time  time.Time `json:"time"`
	Event string    `json:"what"`
	Group string    `json:"group,omitempty"` // consumer or producer group
	// Location is the message's topic, partition and offset after this step, as in "orders 1@42".
	Location string `json:"place,omitempty"`
	Client   string `json:"client,omitempty"`  // client address
	Retries  int32  `json:"retries,omitempty"` // number of earlier failures in the group
	TookMS   int64  `json:"tookMs,omitempty"`
	Failed   bool   `json:"failed,omitempty"`
}

// States of a group relative to a message.
const (
	ReaderPast    = "past"        // the group's offset is past the message
	ReaderBefore  = "before"      // the group has not reached the message
	ReaderRetries = "retries"     // consumption failed and will be retried
	ReaderDead    = "dead letter" // the message was dead-lettered
)

// Reader is a group that reads the topic of a message.
type Reader struct {
	Group string `json:"group"`
	State string `json:"state"`
	// Behind is the number of messages in the queue that the group has yet to consume, up to and including this one.
	Behind int64 `json:"behind,omitempty"`
}

// TraceOptions configures Traces.
type TraceOptions struct {
	Topic      string // "": all topics
	TraceTopic string // topic of client traces; "": RMQ_SYS_TRACE_TOPIC
	Max        int    // maximum number of traces; 0: 10
	// Narrow, if not nil, filters out topics known not to contain the key. Every remaining topic costs requests.
	Narrow func(topics []string, key string) []string
}

const (
	systemTraceTopic = "RMQ_SYS_TRACE_TOPIC"
	retryPrefix      = "%RETRY%"
	deadPrefix       = "%DLQ%"
	// tracePendingLimit limits the delayed messages, and the half messages, scanned for a key on each broker. They are
	// not indexed.
	tracePendingLimit = 10_000
	// traceTopicConcurrency is the number of topics searched concurrently.
	traceTopicConcurrency = 8
	// traceGroupConcurrency is the number of groups queried concurrently.
	traceGroupConcurrency = 32
	// traceCopyLimit limits the retries, and the dead letters, read per group.
	traceCopyLimit = 64
)

// Traces returns the traces of the messages that match a key, newest first. The key can be one of a message's KEYS, its
// unique id, a Kafka record key, or an offset message id.
func (c *Client) Traces(ctx context.Context, key string, o TraceOptions) ([]Trace, error) {
	t := &tracer{client: c, key: key, options: o, routes: map[string][]Queue{}}
	t.options.Max = cmp.Or(o.Max, 10)
	t.options.TraceTopic = cmp.Or(o.TraceTopic, systemTraceTopic)
	found, err := t.messages(ctx)
	if err != nil {
		return nil, err
	}
	var traces []Trace
	for i := range found {
		s, err := t.buildTrace(ctx, &found[i])
		if err != nil {
			return nil, err
		}
		traces = append(traces, s)
	}
	if len(traces) == 0 {
		return t.tracesFromClients(ctx)
	}
	return traces, nil
}

// tracer collects the traces for one key.
type tracer struct {
	client     *Client
	key        string
	options    TraceOptions
	copyTopics []string         // retry and dead-letter topics
	pending    []pendingMessage // delayed and half messages that match the key

	mu     sync.Mutex // guards routes
	routes map[string][]Queue
}

// messages finds the messages that match the key, newest first. Each is returned once, from its original topic.
func (t *tracer) messages(ctx context.Context) ([]Message, error) {
	all, err := t.client.Topics(ctx)
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(slices.Clone(all), func(topic string) bool {
		return isCopyTopic(topic) || topic == t.options.TraceTopic
	})
	t.copyTopics = slices.DeleteFunc(all, func(topic string) bool { return !isCopyTopic(topic) })
	q, found := Query{Key: t.key, Max: t.options.Max}, []Message(nil)
	if t.options.Topic != "" {
		found, err = t.client.Find(ctx, t.options.Topic, q)
	} else {
		found, err = t.findIn(ctx, others, q)
	}
	if err != nil {
		return nil, err
	}
	if t.pending, err = t.client.findPending(ctx, t.key); err != nil {
		return nil, err
	}
	for _, w := range t.pending {
		if !isCopyTopic(w.Topic) && (t.options.Topic == "" || t.options.Topic == w.Topic) {
			found = append(found, w.Message)
		}
	}
	if _, _, err := rocketfmt.ParseOffsetMessageID(t.key); err == nil && len(found) == 0 {
		if found, err = t.messageByID(ctx); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(found, func(a, b Message) int { return b.Stored.Compare(a.Stored) })
	return found[:min(len(found), t.options.Max)], nil
}

// messageByID returns the message whose offset message id is the key, if there is one.
func (t *tracer) messageByID(ctx context.Context) ([]Message, error) {
	m, err := t.client.View(ctx, t.key)
	if _, rejected := errors.AsType[*ResponseError](err); rejected {
		return nil, nil
	}
	if err != nil || cmp.Or(t.options.Topic, m.Topic) != m.Topic {
		return nil, err
	}
	return []Message{m}, nil
}

// isCopyTopic reports whether a topic is a retry or dead-letter topic.
func isCopyTopic(topic string) bool {
	return strings.HasPrefix(topic, retryPrefix) || strings.HasPrefix(topic, deadPrefix)
}

// findIn runs Find on several topics. It skips topics that were deleted or cannot be read.
func (t *tracer) findIn(ctx context.Context, topics []string, q Query) ([]Message, error) {
	if t.options.Narrow != nil && len(topics) > traceTopicConcurrency {
		topics = t.options.Narrow(slices.Clone(topics), q.Key)
	}
	var (
		mu     sync.Mutex // guards found and failed
		found  []Message
		failed error
		all    sync.WaitGroup
		next   = make(chan string)
	)
	for range min(traceTopicConcurrency, len(topics)) {
		all.Go(func() {
			for topic := range next {
				some, err := t.client.Find(ctx, topic, q)
				if rejected := new(ResponseError); errors.As(err, &rejected) {
					err = nil
				}
				mu.Lock()
				if found = append(found, some...); failed == nil {
					failed = err
				}
				mu.Unlock()
			}
		})
	}
	for _, topic := range topics {
		next <- topic
	}
	close(next)
	all.Wait()
	return found, failed
}

// buildTrace collects the trace of a message.
func (t *tracer) buildTrace(ctx context.Context, m *Message) (Trace, error) {
	s := Trace{Message: m, Steps: initialSteps(m)}
	ids := []string{m.OffsetID}
	groups, err := t.client.groupsOf(ctx, m.Topic)
	if err != nil {
		return s, err
	}
	for i := range t.pending {
		w := &t.pending[i]
		if !w.same(m) {
			continue
		}
		s.Steps = append(s.Steps, w.step())
		if isCopyTopic(w.Topic) {
			groups = append(groups, groupOfCopy(&w.Message))
		}
	}
	copies, err := t.copies(ctx, m)
	if err != nil {
		return s, err
	}
	for i := range copies {
		s.Steps = append(s.Steps, copyStep(&copies[i]))
		groups, ids = append(groups, groupOfCopy(&copies[i])), append(ids, copies[i].OffsetID)
	}
	slices.Sort(groups)
	if s.Groups, err = t.readers(ctx, m, slices.Compact(groups), copies); err != nil {
		return s, err
	}
	clientSteps, err := t.clientTraces(ctx, cmp.Or(m.ID, t.key))
	if err != nil {
		return s, err
	}
	for _, trace := range clientSteps {
		if trace.matches(m.ID, ids) {
			s.Steps = append(s.Steps, trace.Step)
		}
	}
	slices.SortStableFunc(s.Steps, func(a, b Step) int { return a.Time.Compare(b.Time) })
	return s, nil
}

// initialSteps returns the steps that can be derived from the message itself.
func initialSteps(m *Message) []Step {
	steps := []Step{{Time: m.Born, Event: StepWritten, Client: m.BornHost}}
	if m.Offset < 0 {
		return steps // a delayed or half message has no offset yet
	}
	return append(steps, Step{Time: m.Stored, Event: StepStored, Location: m.Topic + " " + m.Location()})
}

// copyStep returns the step for a copy in a group's retry or dead-letter topic.
func copyStep(m *Message) Step {
	s := Step{
		Time: m.Stored, Event: StepRetried, Group: groupOfCopy(m), Location: m.Topic + " " + m.Location(),
		Retries: m.Reconsumed,
	}
	if strings.HasPrefix(m.Topic, deadPrefix) {
		s.Event = StepDead
		s.Retries--
	}
	return s
}

// groupOfCopy returns the group that owns a retry or dead-letter copy.
func groupOfCopy(m *Message) string {
	name := strings.TrimPrefix(strings.TrimPrefix(m.Topic, retryPrefix), deadPrefix)
	if escaped, ok := strings.CutPrefix(name, "%%"); ok { // see image.GroupOf
		escaped, _, _ = strings.Cut(escaped, "|")
		if group, err := url.PathUnescape(escaped); err == nil {
			return group
		}
	}
	return name
}

// copies returns the retry and dead-letter copies of a message.
func (t *tracer) copies(ctx context.Context, m *Message) ([]Message, error) {
	q := Query{Key: t.key, Max: traceCopyLimit}
	if m.ID != "" {
		q.Key, q.Unique = m.ID, true
	} else if samePosition(m.OffsetID, t.key) {
		q.Key = m.Keys
	}
	if q.Key == "" {
		return nil, nil // a Kafka record without a key cannot be searched for
	}
	found, err := t.findIn(ctx, t.copyTopics, q)
	return slices.DeleteFunc(found, func(c Message) bool { return !isCopy(&c, m) }), err
}

// isCopy reports whether c is a copy of another message. It compares unique ids or, for Kafka records, the position of
// the original.
func isCopy(c, of *Message) bool {
	if of.ID != "" {
		return c.ID == of.ID
	}
	// Another broker may have a different record at the same position. A copy keeps the record's timestamp.
	return samePosition(c.Properties["ORIGIN_MESSAGE_ID"], of.OffsetID) &&
		(c.Broker == of.Broker || c.Born.Equal(of.Born))
}

// samePosition compares the positions in two offset message ids. It ignores the hosts, which depend on the address
// through which the client reached the broker.
func samePosition(a, b string) bool {
	_, one, err := rocketfmt.ParseOffsetMessageID(a)
	_, other, err2 := rocketfmt.ParseOffsetMessageID(b)
	return err == nil && err2 == nil && one == other
}

// readers queries the state of several groups concurrently. It omits groups that the user is not authorized to
// describe.
func (t *tracer) readers(ctx context.Context, m *Message, groups []string, copies []Message) ([]Reader, error) {
	all := make([]Reader, len(groups))
	var pending errgroup.Group
	pending.SetLimit(traceGroupConcurrency)
	for i, group := range groups {
		pending.Go(func() error {
			r, err := t.reader(ctx, m, group, copies)
			if rejected, ok := errors.AsType[*ResponseError](err); ok && rejected.Code == remoting.NoPermission {
				return nil
			}
			all[i] = r
			return err
		})
	}
	err := pending.Wait()
	return slices.DeleteFunc(all, func(r Reader) bool { return r == Reader{} }), err
}

// queues returns a topic's queues, caching the route.
func (t *tracer) queues(ctx context.Context, topic string) (_ []Queue, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.routes[topic] == nil {
		t.routes[topic], err = t.client.Queues(ctx, topic)
	}
	return t.routes[topic], err
}

// reader returns a group's state relative to a message, taking its retry and dead-letter copies into account.
func (t *tracer) reader(ctx context.Context, m *Message, group string, copies []Message) (Reader, error) {
	r := Reader{Group: group, State: ReaderBefore}
	at := m
	for i := range copies {
		if groupOfCopy(&copies[i]) != group {
			continue
		}
		if strings.HasPrefix(copies[i].Topic, deadPrefix) {
			r.State = ReaderDead
			return r, nil
		}
		if at == m || copies[i].Reconsumed > at.Reconsumed {
			at, r.State = &copies[i], ReaderRetries
		}
	}
	for _, w := range t.pending {
		if w.Topic == retryPrefix+group && w.same(m) {
			r.State = ReaderRetries
			return r, nil
		}
	}
	if at.Offset < 0 {
		return r, nil
	}
	committed, err := t.committed(ctx, group, at)
	if err != nil {
		return r, err
	}
	r.Behind = max(0, at.Offset+1-committed)
	if r.Behind == 0 {
		r.State = ReaderPast
	}
	return r, nil
}

// committed returns a group's committed offset in the message's queue, or 0 if it has none.
func (t *tracer) committed(ctx context.Context, group string, m *Message) (int64, error) {
	queues, err := t.queues(ctx, m.Topic)
	if err != nil {
		return 0, err
	}
	for _, q := range queues {
		if q.Partition != m.Partition {
			continue
		}
		offset, err := t.client.Committed(ctx, q, group)
		return max(offset, 0), err
	}
	return 0, nil
}

// groupsOf lists the groups of either protocol that consume a topic. Each broker reports the groups whose offsets it
// stores.
func (c *Client) groupsOf(ctx context.Context, topic string) ([]string, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var groups []string
	for _, b := range brokers {
		response, err := c.CallBroker(ctx, b,
			remoting.NewRequest(remoting.QueryTopicConsumeByWho).Field("topic", topic))
		if err != nil {
			return nil, err
		}
		var list remoting.GroupList
		if err := remoting.DecodeBody(response.Body, &list); err != nil {
			return nil, errors.Join(ErrProtocol, err)
		}
		groups = append(groups, list.Groups...)
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// TopicsOfGroup requests the topics that a group consumes from a queue's broker.
func (c *Client) TopicsOfGroup(ctx context.Context, q Queue, group string) ([]string, error) {
	response, err := c.callAddress(ctx, q.address,
		remoting.NewRequest(remoting.QueryTopicsByConsumer).Field("group", group).Field("bname", q.Broker))
	if err != nil {
		return nil, err
	}
	var list struct {
		Topics []string `json:"topicList"`
	}
	if err := remoting.DecodeBody(response.Body, &list); err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	return list.Topics, nil
}

// ErrNoTrace is wrapped by the error that Traces returns when no message matches.
var ErrNoTrace = errors.New("no client trace was found")

// errNoTrace returns the error for a key that matches no message.
func errNoTrace(key, topic string) error {
	if topic != "" {
		return fmt.Errorf("topic %q has no message with key or id %q, and %w", topic, key, ErrNoTrace)
	}
	return fmt.Errorf("no topic has a message with key or id %q, and %w", key, ErrNoTrace)
}
