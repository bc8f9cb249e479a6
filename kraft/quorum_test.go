package kraft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// testNetwork connects the nodes of a test in one process.
type testNetwork struct {
	mu    sync.Mutex
	ends  map[image.NodeID]*endpoint
	tasks sync.WaitGroup
}

// endpoint is one node's Network.
type endpoint struct {
	w                 *testNetwork
	node              image.NodeID
	identity          Identity
	introduce, handle func(context.Context, []byte) ([]byte, error)
	log               *raftlog.Log
	cut               bool
	hung              bool // accepts calls but never responds
	// breakNext makes the connection break during the next proposal, before or after the leader receives it.
	breakNext, received bool
}

func (w *testNetwork) plug(node image.NodeID) *endpoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := &endpoint{w: w, node: node}
	w.ends[node] = e
	return e
}

// reach returns the other endpoint, or nil if either is disconnected.
func (e *endpoint) reach(to image.NodeID) *endpoint {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	if other := e.w.ends[to]; other != nil && !other.cut && !e.cut && !other.hung && !e.hung {
		return other
	}
	return nil
}

func (e *endpoint) disconnect() {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	e.cut = true
}

// hang makes a node appear to its peers as if stopped by SIGSTOP.
func (e *endpoint) hang(hung bool) {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	e.hung = hung
}

func (e *endpoint) hangs() bool {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	return e.hung
}

func (e *endpoint) Identify(i Identity) {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	e.identity = i
}

func (e *endpoint) Locate(*Node) {}

func (e *endpoint) Serve(introduce, handle func(context.Context, []byte) ([]byte, error)) {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	e.introduce, e.handle = introduce, handle
}

// serves returns a node's handlers, or nil if it is unreachable.
func (e *endpoint) serves(to image.NodeID) (introduce, handle func(context.Context, []byte) ([]byte, error)) {
	other := e.reach(to)
	if other == nil {
		return nil, nil
	}
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	return other.introduce, other.handle
}

func (e *endpoint) Introduce(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	introduce, _ := e.serves(to)
	if introduce == nil {
		return nil, ErrNotSent
	}
	return introduce(ctx, body)
}

func (e *endpoint) Call(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	e.w.mu.Lock()
	callee := e.w.ends[to]
	e.w.mu.Unlock()
	if callee != nil && callee.hangs() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	_, handle := e.serves(to)
	if handle == nil {
		return nil, ErrNotSent
	}
	e.w.mu.Lock()
	breaks := e.breakNext && body[0] == requestPropose
	e.breakNext = e.breakNext && !breaks
	lost := breaks && !e.received
	e.w.mu.Unlock()
	if lost {
		return nil, errors.New("the connection broke")
	}
	body, err := handle(ctx, bytes.Clone(body))
	if breaks || e.reach(to) == nil {
		return nil, errors.New("the connection broke")
	}
	return body, err
}

func (e *endpoint) Attach(_ raftlog.UID, log *raftlog.Log) {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	e.log = log
}

func (e *endpoint) Transport(_ raftlog.UID, home func(raftlog.ReplicaID) image.NodeID) raftlog.Transport {
	return testTransport{e, home}
}

type testTransport struct {
	*endpoint
	nodeOf func(raftlog.ReplicaID) image.NodeID
}

func (l testTransport) Send(to raftlog.ReplicaID, m raftlog.Message) {
	frame := bytes.Join(m.Buffers(), nil)
	m.Release()
	other := l.reach(l.nodeOf(to))
	if other == nil {
		return
	}
	l.w.mu.Lock()
	log := other.log
	l.w.mu.Unlock()
	if log != nil {
		l.w.tasks.Go(func() { _ = log.Step(frame, nil) }) // a closed log rejects it
	}
}

func (l testTransport) FetchFile(from raftlog.ReplicaID, file string, off int64, buf []byte) (int, error) {
	other := l.reach(l.nodeOf(from))
	if other == nil {
		return 0, ErrNotSent
	}
	l.w.mu.Lock()
	log := other.log
	l.w.mu.Unlock()
	return log.ReadSnapshotFile(file, off, buf)
}

