package mirror

import (
	"context"
	"fmt"
	"sync"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// mirrorRequest names the mirror that a call is about.
type mirrorRequest struct {
	Name string `json:"name"`
}

// progress is the state of a partition at its leader.
type progress struct {
	Topic     image.UUID `json:"topic"`
	Partition int32      `json:"partition"`
	Copied    int64      `json:"copied"`             // the next offset of the source
	Time      int64      `json:"time,omitempty"`     // store time of the last copied batch, ms
	Open      bool       `json:"open,omitempty"`     // a copied transaction is open
	Writable  bool       `json:"writable,omitempty"` // the queue is promoted
	SourceEnd int64      `json:"sourceEnd"`          // as of the last read, or -1
	Verified  bool       `json:"verified,omitempty"` // the last read has succeeded
	Err       string     `json:"err,omitempty"`
	Denied    bool       `json:"denied,omitempty"` // Err is source.ErrDenied
	Start     int64      `json:"start,omitempty"`
	// Produced is the last source.Chunk.Produced that the copier has seen. It is nil for a Kafka source.
	Produced *int64 `json:"produced,omitempty"`
}

func (s *Service) serveProgress(ctx context.Context, from rpc.Origin, r *mirrorRequest) (all []progress, _ error) {
	store, ok := s.Store(from.Shard)
	if !ok {
		return nil, fault.New(fault.NotLeader, "node %d has no replica of shard %d", s.ID(), from.Shard)
	}
	if err := store.Barrier(ctx); err != nil {
		return nil, err
	}
	img := s.Image()
	for t := range img.MirrorTopics(r.Name) {
		for i := range t.Partitions {
			placed := &t.Partitions[i]
			q := queueOf(t, placed)
			state, known := store.Mirrors().State(q)
			bounds, err := store.Bounds(q)
			at, exists := route.Locate(img, q)
			heldHere := exists && at.Shard.ID == from.Shard
			if !heldHere || !known || err != nil {
				continue
			}
			p := progress{
				Topic: t.TopicID, Partition: q.Number, Copied: int64(state.Until), Time: state.Time, SourceEnd: -1,
				Open: state.Active && bounds.Stable < bounds.End, Writable: !state.Active, Start: int64(bounds.Start),
			}
			if placed.Stopped {
				p.Copied = lateOffset(store.Records(), q, placed)
			}
			if found, ok := s.readers.Load(q); ok {
				reader := found.(*partition)
				reader.mu.Lock()
				p.SourceEnd = reader.sourceEnd
				p.Verified = reader.verified
				p.Err = reader.err
				p.Denied = reader.denied
				if placed.Broker != "" {
					p.Produced = new(reader.produced)
				}
				reader.mu.Unlock()
			}
			all = append(all, p)
		}
	}
	return all, nil
}

// gather asks the shard leaders for the progress of a mirror's partitions. It also returns one problem for each leader
// that does not respond.
func (s *Service) gather(ctx context.Context, img *image.Image, name string) (map[message.Queue]*progress, []string) {
	shards := map[image.ShardID]bool{}
	for t := range img.MirrorTopics(name) {
		for i := range t.Partitions {
			if at, ok := route.Locate(img, queueOf(t, &t.Partitions[i])); ok {
				shards[at.Shard.ID] = true
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	all, problems := map[message.Queue]*progress{}, []string(nil)
	var mu sync.Mutex // guards the results
	var calls sync.WaitGroup
	for shard := range img.Shards() {
		if !shards[shard.ID] {
			continue
		}
		calls.Go(func() {
			some, err := s.progressCalls.Call(ctx, shard.ID, &mirrorRequest{name})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				problems = append(problems, fmt.Sprintf("the leader of shard %s does not respond: %v", shard.Name, err))
			}
			for i := range some {
				all[message.Queue{Topic: message.TopicID(some[i].Topic), Number: some[i].Partition}] = &some[i]
			}
		})
	}
	calls.Wait()
	return all, problems
}
