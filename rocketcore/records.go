package rocketcore

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Records holds the records of a shard's coordinators: values by key, which the shard does not interpret.
type Records struct {
	machine   *machine
	log       *commitLog
	admission *admission
	options   *Options
	deferred  *deferredCommits // of Offsets; a Change supersedes buffered commits
}

// Records returns the records of the shard's coordinators.
func (s *Store) Records() *Records { return s.records }

// Change is a coordinator's update: its own records, which are opaque to the shard, and committed offsets of groups. It
// is applied atomically, with its steps in call order.
type Change struct {
	body []byte
	term uint64
	// commits lists the keys whose buffered one-way commits this change supersedes.
	commits []state.OffsetKey
	steps   int
	err     error
}

// NewChange begins a change. term is the coordinator epoch in which the change was decided; see SlotView.Epoch. If
// the epoch differs when the change is applied, nothing is stored. 0 matches any epoch.
func NewChange(term uint64) *Change {
	return &Change{body: state.AppendTerm(nil, term), term: term}
}

// maxKeyBytes bounds a record's key.
const maxKeyBytes = 1<<16 - 1

// Put stores a record. value must not be empty.
func (c *Change) Put(key string, value []byte) {
	if len(key) > maxKeyBytes || len(value) == 0 {
		c.fail(fmt.Errorf("record with a key of %d bytes and a value of %d bytes: %w", len(key), len(value),
			ErrTooLarge))
		return
	}
	c.step(state.Step{Kind: state.StepPut, Name: key, Value: value})
}

// Delete deletes a record if it exists.
func (c *Change) Delete(key string) {
	if len(key) > maxKeyBytes {
		return // no such record can exist
	}
	c.step(state.Step{Kind: state.StepDelete, Name: key})
}

// Commit stores a group's committed offset in a queue, even if it is lower than the current one. The offset may be
// negative: the coordinator validates it, and Kafka clients commit -1 and -2 to mean the end or start of the queue.
func (c *Change) Commit(group string, p CommittedOffset) {
	if len(group) > maxGroupBytes || len(p.Metadata) > maxMetadataBytes {
		c.fail(fmt.Errorf("offset commit with %d bytes of metadata and a group name of %d bytes: %w", len(p.Metadata),
			len(group), ErrTooLarge))
		return
	}
	if p.FromLeases {
		p.Metadata = state.LeaseMetadata
	}
	c.commits = append(c.commits, state.OffsetKey{Group: group, Queue: p.Queue})
	c.step(state.Step{
		Kind: state.StepCommit, Name: group, Queue: p.Queue, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch,
		Expires:  p.Expires,
		Metadata: p.Metadata,
	})
}

// Forget deletes a group's committed offset in a queue if its commit time equals committed. 0 matches any time.
func (c *Change) Forget(group string, q message.Queue, committed int64) {
	if len(group) > maxGroupBytes {
		return // no such offset can exist
	}
	c.step(state.Step{Kind: state.StepForget, Name: group, Queue: q, Time: committed})
}

// ForgetAll deletes all committed offsets of a group.
func (c *Change) ForgetAll(group string) {
	if len(group) > maxGroupBytes {
		return
	}
	c.step(state.Step{Kind: state.StepForgetAll, Name: group})
}

func (c *Change) proposal() raftlog.Command {
	return raftlog.Command{Kind: state.KindCoordinate, Version: state.Version, Body: c.body}
}

func (c *Change) step(s state.Step) {
	c.steps++
	c.body = state.AppendStep(c.body, &s)
}

func (c *Change) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// Each yields the records that the change puts, and those that it deletes with a nil value. It exists for fakes of
// Records.
func (c *Change) Each(yield func(key string, value []byte)) error {
	decided, err := state.DecodeCoordinate(c.body)
	if err != nil {
		return err
	}
	for _, s := range decided.Steps {
		if s.Kind == state.StepPut || s.Kind == state.StepDelete {
			yield(s.Name, s.Value)
		}
	}
	return nil
}

