package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// RetentionPolicy determines how long a queue retains its records. The zero value retains everything.
type RetentionPolicy struct {
	// MaxAge deletes leading records that are older (retention.ms); 0 or less means unlimited. Age is measured from the
	// append, in log time, because client timestamps are arbitrary. Only Kafka producers can backdate records. As in
	// Kafka, backdated records expire a segment at a time, by the segment's highest timestamp.
	MaxAge time.Duration
	// SegmentBytes and SegmentAge are the maximum size and time span of such a segment (segment.bytes, segment.ms). If
	// they are unset, each batch is a segment.
	SegmentBytes int64
	SegmentAge   time.Duration
	// MaxBytes deletes leading batches as long as the remainder is at least this large (retention.bytes); 0 or less
	// means unlimited.
	MaxBytes int64
	// KeepNothing deletes all records (retention.bytes=0).
	KeepNothing bool
	// Compact retains the newest record of each key (cleanup.policy=compact). If nil, the queue is not compacted. The
	// limits above are set together with it only for the policy "compact,delete".
	Compact *CompactionPolicy
	// Tier moves records to the object store. The limits above apply to both tiers together.
	Tier TierPolicy
}

// trimsPerCommand limits the number of queues in one trim command.
const trimsPerCommand = 1024

// retention advances the start offsets of queues according to their policies.
type retention struct {
	machine *machine
	log     *commitLog
	reads   *read.Reader
	policy  func(message.Queue) RetentionPolicy // Config.Retention; may be nil
	// discardRemote drops the uploaded records of queues that are no longer tiered.
	discardRemote func(context.Context) error
	trimmed       metrics.Counter

	wake notify.Signal // makes housekeepingLoop start a round
	mu   sync.Mutex    // held during a round
}

// trimExpired, on the leader, advances the start offsets of queues.
func (rt *retention) trimExpired(ctx context.Context) error {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.policy == nil || !rt.log.raft.IsLeader() {
		return nil
	}
	return errors.Join(rt.retainQueues(ctx), rt.discardRemote(ctx))
}

// keeps returns a queue's local retention time and size. 0 means unlimited.
func (rt *retention) keeps(q message.Queue) (age time.Duration, bytes int64) {
	if rt.policy == nil {
		return 0, 0
	}
	p := rt.policy(q)
	if p.Tier.Mode == TierOn {
		return cmp.Or(p.Tier.LocalAge, p.MaxAge), cmp.Or(p.Tier.LocalBytes, p.MaxBytes)
	}
	return p.MaxAge, p.MaxBytes
}

// round is one retention pass over all queues.
type round struct {
	retention *retention
	now       int64 // log time, as for appends: the leader's own clock may be wrong
	byAge     *read.AgeRound
}

// retainQueues proposes the trims that are due.
func (rt *retention) retainQueues(ctx context.Context) error {
	r := round{retention: rt, now: rt.log.raft.LogTime(), byAge: rt.reads.NewAgeRound()}
	var trims []state.NewStart
	for keys := range slices.Chunk(rt.machine.QueueKeys(), trimsPerCommand) {
		for _, k := range keys {
			t, ok, err := r.due(k)
			if err != nil {
				return fmt.Errorf("retention of queue %s: %w", k, err)
			}
			if ok {
				trims = append(trims, t)
			}
		}
		if len(trims) >= trimsPerCommand {
			if err := rt.proposeTrims(ctx, trims); err != nil {
				return err
			}
			trims = trims[:0]
		}
	}
	return rt.proposeTrims(ctx, trims)
}

func (rt *retention) proposeTrims(ctx context.Context, trims []state.NewStart) error {
	if len(trims) == 0 {
		return nil
	}
	if _, err := runFor[state.Trimmed](ctx, rt.log, &state.Trim{Starts: trims}); err != nil {
		return fmt.Errorf("retention of %d queues: %w", len(trims), err)
	}
	rt.trimmed.Add(float64(len(trims)))
	return nil
}

// due computes a queue's new start offset. For most queues, it costs two comparisons.
func (r *round) due(k message.Queue) (t state.NewStart, ok bool, err error) {
	policy := r.retention.policy(k)
	if policy.MaxAge <= 0 && policy.MaxBytes <= 0 && !policy.KeepNothing {
		return state.NewStart{}, false, nil
	}
	err = r.retention.reads.WithView(k, func(v *read.View) (err error) {
		t, ok, err = r.dueBy(v, policy)
		return err
	})
	if errors.Is(err, ErrUnknownQueue) || errors.Is(err, ErrClosed) {
		return state.NewStart{}, false, nil
	}
	return t, ok, err
}

func (r *round) dueBy(v *read.View, policy RetentionPolicy) (state.NewStart, bool, error) {
	if v.Start == v.End {
		return state.NewStart{}, false, nil
	}
	to, err := v.Start, error(nil)
	if policy.MaxAge > 0 {
		if to, err = r.keptByAge(v, policy); err != nil {
			return state.NewStart{}, false, err
		}
	}
	if policy.MaxBytes > 0 && v.Kept > policy.MaxBytes {
		bySize, err := r.retention.reads.KeptBySize(v, policy.MaxBytes)
		if err != nil {
			return state.NewStart{}, false, err
		}
		to = max(to, bySize)
	}
	if policy.KeepNothing {
		to = v.End
	}
	if to <= v.Start {
		return state.NewStart{}, false, nil
	}
	before, err := r.retention.reads.BytesBefore(context.Background(), v, to)
	return state.NewStart{Queue: v.Key, Start: to, Bytes: before}, err == nil, err
}

// keptByAge returns the first offset that time-based retention keeps.
func (r *round) keptByAge(v *read.View, policy RetentionPolicy) (message.Offset, error) {
	to, expiry, err := r.byAge.Kept(v, read.AgeLimit{
		Cutoff: r.now - policy.MaxAge.Milliseconds(), SegmentBytes: policy.SegmentBytes,
		SegmentSpan: policy.SegmentAge.Milliseconds(),
	})
	if expiry != 0 {
		r.retention.machine.hint(v, expiry)
	}
	return to, err
}

// hint records that no record of a queue expires until the cutoff passes this time, so that later rounds can skip the
// queue.
func (m *machine) hint(v *read.View, time int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if q := m.state.Queues.Get(v.Key); q != nil && q.ID == v.ID {
		q.Expiry = time
	}
}
