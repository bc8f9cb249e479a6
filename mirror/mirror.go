// Package mirror copies topics from another Kafka, RocketMQ or duolog cluster with their offsets, and promotes the
// copies. See docs/decisions/mirroring.md.
//
// The metadata holds the desired state. Every shard leader runs a copier for its partitions of each mirror, and the
// leader of the first shard also runs the mirror's manager. Neither keeps state that it cannot recover.
package mirror

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/reverse"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/leader"
	"github.com/duolog/duolog/service/rpc"
)

// Generation is the generation of every mirrored queue. A topic is mirrored only once, so none has to be fenced.
const Generation = 1

// readBudget limits the bytes that a node has requested from all sources and not yet proposed to its logs.
const readBudget = 64 << 20

// Config holds the dependencies of a Service.
type Config struct {
	*service.Service
	Dial  func(ctx context.Context, address string) (net.Conn, error)
	NewID func() image.UUID
	// MaxMessageBytes returns the upper bound of a topic's max.message.bytes.
	MaxMessageBytes func() int32
	Schemas         SchemaRegistry
}

// Service runs a node's part of all mirrors, and serves the requests of administrators. It is safe for concurrent use.
type Service struct {
	Config
	budget   *semaphore.Weighted
	counters counters

	progressCalls    *rpc.Method[mirrorRequest, []progress]
	observationCalls *rpc.Method[mirrorRequest, observation]
	offsetCalls      *rpc.Method[offsetsRequest, offsetsResponse]
	positionsCalls   *rpc.Method[positionsRequest, positions]
	verifyCalls      *rpc.Method[verifyRequest, verifyResponse]
	recordsCalls     *rpc.Method[recordsPosition, recordsResponse]
	defaultsCalls    *rpc.Method[struct{}, map[string]string]

	schemaFetches   *semaphore.Weighted
	schemasBack     atomic.Pointer[schemasBack]
	reverse         *reverse.Service
	inspectionCalls *rpc.Method[inspectionRequest, []queueState]

	readers  sync.Map // message.Queue → *partition that is being read
	managers sync.Map // mirror id → *manager
}

// New returns the service, which runs until the service layer is closed.
func New(c Config) *Service {
	s := &Service{Config: c, budget: semaphore.NewWeighted(readBudget)}
	s.progressCalls = rpc.Provide(c.Calls, "mirror progress", s.serveProgress).Bulk()
	s.observationCalls = rpc.Provide(c.Calls, "mirror observation", s.serveObservation).Bulk()
	s.offsetCalls = rpc.Provide(c.Calls, "mirror offsets", s.serveOffsets)
	s.positionsCalls = rpc.Provide(c.Calls, "mirror positions", s.servePositions).Bulk()
	s.verifyCalls = rpc.Provide(c.Calls, "mirror verify", s.serveVerify).Bulk()
	s.recordsCalls = rpc.Provide(c.Calls, "mirror records", s.serveRecords)
	s.defaultsCalls = rpc.Provide(c.Calls, "mirror defaults", s.serveDefaults)
	s.schemaFetches = semaphore.NewWeighted(maxSchemaFetches)
	s.Schemas.SetFetcher(s.fetchSchema)
	s.inspectionCalls = rpc.Provide(c.Calls, "mirror inspection", s.serveInspection).Bulk()
	s.reverse = s.newReverse()
	s.registerMetrics()
	s.Go(s.run)
	return s
}

// run leads the mirrors of this node's shards, from the time when the first mirror exists.
func (s *Service) run(ctx context.Context) {
	for img := s.Image(); !hasMirrors(img); img = s.Image() {
		select {
		case <-s.Changed(img.Version()):
		case <-ctx.Done():
			return
		}
	}
	s.Leaders.Run(ctx, s.lead)
}

func hasMirrors(img *image.Image) bool {
	for range img.Mirrors() {
		return true
	}
	return false
}

// task is a goroutine that is replaced when its key changes.
type task struct {
	cancel context.CancelFunc
	done   chan struct{}
}

func (t task) stop() {
	t.cancel()
	<-t.done
}

// lead keeps one task running for each copier and manager that the metadata gives to a shard.
func (s *Service) lead(ctx context.Context, term leader.Term) {
	shard, store := term.Shard, term.Store
	tasks := map[string]task{}
	defer func() {
		for _, t := range tasks {
			t.stop()
		}
	}()
	for last := new(image.Image); ctx.Err() == nil; {
		img := s.Image()
		if affectsMirrors(img, last) {
			wanted := s.plan(img, shard, store)
			for key, t := range tasks {
				if wanted[key] == nil {
					t.stop()
					delete(tasks, key)
				}
			}
			for key, run := range wanted {
				if _, running := tasks[key]; !running {
					tasks[key] = start(ctx, run)
				}
			}
			s.dropLateRecords(ctx, store.Records())
			s.reverse.Clean(ctx, store)
		}
		last = img
		select {
		case <-s.Changed(img.Version()):
		case <-ctx.Done():
		}
	}
}

func start(ctx context.Context, run func(context.Context)) task {
	ctx, cancel := context.WithCancel(ctx)
	t := task{cancel, make(chan struct{})}
	go func() {
		defer close(t.done)
		run(ctx)
	}()
	return t
}

// affectsMirrors reports whether the changes since an earlier image may change a plan.
func affectsMirrors(img, since *image.Image) bool {
	if !img.SharesMirrors(since) || firstShard(img) != firstShard(since) {
		return true
	}
	for before := range img.TopicChanges(since) {
		if before != nil {
			if _, mirrored := since.MirrorOf(before); mirrored {
				return true
			}
		}
	}
	return false
}

// firstShard returns the shard whose leader manages the mirrors.
func firstShard(img *image.Image) image.ShardID {
	for shard := range img.Shards() {
		return shard.ID
	}
	return image.NoShard
}

// plan returns the tasks of a shard. A key contains everything that its task reads only once.
func (s *Service) plan(
	img *image.Image, shard image.ShardID, store *rocketcore.Store,
) map[string]func(context.Context) {
	tasks := map[string]func(context.Context){}
	for m := range img.Mirrors() {
		if c := s.newCopier(img, m, shard, store); len(c.assigned) > 0 {
			tasks["copy "+c.key] = c.run
		}
		if shard == firstShard(img) {
			tasks["manage "+sourceKey(m)] = func(ctx context.Context) { s.manage(ctx, m) }
		}
		s.planReversal(tasks, img, m, shard, store)
	}
	return tasks
}

// sourceKey changes with the mirror's identity and connection settings.
func sourceKey(m *image.Mirror) string {
	var key strings.Builder
	fmt.Fprintf(&key, "%x %+v %q ", m.ID, m.Source, m.Cluster)
	key.WriteString(string(m.Source.Secrets)) // fmt redacts them
	return key.String()
}

// pause waits for a time, and reports whether ctx is still active.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