// cluster is a quorum of three on virtual time.
type cluster struct {
	*testNetwork
	disks map[image.NodeID]*vfs.Fault
	nodes map[image.NodeID]*Node

	adapt func(*Config) // customizes the config of starting nodes; may be nil
}

func newCluster() *cluster {
	return &cluster{
		testNetwork: &testNetwork{ends: map[image.NodeID]*endpoint{}}, nodes: map[image.NodeID]*Node{},
		disks: map[image.NodeID]*vfs.Fault{},
	}
}

func (c *cluster) config(id image.NodeID) Config {
	if c.disks[id] == nil {
		c.disks[id] = vfs.NewFault(uint64(id))
	}
	cfg := config(c.disks[id])
	cfg.NodeID, cfg.Voters, cfg.Network = id, []image.NodeID{1, 2, 3}, c.plug(id)
	if c.adapt != nil {
		c.adapt(&cfg)
	}
	return cfg
}

// start starts nodes, all at the same time.
func (c *cluster) start(t *testing.T, ids ...image.NodeID) {
	t.Helper()
	var starting sync.WaitGroup
	for _, id := range ids {
		cfg := c.config(id)
		starting.Go(func() {
			n, err := Open(t.Context(), cfg)
			if err == nil {
				err = errors.Join(n.Register(t.Context(), address), n.Show(t.Context()))
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			c.nodes[id] = n
			if err != nil {
				t.Errorf("node %d: %v", id, err)
			}
		})
	}
	starting.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// kill disconnects a node before closing it, so that it cannot notify its peers.
func (c *cluster) kill(t *testing.T, id image.NodeID) {
	t.Helper()
	c.ends[id].disconnect()
	stop(t, c.nodes[id])
	delete(c.nodes, id)
}

func (c *cluster) stop(t *testing.T) {
	t.Helper()
	for id := range c.nodes {
		c.kill(t, id)
	}
	c.tasks.Wait()
}

// leader waits for a leader, and returns it and a follower.
func (c *cluster) leader(t *testing.T) (leader, follower *Node) {
	t.Helper()
	for range 1000 {
		for _, n := range c.nodes {
			if n.Status().Serving {
				leader = n
			} else {
				follower = n
			}
		}
		if leader != nil {
			return leader, follower
		}
		<-time.After(10 * time.Millisecond) // virtual time
	}
	t.Fatal("the quorum has no leader")
	return nil, nil
}

func TestQuorumOfThree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		c.start(t, 3, 1, 2)
		leader, follower := c.leader(t)
		img := follower.Image()
		if img.ClusterID() != leader.Image().ClusterID() || img.ShardCount() != 3 {
			t.Fatalf("the cluster is\n%s", dump(img))
		}
		for s := range img.Shards() {
			if len(s.Replicas) != 3 || s.Replicas[0].Node != image.NodeID(s.ID+1) {
				t.Errorf("shard %d has the replicas %v", s.ID, s.Replicas)
			}
		}
		// A change proposed on a follower is in its image when the call returns, and rejections arrive unchanged.
		must.OK(t, create(t.Context(), follower, "orders", 3))
		if _, ok := follower.Image().Topic("orders"); !ok {
			t.Error("the follower that received the request does not have the topic")
		}
		if err := create(t.Context(), follower, "orders", 3); !errors.Is(err, controller.ErrTopicExists) {
			t.Errorf("created again: %v", err)
		}
		// The quorum continues without its leader, and fences it within three seconds.
		dead := leader.ID()
		began := time.Now()
		c.kill(t, dead)
		must.OK(t, create(t.Context(), follower, "more", 1))
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("nothing could be created for %v", took)
		}
		for {
			img := follower.Image()
			if n, _ := img.Node(dead); n.Fenced {
				break
			}
			<-follower.Changed(img.Version())
		}
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the dead node was shown to clients for %v", took)
		}
		c.start(t, dead)
		if _, ok := c.nodes[dead].Image().Topic("more"); !ok {
			t.Error("the node restarted without catching up")
		}
		if n, _ := c.nodes[dead].Image().Node(dead); n.Fenced {
			t.Error("the node is back and hidden")
		}
	})
}

