package rocketcompat

import (
	"context"
	"errors"
	"hash/fnv"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A consumer that pops gets messages of any queue and has them for a while. It acknowledges each one, and others get those that it does not. So
// consumers share a queue, and one that hangs holds up nobody. What they have is state of the queue's shard (rocketcore.Store.Acquire).

// pop serves POP_MESSAGE (class PopMessageProcessor).
func pop(r *request) remoting.Answer {
	h, err := remoting.DecodePop(r.Command)
	if err != nil {
		return remoting.Reply(r.failure(err))
	}
	p := &Pop{
		Via: r.via(), Session: r.session(), Group: h.Group, Topic: h.Topic, Broker: h.Broker, QueueID: h.QueueID, MaxMessages: int(h.MaxMessages),
		Invisible: milliseconds(h.InvisibleMillis), Suspend: milliseconds(h.PollMillis), FromEnd: h.InitMode == remoting.PopFromMax,
		Subscription: h.Expression, SubscriptionType: h.ExpressionType, Ordered: h.Order, ByMessageGroup: h.Order && h.ByMessageGroup, Attempt: h.Attempt,
	}
	if r.forwarded == nil {
		p.Draining = r.conn.Draining()
	} else {
		p.Suspend = min(p.Suspend, forwardedPullTimeout)
	}
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		body := poppedBody{messageBody: messageBody{front: r.front, host: r.front.storeHost(r.front.cluster.Image(), p.Via), expected: p.MaxMessages}}
		p.Take = body.take
		popped, err := r.front.Pop(ctx, p)
		if err == nil {
			err = body.failed
		}
		if err != nil {
			return r.failure(err)
		}
		r.Asked = popped.Waited
		answer := r.popped(&popped, p)
		body.keep(popped.Messages)
		answer.Body, answer.Memory = body.bytes, body.memory
		return answer
	})
}

// milliseconds bounds what a client asks for.
func milliseconds(n int64) time.Duration {
	return time.Duration(min(max(n, 0), (7*24*time.Hour).Milliseconds())) * time.Millisecond
}

// poppedBody is the body of an answer to a pop. Not everything that is shown to it turns out to be the consumer's.
type poppedBody struct {
	messageBody
	ends []int // of each message
}

func (b *poppedBody) take(d *Delivered) bool {
	if !b.add(d) {
		return false
	}
	b.ends = append(b.ends, len(b.bytes))
	return true
}

// keep leaves the messages that the consumer has got.
func (b *poppedBody) keep(messages []PoppedMessage) {
	kept, begin := 0, 0
	for i, end := range b.ends {
		if messages[i].Got {
			kept += copy(b.bytes[kept:], b.bytes[begin:end])
		}
		begin = end
	}
	b.bytes = b.bytes[:kept]
}

// popped is the answer to a pop. Clients read the numbers whatever came of it, and make handles of the rest.
func (r *request) popped(popped *Popped, p *Pop) *remoting.Command {
	answer := r.Answer(popped.Code, "FOUND")
	if popped.Code != remoting.Success {
		answer.Remark = "NO_MESSAGE_IN_QUEUE"
	}
	answer.IntField("popTime", popped.Handle.PopTime)
	answer.IntField("invisibleTime", p.Invisible.Milliseconds())
	answer.IntField("reviveQid", int64(popped.Handle.ReviveQueue))
	answer.IntField("restNum", popped.Left)
	if popped.Code != remoting.Success {
		return answer
	}
	type source struct {
		retry string
		queue int32
	}
	offsets, order := map[source][]int64{}, []source(nil)
	for _, m := range popped.Messages {
		if !m.Got {
			continue
		}
		from := source{remoting.PopNormal, m.QueueID}
		if m.Retry {
			from.retry = remoting.PopRetryV1
		}
		if offsets[from] == nil {
			order = append(order, from)
		}
		offsets[from] = append(offsets[from], m.Offset)
	}
	starts, lists := "", ""
	for _, from := range order {
		starts = remoting.AppendStartOffset(starts, from.retry, from.queue, offsets[from][0])
		lists = remoting.AppendMessageOffsets(lists, from.retry, from.queue, offsets[from])
	}
	return answer.Field("startOffsetInfo", starts).Field("msgOffsetInfo", lists)
}

