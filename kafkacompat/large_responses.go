package kafkacompat

import (
	"context"
	"net"

	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/protocol/kafka"
)

// responseBudget limits the memory of admin responses that are many times larger than their requests. All connections
// share it. A response is charged from when it is built until it is written.
type responseBudget struct {
	limit int64
	free  *semaphore.Weighted
}

// smallResponseBytes is the size up to which a response is not charged; any request may cost that much.
const smallResponseBytes = 64 << 10

func newResponseBudget(limit int64) *responseBudget {
	return &responseBudget{limit: limit, free: semaphore.NewWeighted(limit)}
}

// check rejects a response that exceeds the whole budget.
func (l *responseBudget) check(bytes int64, noun string, n int) error {
	if bytes > l.limit {
		return faultf(invalidRequest, "response for %d %s is too large; request fewer at a time", n, noun)
	}
	return nil
}

// make waits until bytes are available in the budget, then builds the response. The bytes are released after the
// response is written.
func (l *responseBudget) make(ctx context.Context, bytes int64, build func() kafka.Response) (kafka.Response, error) {
	if bytes <= smallResponseBytes {
		return build(), nil
	}
	if err := l.free.Acquire(ctx, bytes); err != nil {
		return nil, err
	}
	return &largeResponse{Response: build(), release: func() { l.free.Release(bytes) }}, nil
}

// largeResponse is a response that holds part of the budget.
type largeResponse struct {
	kafka.Response
	release func()
}

var _ kafka.Gatherer = (*largeResponse)(nil)

// Gather encodes the response.
func (a *largeResponse) Gather(head []byte) net.Buffers {
	if c, ok := a.Response.(*plainConfigs); ok {
		return c.pieces(head)
	}
	return net.Buffers{a.AppendTo(head)}
}

// Release returns the response's bytes to the budget.
func (a *largeResponse) Release() { a.release() }
