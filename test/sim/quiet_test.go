package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
)

// TestRoutineOperationsLogNoWarnings does an operator's routine work under client load, without faults. No node may log
// a warning or an error.
func TestRoutineOperationsLogNoWarnings(t *testing.T) {
	for name, c := range map[string]struct {
		founders int
		work     func(r *routine)
	}{
		"restart a single node": {1, func(r *routine) { r.restart(r.nodes()...) }},
		"grow from one node to three": {1, func(r *routine) {
			r.join(2)
			r.setVoter(r.nodes()[1], true)
			r.setVoter(r.nodes()[2], true)
		}},
		"rolling restart": {3, func(r *routine) {
			for _, n := range r.nodes() {
				r.restart(n)
			}
		}},
		restartAll: {3, func(r *routine) { r.restart(r.nodes()...) }},
		"replace a disk twice": {3, func(r *routine) {
			r.replaceDisk(r.nodes()[2])
			r.replaceDisk(r.nodes()[2])
		}},
		"create a topic during a slow copy": {3, func(r *routine) { r.copySlowly(r.nodes()[2]) }},
		"add a node and change voters": {3, func(r *routine) {
			r.join(1)
			r.setVoter(r.nodes()[3], true)
			r.setVoter(r.nodes()[0], false)
		}},
		"move all replicas of a partition": {3, func(r *routine) {
			r.join(3)
			r.reassign(0, r.nodes()[3:])
		}},
		"drain and remove a voter": {3, func(r *routine) {
			r.join(1)
			r.operator.retire(r.nodes()[0])
			r.settle()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := *first; seed < *first+uint64(max(1, *seeds/4)); seed++ {
				bubble.Test(t, func(t *testing.T) {
					for _, line := range runRoutine(seed, c.founders, c.work) {
						if name == restartAll && strings.Contains(line, `msg="slow request"`) {
							continue // writes to the last node do wait, because it has lost its majority
						}
						t.Errorf("seed %d: %s", seed, line)
					}
				})
			}
		})
	}
}

const restartAll = "restart all nodes at once"

// setupWarnings are caused by the simulated setup, regardless of the operator's actions.
var setupWarnings = []string{
	"docs/security.md#close-an-open-cluster", // there is no authentication
	"need vipChannelEnabled=false",           // the network has no ephemeral ports
}

// routine is a world without faults.
type routine struct {
	*World
	rng *rand.Rand
}

// runRoutine returns the violations, and the warnings and errors that were logged up to and during the final shutdown.
func runRoutine(seed uint64, voters int, work func(*routine)) (problems []string) {
	p := NewProfile(seed)
	p.only()
	p.idle()
	p.nodes, p.partitions, p.producers, p.members, p.think = voters, 3, 1, 2, time.Second
	var echo func(string)
	if *trace {
		echo = func(line string) { fmt.Println(line) }
	}
	r := &routine{newWorld(seed, p, echo), rand.New(rand.NewPCG(seed, 0))}
	if clients := newClients(r.World); clients.prepare() {
		clients.start()
		r.settle()
		work(r)
		clients.finish()
		clients.admin.close()
	}
	r.operator.kafka.close()
	r.end()
	for _, line := range r.events {
		contains := func(s string) bool { return strings.Contains(line, s) }
		if (contains("level=WARN") || contains("level=ERROR")) && !slices.ContainsFunc(setupWarnings, contains) {
			problems = append(problems, line)
		}
	}
	return append(problems, r.violations...)
}

// settle waits until all nodes serve and all replicas are in sync, and then for longer than any warning is delayed.
func (r *routine) settle() {
	r.awaitNodes(r.nodes()...)
	r.operator.until("all replicas are in sync", func(ctx context.Context, c admin.Cluster) error {
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
		if err != nil {
			return err
		}
		for _, t := range metadata.Topics {
			for _, p := range t.Partitions {
				if len(p.ISR) < len(p.Replicas) {
					return errNotYet
				}
			}
		}
		return nil
	})
	r.sleep(6 * time.Second)
}

// restart stops the nodes at the same time, and starts them again.
func (r *routine) restart(nodes ...*node) {
	var stopping sync.WaitGroup
	for _, n := range nodes {
		stopping.Go(n.stop)
	}
	stopping.Wait()
	r.sleep(time.Second + r.random.below(5*time.Second))
	for _, n := range nodes {
		n.start()
	}
	r.settle()
}

func (r *routine) wipe(n *node) {
	n.stop()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk = vfs.NewFault(r.rng.Uint64())
}

func (r *routine) replaceDisk(n *node) {
	r.wipe(n)
	r.restart(n)
}

// copySlowly replaces a disk and delays the shard copies as if they were large. The node must start and serve requests
// in the meantime.
func (r *routine) copySlowly(n *node) {
	r.wipe(n)
	n.start()
	copying, release := context.WithCancel(r.ctx)
	defer release()
	var held atomic.Bool
	n.running().disk.BeforeOp(func(op vfs.Op) {
		if snapshot, _ := path.Match("data/shards/*/2/log/*", op.Name); snapshot && op.Kind == vfs.OpSync {
			held.Store(true)
			<-copying.Done()
		}
	})
	r.awaitNodes(n)
	r.operator.kafka.close() // it may have a connection to the previous process
	err := r.operator.kafka.with(addressOf(n.host, kafkaPort).String(), func(ctx context.Context, c *kafkaConn) error {
		request := kmsg.NewPtrCreateTopicsRequest()
		request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 3, ReplicationFactor: -1}}
		response, err := request.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Topics[0].ErrorCode)
	})
	if err != nil || !held.Load() {
		r.violate("creating a topic at %v: %v; a copy was held up: %v", n, err, held.Load())
	}
	r.sleep(10 * time.Second)
	release()
	r.settle()
}

func (r *routine) join(count int) {
	for range count {
		r.add(r.rng)
	}
	r.settle()
}

func (r *routine) setVoter(n *node, voter bool) {
	r.operator.until(fmt.Sprintf("%v votes: %v", n, voter), func(ctx context.Context, c admin.Cluster) error {
		q, err := c.Quorum(ctx)
		votes := slices.ContainsFunc(q.Voters, func(v admin.QuorumNode) bool { return v.ID == int32(n.host) })
		if err != nil || votes == voter {
			return err
		}
		return errors.Join(c.SetVoter(ctx, int32(n.host), voter), errNotYet)
	})
	r.settle()
}

func (r *routine) reassign(partition int32, to []*node) {
	move := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: partition}
	for _, n := range to {
		move.Replicas = append(move.Replicas, int32(n.host))
	}
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{move}},
	}
	r.operator.until("the partition is reassigned", func(ctx context.Context, c admin.Cluster) error {
		response, err := request.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		if response.ErrorCode != 0 || response.Topics[0].Partitions[0].ErrorCode != 0 {
			return fmt.Errorf("the reassignment is rejected: %+v", response)
		}
		return nil
	})
	r.settle()
}