// Pop asks for messages of one queue, or of any queue of a broker, that nobody else gets for a while.
type Pop struct {
	Via         Endpoint
	Session     Session
	Group       string
	Topic       string
	Broker      string
	QueueID     int32 // negative: any
	MaxMessages int
	// Invisible is how long the consumer has the messages.
	Invisible time.Duration
	// Suspend is how long to wait for messages if there are none, and Draining ends that early when it closes; it may be nil.
	Suspend  time.Duration
	Draining <-chan struct{}
	// FromEnd has a group that is new to a queue begin with its last message.
	FromEnd bool

	Subscription, SubscriptionType string
	// Ordered gives nothing of a queue of which others have messages; with ByMessageGroup, nothing of such a message group.
	Ordered, ByMessageGroup bool
	// Attempt names the pop, so that a consumer that has lost the answer gets it again; "": it has no name.
	Attempt string
	// Take gets each message; it is valid until Take returns. False says that there is no room for it; there must be room for one. Popped says which
	// of them the consumer has got.
	Take func(m *Delivered) bool
}

// Popped is the answer to a pop.
type Popped struct {
	Code     remoting.ResponseCode // Success, PollingTimeout or PollingFull
	Messages []PoppedMessage       // those that Take has got, in this order
	// Handle has the time and the number by which messages are settled.
	Handle remoting.PopHandle
	Left   int64 // about how many there are behind them
	Waited time.Duration
}

// PoppedMessage is a message that Take has got.
type PoppedMessage struct {
	QueueID int32
	Offset  int64
	Got     bool // by the consumer: nobody else has it
	Retry   bool // it is of the retry topic
	size    int
}

// maxPopMessages is upstream's limit.
const maxPopMessages = 32

// Pop finds messages for a consumer and, where the client allows it, waits for some.
func (f *Front) Pop(ctx context.Context, p *Pop) (Popped, error) {
	if p.MaxMessages > maxPopMessages {
		return Popped{}, refuse(remoting.InvalidParameter, "%d messages are asked for, at most %d can be popped at once", p.MaxMessages, maxPopMessages)
	}
	popper, err := f.popper(ctx, p)
	if err != nil {
		return Popped{}, err
	}
	if err := popper.try(ctx); err != nil || popper.found > 0 {
		return popper.answer(), err
	}
	if p.Suspend <= 0 {
		return popper.answer(), nil
	}
	began := time.Now()
	full, err := f.waitToPop(ctx, popper, func() (bool, error) {
		err := popper.try(ctx)
		return popper.found > 0, err
	})
	popped := popper.answer()
	if popped.Waited = time.Since(began); full {
		popped.Code = remoting.PollingFull
	}
	return popped, err
}

// popper is a pop that passed its checks.
type popper struct {
	*Pop
	front    *Front
	queues   []puller                           // one for each queue
	begin    []message.Offset                   // where the group begins there if it is new to it
	first    func(message.Queue) (int64, error) // says so if the group has committed nothing; nil: popBegin does
	asked    rocketcore.Acquisition
	handle   remoting.PopHandle
	messages []PoppedMessage // that Take has got, by all tries
	tried    int             // of them, by those before this one
	found    int
	bytes    int
	left     int64
}

