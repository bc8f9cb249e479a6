package admin

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/protocol/remoting/client"
)

const (
	// pollWait is the timeout of a long poll.
	pollWait = 10 * time.Second
	// pollMessages limits the messages of a pull.
	pollMessages = 4096
	// assignInterval is the time between checks for new partitions and group members.
	assignInterval = time.Second
)

// ConsumeOptions selects the messages for Consume. Only committed messages are read.
type ConsumeOptions struct {
	Partitions []int32      // nil: all
	Group      string       // if set, partitions are shared with the group's members, and start at the committed offsets
	Tag, SQL   string       // tag expression and SQL92 filter
	Fields     *FieldFilter // nil: no filter

	// A partition starts at its entry in From, or else at Since if that is set, or else at Offset. With FromEnd, Offset
	// is relative to the end. A partition that is added later starts at its first message.
	From    Cursor
	Since   time.Time // store time
	Offset  int64
	FromEnd bool

	// Consume returns after Count messages, when no message has arrived for Idle, or when every partition has reached
	// one of the other end conditions. Zero values mean no limit.
	Count     int
	Idle      time.Duration
	AtEnd     bool      // the partition's end at the time when reading it begins
	EndOffset *int64    // exclusive
	Until     time.Time // store time, exclusive

	// Withheld, if set, receives the first message of a pull that the node could not deliver. Nodes do not report these
	// to a group. Calls are not concurrent with each other or with deliver.
	Withheld func(partition int32, offset int64, reason string)
	// Undecodable receives each message that Fields cannot evaluate, in the same way. It is required with Fields.
	Undecodable func(Undecodable)
}

// errConsumed is the cause with which an end condition stops Consume.
var errConsumed = errors.New("end condition reached")

type consumer struct {
	ConsumeOptions
	route   *TopicRoute
	member  *client.Member // nil without a group
	initial []partitionID
	stop    context.CancelCauseFunc
	readers map[partitionID]*partitionReader
	changed chan struct{} // a reader has ended

	mu        sync.Mutex // held during deliver; guards what follows
	deliver   func([]client.Message) error
	delivered int
	idle      *time.Timer // nil without Idle
}

// partitionReader is a goroutine that reads one partition.
type partitionReader struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// Consume passes a topic's messages to deliver, in order within each partition, until an end condition is reached or
// ctx is done. Calls of deliver are not concurrent. A group's offsets are committed after deliver has returned nil.
func Consume(ctx context.Context, route *TopicRoute, o ConsumeOptions, deliver func([]client.Message) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	c := &consumer{
		ConsumeOptions: o, route: route, initial: route.partitions(), stop: stop, deliver: deliver,
		readers: map[partitionID]*partitionReader{}, changed: make(chan struct{}, 1),
	}
	for _, n := range o.Partitions {
		if !slices.Contains(c.initial, partitionID{number: n}) {
			return notFound("topic %q has no partition %d (partition count: %d)", route.topic, n, len(c.initial))
		}
	}
	if o.Group != "" {
		c.member = newMember(&o)
		defer c.leave(ctx)
	}
	if o.Idle > 0 {
		c.idle = time.AfterFunc(o.Idle, func() { stop(errConsumed) })
		defer c.idle.Stop()
	}
	stop(c.run(ctx))
	for _, r := range c.readers {
		<-r.done
	}
	if err := context.Cause(ctx); err != errConsumed {
		return err
	}
	return nil
}

// run keeps one reader running for each assigned partition.
func (c *consumer) run(ctx context.Context) error {
	ticker := time.NewTicker(assignInterval)
	defer ticker.Stop()
	for {
		assigned, err := c.assignment(ctx)
		if err != nil {
			return err
		}
		c.assign(ctx, assigned)
		for tick := false; !tick; {
			if c.finished() {
				return errConsumed
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-c.changed:
			case <-ticker.C:
				tick = true
			}
		}
		c.route.refresh(ctx)
	}
}

func (c *consumer) assign(ctx context.Context, assigned []partitionID) {
	wanted := map[partitionID]bool{}
	for _, p := range assigned {
		wanted[p] = true
		if c.readers[p] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		r := &partitionReader{cancel, make(chan struct{})}
		c.readers[p] = r
		go func() {
			defer cancel()
			if err := c.read(ctx, p); err != nil && ctx.Err() == nil {
				c.stop(err)
			}
			close(r.done)
			select {
			case c.changed <- struct{}{}:
			default:
			}
		}()
	}
	for p, r := range c.readers {
		// Without a group, a partition that is missing from the route is only unavailable.
		if c.member != nil && !wanted[p] {
			r.cancel()
			<-r.done
			delete(c.readers, p)
		}
	}
}

// finished reports whether every assigned partition has reached an end condition.
func (c *consumer) finished() bool {
	for _, r := range c.readers {
		select {
		case <-r.done:
		default:
			return false
		}
	}
	return c.AtEnd || c.EndOffset != nil || !c.Until.IsZero() && time.Now().After(c.Until)
}

// position is a reader's progress in a partition.
type position struct {
	at, end int64
	dated   bool // end reflects Until
}