// A command forwarded to a hung leader is sent to the next leader without waiting for a response.
func TestProposalSurvivesHungLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		c.start(t, 1, 2, 3)
		leader, follower := c.leader(t)
		hung := c.ends[leader.ID()]
		hung.hang(true)
		defer hung.hang(false)
		began := time.Now()
		must.OK(t, create(t.Context(), follower, "orders", 1))
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// After a broken connection to a leader that stays in office, a command is applied at most once, and a registration
// does not wait forever.
func TestProposalOverBrokenConnection(t *testing.T) {
	createTopic := func(ctx context.Context, n *Node) error { return create(ctx, n, "orders", 1) }
	register := func(ctx context.Context, n *Node) error { return n.Register(ctx, nil) }
	for name, test := range map[string]struct {
		propose  func(context.Context, *Node) error
		received bool
		want     error
	}{
		"received creation":     {createTopic, true, nil}, // a second one would fail
		"lost creation":         {createTopic, false, raftlog.ErrUnknownOutcome},
		"received registration": {register, true, nil},
		"lost registration":     {register, false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster()
				defer c.stop(t)
				c.start(t, 1, 2, 3)
				_, follower := c.leader(t)
				c.mu.Lock()
				c.ends[follower.ID()].breakNext = true
				c.ends[follower.ID()].received = test.received
				c.mu.Unlock()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := test.propose(ctx, follower); !errors.Is(err, test.want) {
					t.Errorf("got %v, want %v", err, test.want)
				}
			})
		})
	}
}

// After a power failure on all nodes, they restart without repeating the introductions.
func TestQuorumRestarts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		c.start(t, 1, 2, 3)
		id := c.nodes[1].Image().ClusterID()
		for i := range 3 {
			_, follower := c.leader(t)
			must.OK(t, create(t.Context(), follower, fmt.Sprint("topic-", i), 1))
			for id, n := range c.nodes {
				c.disks[id].Crash()
				next := c.disks[id].Reboot(vfs.DropUnsynced)
				c.ends[id].disconnect()
				_ = n.Close() // the machine is off; this only stops its goroutines
				c.disks[id] = next
				delete(c.nodes, id)
			}
			c.start(t, 2, 3)
			c.start(t, 1)
			if img := c.nodes[1].Image(); img.TopicCount() != i+1 || img.ClusterID() != id {
				t.Fatalf("round %d:\n%s", i, dump(img))
			}
		}
	})
}

// A voter returns with an empty disk, and a fourth node joins. Both replicate the log, and the new node can become a
// voter.
func TestAdmitNewDiskAndNewNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		c.start(t, 1, 2, 3)
		must.OK(t, create(t.Context(), c.nodes[1], "orders", 3))
		time.Sleep(time.Second) // until the quorum's members are recorded
		c.kill(t, 3)
		delete(c.disks, 3)
		c.start(t, 3)
		c.start(t, 4)
		for _, id := range []image.NodeID{3, 4} {
			if _, ok := c.nodes[id].Image().Topic("orders"); !ok {
				t.Errorf("node %d does not know the topic", id)
			}
		}
		shard, _ := c.nodes[1].Image().Shard(0)
		if r, _ := shard.ReplicaOn(3); r.ID != 4 || shard.Version != 2 {
			t.Errorf("after node 3 lost its disk the shard has %+v", shard)
		}
		voters := func() (all []image.NodeID) {
			for _, m := range c.nodes[4].Quorum(t.Context()).Members {
				if m.Voter {
					all = append(all, m.Node)
				}
			}
			return all
		}
		await := func(want ...image.NodeID) {
			t.Helper()
			for range 100 {
				if slices.Equal(voters(), want) {
					return
				}
				time.Sleep(200 * time.Millisecond)
			}
			t.Fatalf("voters are %v, want %v", voters(), want)
		}
		await(1, 2, 3)
		for _, change := range []*controller.SetVoter{{Node: 4, Voter: true}, {Node: 1, Voter: false}} {
			if _, err := c.nodes[4].Propose(t.Context(), change); err != nil {
				t.Fatal(err)
			}
		}
		await(2, 3, 4)
		c.kill(t, 2)
		if err := create(t.Context(), c.nodes[1], "more", 1); err != nil {
			t.Error(err)
		}
		if _, err := c.nodes[1].Propose(t.Context(), &controller.RemoveNode{Node: 4}); !errors.Is(err,
			controller.ErrNodeInUse) {
			t.Errorf("a node that runs is removed: %v", err)
		}
	})
}