// popper makes the checks of a pull and finds the queues.
func (f *Front) popper(ctx context.Context, p *Pop) (*popper, error) {
	img := f.cluster.Image()
	if !controller.Leases(img) {
		return nil, refuse(remoting.ServiceNotAvailable, "consumption by POP is served as soon as all nodes of the cluster have been upgraded")
	}
	pull := &Pull{
		Via: p.Via, Session: p.Session, Group: p.Group, Topic: p.Topic, Broker: p.Broker, QueueID: max(p.QueueID, 0), MaxMessages: p.MaxMessages,
		HasSubscription: true, Subscription: p.Subscription, SubscriptionType: p.SubscriptionType,
	}
	first, err := f.checkPull(ctx, pull)
	if err != nil {
		return nil, err
	}
	queues := []puller{*first}
	if p.QueueID < 0 {
		for id := int32(1); int(id) < shapeOf(first.topic, first.shard).read; id++ {
			at, err := f.find(img, p.Via, p.Topic, p.Broker, id)
			if err != nil {
				return nil, err
			}
			another, asked := *first, *pull
			asked.QueueID = id
			another.place, another.Pull = at, &asked
			queues = append(queues, another)
		}
	}
	if retries, ok := f.retryQueue(img, first); ok {
		queues = append(queues, retries)
	}
	settings := groupSettings(img, p.Group, first.shard.Name)
	popper := &popper{Pop: p, front: f, queues: queues, asked: rocketcore.Acquisition{
		Group: p.Group, Member: f.memberName(p.Session, p.Group), For: p.Invisible, Ordered: p.Ordered, ByMessageGroup: p.ByMessageGroup,
		Attempt: attemptNumber(p.Attempt), Limit: f.options().MaxPopped, Times: max(int(settings.RetryMax), 0) + 1, Drop: settings.RetryQueues <= 0, Want: first.filter.WantsHash,
	}}
	return popper, nil
}

// memberName is a consumer's client id or, before its first heartbeat, its address.
func (f *Front) memberName(s Session, group string) string {
	if m, ok := f.clients.memberSession(s, group); ok {
		return m.id
	}
	return s.Remote().String()
}

