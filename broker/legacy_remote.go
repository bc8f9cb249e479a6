package broker

import (
	"context"

	"github.com/duolog/duolog/broker/tiering"
)

// writeLegacyMarker writes the first heartbeat of a cluster whose feature level has no store identity, and reports
// whether it did. Only the leader of the first shard does, and only if nothing shows that another store is in use.
func (r *remote) writeLegacyMarker(ctx context.Context, marker string) bool {
	for first := range r.b.meta.Image().Shards() {
		if first.Leader != r.b.id() || r.checkCandidate(ctx) != nil || len(r.NodesWith(ctx, marker)) > 0 {
			return false
		}
		return tiering.WriteLegacyMarker(ctx, r.unguarded, r.History(), r.b.opts.Remote.DeleteDelay) == nil
	}
	return false
}
