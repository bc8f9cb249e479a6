// Package reverse copies the records and group offsets of promoted topics back to the source of their mirror. See
// docs/decisions/mirror-reverse.md.
//
// The metadata lists the topics. Each shard leader runs a lane for each of its partitions, whose progress is a ledger
// in the shard. The leader of the first shard also runs a manager, which follows topics and group offsets, and decides
// when a topic is finished.
package reverse

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Config holds the dependencies of a Service.
type Config struct {
	*service.Service
	// Open returns a client of a mirror's source.
	Open func(*image.Mirror) (source.Destination, error)
	// Selection returns the names that a mirror selects.
	Selection func(*image.Image, *image.Mirror) (*source.Selection, error)
	// ManagerShard returns the shard whose leader manages the mirrors.
	ManagerShard func(*image.Image) image.ShardID
	// CopySchemas copies the schemas that were registered here to the source's registry, if the mirror has one.
	CopySchemas func(context.Context, *image.Mirror) (problems []string, err error)
	// Budget limits the bytes in flight for all mirrors.
	Budget *semaphore.Weighted
}

// Service runs a node's part of all reversals. It is safe for concurrent use.
type Service struct {
	Config
	bytes *metrics.CounterFamily

	progressCalls    *rpc.Method[string, []progress]
	translationCalls *rpc.Method[[]position, []translation]
	groupCalls       *rpc.Method[[]image.UUID, []localGroup]
	observationCalls *rpc.Method[string, observation]

	lanes    sync.Map // message.Queue → *lane
	managers sync.Map // mirror name → *manager
}

// New returns the service, which other nodes can call from then on.
func New(c Config) *Service {
	s := &Service{Config: c}
	s.bytes = c.Metrics.Counters("duolog_mirror_reverse_bytes_total",
		"Bytes copied back to a mirror's source.", "mirror")
	s.progressCalls = rpc.Provide(c.Calls, "reverse progress", s.serveProgress).Bulk()
	s.translationCalls = rpc.Provide(c.Calls, "reverse translation", s.serveTranslations).Bulk()
	s.groupCalls = rpc.Provide(c.Calls, "reverse groups", s.serveGroups).Bulk()
	s.observationCalls = rpc.Provide(c.Calls, "reverse observation", s.serveObservation).Bulk()
	return s
}

// partition is a local partition and its counterpart at the source.
type partition struct {
	mirror, topic string
	queue         message.Queue
	at            source.Address
	key           string // of the ledger
	base          int64  // the offset at which the topic was promoted
	rocketMQ      bool
	trailed       bool // the mirror appends the source's late messages to the queue
}

// partitionsOf lists the partitions of reversed topics, except those of deleted ones.
func partitionsOf(img *image.Image, m *image.Mirror, topics []image.ReversedTopic) (all []partition) {
	for i := range topics {
		t := &topics[i]
		topic, exists := img.TopicByID(t.TopicID)
		if !exists {
			continue
		}
		prefix := records.MirrorLedger + image.FormatUUID(m.ID) + "/" + image.FormatUUID(t.TopicID) + "/"
		add := func(number int32, broker string, queue int32) *partition {
			all = append(all, partition{
				mirror: m.Name, topic: t.Name, queue: message.Queue{Topic: message.TopicID(t.TopicID), Number: number},
				at:       source.Address{Topic: t.SourceName, Queue: source.Queue{Broker: broker, Number: queue}},
				key:      fmt.Sprint(prefix, number),
				rocketMQ: m.Source.Protocol == image.ByRocketMQ,
			})
			return &all[len(all)-1]
		}
		if mirrored, ok := img.MirrorOf(topic); ok {
			for _, copied := range mirrored.Partitions {
				p := add(copied.Partition, copied.Broker, copied.Queue)
				p.base = copied.End
				p.trailed = p.rocketMQ
				p.at.TopicID = mirrored.SourceID
			}
		}
		for _, added := range t.Added {
			add(added.Partition, added.Broker, added.Queue)
		}
	}
	return all
}

// Copy runs the lanes of a mirror in a shard that this node leads, until ctx is done.
func (s *Service) Copy(ctx context.Context, m *image.Mirror, shard image.ShardID, store *rocketcore.Store) {
	to, err := s.Open(m)
	if err != nil {
		return // the manager reports the same error
	}
	defer to.Close()
	term, _ := store.Leadership()
	var running sync.WaitGroup
	defer running.Wait()
	type started struct {
		*lane
		stop context.CancelFunc
	}
	lanes := map[string]started{}
	for last := new(image.Image); ctx.Err() == nil; {
		img := s.Image()
		if r, ok := img.Reversal(m.Name); ok && !img.SharesMirrors(last) {
			before := lanes
			lanes = map[string]started{}
			for _, p := range partitionsOf(img, m, r.Topics) {
				if at, ok := route.Locate(img, p.queue); !ok || at.Shard.ID != shard {
					continue
				}
				l, ok := before[p.key]
				if !ok {
					laneCtx, cancel := context.WithCancel(ctx)
					l = started{s.newLane(p, store, term, to), cancel}
					running.Go(func() { l.run(laneCtx) })
				}
				lanes[p.key] = l
				delete(before, p.key)
				l.wake.Notify()
			}
			for _, l := range before {
				l.stop()
			}
		}
		last = img
		select {
		case <-s.Changed(img.Version()):
		case <-ctx.Done():
		}
	}
}

// Clean thaws the queues that are no longer reversed, and deletes their ledgers. After a failure they stay until the
// next change of a mirror or of the shard's leader.
func (s *Service) Clean(ctx context.Context, store *rocketcore.Store) {
	ctx, cancel := s.WithMetadataWait(ctx)
	defer cancel()
	if len(s.obsolete(store.Records())) == 0 || s.Barrier(ctx) != nil { // this node may not know the reversal yet
		return
	}
	for key, q := range s.obsolete(store.Records()) {
		if store.Mirrors().IsFrozen(q) && store.Mirrors().SetFrozen(ctx, q, false) != nil {
			return
		}
		change := rocketcore.NewChange(0)
		change.Delete(key)
		if store.Records().Write(ctx, change) != nil {
			return
		}
	}
}

// obsolete returns the queues of the ledgers that no reversal uses, by key.
func (s *Service) obsolete(stored *rocketcore.Records) map[string]message.Queue {
	img, queues := s.Image(), map[string]message.Queue{}
	_ = stored.Each(records.MirrorLedger, func(key string, _ []byte) error { // the function never fails
		mirrorID, rest, _ := strings.Cut(key[len(records.MirrorLedger):], "/")
		topicID, number, _ := strings.Cut(rest, "/")
		id, _ := image.ParseUUID(topicID)
		if r, _ := img.Reversed(id); r != nil {
			if m, ok := img.Mirror(r.Mirror); ok && image.FormatUUID(m.ID) == mirrorID {
				return nil
			}
		}
		partition, _ := strconv.ParseInt(number, 10, 32)
		queues[key] = message.Queue{Topic: message.TopicID(id), Number: int32(partition)}
		return nil
	})
	return queues
}

// put replaces a mirror's reversal.
func (s *Service) put(ctx context.Context, m *image.Mirror, r *image.Reversal) error {
	ctx, cancel := s.WithMetadataWait(ctx)
	defer cancel()
	_, err := s.Propose(ctx, &controller.PutReversal{Mirror: controller.RefOf(m), Reversal: *r})
	return err
}

// pause waits for a time, or until ctx is done.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
