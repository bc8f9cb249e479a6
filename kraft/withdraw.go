package kraft

import "context"

// Withdraw fences a serving node whose metadata is stale, so that clients use other nodes. Its heartbeats do not
// unfence it until Return is called. The node cannot apply the change itself, so an error says nothing about the
// outcome; the caller learns it from other nodes.
func (n *Node) Withdraw(ctx context.Context) error {
	n.withdrawn.Store(true)
	return n.fence(ctx, n.Identity().Incarnation, true)
}

// Return reverses Withdraw with the next heartbeat.
func (n *Node) Return() { n.withdrawn.Store(false) }