// attemptNumber is a hash of an attempt's name.
func attemptNumber(name string) uint64 {
	if name == "" {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // it can't fail
	return h.Sum64() | 1
}

// popping is what is about to be lent of one queue.
type popping struct {
	queue      *puller
	acquiring  *rocketcore.Acquiring
	first, end int // of its messages among those of the popper
	spent      []rocketcore.SpentRecord
}

// try looks through the queues once. The shard is asked about several of them at a time.
func (p *popper) try(ctx context.Context) error {
	err := p.front.popFrom(ctx, p)
	if err != nil {
		return err
	}
	p.handle = p.front.pops.handle(p.front.now().UnixMilli(), p.Ordered)
	p.tried, p.bytes, p.left = len(p.messages), 0, 0
	var under []popping
	offset, holding := rand.IntN(len(p.queues)), false
	byPriority := p.byPriority()
	for i := range p.queues {
		if len(p.messages)-p.tried >= p.queues[0].limit {
			break
		}
		n := (offset + i) % len(p.queues)
		if byPriority {
			n = len(p.queues) - 1 - i
		}
		q := &p.queues[n]
		at := popping{queue: q, first: len(p.messages)}
		asked := p.acquisition(q, p.begin[n])
		asked.Try = holding // to wait for one queue while holding another could deadlock
		at.acquiring, err = q.store.Acquire(ctx, &asked)
		if err == nil {
			at.end, holding = len(p.messages), holding || at.acquiring.Proposed()
			under = append(under, at)
		} else if !errors.Is(err, rocketcore.ErrBusy) {
			break
		} else {
			err = nil
		}
	}
	for i := range under {
		if failed := p.finish(ctx, &under[i]); failed != nil {
			err = failed
		}
	}
	for i := range under { // others may acquire by now
		p.front.moveSpent(ctx, under[i].queue, under[i].spent)
		if under[i].acquiring.Proposed() || len(under[i].spent) > 0 {
			p.front.commitLent(&under[i].queue.place, p.Group)
		}
	}
	if p.found > 0 {
		return nil
	}
	return err
}

func (p *popper) acquisition(q *puller, begin message.Offset) rocketcore.Acquisition {
	a := p.asked
	q.compared = 0
	a.Queue, a.Begin, a.Holder, a.Records = q.queue, begin, holderOf(&p.handle), q.limit-(len(p.messages)-p.tried)
	a.Take = func(found *rocketcore.Found, r *message.Record, attributes *message.Attributes, at message.Offset, times int) rocketcore.Choice {
		if !q.wants(r) {
			return rocketcore.PassOver
		}
		if q.isSpent() {
			return rocketcore.Full
		}
		shown := q.show(found, r, attributes, at)
		if q.retry && !p.markRetry(q, shown) {
			return rocketcore.PassOver
		}
		shown.ReconsumeTimes += int32(times)
		if !q.matches(shown) {
			return rocketcore.PassOver
		}
		if len(r.Value) > maxBodyBytes {
			p.front.skip(q, at, len(r.Value))
			return rocketcore.PassOver
		}
		if len(p.messages) > p.tried && p.bytes+len(r.Value) > q.bytes || !p.Take(shown) {
			return rocketcore.Full
		}
		p.bytes += len(r.Value)
		p.messages = append(p.messages, PoppedMessage{QueueID: q.QueueID, Offset: int64(at), Retry: q.retry, size: len(r.Value)})
		return rocketcore.Take
	}
	return a
}

// finish learns which messages of a queue the consumer has got.
func (p *popper) finish(ctx context.Context, at *popping) error {
	acquired, err := at.acquiring.Wait(ctx)
	if err != nil {
		return err
	}
	q, bytes := at.queue, 0
	got := make(map[int64]bool, len(acquired.Records))
	for _, r := range acquired.Records {
		got[int64(r.Offset)] = true
	}
	for i := at.first; i < at.end; i++ {
		if m := &p.messages[i]; got[m.Offset] {
			m.Got = true
			bytes += m.size
		}
	}
	p.found += len(acquired.Records)
	p.left += acquired.Left
	if len(got) > 0 {
		p.front.countDelivered(p.Group, len(got))
		q.store.Delivered(q.queue, p.Group, len(got), bytes)
	}
	at.spent = acquired.Spent
	return nil
}

func (p *popper) answer() Popped {
	popped := Popped{Code: remoting.Success, Messages: p.messages, Handle: p.handle, Left: p.left}
	if p.found == 0 {
		popped.Code = remoting.PollingTimeout
	}
	return popped
}

// popNumbers is how many pops of one millisecond have handles of their own. Those in order share one number, by which clients know them.
const popNumbers = remoting.OrderedPop

// popTimes gives each pop a time and a number that no other has, so that nobody can settle what he has lost.
type popTimes struct{ last atomic.Int64 }

func (t *popTimes) next(now int64) (ms int64, number int32) {
	for {
		last := t.last.Load()
		if next := max(now*popNumbers, last+1); t.last.CompareAndSwap(last, next) {
			return next / popNumbers, int32(next % popNumbers)
		}
	}
}

// handle names a pop.
func (p *pops) handle(now int64, ordered bool) remoting.PopHandle {
	ms, number := p.times.next(now)
	if ordered {
		number = remoting.OrderedPop
	}
	return remoting.PopHandle{PopTime: ms, ReviveQueue: number}
}

// maxPopHolder is above all that holderOf returns. Holders of share groups lie above it.
const maxPopHolder = 1 << (48 + 10)

// holderOf is who settles what a pop has brought; 0: the handle is none of ours.
func holderOf(h *remoting.PopHandle) uint64 {
	if h.PopTime <= 0 || h.PopTime >= 1<<48 || h.ReviveQueue < 0 || h.ReviveQueue > remoting.OrderedPop {
		return 0
	}
	return uint64(h.PopTime)<<10 | uint64(h.ReviveQueue)
}

// popsOn says whether a group's consumers get a topic's messages by POP, and how they share queues.
func popsOn(img *image.Image, group, topic string) (controller.PopTopic, bool) {
	topics, _ := controller.ParsePopTopics(groupConfigs(img, group)[controller.PopTopics]) // it was checked when it was set
	for _, t := range topics {
		if t.Name == topic {
			return t, true
		}
	}
	return controller.PopTopic{}, false
}
