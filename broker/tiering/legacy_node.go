package tiering

import "context"

// writeLegacyMarker writes the first heartbeat of a cluster whose feature level has no store identity, and reports
// whether it did. Only the leader of the first shard does, and only if nothing shows that another store is in use.
func (n *Node) writeLegacyMarker(ctx context.Context, marker string) bool {
	for first := range n.metadata().Image().Shards() {
		if first.Leader != n.id() || n.checkCandidate(ctx) != nil || len(n.NodesWith(ctx, marker)) > 0 {
			return false
		}
		return WriteLegacyMarker(ctx, n.unguarded, n.History(), n.opts.Remote.DeleteDelay) == nil
	}
	return false
}
