package broker

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

func voterAt(node, port int) config.Voter {
	return config.Voter{NodeID: int32(node), Address: fmt.Sprint("127.0.0.1:", port)}
}

func nodeAt(network *memnet.Network, fs vfs.FS, node, port int, voters ...config.Voter) config.Options {
	o := testOptions(fs)
	o.NodeID, o.Network, o.Cluster.Voters, o.DrainTimeout = int32(node), network, voters, time.Second
	o.Listeners = append(o.Listeners,
		config.Listener{Name: "CONTROLLER", Protocol: config.Controller, Host: "127.0.0.1", Port: port})
	return o
}

// growCluster expands one node into a cluster of voters at ports 9001 and up, stops it, and returns its disks.
func growCluster(t *testing.T, network *memnet.Network, count int) (disks []vfs.FS) {
	var nodes []*Broker
	for id := 1; id <= count; id++ {
		disks = append(disks, vfs.NewMemory())
		nodes = append(nodes, open(t, nodeAt(network, disks[id-1], id, 9000+id, voterAt(1, 9001))))
		if id > 1 {
			_, err := nodes[0].meta.Propose(testContext(t), &controller.SetVoter{Node: image.NodeID(id), Voter: true})
			must.OK(t, err)
		}
	}
	bubble.Sleep(10 * time.Second)
	if q := (node{nodes[0]}).Quorum(); len(q.Voters) != count {
		t.Fatalf("the quorum is %+v", q)
	}
	for _, b := range nodes {
		must.OK(t, b.Close())
	}
	return disks
}

func TestGrownClusterStartsAtNewAddresses(t *testing.T) {
	for name, test := range map[string]struct {
		ports  []int // by node
		lists  []int // the node that each node's voter list names; default node 1
		stale  bool  // the other nodes still list node 1's old address
		former func(*testing.T, *memnet.Network)
	}{
		"all changed":       {ports: []int{9101, 9102, 9103}},
		"five in a chain":   {ports: []int{9101, 9102, 9103, 9104, 9105}, lists: []int{1, 1, 2, 3, 4}},
		"one changed":       {ports: []int{9001, 9002, 9103}},
		"two swapped":       {ports: []int{9001, 9003, 9002}},
		"outdated settings": {ports: []int{9101, 9002, 9003}, stale: true},
		"other nodes at the old addresses": {
			ports: []int{9101, 9102, 9103},
			former: func(t *testing.T, network *memnet.Network) {
				open(t, nodeAt(network, vfs.NewMemory(), 2, 9002, voterAt(2, 9002))) // of another cluster
				startWaiting(t, nodeAt(network, vfs.NewMemory(), 3, 9003, voterAt(7, 9007)))
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				network := &memnet.Network{}
				disks := growCluster(t, network, len(test.ports))
				if test.former != nil {
					test.former(t, network)
				}
				var all []config.Options
				for i, port := range test.ports {
					listed := voterAt(1, test.ports[0])
					if test.lists != nil {
						listed = voterAt(test.lists[i], test.ports[test.lists[i]-1])
					} else if test.stale && i > 0 {
						listed = voterAt(1, 9001)
					}
					all = append(all, nodeAt(network, disks[i], i+1, port, listed))
				}
				began := time.Now()
				nodes := openTogether(t, all)
				if took := time.Since(began); took > 15*time.Second {
					t.Errorf("the start took %v", took)
				}
				topic := ensure(t, nodes[1], "orders", 6)
				for number := range topic.Queues {
					putAnywhere(t, nodes, topic, number)
				}
				bubble.Sleep(5 * time.Second)
				for _, from := range nodes {
					for _, to := range from.peers.Others() {
						if _, err := from.peers.Mesh().Call(t.Context(), to, peers.ServiceNodes, false,
							nil); err != nil {
							t.Errorf("node %d cannot reach node %d: %v", from.NodeID(), to, err)
						}
					}
				}
			})
		})
	}
}

// startWaiting starts a node that cannot finish starting, and stops it at the end of the test.
func startWaiting(t *testing.T, o config.Options) {
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() {
		b, err := Open(ctx, o, nil)
		if err == nil {
			err = b.Close()
		}
		stopped <- err
	}()
	t.Cleanup(func() {
		cancel()
		if <-stopped == nil {
			t.Errorf("node %d started", o.NodeID)
		}
	})
}

func TestReadinessNamesUnreachableAddresses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network := &memnet.Network{}
		disks := growCluster(t, network, 3)
		o := nodeAt(network, disks[1], 2, 9102, voterAt(1, 9101))
		o.Listeners = append(o.Listeners[len(o.Listeners)-1:],
			config.Listener{Name: "PLAINTEXT", Protocol: config.Kafka, Host: "127.0.0.1"},
			config.Listener{Name: "HTTP", Protocol: config.HTTP, Host: "127.0.0.1", Port: 8080})
		startWaiting(t, o)
		bubble.Sleep(5 * time.Second)
		status, text := getInMemory(t, network, "http://127.0.0.1:8080/readyz")
		if status != http.StatusServiceUnavailable || !strings.Contains(text, "1@127.0.0.1:9101,3@127.0.0.1:9003") ||
			!strings.Contains(text, "controller.quorum.voters") {
			t.Errorf("/readyz returns %d: %s", status, text)
		}
	})
}
