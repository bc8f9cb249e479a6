package clients

import (
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/route"
)

// cachedRoutes records when this node last gave a client a route to each node. A drained node must not be stopped
// while clients still use such a route.
type cachedRoutes struct {
	mu   sync.Mutex
	last map[image.NodeID]time.Time
}

// RecordRoute records a route that is sent to a remoting client.
func (f *Registry) RecordRoute(img *image.Image, given route.Route) {
	f.cachedRoutes.mu.Lock()
	defer f.cachedRoutes.mu.Unlock()
	if f.cachedRoutes.last == nil {
		f.cachedRoutes.last = map[image.NodeID]time.Time{}
	}
	brokers := make(map[string]bool, len(given.Brokers))
	for _, b := range given.Brokers {
		brokers[b.Name] = true
	}
	for s := range img.Shards() {
		if brokers[s.Name] {
			f.cachedRoutes.last[route.LeaderOf(s)] = time.Now()
		}
	}
}

// CachedRoutes returns, for each target node, how much longer clients may use the routes that this node sent them.
func (f *Registry) CachedRoutes() map[image.NodeID]time.Duration {
	f.cachedRoutes.mu.Lock()
	defer f.cachedRoutes.mu.Unlock()
	remaining := map[image.NodeID]time.Duration{}
	for node, given := range f.cachedRoutes.last {
		if left := remoting.RouteLifetime - time.Since(given); left > 0 {
			remaining[node] = left
		}
	}
	return remaining
}