// Write stores a change and returns when it is committed. Errors: ErrNotLeader if the epoch has changed,
// ErrSlotMoved, ErrTooLarge if the change exceeds a limit, and the log's errors.
func (r *Records) Write(ctx context.Context, c *Change) error {
	if c.err != nil {
		return c.err
	}
	if len(c.body) > r.options.Log.CommandBytes {
		return fmt.Errorf("coordinator change of %d bytes exceeds the limit of %d: %w", len(c.body),
			r.options.Log.CommandBytes, ErrTooLarge)
	}
	// Offset commits arrive continuously, so they must not use up the reserve that deleting data needs.
	onlyCommits := c.steps > 0 && len(c.commits) == c.steps
	if err := r.admission.admitToReserve(); err != nil && onlyCommits {
		return fmt.Errorf("commit offsets: %w", err)
	}
	r.deferred.drop(c.commits)
	proposal := c.proposal()
	t := r.log.propose(proposal)
	var err error
	if c.term == 0 {
		err = r.log.waitOrForward(ctx, t, proposal)
	} else { // bound to a term: do not retry
		_, err = t.Wait(ctx)
		err = fromLog(err)
	}
	if err != nil {
		return fmt.Errorf("store coordinator change: %w", err)
	}
	return nil
}

// WriteLater proposes a term-bound change and returns immediately, even if the log is full (see WaitCapacity).
// Later proposals follow the change in the log and, if bound to the same term, take effect only if the change does. The
// change becomes durable together with the next proposal, or after a short delay. The returned error means that the
// change was rejected; the Coordination reports other errors.
func (r *Records) WriteLater(c *Change) (*Coordination, error) {
	if c.err != nil {
		return nil, c.err
	}
	r.deferred.drop(c.commits)
	proposal := c.proposal()
	proposal.Lazy = true
	t := r.log.raft.Propose(proposal)
	if err := t.Rejected(); err != nil {
		return nil, fmt.Errorf("store coordinator change: %w", fromLog(err))
	}
	return &Coordination{t}, nil
}

// Coordination is a change in progress.
type Coordination struct{ ticket *raftlog.Ticket }

// Done is closed when the outcome is known. Calling Done flushes the change.
func (c *Coordination) Done() <-chan struct{} { return c.ticket.Done() }

// Err returns the outcome after Done is closed: nil or one of the errors of Records.Write.
func (c *Coordination) Err() error {
	_, err := c.ticket.Wait(context.Background())
	return fromLog(err)
}

// WaitCapacity waits until the log accepts proposals, for at most Options.AppendWait.
func (r *Records) WaitCapacity(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, r.options.AppendWait)
	defer cancel()
	_ = r.log.raft.WaitCapacity(ctx) // the next proposal reports any error
}

// Get returns a coordinator's record. The caller must not modify it.
func (r *Records) Get(key string) ([]byte, bool) {
	r.machine.mu.RLock()
	defer r.machine.mu.RUnlock()
	return r.machine.state.Records.Get(key)
}

// Number returns the number of the GroupChange that last set a coordinator's record, or 0 if an older node wrote
// the record.
func (r *Records) Number(key string) int64 {
	r.machine.mu.RLock()
	defer r.machine.mu.RUnlock()
	return r.machine.state.Numbers.Of(key)
}

// Each yields the coordinator records whose keys begin with prefix, in order, except those of closed slots. A record
// that changes concurrently may be omitted or yielded with its new value.
func (r *Records) Each(prefix string, yield func(key string, value []byte) error) error {
	r.machine.mu.RLock()
	keys := r.machine.state.Records.Keys(prefix)
	slots := r.machine.state.Slots
	r.machine.mu.RUnlock()
	for _, key := range keys {
		if value, ok := r.Get(key); ok && slots.HoldsRecord(key) {
			if err := yield(key, value); err != nil {
				return err
			}
		}
	}
	return nil
}
