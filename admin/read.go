package admin

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// Cursor is a position in a topic: one offset per partition.
type Cursor map[int32]int64

// ReadOptions selects the messages to read. Reading starts at From. Partitions missing from From start at Time or, if
// Time is zero, at the first record (at the end if Backward is set).
type ReadOptions struct {
	From      Cursor
	Time      time.Time // store time
	Backward  bool
	Partition *int32 // nil: all
	Limit     int    // maximum number of messages

	Tag, Filter string       // tag expression and SQL92 filter, as in a subscription
	Contains    string       // substring of the body or of a property value
	Fields      *FieldFilter // nil: no filter

	// MaxRecords and MaxBytes stop the scan once they are reached. 0 means no limit.
	MaxRecords, MaxBytes int64
	// ThrottleDeadline, if set, stops a scan that has made progress and would have to wait longer for a quota.
	ThrottleDeadline time.Time
}

// Page is the result of Read. It contains all matching messages between its two cursors.
type Page struct {
	Messages       []client.Message // oldest first
	Previous, Next Cursor
	Older, Newer   bool  // whether records exist before Previous, and from Next on
	Records, Bytes int64 // amount scanned
	// Undecodable are the messages between the cursors that Fields cannot evaluate.
	Undecodable []Undecodable
	Exhausted   bool // the scan stopped at MaxRecords, MaxBytes or ThrottleDeadline
}

const (
	pullMessages = 32
	// A partition is scanned in steps. The step size doubles while a step stays below half of these limits.
	stepMessages = 2048
	stepBytes    = 2 << 20
	// filteredStep limits the offsets per step when the broker filters, and so reads more than it returns.
	filteredStep = 4096
	// seekConcurrency limits the number of concurrent offset lookups.
	seekConcurrency = 16
)

// scan merges the partitions of a topic by store time.
type scan struct {
	ReadOptions
	client MessageStore
	parts  []*partitionScan
	page   Page
}

// partitionScan is the scan state of one partition. The offsets between began and at have been scanned.
type partitionScan struct {
	queue       client.Queue
	first, end  int64
	began, at   int64
	stop        int64 // first or end
	step        int64
	found       []client.Message // matches not yet added to the page, in scan order
	undecodable []Undecodable
}

// Read returns a page of a topic's messages. It joins no group and does not wait.
func Read(ctx context.Context, c MessageStore, topic string, o ReadOptions) (Page, error) {
	s := &scan{ReadOptions: o, client: c}
	if err := s.open(ctx, topic); err != nil {
		return Page{}, err
	}
	for len(s.page.Messages) < o.Limit {
		if err := s.fill(ctx); err != nil {
			return Page{}, err
		}
		p := s.nearest()
		if p == nil {
			break
		}
		s.page.Messages, p.found = append(s.page.Messages, p.found[0]), p.found[1:]
	}
	return s.finish(), nil
}

// Await blocks until a partition may have a record at or after the cursor, or until wait has elapsed.
func Await(ctx context.Context, c MessageStore, topic string, at Cursor, wait time.Duration) error {
	queues, err := c.Queues(ctx, topic)
	if err != nil {
		return err
	}
	waiting, stop := context.WithTimeout(ctx, wait)
	defer stop()
	var all sync.WaitGroup
	for _, q := range queues {
		if offset, ok := at[q.Partition]; ok {
			all.Go(func() {
				for range ticks.Every(waiting, retryPause) { // brokers may respond early, or fail during an election
					page, err := c.Pull(waiting, q, client.PullOptions{Offset: offset, Max: 1, Wait: wait})
					if err == nil && page.Next != offset || errors.Is(err, client.ErrProtocol) {
						// ErrProtocol: the node is gone
						stop()
					}
				}
			})
		}
	}
	<-waiting.Done()
	all.Wait()
	return ctx.Err()
}

// open finds the start offset in each partition.
func (s *scan) open(ctx context.Context, topic string) error {
	queues, err := s.client.Queues(ctx, topic)
	if err != nil {
		return err
	}
	if s.Partition != nil {
		queues = slices.DeleteFunc(queues, func(q client.Queue) bool {
			return q.Partition != *s.Partition
		})
		if len(queues) == 0 {
			return notFound("partition %d of topic %q does not exist or has no leader", *s.Partition, topic)
		}
	}
	var all errgroup.Group
	all.SetLimit(seekConcurrency)
	for _, q := range queues {
		p := &partitionScan{queue: q, step: int64(min(s.Limit/len(queues)+1, pullMessages))}
		s.parts = append(s.parts, p)
		all.Go(func() error { return s.seek(ctx, p) })
	}
	return all.Wait()
}

func (s *scan) seek(ctx context.Context, p *partitionScan) (err error) {
	if p.first, p.end, err = s.client.Bounds(ctx, p.queue); err != nil {
		return err
	}
	p.at, p.stop = p.first, p.end
	if s.Backward {
		p.at, p.stop = p.end, p.first
	}
	if from, ok := s.From[p.queue.Partition]; ok {
		p.at = from
	} else if !s.Time.IsZero() {
		p.at, err = s.client.OffsetAt(ctx, p.queue, s.Time)
	}
	p.at = min(max(p.at, p.first), p.end)
	p.began = p.at
	return err
}

