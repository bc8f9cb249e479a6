package rocketcore

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Change is what a coordinator has decided: records of its own, which the shard keeps for it without knowing what they
// mean, and groups' committed offsets. It is stored as a whole, in the order of the calls that made it.
type Change struct {
	body []byte
	term uint64
	// commits are those whose later, unanswered ones are void.
	commits []state.OffsetKey
	steps   int
	err     error
}

// NewChange begins a change. Term is the leadership under which it was decided, as Leadership told; if the shard is led
// under another one when its turn has come, nothing is stored. 0: under any.
func NewChange(term uint64) *Change {
	return &Change{body: state.AppendTerm(nil, term), term: term}
}

// maxKeyBytes bounds a record's key.
const maxKeyBytes = 1<<16 - 1

// Put stores a record; value is not empty.
func (c *Change) Put(key string, value []byte) {
	if len(key) > maxKeyBytes || len(value) == 0 {
		c.fail(fmt.Errorf("a record with a key of %d bytes and a value of %d: %w", len(key), len(value), ErrTooLarge))
		return
	}
	c.step(state.Step{Kind: state.StepPut, Name: key, Value: value})
}

// Delete forgets a record, if there is one.
func (c *Change) Delete(key string) {
	if len(key) > maxKeyBytes {
		return // there is none
	}
	c.step(state.Step{Kind: state.StepDelete, Name: key})
}

// Commit stores a group's committed offset in a queue, also if it goes back. An offset may be negative: it is the coordinator's word,
// and Kafka's clients commit -1 and -2 to mean an end of the queue.
func (c *Change) Commit(group string, p CommittedOffset) {
	if len(group) > maxGroupBytes || len(p.Metadata) > maxMetadataBytes {
		c.fail(fmt.Errorf("a committed offset with %d bytes of metadata, of a group with a name of %d: %w", len(p.Metadata), len(group), ErrTooLarge))
		return
	}
	if p.Lent {
		p.Metadata = state.LentMetadata
	}
	c.commits = append(c.commits, state.OffsetKey{Group: group, Queue: p.Queue})
	c.step(state.Step{
		Kind: state.StepCommit, Name: group, Queue: p.Queue, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Expires: p.Expires,
		Metadata: p.Metadata,
	})
}

// Forget forgets a group's committed offset in a queue, if it was committed at that time; 0: whenever it was.
func (c *Change) Forget(group string, q message.Queue, committed int64) {
	if len(group) > maxGroupBytes {
		return // it has none
	}
	c.step(state.Step{Kind: state.StepForget, Name: group, Queue: q, Time: committed})
}

// ForgetAll forgets all committed offsets of a group.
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

// Each yields the records that the change puts, and those that it deletes with a nil value, for stand-ins of a Store.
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

// Coordinate stores a change and returns when it is committed. Errors: ErrNotLeader if the leadership was another one,
// ErrTooLarge for what can't be stored, and those of the log.
func (s *Store) Coordinate(ctx context.Context, c *Change) error {
	if c.err != nil {
		return c.err
	}
	if len(c.body) > s.options.Log.CommandBytes {
		return fmt.Errorf("a change of %d bytes, at most %d: %w", len(c.body), s.options.Log.CommandBytes, ErrTooLarge)
	}
	// Offset commits never stop coming, so they must not use up the space that deleting data takes.
	if err := s.admitToReserve(); err != nil && c.steps > 0 && len(c.commits) == c.steps {
		return fmt.Errorf("commit offsets: %w", err)
	}
	s.dropDeferred(c.commits)
	proposal := c.proposal()
	t, err := s.propose(proposal), error(nil)
	if c.term == 0 {
		err = s.settle(ctx, t, proposal)
	} else { // a leadership's own
		_, err = t.Wait(ctx)
		err = fromLog(err)
	}
	if err != nil {
		return fmt.Errorf("what a coordinator decided: %w", err)
	}
	return nil
}

// CoordinateLater hands a change of a leadership to the log and returns at once, also if that is full (see WaitRoom). What is proposed from then on
// stands behind the change in the log, and is void without it if it is bound to the same term. The change is made durable together with that,
// or soon. The error says that it can't be stored; others come out of the Coordination.
func (s *Store) CoordinateLater(c *Change) (*Coordination, error) {
	if c.err != nil {
		return nil, c.err
	}
	s.dropDeferred(c.commits)
	proposal := c.proposal()
	proposal.Lazy = true
	t := s.log.Propose(proposal)
	if err := t.Refused(); err != nil {
		return nil, fmt.Errorf("what a coordinator decided: %w", fromLog(err))
	}
	return &Coordination{t}, nil
}

// Coordination is a change on its way.
type Coordination struct{ ticket *raftlog.Ticket }

// Done is closed when the outcome is known. Who asks for it has the change made durable now.
func (c *Coordination) Done() <-chan struct{} { return c.ticket.Done() }

// Err is the outcome, after Done: one of Coordinate's errors.
func (c *Coordination) Err() error {
	_, err := c.ticket.Wait(context.Background())
	return fromLog(err)
}

// WaitRoom returns when there is room for proposals, and after Options.AppendWait in any case.
func (s *Store) WaitRoom(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.options.AppendWait)
	defer cancel()
	_ = s.log.WaitRoom(ctx) // who proposes hears of what is wrong
}

// State returns a coordinator's record; it must not be changed.
func (s *Store) State(key string) ([]byte, bool) {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return s.machine.state.Records.Get(key)
}

// StateNumber is the number of the GroupChange that gave a coordinator's record its value; 0 if a node of an earlier release has written that.
func (s *Store) StateNumber(key string) int64 {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return s.machine.state.Numbers.Of(key)
}

// States yields the coordinators' records whose keys begin with prefix, in order. What changes meanwhile may be missing, or
// be there in its new form.
func (s *Store) States(prefix string, yield func(key string, value []byte) error) error {
	s.machine.mu.RLock()
	keys := s.machine.state.Records.Keys(prefix)
	s.machine.mu.RUnlock()
	for _, key := range keys {
		if value, ok := s.State(key); ok {
			if err := yield(key, value); err != nil {
				return err
			}
		}
	}
	return nil
}
