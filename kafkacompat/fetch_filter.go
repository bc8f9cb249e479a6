package kafkacompat

import (
	"context"
	"errors"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// filter removes the records that do not match the client's filter, or that it may not read. The last batch is always
// kept, empty if necessary, so that the client advances past it. Control batches and undecodable batches are kept too.
func (x *fetch) filter(ctx context.Context, p *fetchPartition, batches []rocketcore.Found) ([]rocketcore.Found, error) {
	kept := batches[:0]
	for i := range batches {
		b := &batches[i]
		if b.Batch.IsControl() {
			kept = append(kept, *b)
			continue
		}
		before := b.Batch.Count()
		filtered, err := x.filterBatch(ctx, p, b)
		if err != nil {
			return nil, err
		}
		if filtered == nil {
			x.front.filtered.Add(float64(before))
			if i < len(batches)-1 {
				continue
			}
			filtered = b.Batch.WithoutRecords()
		} else {
			x.front.filtered.Add(float64(before - filtered.Count()))
		}
		b.Batch = filtered
		kept = append(kept, *b)
	}
	return kept, nil
}

// filterBatch returns a batch with only the matching records, or nil if none matches.
func (x *fetch) filterBatch(ctx context.Context, p *fetchPartition, b *rocketcore.Found) (message.Batch, error) {
	wanted, any := make([]bool, 0, b.Batch.Count()), false
	err := p.partition.store.Decoder().EachMessage(ctx, b, 0, func(r *message.Record, a *message.Attributes) bool {
		yes := p.copies.Visible(b, r) && (x.recordFilter == nil || x.recordFilter.MatchesRecord(r, a))
		wanted, any = append(wanted, yes), any || yes
		return true
	})
	if errors.Is(err, rocketcore.ErrUndecodableBatch) {
		if p.copies != nil {
			return nil, nil // its records cannot be authorized
		}
		return b.Batch, nil
	}
	if err != nil || !any {
		return nil, err
	}
	return b.Batch.Keep(message.Limits{}, nil, func(i int) bool {
		return i < len(wanted) && wanted[i]
	}, func(message.Keyed) bool { return true })
}