func TestResolveCluster(t *testing.T) {
	voters := []image.NodeID{1, 2, 3}
	at := func(node image.NodeID) introduction {
		return introduction{Node: node, Directory: image.UUID{byte(node)}, Voters: voters}
	}
	founders := []Founder{{1, image.UUID{1}}, {2, image.UUID{2}}, {3, image.UUID{3}}}
	member := at(2)
	member.Cluster, member.Founders = "c", founders
	controls := at(3)
	controls.Bare = true
	stranger, wiped := at(3), at(3)
	stranger.Voters, wiped.Directory = voters[:1], image.UUID{9}
	elsewhere := at(1)
	elsewhere.Cluster = "d"
	for _, c := range []struct {
		name      string
		self      introduction
		responses []introduction
		founds    bool
		joins     string
		err       string
	}{
		{"one is missing", at(1), []introduction{at(3)}, false, "", ""},
		{"all are there", at(1), []introduction{at(3), at(2)}, true, "", ""},
		{"one holds no shards", at(1), []introduction{at(2), controls}, true, " without shards", ""},
		{"another one founds it", at(2), []introduction{at(1), at(3)}, false, "", ""},
		{"it is founded", at(3), []introduction{member}, false, "c", ""},
		{"its disk was wiped", wiped, []introduction{member, at(1)}, false, "c as a stranger", ""},
		{"they are not known yet", introduction{Node: 1}, []introduction{at(2)}, false, "", ""},
		{"another node responds in place of a voter", at(1), []introduction{at(3), at(4)}, false, "", ""},
		{"another list, and a cluster", at(3), []introduction{stranger, member}, false, "c", ""},
		{
			"two clusters", at(3), []introduction{member, elsewhere}, false, "",
			`node 2 belongs to cluster "c" and node 1 to cluster "d"`,
		},
		{"they do not agree", at(1), []introduction{stranger}, false, "", "lists nodes [1 2 3] here and [1] on node 3"},
	} {
		got, stranger, err := resolveCluster(c.self, c.responses)
		if stranger {
			got.Cluster += " as a stranger"
		}
		founds := got.Founders != nil && got.Cluster == ""
		if got.Bare {
			got.Cluster += " without shards"
		}
		if err == nil && c.err != "" || err != nil && (c.err == "" || !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%s: %v", c.name, err)
		}
		if founds != c.founds || got.Cluster != c.joins {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}

func FuzzIntroduction(f *testing.F) {
	i := introduction{
		Cluster: "c", Node: 1, Directory: image.UUID{1}, Voters: []image.NodeID{1, 2},
		Founders: []Founder{{1, image.UUID{1}}},
	}
	f.Add(i.encode())
	i.Bare = true
	f.Add(i.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		i, err := decodeIntroduction(b)
		if err != nil {
			return
		}
		if again, err := decodeIntroduction(i.encode()); err != nil || fmt.Sprint(again) != fmt.Sprint(i) {
			t.Fatalf("%+v is read as %+v, %v", i, again, err)
		}
	})
}
