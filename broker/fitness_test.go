package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/fitness"
	"github.com/duolog/duolog/broker/httpserver"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// minProbation is how long a node declines leadership after its first problem.
const minProbation = 15 * time.Second

// virtualNodes opens a cluster in virtual time. The first voters nodes form the metadata quorum.
func virtualNodes(t *testing.T, count, voters int, change func(o *config.Options)) ([]*Broker, []*vfs.Fault) {
	network := &memnet.Network{}
	var all []config.Options
	var disks []*vfs.Fault
	for i := range count {
		disks = append(disks, vfs.NewFault(uint64(i)))
		o := testOptions(disks[i])
		o.NodeID, o.Network = int32(i+1), network
		for v := range voters {
			o.Cluster.Voters = append(o.Cluster.Voters,
				config.Voter{NodeID: int32(v + 1), Address: fmt.Sprint("127.0.0.1:", 9001+v)})
		}
		if voters > 0 {
			o.Listeners = append(o.Listeners,
				config.Listener{Name: "CONTROLLER", Protocol: config.Controller, Host: "127.0.0.1", Port: 9001 + i})
		}
		change(&o)
		all = append(all, o)
	}
	nodes := openTogether(t, all)
	bubble.Sleep(10 * time.Second) // shards move to their preferred leaders
	return nodes, disks
}

// hang blocks the syncs of a disk's logs and test writes.
func hang(t *testing.T, disk *vfs.Fault) (release func()) {
	hung, release := context.WithCancel(t.Context())
	disk.BeforeOp(func(op vfs.Op) {
		if op.Kind == vfs.OpSync &&
			(strings.Contains(op.Name, "/log/") || strings.HasSuffix(op.Name, logdirs.ProbeFile)) {
			<-hung.Done()
		}
	})
	return release
}

func servesClientsCode(b *Broker) int {
	status, _ := b.health.Readiness(true)
	return status
}

func controllerOf(t *testing.T, b *Broker, clientID string) int32 {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addresses()[0].Bound), kgo.ClientID(clientID),
		kgo.Dialer(b.opts.Network.(*memnet.Network).DialContext), kgo.DisableClientMetrics())
	must.OK(t, err)
	defer client.Close()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(testContext(t), client.SeedBrokers()[0])
	must.OK(t, err)
	return metadata.ControllerID
}

func TestHungNodeYieldsAndRecovers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes, disks := virtualNodes(t, 3, 3, func(*config.Options) {})
		topic := ensure(t, nodes[0], "orders", 1)
		shard, _ := nodes[0].meta.Image().Shard(topic.Queues[0].Shard)
		hung := nodes[shard.Leader-1]
		release := hang(t, disks[shard.Leader-1])

		began := time.Now()
		store, _ := node{hung}.Store(shard.ID)
		batch := message.Build([]message.Record{{Value: []byte("v"), Timestamp: 1}}, message.BuildOptions{})
		_, err := store.Append(rocketcore.Append{Queue: queue(topic, 0), Batch: batch}).Wait(testContext(t))
		if took := time.Since(began); !errors.Is(err, rocketcore.ErrUnknownOutcome) || took > 6*time.Second {
			t.Errorf("an append returned %v after %v", err, took)
		}
		_, err = node{hung}.Propose(testContext(t), &controller.UnpinShards{})
		if took := time.Since(began); !errors.Is(err, fitness.ErrStaleMetadata) || took > 12*time.Second {
			t.Errorf("a metadata change returned %v after %v", err, took)
		}
		bubble.Sleep(15*time.Second - time.Since(began))

		why := fmt.Sprintf("node %d is unfit to lead: the disk of log directory data is hung", hung.id())
		if code, text := readiness(hung); code != 503 || !strings.Contains(text, why) {
			t.Errorf("/readyz says %d %s", code, text)
		}
		if code := servesClientsCode(hung); code != 503 {
			t.Errorf("/readyz?clients says %d", code)
		}
		if code, text := liveness(hung); code != 200 || !strings.Contains(text, why) {
			t.Errorf("/healthz says %d %s", code, text)
		}
		if got := metric(hung, `duolog_node_unfit{cause="disk_hung",dir="data",peer=""}`); got != "1" {
			t.Errorf("the metric is %q", got)
		}
		for _, b := range nodes {
			if self, _ := (node{b}).Image().Node(hung.id()); !self.Fenced {
				t.Errorf("node %d still advertises the hung node", b.id())
			}
		}
		for clientID, namesSelf := range map[string]bool{"duolog 0.2.0": true, httpserver.ClientID: true,
			"billing": false} {
			if got := controllerOf(t, hung, clientID); (got == hung.NodeID()) != namesSelf {
				t.Errorf("node %d names node %d as the controller to client %q", hung.id(), got, clientID)
			}
		}

		release()
		bubble.Sleep(10 * time.Second)
		if code, text := readiness(hung); code != 200 || store.Log().IsLeader() {
			t.Errorf("on probation, /readyz says %d %s; the node leads: %v", code, text, store.Log().IsLeader())
		}
		bubble.Sleep(minProbation)
		if !store.Log().IsLeader() {
			t.Error("the preferred leader does not lead after its probation")
		}
	})
}

func TestSingleNodeReportsHungDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes, disks := virtualNodes(t, 1, 0, func(*config.Options) {})
		topic := ensure(t, nodes[0], "orders", 1)
		release := hang(t, disks[0])
		bubble.Sleep(10 * time.Second) // without any write
		if code, text := readiness(nodes[0]); code != 503 || !strings.Contains(text, "is hung") {
			t.Errorf("/readyz says %d %s", code, text)
		}
		release()
		putAnywhere(t, nodes, topic, 0)
		bubble.Sleep(3 * time.Second)
		if code, text := readiness(nodes[0]); code != 200 {
			t.Errorf("after the recovery, /readyz says %d %s", code, text)
		}
	})
}

func shardTerms(b *Broker) map[image.ShardID]raftlog.Term {
	terms := map[image.ShardID]raftlog.Term{}
	for id, store := range b.shards.Stores() {
		_, terms[id] = store.Log().Leader()
	}
	return terms
}

// A leader stays if no other replica is better.
func TestCommonFaultsMoveNoLeader(t *testing.T) {
	for name, inject := range map[string]func(*testing.T, []*Broker, []*vfs.Fault){
		"the metadata quorum is lost": func(t *testing.T, nodes []*Broker, _ []*vfs.Fault) {
			must.OK(t, nodes[0].Close())
			bubble.Sleep(15 * time.Second)
			for _, b := range nodes[1:] {
				if code, text := readiness(b); code != 200 || len(b.fitness.Problems()) > 0 {
					t.Errorf("node %d: /readyz says %d %s", b.id(), code, text)
				}
			}
		},
		"all disks hang for a while": func(t *testing.T, _ []*Broker, disks []*vfs.Fault) {
			for _, disk := range disks {
				defer hang(t, disk)()
			}
			bubble.Sleep(8 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				nodes, disks := virtualNodes(t, 4, 1, func(o *config.Options) {
					o.Role = image.BrokerRole
					if o.NodeID == 1 {
						o.Role, o.Listeners = image.ControllerRole, o.Listeners[len(o.Listeners)-1:]
					}
				})
				topic := ensure(t, nodes[1], "orders", 3)
				before := fmt.Sprint(shardTerms(nodes[1]))
				inject(t, nodes, disks)
				bubble.Sleep(minProbation + 5*time.Second)
				for number := range topic.Queues {
					putAnywhere(t, nodes[1:], topic, number)
				}
				if after := fmt.Sprint(shardTerms(nodes[1])); after != before {
					t.Errorf("the terms were %s, and are %s", before, after)
				}
			})
		})
	}
}
