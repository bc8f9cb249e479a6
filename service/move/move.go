// Package move carries out the partition moves that the metadata records; docs/decisions/partition-moves.md has the
// steps. The leader of a move's target copies the partition (copy.go, handover.go) from the leader of its source
// (source.go). Every leader resolves the moving queues of its shard by the metadata (leader.go), so a move continues
// after any crash.
package move

import (
	"context"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Service moves partitions. It is safe for concurrent use.
type Service struct {
	// Writers are awaited before the records of a sealed queue are read.
	Writers Writers
	// Departed, if not nil, is called when a queue has left a shard, to wake the requests that wait for it there.
	Departed func()
	// AfterStep, if not nil, is called after each of Steps, so that a simulation can crash the node there.
	AfterStep func(step string)

	env     *env.Env
	router  *route.Router
	records *rpc.Method[recordsRequest, recordsResponse]
	hidden  *rpc.Method[hiddenRequest, hiddenPage]
	state   *rpc.Method[stateRequest, statePart]

	completed *metrics.CounterFamily
	abandoned metrics.Counter
	copied    metrics.Counter
	pause     metrics.Histogram

	mu      sync.Mutex
	leaders map[image.ShardID]*shardLeader // guarded by mu
}

// New returns the service, and registers the calls that the targets of moves make.
func New(r *route.Router) *Service {
	m := r.Metrics
	s := &Service{
		env: r.Env, router: r, leaders: map[image.ShardID]*shardLeader{},
		completed: m.Counters("duolog_partition_moves_total", "Partition moves that this node completed, by reason.",
			"reason"),
		abandoned: m.Counter("duolog_partition_move_retries_total",
			"Times that a partition move to this node failed and was resumed."),
		copied: m.Counter("duolog_partition_move_bytes_total", "Bytes that partition moves copied to this node."),
		pause: m.Histogram("duolog_partition_move_pause_seconds",
			"How long writes to a moving partition paused on this node, its source.",
			[]float64{0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10}),
	}
	for _, reason := range image.MoveReasons {
		s.completed.With(string(reason)) // initialize to zero, or a rate would miss the first move
	}
	s.records = rpc.Provide(r.Calls, "move records", s.serveRecords).Bulk()
	s.hidden = rpc.Provide(r.Calls, "move hidden", s.serveHidden).Bulk()
	s.state = rpc.Provide(r.Calls, "move state", s.serveState).Bulk()
	return s
}

// The steps of a move, each of which ends with a commit.
const (
	stepOpened     = "queue opened"
	stepCopied     = "records copied"
	stepAttempted  = "handover begun"
	stepInstalling = "queue installing"
	stepSealed     = "queue sealed"
	stepDrained    = "last records copied"
	stepInstalled  = "state installed"
	stepSwitched   = "partition switched"
	stepResumed    = "writes resumed"
	stepDeparted   = "queue departed"
)

// Steps lists the arguments of Service.AfterStep.
var Steps = []string{
	stepOpened, stepCopied, stepAttempted, stepInstalling, stepSealed, stepDrained, stepInstalled, stepSwitched,
	stepResumed, stepDeparted,
}

func (s *Service) after(step string) {
	if s.AfterStep != nil {
		s.AfterStep(step)
	}
}

// Progress is the progress of a move into a shard that this node leads.
type Progress struct {
	Topic image.UUID
	Move  uint64
	placement.Progress
}

// Progress lists the moves that this node is carrying out.
func (s *Service) Progress() (all []Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leaders {
		for _, c := range l.copiers {
			all = append(all, Progress{image.UUID(c.queue.Topic), c.move, c.progress})
		}
	}
	return all
}

const (
	// callTimeout limits a call to the source, or a command, outside of a handover.
	callTimeout = 15 * time.Second
	// retryDelay is the pause after a failed step.
	retryDelay = 250 * time.Millisecond
)

// sleep waits for a duration, and returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
