package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// operator adds and removes machines and changes the voters, with the same admin operations as the command line. It
// runs one operation at a time and retries each until it succeeds, despite any faults.
type operator struct {
	w     *World
	kafka *kafka
	busy  atomic.Bool
	// demoted is set once the operator has removed a vote. It may have counted one that was being handed over.
	demoted atomic.Bool
}

func newOperator(w *World, number int) *operator {
	return &operator{w: w, kafka: w.newKafka("operator", number)}
}

// begin starts an operation unless the operator is busy.
func (o *operator) begin(do func()) {
	if o.busy.CompareAndSwap(false, true) {
		o.w.spawnPending(func() {
			do()
			o.kafka.close()
			o.busy.Store(false)
		})
	}
}

// errNotYet means that an operation is still in progress.
var errNotYet = errors.New("still in progress")

// try sends a request once. It may fail, or take effect without a response.
func (o *operator) try(description string, request func(ctx context.Context, c admin.Cluster) error) {
	o.w.event("operator: %s: %v", description, o.send(request))
}

func (o *operator) send(request func(ctx context.Context, c admin.Cluster) error) error {
	return o.kafka.with(o.kafka.anyNode(), func(ctx context.Context, c *kafkaConn) error {
		return request(ctx, admin.Cluster{Requestor: c})
	})
}

// until sends a request to random nodes until it succeeds.
func (o *operator) until(description string, request func(ctx context.Context, c admin.Cluster) error) bool {
	for deadline := time.Now().Add(2 * o.w.profile.recoveryTimeout); ; {
		err := o.send(request)
		if err == nil {
			o.w.event("operator: %s", description)
			return true
		}
		if time.Now().After(deadline) {
			o.w.violate("operator timed out waiting until %s: %v", description, err)
		}
		if !o.w.sleep(200*time.Millisecond + time.Duration(o.kafka.rng.Int64N(int64(200*time.Millisecond)))) {
			return false
		}
	}
}

// join adds a machine, unless the cluster already has two more than at the start.
func (w *World) join(rng *rand.Rand) {
	if len(w.nodes()) < w.profile.nodes+2 && !w.operator.busy.Load() {
		w.add(rng)
	}
}

// ensureSpare adds a machine if the cluster has only as many as a shard needs.
func (o *operator) ensureSpare() {
	if w := o.w; len(w.nodes()) == w.profile.nodes {
		for n := w.add(o.kafka.rng); !n.serves() && w.sleep(100*time.Millisecond); {
		}
	}
}

// add starts a machine with an empty disk. It gets a shard to lead, and replicas that others give up. Its id may be
// that of a removed node.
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

// retire removes a machine permanently, adding another one first if necessary. Its vote and its replicas move to other
// nodes first. Like a disk replacement, this happens at most once.
func (w *World) retire(rng *rand.Rand) {
	if w.nodeLost || w.operator.busy.Load() {
		return
	}
	w.nodeLost = true
	leaving := faults.Pick(rng, w.nodes()...)
	w.operator.begin(func() {
		w.event("%v will leave", leaving)
		w.operator.ensureSpare()
		w.operator.retire(leaving)
	})
}

func (o *operator) retire(n *node) {
	id := int32(n.host)
	if !o.until(fmt.Sprintf("%v is drained", n), func(ctx context.Context, c admin.Cluster) error {
		return drain(ctx, c, id)
	}) {
		return
	}
	n.retired.Store(true)
	n.stop()
	o.until(fmt.Sprintf("%v is removed", n), func(ctx context.Context, c admin.Cluster) error {
		err := errors.Join(undrain(ctx, c, id), c.RemoveNode(ctx, id))
		nodes, failed := c.Nodes(ctx)
		if failed == nil && !slices.ContainsFunc(nodes, func(n admin.Node) bool { return n.ID == id }) {
			return nil // an earlier attempt may have succeeded without a response
		}
		return errors.Join(err, failed)
	})
}

