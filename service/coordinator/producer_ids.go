package coordinator

import (
	"context"
	"fmt"
	"sync"

	"github.com/duolog/duolog/internal/worktime"
)

// producerIDs hands out ids from a block allocated by the metadata quorum. Ids left at shutdown are never used.
type producerIDs struct {
	mu      sync.Mutex // guards the fields below; never held during an allocation
	next    int64
	left    int
	filling chan struct{} // closed when the current allocation finishes; nil if none is running
}

// NewProducerID returns an unused producer id. Concurrent callers share one allocation.
func (c *Service) NewProducerID(ctx context.Context) (int64, error) {
	defer worktime.Pause(ctx).Resume()
	p := &c.producerIDs
	for {
		p.mu.Lock()
		if p.left > 0 && p.next >= c.env.Image().LowestProducerID() {
			id := p.next
			p.next++
			p.left--
			p.mu.Unlock()
			return id, nil
		}
		if filling := p.filling; filling != nil {
			p.mu.Unlock()
			select {
			case <-filling:
				continue
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
		filling := make(chan struct{})
		p.filling = filling
		p.mu.Unlock()

		first, count, err := c.env.AllocateProducerIDs(ctx)
		p.mu.Lock()
		if err == nil {
			p.next, p.left = first, count
		}
		p.filling = nil
		close(filling)
		p.mu.Unlock()
		if err != nil {
			return 0, fmt.Errorf("allocate producer ids from the metadata quorum: %w", err)
		}
	}
}
