package cluster

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/rpc"
)

// A session and the partitions that it publishes to are in different shards. Without fencing, a connection that was
// taken over could store a QoS 2 message again after its successor has released the packet id. A partition's leader
// therefore confirms each connection's epoch with the session's shard once, and then rejects lower epochs.

// Ownership is the stored state of a client id. It is zero if the client has no session.
type Ownership struct {
	ID, Epoch uint64
	Connected bool
}

// maxOwnerClients limits the client ids in one call.
const maxOwnerClients = 1024

// Owners returns the current ownership of client ids. It omits those whose shard does not respond.
func (c *Cluster) Owners(ctx context.Context, clients []string) map[string]Ownership {
	byShard := map[image.ShardID][]string{}
	for _, client := range clients {
		shard := c.ShardOf(client)
		byShard[shard] = append(byShard[shard], client)
	}
	var mu sync.Mutex // guards owners
	var calls sync.WaitGroup
	owners := make(map[string]Ownership, len(clients))
	for shard, all := range byShard {
		calls.Go(func() {
			for some := range slices.Chunk(all, maxOwnerClients) {
				ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
				found, err := callLeader(ctx, c, c.ownerCalls, shard, &some)
				cancel()
				if err != nil || len(found) != len(some) {
					return
				}
				mu.Lock()
				for i, client := range some {
					owners[client] = found[i]
				}
				mu.Unlock()
			}
		})
	}
	calls.Wait()
	return owners
}

// serveOwners reads the store, not the leader's tables, so that two leaders can ask each other.
func (c *Cluster) serveOwners(ctx context.Context, from rpc.Origin, clients *[]string) ([]Ownership, error) {
	store, err := c.replica(from.Shard)
	if err == nil {
		err = store.Barrier(ctx)
	}
	if err != nil {
		return nil, err
	}
	owners, slots := make([]Ownership, len(*clients)), store.Slots().View()
	for i, client := range *clients {
		var s Session
		if record, ok := store.Records().Get(records.MQTTSession + client); ok && json.Unmarshal(record, &s) == nil {
			owners[i] = Ownership{s.ID, s.Epoch, s.Disconnected == 0}
		}
		if store.Slots().View() != slots || !slots.Holds(client) {
			return nil, rocketcore.ErrSlotMoved
		}
	}
	return owners, nil
}

// fences holds the highest confirmed epoch of each client id.
type fences struct {
	mu         sync.Mutex // guards the fields below
	epochs     map[string]uint64
	generation uint64 // of epochs; a confirmation from before it was cleared is void
}

// checkedOwners are the confirmations for one request.
type checkedOwners struct {
	generation uint64
	owners     map[string]Ownership
}

func (o *Op) fenced() bool { return (o.Kind == Publish || o.Kind == Release) && o.Owner.Epoch != 0 }

// checkOwners confirms the epochs that the leader has not seen yet. It runs before the round, which must not wait for
// other shards.
func (l *shardLeader) checkOwners(ctx context.Context, ops []Op) (checked checkedOwners) {
	var unknown []string
	l.fences.mu.Lock()
	checked.generation = l.fences.generation
	for i := range ops {
		if o := &ops[i]; o.fenced() && o.Owner.Epoch > l.fences.epochs[o.Owner.Client] {
			unknown = append(unknown, o.Owner.Client)
		}
	}
	l.fences.mu.Unlock()
	if len(unknown) > 0 {
		slices.Sort(unknown)
		checked.owners = l.Owners(ctx, slices.Compact(unknown))
	}
	return checked
}

func (f *fences) admit(op *Op, checked *checkedOwners) Status {
	if !op.fenced() {
		return OK
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	known := f.epochs[op.Owner.Client]
	current, confirmed := checked.owners[op.Owner.Client]
	switch {
	case op.Owner.Epoch == known:
		return OK
	case op.Owner.Epoch < known:
		return Fenced
	case !confirmed || checked.generation != f.generation:
		return retry
	case current.Epoch != op.Owner.Epoch:
		return Fenced
	}
	if f.epochs == nil {
		f.epochs = map[string]uint64{}
	}
	f.epochs[op.Owner.Client] = current.Epoch
	return OK
}

func (f *fences) empty() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.epochs) == 0
}

func (f *fences) clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.epochs, f.generation = nil, f.generation+1
}

// loadOwned indexes a record that belongs to a session.
func (l *shardLeader) loadOwned(key string) error {
	if !strings.HasPrefix(key, records.MQTTMember) && !strings.HasPrefix(key, records.MQTTOnce) {
		return nil
	}
	owner, err := records.ParseOwner(key)
	if err != nil {
		return err
	}
	l.owned[key] = Owner{Client: owner.Client, ID: owner.Session}
	if owner.Group != "" {
		l.members[owner.Group]++
	}
	return nil
}

// sweepInterval is the period at which a leader deletes the records of ended sessions and expired retained messages.
const sweepInterval = time.Minute

// scheduleSweep starts a sweep if there may be something to delete.
func (l *shardLeader) scheduleSweep() {
	if l.sweeping {
		return
	}
	if len(l.owned) == 0 && l.retained.count == 0 && l.fences.empty() {
		return
	}
	l.sweeping = true
	l.helpers.Go(func() {
		if Sleep(l.ctx, sweepInterval) {
			l.post((*round).beginSweep)
		}
	})
}

func (r *round) beginSweep() {
	l := r.shardLeader
	owned := maps.Clone(r.owned)
	topics := slices.Collect(maps.Keys(r.retained.topics))
	l.helpers.Go(func() {
		var clients []string
		for _, o := range owned {
			clients = append(clients, o.Client)
		}
		slices.Sort(clients)
		owners := l.Owners(l.ctx, slices.Compact(clients))
		// The record of a will has the connection's epoch in place of the session id. Neither is ever issued again.
		maps.DeleteFunc(owned, func(_ string, o Owner) bool {
			current, known := owners[o.Client]
			return !known || current.ID == o.ID || current.Epoch == o.ID
		})
		deleted := l.deletedTopics(topics)
		l.post(func(r *round) {
			r.fences.clear()
			r.second = append(r.second, func() {
				for _, key := range slices.Sorted(maps.Keys(owned)) {
					r.disown(key)
					r.split()
				}
				r.sweepRetained(deleted)
			})
			r.sweeping = false
		})
	})
}

// deletedTopics returns the topics that no longer exist. This node's metadata may be older than its shard.
func (l *shardLeader) deletedTopics(topics []message.TopicID) []message.TopicID {
	exists := func(id message.TopicID) bool {
		_, ok := l.svc.Image().TopicByID(image.UUID(id))
		return ok
	}
	ctx, cancel := context.WithTimeout(l.ctx, rpc.Timeout)
	defer cancel()
	topics = slices.DeleteFunc(topics, exists)
	if len(topics) == 0 || l.svc.Barrier(ctx) != nil {
		return nil
	}
	return slices.DeleteFunc(topics, exists)
}
