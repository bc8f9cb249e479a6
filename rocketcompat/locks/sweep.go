package locks

import (
	"context"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/records"
)

// sweepWait bounds the wait for the coordinator of one group.
const sweepWait = time.Second

// sweep releases expired locks that no request has touched since, including those of members that disappeared together
// with a previous leader.
func (l *Manager) sweep(ctx context.Context) {
	for id, store := range l.host.replicas {
		if _, leads := store.Leadership(); !leads {
			continue
		}
		s, err := l.of(ctx, id, store)
		if err != nil {
			continue // leadership changed or was lost
		}
		for name := range l.groupsToSweep(s) {
			short, cancel := context.WithTimeout(ctx, sweepWait)
			_ = l.unlock(short, s, name, nil, holder{}) // the next sweep retries on failure
			cancel()
		}
	}
}

// groupsToSweep returns the groups whose locks in a shard differ from the coordinator's, have expired, or have not been
// loaded. This node's replicas may be slightly stale, which causes extra work but no harm.
func (l *Manager) groupsToSweep(s *shardLocks) map[string]bool {
	names := map[string]bool{}
	kept := map[string]bool{}
	here := map[image.ShardID]bool{}
	for shard, replica := range l.host.replicas {
		here[shard] = true
		prefix := group.LocksPrefix(int32(s.id))
		_ = replica.Records().Each(prefix, func(key string, _ []byte) error { // fails only if the callback does
			name := strings.TrimPrefix(key, prefix)
			names[name], kept[name] = true, true
			return nil
		})
	}
	_ = s.store.Records().Each(records.RocketMQLegacyLocks, func(key string, _ []byte) error {
		names[strings.TrimPrefix(key, records.RocketMQLegacyLocks)] = true
		return nil
	})
	now := l.now()
	old := l.host.oldNodes()
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, g := range s.groups {
		if !g.read {
			continue
		}
		if !old && len(g.table) > 0 && !kept[name] && here[l.host.coordinates(name)] {
			g.unsure = true // the group was deleted while a departed member could still return
		}
		delete(names, name)
		if g.unsure || g.legacy && !old || len(g.table.unexpired(now)) < len(g.table) {
			names[name] = true
		}
	}
	return names
}
