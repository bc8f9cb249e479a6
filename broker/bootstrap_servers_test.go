package broker

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
)

// byAddress configures nodes with each other's addresses instead of ids.
func byAddress(all []config.Options, indexes ...int) {
	var addresses []string
	for _, i := range indexes {
		addresses = append(addresses, all[i].Cluster.Voters[i].Address)
	}
	for i := range all {
		all[i].Cluster.Bootstrap = addresses
	}
}

func withoutVoters(all []config.Options) {
	for i := range all {
		all[i].Cluster.Voters = nil
	}
}

// Nodes bootstrap one cluster regardless of list order. A new node joins through a single address, and so does a node
// that has lost its disk.
func TestBootstrapByAddress(t *testing.T) {
	all := someNodes(t, 4)
	byAddress(all, 2, 0, 1)
	all[1].Cluster.Bootstrap = []string{all[0].Cluster.Voters[0].Address, all[1].Cluster.Voters[1].Address,
		all[2].Cluster.Voters[2].Address}
	all[3].Cluster.Bootstrap = all[3].Cluster.Bootstrap[:1]
	withoutVoters(all)
	nodes := openTogether(t, all[:3])
	if q := (node{nodes[0]}).Quorum(); len(q.Voters) != 3 {
		t.Errorf("the quorum is %+v", q)
	}
	fourth := open(t, all[3])
	must.OK(t, nodes[0].Close())
	all[0].FS = vfs.NewMemory()
	first := open(t, all[0])
	for _, b := range []*Broker{nodes[1], nodes[2], fourth, first} {
		if b.ClusterID() != nodes[1].ClusterID() {
			t.Errorf("node %d belongs to cluster %s, node 2 to %s", b.NodeID(), b.ClusterID(), nodes[1].ClusterID())
		}
	}
}

// A node that an existing cluster expects does not bootstrap its own, even if it lists only itself.
func TestExpectedNodeDoesNotBootstrapAlone(t *testing.T) {
	all := someNodes(t, 2)
	byAddress(all, 0)
	withoutVoters(all)
	first := open(t, all[0])
	second := open(t, all[1])
	if first.ClusterID() != second.ClusterID() {
		t.Fatal("two clusters")
	}
	must.OK(t, first.Close())
	all[0].FS = vfs.NewMemory()
	awaitLogMessage(t, all[0], "node 2 of cluster "+second.ClusterID()+" expects node 1 at this address")
}

// Nodes that formed separate clusters before they were configured with each other's addresses keep running and log a
// warning.
func TestSeparateClustersAreReported(t *testing.T) {
	all := someNodes(t, 2)
	for i := range all {
		all[i].Cluster.Voters = all[i].Cluster.Voters[i : i+1]
		must.OK(t, open(t, all[i]).Close())
	}
	addresses := []string{all[0].Cluster.Voters[0].Address, all[1].Cluster.Voters[0].Address}
	withoutVoters(all)
	text := &logtext.Text{}
	for i := range all {
		all[i].Cluster.Bootstrap, all[i].Logger = addresses, slog.New(slog.NewTextHandler(text, nil))
		open(t, all[i])
	}
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for ctx := testContext(t); !strings.Contains(text.String(), "lists a node of another cluster"); <-tick.C {
		if ctx.Err() != nil {
			t.Fatal(text)
		}
	}
}

// awaitLogMessage opens a node that cannot finish starting, and waits until it logs the reason.
func awaitLogMessage(t *testing.T, o config.Options, msg string) {
	t.Helper()
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	text := &logtext.Text{}
	o.Logger = slog.New(slog.NewTextHandler(text, nil))
	opened := make(chan error, 1)
	go func() {
		b, err := Open(ctx, o, nil)
		if err == nil {
			err = b.Close()
		}
		opened <- err
	}()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !strings.Contains(text.String(), msg) {
		select {
		case err := <-opened:
			t.Fatalf("the node did not wait: %v\n%s", err, text)
		case <-tick.C:
		}
	}
	cancel()
	if err := <-opened; err == nil {
		t.Error("the node started")
	}
}

// A message explains what blocks the bootstrap, and no cluster is created.
func TestBlockedBootstrapIsExplained(t *testing.T) {
	all := someNodes(t, 2)
	byAddress(all, 0, 1)
	own, other := all[0].Cluster.Voters[0], all[1].Cluster.Voters[1].Address
	waits := func(msg string, change func(o *config.Options)) {
		t.Helper()
		o := all[0]
		o.FS, o.Cluster.Voters = vfs.NewMemory(), nil
		change(&o)
		awaitLogMessage(t, o, msg)
	}
	waits("waiting for all voters to bootstrap a new cluster", func(*config.Options) {})
	waits(other+" does not respond", func(*config.Options) {})
	_, port, err := net.SplitHostPort(own.Address)
	must.OK(t, err)
	waits("both resolve to node 1: list each node once", func(o *config.Options) {
		o.Cluster.Bootstrap = []string{own.Address, "localhost:" + port}
	})
	waits("cannot vote: list only controllers", func(o *config.Options) {
		o.Role, o.Cluster.Bootstrap = image.BrokerRole, []string{own.Address}
	})
	fails := func(msg string, change func(o *config.Options)) {
		t.Helper()
		o := all[0]
		o.FS = vfs.NewMemory()
		change(&o)
		b, err := Open(testContext(t), o, nil)
		if err == nil {
			t.Errorf("a node starts that should say %q: %v", msg, b.Close())
		} else if !strings.Contains(err.Error(), msg) {
			t.Errorf("%v, want %q", err, msg)
		}
	}
	fails("but controller.quorum.voters does not", func(o *config.Options) {
		o.Cluster.Voters, o.Cluster.Bootstrap = []config.Voter{own}, []string{other}
	})
	fails("listeners has no CONTROLLER listener",
		func(o *config.Options) { o.Cluster.Voters, o.Listeners = nil, o.Listeners[:4] })
	twin := all[1]
	twin.NodeID, twin.Cluster.Voters, twin.Cluster.Bootstrap = 1, nil, []string{other}
	open(t, twin)
	fails("the node at "+other+" is also node 1", func(o *config.Options) { o.Cluster.Voters = nil })
}

// If both lists agree, the voter ids apply and a single node starts immediately.
func TestVotersAndBootstrapServersTogether(t *testing.T) {
	all := someNodes(t, 1)
	byAddress(all, 0)
	open(t, all[0])
}
