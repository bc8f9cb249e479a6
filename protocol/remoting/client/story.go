package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/protocol/remoting"
)

// Story is what became of a message, whichever protocol wrote it.
type Story struct {
	// Message is nil if the cluster does not have it any more, or never had, and only clients tell of it.
	Message *Message `json:"message,omitempty"`
	// Steps are in the order of their times.
	Steps []Step `json:"steps"`
	// Groups are those that read the topic.
	Groups []Reader `json:"groups,omitempty"`
}

// What a step says that happened.
const (
	StepWritten    = "written"     // a client made the message
	StepSent       = "sent"        // a client says how its send went
	StepPrepared   = "prepared"    // it waits for its producer's decision
	StepCommitted  = "committed"   // its producer says that it has decided so
	StepRolledBack = "rolled back" // … or so
	StepRecalled   = "recalled"    // a client took it back before it was delivered
	StepWaits      = "waits"       // it will be delivered at this time; with a group, to that group once more
	StepStored     = "stored"      // it has its offset: consumers get it from now on
	StepRetried    = "retried"     // a group that had failed got it once more
	StepDead       = "dead letter" // a group has given it up
	StepConsumed   = "consumed"    // a consumer says how it went
)

// Step is something that happened to a message.
type Step struct {
	Time  time.Time `json:"time"`
	What  string    `json:"what"`
	Group string    `json:"group,omitempty"` // of consumers or producers
	// Place is where the message lies since then, as in "orders 1@42": topic, partition and offset.
	Place   string `json:"place,omitempty"`
	Client  string `json:"client,omitempty"`  // its address
	Retries int32  `json:"retries,omitempty"` // how often the group had failed before
	TookMS  int64  `json:"tookMs,omitempty"`
	Failed  bool   `json:"failed,omitempty"`
}

// How far a group is with a message.
const (
	ReaderPast    = "past"        // it has read on behind the message
	ReaderBefore  = "before"      // it has not come to the message
	ReaderRetries = "retries"     // it failed, and gets the message once more
	ReaderDead    = "dead letter" // it has given the message up
)

// Reader is a group that reads the topic of a message.
type Reader struct {
	Group string `json:"group"`
	State string `json:"state"`
	// Behind is how many messages of the queue it has still to read before this one is done.
	Behind int64 `json:"behind,omitempty"`
}

// StoryOptions say where to look.
type StoryOptions struct {
	Topic      string // "": in all topics
	TraceTopic string // where clients write their traces; "": RMQ_SYS_TRACE_TOPIC
	Max        int    // stories; 0: 10
	// Narrow, if not nil, leaves out topics that are known not to have a key. Each other topic costs requests.
	Narrow func(topics []string, key string) []string
}

const (
	systemTraceTopic = "RMQ_SYS_TRACE_TOPIC"
	retryPrefix      = "%RETRY%"
	deadPrefix       = "%DLQ%"
	// storyWaiting bounds the messages that wait, of each kind and on each broker, among which a key is looked for: they are in no index.
	storyWaiting = 10_000
	// storyTopics is how many topics are searched at a time.
	storyTopics = 8
	// storyGroups is how many groups are asked about at a time.
	storyGroups = 32
	// storyCopies bounds the retries, and the dead letters, that are read of each group.
	storyCopies = 64
)

// Stories tells what became of the messages that have a key: one of their KEYS, their unique id, the key of a Kafka record, or an offset message
// id. The latest come first.
func (c *Client) Stories(ctx context.Context, key string, o StoryOptions) ([]Story, error) {
	t := &teller{client: c, key: key, options: o, routes: map[string][]Queue{}}
	t.options.Max = cmp.Or(o.Max, 10)
	t.options.TraceTopic = cmp.Or(o.TraceTopic, systemTraceTopic)
	found, err := t.messages(ctx)
	if err != nil {
		return nil, err
	}
	var stories []Story
	for i := range found {
		s, err := t.tell(ctx, &found[i])
		if err != nil {
			return nil, err
		}
		stories = append(stories, s)
	}
	if len(stories) == 0 {
		return t.traced(ctx)
	}
	return stories, nil
}

// teller gathers the stories of one key.
type teller struct {
	client  *Client
	key     string
	options StoryOptions
	failed  []string  // the topics of retries and of dead letters
	waiting []waiting // the messages that wait and have the key

	mu     sync.Mutex // guards routes
	routes map[string][]Queue
}