// read delivers a partition's messages until it reaches an end condition.
func (c *consumer) read(ctx context.Context, p partitionID) error {
	lock := &partitionLock{consumer: c, partition: p}
	defer lock.release(ctx)
	pos := position{at: -1, end: math.MaxInt64, dated: c.Until.IsZero()}
	for pos.at < pos.end {
		acquired, err := lock.hold(ctx)
		if err != nil {
			return err
		}
		var page client.Page
		if err := c.route.retry(ctx, p, func(ctx context.Context, cl *client.Client, q client.Queue) (err error) {
			if pos.at < 0 || acquired {
				err = c.seek(ctx, cl, q, &pos, slices.Contains(c.initial, p))
			}
			if err == nil {
				page, err = c.pull(ctx, cl, q, &pos)
			}
			return err
		}); err != nil {
			return err
		}
		next, last, err := c.deliverPage(ctx, &page, &pos)
		if err == nil && page.Withheld != "" && page.WithheldOffset < next && c.Withheld != nil {
			c.mu.Lock()
			c.Withheld(p.number, page.WithheldOffset, page.Withheld)
			c.mu.Unlock()
		}
		if err == nil && next != pos.at {
			err = c.commit(ctx, p, next)
		}
		if err != nil {
			return err
		}
		pos.at = next
		if last {
			return errConsumed
		}
	}
	return nil
}

// seek sets the start and the end of a partition.
func (c *consumer) seek(ctx context.Context, cl *client.Client, q client.Queue, pos *position, initial bool) error {
	first, end, err := cl.Bounds(ctx, q)
	at, known := c.From[q.Partition]
	if err == nil && c.member != nil {
		at, err = cl.Committed(ctx, q, c.Group)
		known = at >= 0
	}
	switch {
	case err != nil, known:
	case !initial:
		at = first
	case !c.Since.IsZero():
		at, err = cl.OffsetAt(ctx, q, c.Since)
	case c.FromEnd:
		at = end + c.Offset
	default:
		at = c.Offset
	}
	if err != nil {
		return err
	}
	pos.at = min(max(at, first), end)
	if c.AtEnd {
		pos.end = min(pos.end, end)
	}
	if c.EndOffset != nil {
		pos.end = min(pos.end, *c.EndOffset)
	}
	return nil
}

func (c *consumer) pull(ctx context.Context, cl *client.Client, q client.Queue, pos *position) (client.Page, error) {
	o := client.PullOptions{Offset: pos.at, Max: pollMessages, Tag: c.Tag, SQL: c.SQL, Wait: pollWait, Group: c.Group}
	if c.Count > 0 && c.Fields == nil {
		o.Max = min(o.Max, c.Count)
	}
	if left := time.Until(c.Until); !pos.dated && left > 0 {
		o.Wait = min(o.Wait, left+time.Millisecond)
	} else if !pos.dated {
		_, stable, err := cl.Bounds(ctx, q)
		if err != nil {
			return client.Page{}, err
		}
		end, err := cl.OffsetAt(ctx, q, c.Until)
		if err != nil {
			return client.Page{}, err
		}
		pos.end, pos.dated = min(pos.end, end, stable), true
	}
	if pos.at >= pos.end {
		o.Max, o.Wait = 1, 0 // the broker still validates the filter and the permissions
	} else if c.AtEnd && (c.SQL != "" || c.Tag != "" && c.Tag != "*") {
		o.Wait = 0 // a long poll would continue past the end if no remaining message matches
	}
	return cl.Pull(ctx, q, o)
}

// deliverPage delivers the messages that precede the end conditions. It returns the offset after them, and whether
// they complete Count.
func (c *consumer) deliverPage(
	ctx context.Context, page *client.Page, pos *position,
) (next int64, last bool, err error) {
	messages := page.Messages
	if i := slices.IndexFunc(messages, func(m client.Message) bool {
		return m.Offset >= pos.end || !c.Until.IsZero() && !m.Stored.Before(c.Until)
	}); i >= 0 {
		pos.end, messages = min(pos.end, messages[i].Offset), messages[:i]
	}
	next = min(page.Next, max(pos.end, pos.at))
	if len(messages) == 0 {
		return next, false, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil || c.Count > 0 && c.delivered == c.Count {
		return pos.at, false, errConsumed
	}
	messages, undecodable, err := c.Fields.Select(ctx, messages)
	if err != nil {
		return pos.at, false, err
	}
	if left := c.Count - c.delivered; c.Count > 0 && len(messages) >= left {
		messages = messages[:left]
		next = messages[left-1].Offset + 1
		last = true
	}
	for _, u := range undecodable {
		if u.Offset < next {
			c.Undecodable(u)
		}
	}
	if len(messages) == 0 {
		return next, false, nil
	}
	if c.idle != nil { // time spent on a slow output is not idle
		c.idle.Stop()
		defer c.idle.Reset(c.Idle)
	}
	c.delivered += len(messages)
	if err := c.deliver(messages); err != nil {
		c.stop(err) // before another partition is delivered
		return pos.at, false, err
	}
	return next, last, nil
}
