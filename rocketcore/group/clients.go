package group

import (
	"context"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
)

// Clients is a ClientList that is safe for concurrent use.
type Clients struct {
	mu      sync.Mutex
	list    *ClientList      // guarded by mu
	changed notify.Broadcast // wakes followers that wait for a change

	// A node's list has one follower, the coordinator. Each of its polls acknowledges the changes up to the cursor.
	acknowledged uint64           // number of the last acknowledged change; guarded by mu
	polledAt     time.Time        // guarded by mu
	polled       notify.Broadcast // wakes AwaitFollower
}

// NewClients returns an empty list. id must be unique.
func NewClients(id uint64) *Clients {
	return &Clients{list: NewClientList(id)}
}

// Set records the current state of clients.
func (c *Clients) Set(clients ...Client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed := false
	for _, client := range clients {
		changed = c.list.Set(client) || changed
	}
	if changed {
		c.changed.Notify()
	}
}

// followWait is how long a follower's poll waits for a change. The next poll may go to another node.
const followWait = time.Second

// FollowTimeout limits a follower's wait for another node's response.
const FollowTimeout = followWait + time.Second

// After returns the changes after a cursor. If there are none, it waits up to followWait and may return an empty
// result.
func (c *Clients) After(ctx context.Context, p Cursor) (Changes, error) {
	c.acknowledge(p)
	return c.afterWhen(ctx, p, func() bool { return true })
}

func (c *Clients) acknowledge(p Cursor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.polledAt = time.Now()
	if p.List == c.list.id {
		c.acknowledged = max(c.acknowledged, p.Change)
	}
	c.polled.Notify()
}

// AwaitFollower waits until the follower has applied the changes made so far, or ctx is done. It returns at once if the
// list is not being followed: a coordinator that starts to follow it reports no members until it has a full listing.
func (c *Clients) AwaitFollower(ctx context.Context) {
	c.mu.Lock()
	last := c.list.last
	c.mu.Unlock()
	for {
		polled := c.polled.Next()
		c.mu.Lock()
		pending := c.acknowledged < last && time.Since(c.polledAt) < FollowTimeout
		c.mu.Unlock()
		if !pending {
			return
		}
		select {
		case <-polled:
		case <-ctx.Done():
			return
		}
	}
}

// afterWhen is After, but returns no changes until ready reports true. The code that makes the list ready must wake the
// followers.
func (c *Clients) afterWhen(ctx context.Context, p Cursor, ready func() bool) (Changes, error) {
	timeout := time.NewTimer(followWait)
	defer timeout.Stop()
	for {
		changed := c.changed.Next()
		c.mu.Lock()
		changes, some := c.list.After(p)
		c.mu.Unlock()
		if some && ready() {
			return changes, nil
		}
		select {
		case <-changed:
		case <-timeout.C:
			return Changes{Cursor: p}, nil
		case <-ctx.Done():
			return Changes{}, ctx.Err()
		}
	}
}

// Consumers lists a group's consumers; see ClientList.Consumers.
func (c *Clients) Consumers(group string) []Consumer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.list.Consumers(group)
}

// sizes counts the consumers of every group that has any.
func (c *Clients) sizes() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	sizes := make(map[string]int, len(c.list.groups))
	for name := range c.list.groups {
		sizes[name] = len(c.list.Consumers(name))
	}
	return sizes
}

// followPause is the retry interval after a failed poll.
const followPause = 200 * time.Millisecond

// Follow tracks a list until ctx is done. next polls for the changes after a cursor and may return none; take receives
// the changed clients.
func (f *Follower) Follow(
	ctx context.Context, next func(context.Context, Cursor) (Changes, error), take func([]Client),
) {
	for ctx.Err() == nil {
		changes, err := next(ctx, f.cursor)
		switch {
		case err != nil:
			select {
			case <-time.After(followPause):
			case <-ctx.Done():
			}
		case changes.Cursor != f.cursor || changes.Whole:
			take(f.Take(&changes))
		}
	}
}