// drain drains a node and succeeds once the node can be stopped.
func drain(ctx context.Context, c admin.Cluster, id int32) error {
	if err := undrain(ctx, c, id); err != nil {
		return err
	}
	report, err := c.ChangePlacement(ctx, placement.Request{Operation: placement.Drain, Node: image.NodeID(id)})
	if err != nil {
		return err
	}
	for _, n := range report.Nodes {
		if n.ID != image.NodeID(id) {
			continue
		}
		if n.CanStop {
			return nil
		}
		return fmt.Errorf("%w: %s", errNotYet, n.Waiting)
	}
	return errNotYet
}

// undrain cancels the drains of all nodes but one. A reassignment that empties a node drains it.
func undrain(ctx context.Context, c admin.Cluster, except int32) error {
	report, err := c.Placement(ctx, false)
	if err != nil {
		return err
	}
	for _, n := range report.Nodes {
		if n.Drained && int32(n.ID) != except {
			_, failed := c.CancelDrain(ctx, int32(n.ID))
			err = errors.Join(err, failed)
		}
	}
	return err
}

// cancelDrain drains a node, which may be a voter, and cancels the drain while the replicas move.
func (w *World) cancelDrain(rng *rand.Rand) {
	n, pause := w.victim(rng), time.Duration(rng.Int64N(int64(2500*time.Millisecond)))
	o := w.operator
	o.begin(func() {
		o.ensureSpare()
		o.try(fmt.Sprintf("drain %v", n), func(ctx context.Context, c admin.Cluster) error {
			_, err := c.Drain(ctx, int32(n.host))
			return err
		})
		w.sleep(pause)
		o.until("drains are cancelled", func(ctx context.Context, c admin.Cluster) error { return undrain(ctx, c, -1) })
	})
}

// reassign moves a shard several times in quick succession, as kafka-reassign-partitions.sh does for the offsets topic,
// and may cancel a move. A second operator does it, so the moves overlap with drains and removals.
func (w *World) reassign(rng *rand.Rand) {
	if len(w.nodes()) == w.profile.nodes {
		w.join(rng)
	}
	o, partition := w.mover, rng.Int32N(int32(w.profile.nodes))
	o.begin(func() {
		rng := o.kafka.rng
		for range 2 + rng.IntN(3) {
			var replicas []int32 // empty cancels the reassignment
			if hosts := w.hosts(); rng.IntN(3) > 0 {
				for _, i := range rng.Perm(len(hosts))[:3] {
					replicas = append(replicas, int32(hosts[i]))
				}
			}
			r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			r.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
				Topic: image.OffsetsTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
					{Partition: partition, Replicas: replicas},
				},
			}}
			o.try(fmt.Sprintf("reassign partition %d to %v", partition, replicas),
				func(ctx context.Context, c admin.Cluster) error {
					_, missing := offsetsTopicRequest().RequestWith(ctx, c)
					_, err := r.RequestWith(ctx, c)
					return errors.Join(missing, err)
				})
			w.sleep(time.Duration(rng.Int64N(int64(2 * time.Second))))
		}
	})
}

// changeVoters makes a node a voter of the metadata quorum, or demotes it to an observer if there are more than three
// voters.
func (w *World) changeVoters(rng *rand.Rand) {
	n := w.victim(rng)
	w.operator.begin(func() {
		w.operator.until(fmt.Sprintf("the voter status of %v is changed", n),
			func(ctx context.Context, c admin.Cluster) error {
				q, err := c.Quorum(ctx)
				votes := slices.ContainsFunc(q.Voters, func(v admin.QuorumNode) bool { return v.ID == int32(n.host) })
				if err != nil || votes && len(q.Voters) <= 3 {
					return err
				}
				if votes {
					w.operator.demoted.Store(true)
				}
				return errors.Join(undrain(ctx, c, -1), c.SetVoter(ctx, int32(n.host), !votes))
			})
	})
}

// restoreVoters promotes an observer if the operator's own demotion has left fewer than three voters.
func (o *operator) restoreVoters(ctx context.Context, c admin.Cluster) error {
	if !o.demoted.Load() {
		return nil
	}
	q, err := c.Quorum(ctx)
	if err != nil || len(q.Voters) >= 3 || len(q.Observers) == 0 {
		return err
	}
	return c.SetVoter(ctx, q.Observers[0].ID, true)
}
