package kafkacompat

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// groupNode is a node with one in-memory shard that can be restarted on the same port.
type groupNode struct {
	t        *testing.T
	fs       *vfs.Memory
	opts     setup
	node     *testNode
	port     int
	front    *Front
	store    *rocketcore.Store
	listener *wire.Listener
	served   chan error
	log      *logtext.Text
}

// quickGroups returns options for fast rebalances and expirations.
func quickGroups() group.Options {
	return group.Options{InitialRebalanceDelay: -1, MinSessionTimeout: 100 * time.Millisecond}
}

func openGroupNode(t *testing.T, o setup) *groupNode {
	t.Helper()
	n := &groupNode{t: t, fs: vfs.NewMemory(), opts: o, log: &logtext.Text{}}
	n.opts.Logger = slog.New(slog.NewTextHandler(n.log, nil))
	address, err := loopback.FreeAddresses(1) // a fixed address, reused after a restart
	if err != nil {
		t.Fatal(err)
	}
	n.listen(address[0])
	n.port = n.listener.Port()
	n.node = newTestNode(t, n.port)
	n.node.opens = func(topic *image.Topic) {
		var queues []message.Queue
		for i := range topic.Queues {
			queues = append(queues, message.Queue{Topic: topic.ID, Number: int32(i)})
		}
		if err := n.store.Queues().Open(context.Background(), queues); err != nil {
			t.Error(err)
		}
	}
	n.serve()
	t.Cleanup(n.stop)
	n.loaded()
	return n
}

func (n *groupNode) listen(address string) {
	n.t.Helper()
	var err error
	n.listener, err = wire.Listen(address,
		wire.Options{Name: testListener, Protocol: wire.Kafka, Logger: n.opts.Logger})
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *groupNode) serve() {
	n.t.Helper()
	cfg := rocketcore.Config{FS: n.fs, Dir: "shard", UID: image.UUID{0xab}, Replica: 1}
	cfg.Bootstrap = append(cfg.Bootstrap, 1)
	cfg.Options.Log.SegmentBytes, cfg.Options.Log.CommandBytes = 64<<20, 32<<20
	var err error
	if n.store, err = rocketcore.Open(cfg); err != nil {
		n.t.Fatal(err)
	}
	term, _ := n.store.Leadership()
	n.node.decide(&controller.ReportLeader{Shard: 0, Node: 1, Term: int64(term)})
	n.node.store.Store(n.store)
	n.front = n.opts.open(n.t, n.node)
	n.served = make(chan error, 1)
	go func() { n.served <- n.listener.Serve(n.front.Serve) }()
}

// closeListener closes the listener. It is idempotent.
func (n *groupNode) closeListener() {
	if n.listener == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	if err := n.listener.Close(ctx); err != nil {
		n.t.Errorf("close: %v", err)
	}
	if err := <-n.served; err != nil {
		n.t.Errorf("serve: %v", err)
	}
	n.listener = nil
}

// stop closes all components, in the same order as a broker.
func (n *groupNode) stop() {
	n.closeListener()
	closeFront(n.front)
	n.node.store.Store(nil)
	if err := n.store.Close(); err != nil {
		n.t.Errorf("close of the store: %v", err)
	}
}

// restart simulates a process restart.
func (n *groupNode) restart() {
	n.t.Helper()
	n.stop()
	n.listen(n.address())
	n.serve()
}

func (n *groupNode) address() string { return fmt.Sprintf("127.0.0.1:%d", n.port) }

func (n *groupNode) dial() net.Conn {
	n.t.Helper()
	c, err := net.Dial("tcp", n.address())
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = c.Close() })
	return c
}

// loaded waits until the node coordinates groups.
func (n *groupNode) loaded() {
	n.t.Helper()
	bubble.Eventually(n.t, func() bool {
		host, err := n.front.svc.Coordinators.GroupHost("any")
		if err != nil {
			return false
		}
		_, err = host.List(nil)
		return err == nil
	})
}
