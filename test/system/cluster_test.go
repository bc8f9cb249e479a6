package system

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/devices"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

// members is the cluster size.
const members = 3

// member is one node of the cluster, across restarts.
type member struct {
	id      int32
	options node.Options
	node    *node.Node
	kafka   string   // address, stable across restarts
	log     *os.File // combined log of all runs
}

// cluster is the target of fault injection.
type cluster struct {
	t       *testing.T
	members []*member
	net     network
	disks   map[int32]string // mount points of size-limited file systems, if used

	load     *load.Workload
	devices  *devices.Workload // nil without MQTT clients
	watching sync.WaitGroup    // goroutines of watch, stopped by unwatch
	unwatch  context.CancelFunc
}

// network connects the nodes and can isolate one.
type network interface {
	// options returns the listeners and launch options that make a node reachable.
	options(id int32) node.Options
	// voter returns the address at which other nodes reach a node.
	voter(id int32) string
	set(id int32, cut bool) error
}

// startCluster runs a cluster until the test ends.
func startCluster(ctx context.Context, t *testing.T, args ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, disks: map[int32]string{}}
	if *namespaces {
		c.net = newNamespaceNetwork(t)
	} else {
		c.net = newProxies(t)
	}
	var voters []string
	for id := int32(1); id <= members; id++ {
		voters = append(voters, fmt.Sprintf("%d@%s", id, c.net.voter(id)))
	}
	for id := int32(1); id <= members; id++ {
		o := c.net.options(id)
		o.Binary, o.Older, o.DataDir = cmp.Or(*older, node.Binary), *older != "", filepath.Join(t.TempDir(), "data")
		o.MQTT = !o.Older
		if needsDisks() {
			o.DataDir = filepath.Join(c.mount(id), "data")
		}
		o.Args = append(o.Args, "--node-id", fmt.Sprint(id), "--controller-quorum-voters", strings.Join(voters, ","),
			"--log-segment-bytes=16777216", "--group-initial-rebalance-delay-ms=0",
			"--rocketmq-transaction-timeout-ms=500",
			"--rocketmq-transaction-check-interval-ms=1000", "--rocketmq-transaction-check-max=1000")
		o.Args = append(o.Args, args...)
		log, err := os.Create(filepath.Join(t.ArtifactDir(), fmt.Sprintf("node-%d.log", id)))
		must.OK(t, err)
		o.Log = log
		c.members = append(c.members, &member{id: id, options: o, log: log})
	}
	t.Cleanup(c.end)
	must.OK(t, c.each(func(m *member) error { return m.start(ctx) }))
	return c
}

// each runs f on all members concurrently.
func (c *cluster) each(f func(*member) error) error {
	errs := make([]error, len(c.members))
	var all sync.WaitGroup
	for i, m := range c.members {
		all.Go(func() { errs[i] = f(m) })
	}
	all.Wait()
	return errors.Join(errs...)
}

func (m *member) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	n, err := node.Start(ctx, m.options)
	if err != nil {
		return fmt.Errorf("node %d: %w", m.id, err)
	}
	if m.kafka == "" {
		m.kafka = n.Kafka
	}
	m.node, m.options = n, n.Again()
	m.options.Binary = node.Binary
	return nil
}

// inspect stops the nodes, the last one with SIGKILL, and verifies their data with the offline inspector.
func (c *cluster) inspect() {
	c.t.Helper()
	killed := c.members[len(c.members)-1]
	killed.node.Kill()
	if err := c.each(func(m *member) error {
		if m != killed {
			if err := m.node.Stop(); err != nil {
				return err
			}
		}
		return runProgram(node.Binary, "log", "verify", "--data-dir", m.options.DataDir)
	}); err != nil {
		c.t.Error(err)
	}
}

// end kills the remaining nodes and prints their logs if the test failed.
func (c *cluster) end() {
	for _, m := range c.members {
		if m.node == nil {
			continue
		}
		m.node.Kill()
		_ = m.log.Close() // diagnostics only
		if c.t.Failed() {
			c.t.Logf("log of node %d:\n%s", m.id, m.node.Log())
		}
	}
}

func (c *cluster) addresses(of func(*node.Node) string) []string {
	var all []string
	for _, m := range c.members {
		all = append(all, of(m.node))
	}
	return all
}

// proxies is a network on 127.0.0.1 in which nodes reach each other through a peerProxy.
type proxies struct {
	*peerProxy
	advertised, bound []string // advertised and bound CONTROLLER addresses, by node
	listeners         []string // the other listeners
}

func newProxies(t *testing.T) *proxies {
	t.Helper()
	p := &proxies{peerProxy: newPeerProxy()}
	var err error
	if p.bound, err = node.FreeAddresses(members); err != nil {
		t.Fatal(err)
	}
	var listeners []net.Listener
	for i, address := range p.bound {
		own, err := node.FreeListeners()
		must.OK(t, err)
		p.listeners = append(p.listeners, own+",CONTROLLER://"+address)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must.OK(t, err)
		listeners = append(listeners, l)
		p.advertised = append(p.advertised, l.Addr().String())
		p.serve(l, int32(i+1), address)
	}
	t.Cleanup(func() {
		for _, l := range listeners {
			_ = l.Close() // stops serve
		}
		p.close()
	})
	return p
}

func (p *proxies) voter(id int32) string { return p.advertised[id-1] }

func (p *proxies) options(id int32) node.Options {
	return node.Options{
		Listeners: p.listeners[id-1],
		Args:      []string{"--advertised-listeners", "CONTROLLER://" + p.advertised[id-1]},
	}
}

func (p *proxies) set(id int32, cut bool) error {
	p.cutOff(id, cut)
	return nil
}
