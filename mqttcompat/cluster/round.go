package cluster

import (
	"errors"
	"time"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// round runs the requests and events that have arrived since the previous round, in three steps:
//
//  1. Appends, and changes of sessions and QoS 2 state, which commit together.
//  2. Changes that need the resulting offsets: retained messages and the members of shared subscriptions.
//  3. Reads. No other round runs meanwhile, so they see retained messages and offsets of one moment.
//
// A request is answered after all three. If the leader fails in between, the sender repeats it.
type round struct {
	*shardLeader
	envelopes []*envelope
	now       int64 // ms

	moving        map[message.Queue]rocketcore.QueueMove // at the beginning of the round
	appends       appends
	changes       []*rocketcore.Change
	changeBytes   int  // of the last change
	confirmed     bool // a commit has shown that this node leads
	second, reads []func()
	committed     []func()             // follow-up work that needs no confirmed leadership
	dependent     []*Result            // the results that a failed step makes uncertain
	starts        map[string]Positions // of the shared subscriptions that the round has changed
}

// maxChangeBytes is the size at which the next operation begins a new command. The steps of one operation stay atomic.
const maxChangeBytes = 256 << 10

func (r *round) change(bytes int) *rocketcore.Change {
	if len(r.changes) == 0 {
		r.changes = append(r.changes, rocketcore.NewChange(r.term))
	}
	r.changeBytes += bytes
	return r.changes[len(r.changes)-1]
}

func (r *round) put(key string, value []byte) { r.change(len(key)+len(value)).Put(key, value) }
func (r *round) delete(key string)            { r.change(len(key)).Delete(key) }

// split marks the boundary between two operations.
func (r *round) split() {
	if r.changeBytes >= maxChangeBytes {
		r.changes, r.changeBytes = append(r.changes, rocketcore.NewChange(r.term)), 0
	}
}

func (r *round) commit() error {
	changes := r.changes
	r.changes, r.changeBytes = nil, 0
	for _, c := range changes {
		if err := r.store.Records().Write(r.ctx, c); err != nil {
			return err
		}
		r.confirmed = true
	}
	return nil
}

// confirm makes the round verify its leadership, for a result that writes nothing.
func (r *round) confirm() { r.reads = append(r.reads, func() {}) }

func (r *round) clock() int64 {
	if r.now == 0 {
		r.now = r.svc.Now().UnixMilli()
	}
	return r.now
}

// run returns an error if the state in memory may differ from the stored one.
func (r *round) run() (err error) {
	defer func() {
		for _, result := range r.dependent {
			if err != nil && result.Status != Failed {
				*result = Result{Status: uncertain}
			}
		}
		for _, e := range r.envelopes {
			close(e.done)
		}
	}()
	events := r.takeEvents() // first, so that the round knows every seal that precedes an event
	r.followMoves()
	for _, event := range events {
		event(r)
		r.split()
	}
	for _, e := range r.envelopes {
		r.accept(e)
	}
	r.proposeAppends() // before the changes, so that a release follows a repeated publish of its packet id
	err = r.commit()
	if err = errors.Join(err, r.awaitAppends()); err != nil {
		return err
	}
	for _, step := range r.second {
		step()
		r.split()
	}
	if err = r.commit(); err != nil {
		return err
	}
	for _, step := range r.committed {
		step()
	}
	if len(r.reads) > 0 && !r.confirmed {
		if err = r.store.Barrier(r.ctx); err != nil {
			return err
		}
	}
	for _, read := range r.reads {
		read()
	}
	r.startWills()
	return nil
}

// responseBudget limits the work and the data of one request's reads.
type responseBudget struct{ bytes, names int }

func (r *round) accept(e *envelope) {
	e.results = make([]Result, len(e.Ops))
	stale := e.Sequence <= r.sequences[e.Process]
	r.sequences[e.Process] = max(e.Sequence, r.sequences[e.Process])
	budget := &responseBudget{bytes: 4 << 20, names: 200_000}
	var stalled map[uint64]bool
	for i := range e.Ops {
		op, result := &e.Ops[i], &e.results[i]
		client, ofSession := op.session()
		slotClosed := ofSession && !r.slots.Holds(client)
		if stale || stalled[op.Stream] || slotClosed {
			result.Status = retry
			continue
		}
		result.Status = r.fences.admit(op, &e.checked)
		if result.Status == OK {
			r.apply(op, result, budget)
			r.split()
		}
		if result.Status == retry && op.Stream != 0 {
			if stalled == nil {
				stalled = map[uint64]bool{}
			}
			stalled[op.Stream] = true
		}
	}
}

func (r *round) apply(op *Op, result *Result, budget *responseBudget) {
	if op.shardWide() && !r.admitShardWide(op, result) {
		return
	}
	if op.Kind != Publish || op.Name != "" {
		r.dependent = append(r.dependent, result)
	}
	switch op.Kind {
	case Publish:
		r.publish(op, result)
	case Release:
		r.release(op)
	case Unretain:
		r.second = append(r.second, func() {
			if e := r.retained.get(op.Name); e != nil && e.Queue != op.Queue {
				result.Deleted = r.unretain(op.Name)
			}
		})
	case Locate:
		r.second = append(r.second, func() { r.locate(op, result) })
		r.reads = append(r.reads, func() { r.scan(op, result, budget) })
	case Leave:
		r.second = append(r.second, func() { r.leaveGroups(op) })
	case Restart:
		r.second = append(r.second, func() { r.restart(op, result) })
	case Claim:
		r.claim(op, result, budget)
	case Save, Close:
		r.save(op, result)
	case List:
		r.reads = append(r.reads, func() { r.list(op, result) })
	case Describe:
		r.reads = append(r.reads, func() { r.describe(op.Owner.Client, result, budget) })
	case Delete:
		r.deleteSession(op.Owner.Client, result)
	default:
		*result = failure(fault.New(fault.Invalid, "node %d does not support MQTT operation %d", r.svc.ID(), op.Kind))
	}
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