// fill scans until every partition has a pending match or is exhausted. Partitions are scanned round-robin so that they
// share the scan limit.
func (s *scan) fill(ctx context.Context) error {
	for again := true; again; {
		again = false
		for _, p := range s.parts {
			if len(p.found) > 0 || p.at == p.stop {
				continue
			}
			if s.page.Exhausted || s.MaxRecords > 0 && s.page.Records >= s.MaxRecords ||
				s.MaxBytes > 0 && s.page.Bytes >= s.MaxBytes {
				s.page.Exhausted = true
				return nil
			}
			if err := s.advance(ctx, p); err != nil {
				return err
			}
			again = true
		}
	}
	return nil
}

func (s *scan) brokerFilters() bool { return s.Filter != "" || s.Tag != "" && s.Tag != "*" }

// advance scans one step. Brokers only read forward, so a backward step that is too large is retried with a smaller
// size.
func (s *scan) advance(ctx context.Context, p *partitionScan) error {
	from, to := p.at, min(p.at+p.step, p.end)
	if s.Backward {
		from, to = max(p.at-p.step, p.first), p.at
	}
	var got []client.Message
	at, size := from, 0
	for at < to && size < stepBytes && len(got) < stepMessages {
		o := client.PullOptions{Offset: at, Max: int(min(to-at, stepMessages)), Tag: s.Tag, SQL: s.Filter}
		progressed := s.page.Records > 0 || at > from && !s.Backward
		if progressed {
			o.ThrottleDeadline = s.ThrottleDeadline
		}
		page, err := s.client.Pull(ctx, p.queue, o)
		if progressed && errors.Is(err, client.ErrThrottled) {
			s.page.Exhausted = true
			if s.Backward {
				return nil
			}
			break
		}
		if err != nil {
			return err
		}
		for _, m := range page.Messages {
			if m.Offset < to {
				got, size = append(got, m), size+sizeOf(&m)
			}
		}
		if page.Next <= at { // an open transaction blocks the remaining records
			to, p.end = at, at
			if !s.Backward {
				p.stop = at
			}
			break
		}
		at = page.Next
	}
	switch {
	case at < to:
		p.step = max((to-from)/4, 1)
		if s.Backward {
			return s.advance(ctx, p)
		}
		to = at
	case size < stepBytes/2 && len(got) < stepMessages/2 && (!s.brokerFilters() || p.step < filteredStep):
		p.step *= 2
	}
	s.page.Bytes += int64(size)
	if s.brokerFilters() {
		s.page.Records += to - from
	} else {
		s.page.Records += int64(len(got)) // compaction gaps do not count
	}
	got = slices.DeleteFunc(got, func(m client.Message) bool { return !contains(&m, s.Contains) })
	found, undecodable, err := s.Fields.Select(ctx, got)
	if err != nil {
		return err
	}
	p.at, p.found = to, found
	p.undecodable = append(p.undecodable, undecodable...)
	if s.Backward {
		p.at = from
		slices.Reverse(p.found)
	}
	return nil
}

func sizeOf(m *client.Message) int {
	properties, record := 0, 0
	for _, p := range m.Ordered {
		properties += len(p.Name) + len(p.Value)
	}
	if m.Record != nil { // unlike properties, a key and headers are not limited to 32 KiB
		record = m.Record.Size()
		for _, h := range m.Record.Headers {
			record += h.Size()
		}
	}
	return len(m.Body) + max(properties, record)
}

func contains(m *client.Message, wanted string) bool {
	return bytes.Contains(m.Body, []byte(wanted)) ||
		slices.ContainsFunc(m.Ordered, func(p client.Property) bool { return strings.Contains(p.Value, wanted) })
}

// nearest returns the partition that holds the next message, or nil if there is none.
func (s *scan) nearest() (best *partitionScan) {
	for _, p := range s.parts {
		if len(p.found) > 0 && (best == nil || p.found[0].Stored.Before(best.found[0].Stored) != s.Backward) {
			best = p
		}
	}
	return best
}

// finish sets the page's cursors. Currently leaderless partitions keep their position.
func (s *scan) finish() Page {
	page := s.page
	page.Previous, page.Next = Cursor{}, Cursor{}
	if s.Partition == nil {
		maps.Copy(page.Previous, s.From)
		maps.Copy(page.Next, s.From)
	}
	for _, p := range s.parts {
		low, high := min(p.began, p.at), min(max(p.began, p.at), p.end)
		switch {
		case len(p.found) == 0:
		case s.Backward:
			low = p.found[0].Offset + 1
		default:
			high = p.found[0].Offset
		}
		page.Previous[p.queue.Partition], page.Next[p.queue.Partition] = low, high
		page.Older, page.Newer = page.Older || low > p.first, page.Newer || high < p.end
		for _, u := range p.undecodable {
			if low <= u.Offset && u.Offset < high { // the scan has read ahead of the page
				page.Undecodable = append(page.Undecodable, u)
			}
		}
	}
	if s.Backward {
		slices.Reverse(page.Messages)
	}
	return page
}
