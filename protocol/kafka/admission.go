package kafka

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/protocol/wire"
)

// A request of a few bytes per entry takes a hundred times more memory once it is decoded, handled and answered. The
// server estimates that cost before decoding, and charges it to a budget until the response is written.

// EntryBytes is the estimated memory of one entry of a request, such as a topic or a partition, together with its part
// of the response.
const EntryBytes = 512

const (
	// bodyCopies estimates the memory of a request's strings: decoded, echoed in the response, and encoded.
	bodyCopies = 4
	// batchBytesPerEntry exempts the entries of a Produce request that come with records. Their memory is proportional
	// to the frame, which the listener's budget limits, and producers must be able to pipeline requests.
	batchBytesPerEntry = 32
	// freeBytes is the cost up to which a request is not charged.
	freeBytes = 128 << 10
	// pipelinedBytes limits the cost of the uncharged requests that a connection has queued.
	pipelinedBytes = 4 << 20
	// admissionTimeout limits the wait for the budget, during which the request's frame stays in memory.
	admissionTimeout = 5 * time.Minute
	// yieldInterval is how long a charged long poll may wait while other requests need its memory.
	yieldInterval = time.Second
)

// budget limits the memory of the requests in progress on all connections. The most expensive requests have their own
// pool, so that they never delay those of ordinary consumers.
type budget struct {
	largest       int64 // maximum charge of one request
	medium, large pool
	waits         metrics.Counter
}

type pool struct {
	free    *semaphore.Weighted
	waiting atomic.Int32
}

func newBudget(largest int64, r *metrics.Registry) *budget {
	b := &budget{largest: largest, waits: r.Counter("duolog_kafka_request_memory_waits_total",
		"Kafka requests with many entries that waited for memory.")}
	b.medium.free, b.large.free = semaphore.NewWeighted(largest/2), semaphore.NewWeighted(largest+largest/4)
	return b
}

// costOf estimates the memory of a request from its size and its entries.
func costOf(key int16, size, entries int) int64 {
	if key == keyProduce {
		return int64(max(entries-size/batchBytesPerEntry, 0)) * EntryBytes
	}
	return int64(entries)*EntryBytes + int64(size)*bodyCopies
}

// admit blocks until a request may proceed. It returns a nil charge for a cheap request.
//
// An expensive request first waits for the connection's earlier responses. It therefore holds memory only while it
// makes progress, never behind a long poll.
func (b *budget) admit(c *Conn, cost int64) (*charge, error) {
	if cost <= freeBytes {
		c.pipelined += cost
		if c.pipelined > pipelinedBytes {
			c.awaitResponses()
		}
		return nil, nil
	}
	c.awaitResponses()
	cost = min(cost, b.largest)
	p := &b.medium
	if cost > b.largest/16 {
		p = &b.large
	}
	if !p.free.TryAcquire(cost) {
		b.waits.Inc()
		p.waiting.Add(1)
		defer p.waiting.Add(-1)
		ctx, cancel := context.WithTimeout(c.Context(), admissionTimeout)
		defer cancel()
		if p.free.Acquire(ctx, cost) != nil {
			if c.Context().Err() != nil {
				return nil, wire.ErrClosed
			}
			return nil, fmt.Errorf("%w: no memory for a large request within %v", wire.ErrOverBudget, admissionTimeout)
		}
	}
	return &charge{pool: p, bytes: cost, released: make(chan struct{})}, nil
}

// awaitResponses blocks the reader until all queued responses are written.
func (c *Conn) awaitResponses() {
	c.wire.AwaitWritten()
	c.pipelined = 0
}

// charge is one request's share of a pool. A nil charge is valid and empty.
type charge struct {
	pool     *pool
	released chan struct{}

	mu    sync.Mutex
	bytes int64
}

// shrink returns all but the given bytes to the pool.
func (c *charge) shrink(bytes int64) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if bytes >= c.bytes {
		return
	}
	c.pool.free.Release(c.bytes - bytes)
	c.bytes = bytes
	if bytes == 0 {
		close(c.released)
	}
}

func (c *charge) release() { c.shrink(0) }

// cover keeps the charge until a reply is built, and its encoded size until it is written. If the connection closes
// before the reply's turn, the charge is released then.
func (c *charge) cover(conn context.Context, build wire.Deferred) wire.Deferred {
	if c == nil {
		return build
	}
	stop := context.AfterFunc(conn, c.release)
	return func(scratch []byte) (reply wire.Reply, err error) {
		stop()
		var size int64
		defer func() { c.shrink(size) }()
		reply, err = build(scratch)
		for _, piece := range reply.Pieces {
			size += int64(cap(piece))
		}
		done := reply.Done
		reply.Done = func() {
			c.release()
			if done != nil {
				done()
			}
		}
		return reply, err
	}
}

// Interrupted returns a channel that is closed when a long poll must respond early: the listener is shutting down, or
// other requests are waiting for this one's memory.
func (r *Request) Interrupted() <-chan struct{} {
	c, draining := r.charge, r.Conn.Draining()
	if c == nil {
		return draining
	}
	interrupted := make(chan struct{})
	go func() {
		defer close(interrupted)
		tick := time.NewTicker(yieldInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if c.pool.waiting.Load() == 0 {
					continue
				}
			case <-c.released:
			case <-draining:
			}
			return
		}
	}()
	return interrupted
}

// checkSize returns a request's cost, or an error if the request is truncated or exceeds a limit.
func (s *Server) checkSize(row *servedAPI, h Header, body []byte) (cost int64, err error) {
	if h.Key != keyProduce && len(body) > s.opts.MaxControlBytes {
		return 0, fmt.Errorf("%w: %s of %d bytes, limit %d", ErrOversized, row.api.Key.Name(), len(body),
			s.opts.MaxControlBytes)
	}
	entries, err := countEntries(h, body, h.Version >= row.flexible)
	limit := int(s.opts.RequestBytes / EntryBytes)
	if row.api.Key == kmsg.SASLHandshake || row.api.Key == kmsg.SASLAuthenticate {
		limit = freeBytes / EntryBytes // authentication is not charged
	}
	if entries > limit {
		return 0, fmt.Errorf("%w: %s with %d topics, partitions and other entries, limit %d", ErrOversized,
			row.api.Key.Name(), entries, limit)
	}
	return costOf(h.Key, len(body), entries), err
}

// decode admits and decodes a request. The caller must release its charge.
func (s *Server) decode(conn *Conn, row *servedAPI, h Header, body []byte, cost int64) (*Request, error) {
	if row.api.Serial {
		conn.awaitResponses()
	}
	r := &Request{Key: h.Key, Version: h.Version, CorrelationID: h.CorrelationID, ClientID: h.ClientID, Conn: conn}
	var err error
	if r.charge, err = s.budget.admit(conn, cost); err != nil {
		return nil, err
	}
	decoded := false
	defer func() {
		if !decoded { // also after a panic
			r.charge.release()
		}
	}()
	began := time.Now() // quotas charge for decoding, but not for the waits above
	if r.Body, r.originals, err = decodeBody(h, body); err != nil {
		return nil, err
	}
	r.Decoding = time.Since(began)
	if row.api.Expansion != nil {
		if more := row.api.Expansion(r.Body); more > freeBytes {
			r.charge.release() // waiting while holding a charge could deadlock
			r.charge, err = s.budget.admit(conn, cost+more)
		}
	}
	decoded = true
	return r, err
}
