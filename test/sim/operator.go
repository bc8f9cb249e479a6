package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/faults"
)

// operator is who adds machines to the cluster, takes others away and says who votes, by the verbs of the command line. It does one
// thing after another, and goes on with each until it is done, whatever befalls the cluster meanwhile.
type operator struct {
	w     *World
	kafka *kafka
	busy  atomic.Bool
}

func newOperator(w *World) *operator { return &operator{w: w, kafka: w.newKafka("operator", 90)} }

// begin does something unless the operator is busy.
func (o *operator) begin(do func()) {
	if o.busy.CompareAndSwap(false, true) {
		o.w.undertake(func() {
			do()
			o.kafka.close()
			o.busy.Store(false)
		})
	}
}

// errNotYet says that something is under way.
var errNotYet = errors.New("it is not done yet")

// until asks some node for something again and again, until there is no error.
func (o *operator) until(what string, ask func(ctx context.Context, c admin.Cluster) error) bool {
	for deadline := time.Now().Add(2 * o.w.profile.patience); ; {
		err := o.kafka.with(o.kafka.anybody(), func(ctx context.Context, c *kafkaConn) error { return ask(ctx, admin.Cluster{Requestor: c}) })
		if err == nil {
			o.w.event("operator: %s", what)
			return true
		}
		if time.Now().After(deadline) {
			o.w.violate("the operator has no success: %s: %v", what, err)
		}
		if !o.w.sleep(200*time.Millisecond + time.Duration(o.kafka.rng.Int64N(int64(200*time.Millisecond)))) {
			return false
		}
	}
}

// join lets another machine come, unless there is one more already than there were at first.
func (w *World) join(rng *rand.Rand) {
	if len(w.nodes()) == w.profile.nodes && !w.staff.busy.Load() {
		w.add(rng)
	}
}

// add starts a machine with an empty disk: it gets a shard to lead, and replicas of those that others give up. Its id may be that of
// one that has gone.
func (w *World) add(rng *rand.Rand) *node {
	var free []hostID
	nodes := w.nodes()
	for id := hostID(1); len(free) < 2; id++ {
		if !slices.ContainsFunc(nodes, func(n *node) bool { return n.host == id }) {
			free = append(free, id)
		}
	}
	n := newNode(w, faults.Pick(rng, free...))
	w.event("%v joins", n)
	w.mu.Lock()
	w.machines = append(w.machines, n)
	w.mu.Unlock()
	n.start()
	return n
}

// retire takes a machine away for good, if need be after another one has come: its vote and its replicas go to others first. As with
// a disk that is replaced, that happens once.
func (w *World) retire(rng *rand.Rand) {
	if w.gone || w.staff.busy.Load() {
		return
	}
	w.gone = true
	leaving := faults.Pick(rng, w.nodes()...)
	w.staff.begin(func() {
		w.event("%v is to leave", leaving)
		if len(w.nodes()) == w.profile.nodes {
			for n := w.add(w.staff.kafka.rng); !n.serves() && w.sleep(100*time.Millisecond); {
			}
		}
		w.staff.retire(leaving)
	})
}

func (o *operator) retire(n *node) {
	id := int32(n.host)
	if !o.until(fmt.Sprintf("%v does not vote", n), func(ctx context.Context, c admin.Cluster) error { return unseat(ctx, c, id) }) ||
		!o.until(fmt.Sprintf("%v is drained", n), func(ctx context.Context, c admin.Cluster) error { return drain(ctx, c, id) }) {
		return
	}
	n.retired.Store(true)
	n.stop()
	o.until(fmt.Sprintf("%v is removed", n), func(ctx context.Context, c admin.Cluster) error {
		err := c.RemoveNode(ctx, id)
		nodes, failed := c.Nodes(ctx)
		if failed == nil && !slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.ID == id }) {
			return nil // it may have been removed before, without an answer
		}
		return errors.Join(err, failed)
	})
}

// unseat has a node follow the metadata quorum. If it is one of three voters, another one votes first.
func unseat(ctx context.Context, c admin.Cluster, id int32) error {
	q, err := c.Quorum(ctx)
	if err != nil {
		return err
	}
	active := 0
	for _, v := range q.Voters {
		if v.Active {
			active++
		}
	}
	switch {
	case active <= len(q.Voters)/2:
		return errors.New("the node does not know how the quorum stands")
	case !slices.ContainsFunc(q.Voters, func(v admin.QuorumNode) bool { return v.ID == id }):
		return nil
	case len(q.Voters) > 3:
		err = c.SetVoter(ctx, id, false)
	case len(q.Observers) == 0:
		return errors.New("nobody else could vote")
	default:
		err = c.SetVoter(ctx, q.Observers[0].ID, true)
	}
	return errors.Join(err, errNotYet)
}

func drain(ctx context.Context, c admin.Cluster, id int32) error {
	had, err := c.Drain(ctx, id)
	if err != nil {
		return err
	}
	moving, err := c.Moving(ctx)
	if err == nil && had+moving > 0 {
		err = errNotYet
	}
	return err
}

// changeVoters lets another node vote in the metadata quorum, or one of more than three only follow.
func (w *World) changeVoters(rng *rand.Rand) {
	n := w.victim(rng)
	w.staff.begin(func() {
		w.staff.until(fmt.Sprintf("%v may vote or not", n), func(ctx context.Context, c admin.Cluster) error {
			q, err := c.Quorum(ctx)
			votes := slices.ContainsFunc(q.Voters, func(v admin.QuorumNode) bool { return v.ID == int32(n.host) })
			if err != nil || votes && len(q.Voters) <= 3 {
				return err
			}
			return c.SetVoter(ctx, int32(n.host), !votes)
		})
	})
}