// messages finds those that have the key, the latest first: each once, in the topic to which it was sent.
func (t *teller) messages(ctx context.Context) ([]Message, error) {
	all, err := t.client.Topics(ctx)
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(slices.Clone(all), func(topic string) bool { return isCopyTopic(topic) || topic == t.options.TraceTopic })
	t.failed = slices.DeleteFunc(all, func(topic string) bool { return !isCopyTopic(topic) })
	q, found := Query{Key: t.key, Max: t.options.Max}, []Message(nil)
	if t.options.Topic != "" {
		found, err = t.client.Find(ctx, t.options.Topic, q)
	} else {
		found, err = t.findIn(ctx, others, q)
	}
	if err != nil {
		return nil, err
	}
	if t.waiting, err = t.client.waitingWith(ctx, t.key); err != nil {
		return nil, err
	}
	for _, w := range t.waiting {
		if !isCopyTopic(w.Topic) && (t.options.Topic == "" || t.options.Topic == w.Topic) {
			found = append(found, w.Message)
		}
	}
	if _, _, err := remoting.ParseOffsetMessageID(t.key); err == nil && len(found) == 0 {
		m, err := t.client.View(ctx, t.key)
		if refused := new(Refused); err != nil && !errors.As(err, &refused) {
			return nil, err
		}
		if err == nil {
			found = append(found, m)
		}
	}
	slices.SortStableFunc(found, func(a, b Message) int { return b.Stored.Compare(a.Stored) })
	return found[:min(len(found), t.options.Max)], nil
}

// isCopyTopic says whether a topic has what groups failed to consume.
func isCopyTopic(topic string) bool {
	return strings.HasPrefix(topic, retryPrefix) || strings.HasPrefix(topic, deadPrefix)
}

// findIn is Find in several topics. Those that are gone meanwhile, or can't be read, have nothing.
func (t *teller) findIn(ctx context.Context, topics []string, q Query) ([]Message, error) {
	if t.options.Narrow != nil && len(topics) > storyTopics {
		topics = t.options.Narrow(slices.Clone(topics), q.Key)
	}
	var (
		mu     sync.Mutex // guards found and failed
		found  []Message
		failed error
		all    sync.WaitGroup
		next   = make(chan string)
	)
	for range min(storyTopics, len(topics)) {
		all.Go(func() {
			for topic := range next {
				some, err := t.client.Find(ctx, topic, q)
				if refused := new(Refused); errors.As(err, &refused) {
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

// tell gathers what became of a message.
func (t *teller) tell(ctx context.Context, m *Message) (Story, error) {
	s := Story{Message: m, Steps: beginning(m)}
	ids := []string{m.OffsetID}
	groups, err := t.client.groupsOf(ctx, m.Topic)
	if err != nil {
		return s, err
	}
	for i := range t.waiting {
		w := &t.waiting[i]
		if !w.same(m) {
			continue
		}
		if s.Steps = append(s.Steps, w.step()); isCopyTopic(w.Topic) {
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
	traces, err := t.traces(ctx, cmp.Or(m.ID, t.key))
	if err != nil {
		return s, err
	}
	for _, trace := range traces {
		if trace.of(m.ID, ids) {
			s.Steps = append(s.Steps, trace.Step)
		}
	}
	slices.SortStableFunc(s.Steps, func(a, b Step) int { return a.Time.Compare(b.Time) })
	return s, nil
}

// beginning is what a message says of itself.
func beginning(m *Message) []Step {
	steps := []Step{{Time: m.Born, What: StepWritten, Client: m.BornHost}}
	if m.Offset < 0 {
		return steps // it is among those that wait
	}
	return append(steps, Step{Time: m.Stored, What: StepStored, Place: m.Topic + " " + m.Place()})
}

// copyStep is what a copy in a group's retry topic, or among its dead letters, says.
func copyStep(m *Message) Step {
	s := Step{Time: m.Stored, What: StepRetried, Group: groupOfCopy(m), Place: m.Topic + " " + m.Place(), Retries: m.Reconsumed}
	if strings.HasPrefix(m.Topic, deadPrefix) {
		s.What = StepDead
		s.Retries--
	}
	return s
}

// groupOfCopy is the group that failed to consume it.
func groupOfCopy(m *Message) string {
	return strings.TrimPrefix(strings.TrimPrefix(m.Topic, retryPrefix), deadPrefix)
}

// copies are those that groups have of a message because they failed to consume it.
func (t *teller) copies(ctx context.Context, m *Message) ([]Message, error) {
	q := Query{Key: t.key, Max: storyCopies}
	if m.ID != "" {
		q.Key, q.Unique = m.ID, true
	} else if samePlace(m.OffsetID, t.key) {
		q.Key = m.Keys
	}
	if q.Key == "" {
		return nil, nil // a Kafka record without a key; no search finds it
	}
	found, err := t.findIn(ctx, t.failed, q)
	return slices.DeleteFunc(found, func(c Message) bool { return !isCopy(&c, m) }), err
}

// isCopy says whether a message is a copy of another, by their unique id or, of Kafka's records, by where the first one lies.
func isCopy(c, of *Message) bool {
	if of.ID != "" {
		return c.ID == of.ID
	}
	return samePlace(c.Properties["ORIGIN_MESSAGE_ID"], of.OffsetID)
}

// samePlace compares offset message ids, which have the address by which their reader knows the broker.
func samePlace(a, b string) bool {
	_, one, err := remoting.ParseOffsetMessageID(a)
	_, other, err2 := remoting.ParseOffsetMessageID(b)
	return err == nil && err2 == nil && one == other
}

// readers asks about many groups at a time. Those that the user may not describe are left out.
func (t *teller) readers(ctx context.Context, m *Message, groups []string, copies []Message) ([]Reader, error) {
	all := make([]Reader, len(groups))
	var asking errgroup.Group
	asking.SetLimit(storyGroups)
	for i, group := range groups {
		asking.Go(func() error {
			r, err := t.reader(ctx, m, group, copies)
			if refused, ok := errors.AsType[*Refused](err); ok && refused.Code == remoting.NoPermission {
				return nil
			}
			all[i] = r
			return err
		})
	}
	err := asking.Wait()
	return slices.DeleteFunc(all, func(r Reader) bool { return r == Reader{} }), err
}

// queues asks for each route once.
func (t *teller) queues(ctx context.Context, topic string) (_ []Queue, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.routes[topic] == nil {
		t.routes[topic], err = t.client.Queues(ctx, topic)
	}
	return t.routes[topic], err
}

// reader says how far a group is with a message of which it has copies.
func (t *teller) reader(ctx context.Context, m *Message, group string, copies []Message) (Reader, error) {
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
	for _, w := range t.waiting {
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
	if r.Behind = max(0, at.Offset+1-committed); r.Behind == 0 {
		r.State = ReaderPast
	}
	return r, nil
}

// committed is how far a group is in the queue of a message; 0 if it has never said so.
func (t *teller) committed(ctx context.Context, group string, m *Message) (int64, error) {
	queues, err := t.queues(ctx, m.Topic)
	if err != nil {
		return 0, err
	}
	for _, q := range queues {
		if q.Partition != m.Partition {
			continue
		}
		answer, err := t.client.ask(ctx, q.address, q.request(remoting.QueryConsumerOffset).Field("consumerGroup", group).BoolField("setZeroIfNotFound", false),
			remoting.QueryNotFound)
		if err != nil || remoting.ResponseCode(answer.Code) == remoting.QueryNotFound {
			return 0, err
		}
		return number(answer, "offset")
	}
	return 0, nil
}

// groupsOf lists the groups of either protocol that read a topic. A broker knows those whose offsets it has.
func (c *Client) groupsOf(ctx context.Context, topic string) ([]string, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var groups []string
	for _, b := range brokers {
		answer, err := c.AskBroker(ctx, b, remoting.NewRequest(remoting.QueryTopicConsumeByWho).Field("topic", topic))
		if err != nil {
			return nil, err
		}
		var list remoting.GroupList
		if err := remoting.DecodeBody(answer.Body, &list); err != nil {
			return nil, errors.Join(ErrProtocol, err)
		}
		groups = append(groups, list.Groups...)
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// ErrNoStory ends the error of Stories that finds no message.
var ErrNoStory = errors.New("no client has traced one")

// errNoStory says that nobody knows a message.
func errNoStory(key, topic string) error {
	if topic != "" {
		return fmt.Errorf("topic %q has no message with key or id %q, and %w", topic, key, ErrNoStory)
	}
	return fmt.Errorf("no topic has a message with key or id %q, and %w", key, ErrNoStory)
}
