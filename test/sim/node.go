package sim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/txn"
)

// Ports of every node.
const (
	kafkaPort      = 9092
	rocketPort     = 10911
	controllerPort = 9093
)

// node is one machine of the cluster. Its process comes and goes; its disk stays, short of what crashes took.
type node struct {
	w    *World
	host hostID

	slow atomic.Int64 // how long a sync takes, ns
	skew atomic.Int64 // what its clock is ahead of the true time, ns

	capacity atomic.Int64 // of its disk; see diskBytes

	retired atomic.Bool // it has left the cluster for good

	mu     sync.Mutex // guards all below
	disk   *vfs.Fault
	past   *vfs.Fault // what the disk was when the process started, for those who will forget
	life   *life
	lives  int
	excuse error // a failure that was injected, and that may end this life
}

// life is one process.
type life struct {
	number int
	disk   *vfs.Fault
	net    *attachment
	cancel context.CancelFunc // ends a start that is under way
	over   chan struct{}      // closed when nothing of it runs any more
	told   atomic.Bool        // to stop
	broker atomic.Pointer[broker.Broker]
}

func newNode(w *World, host hostID) *node {
	n := &node{w: w, host: host, disk: vfs.NewFault(w.seed ^ uint64(host)<<40)}
	n.slow.Store(int64(w.profile.diskTime))
	return n
}

func (n *node) String() string { return fmt.Sprintf("node %d", n.host) }

// running returns the process, nil while there is none.
func (n *node) running() *life {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.life
}

// serves says that the process has started and clients can use it.
func (n *node) serves() bool {
	l := n.running()
	return l != nil && l.broker.Load() != nil
}

// start runs a process on what the disk holds.
func (n *node) start() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life != nil || n.retired.Load() {
		return
	}
	n.lives++
	n.excuse = nil
	ctx, cancel := context.WithCancel(context.Background())
	l := &life{number: n.lives, disk: n.disk, net: n.w.net.attach(n.host), cancel: cancel, over: make(chan struct{})}
	l.disk.BeforeOp(n.hook)
	if bytes := n.capacity.Load(); bytes > 0 {
		l.disk.SetCapacity(bytes)
	}
	n.life = l
	n.w.event("%v starts", n)
	n.w.spawn(func() { n.live(ctx, l) })
}

// live is a process from its start to its end.
func (n *node) live(ctx context.Context, l *life) {
	defer close(l.over)
	n.w.spawn(func() { n.watch(l) })
	b, err := broker.Open(ctx, n.options(l))
	if err != nil {
		n.ended(l, fmt.Errorf("does not start: %w", err))
		return
	}
	n.w.event("%v serves", n)
	l.broker.Store(b)
	select {
	case <-b.Failed():
		n.ended(l, fmt.Errorf("has failed: %w", b.Err()))
	case <-ctx.Done():
	}
	if err := b.Close(); err != nil && n.running() == l && !l.disk.Crashed() {
		n.unstopped(l, err)
	}
}

// watch ends a process whose power goes by itself.
func (n *node) watch(l *life) {
	select {
	case <-l.disk.Down():
	case <-l.over:
		return
	}
	if n.running() == l && n.crash(n.w.random.loss()) {
		n.w.later(n.start)
	}
}

// ended judges a process that ended by itself: only what was done to it may be the reason. It comes back as after a power failure.
func (n *node) ended(l *life, err error) {
	n.mu.Lock()
	mine, excuse := n.life == l, n.excuse
	n.mu.Unlock()
	switch {
	case !mine, l.told.Load(), l.disk.Crashed(): // it was told to, or watch sees to it
	case excuse != nil && errors.Is(err, excuse):
		n.w.event("%v %v", n, err)
		n.crash(n.w.random.loss())
		n.w.later(n.start)
	default:
		n.w.violate("%v %v", n, err)
	}
}

// unstopped judges a process that did not stop in order.
func (n *node) unstopped(l *life, err error) {
	n.mu.Lock()
	excuse := n.excuse
	n.mu.Unlock()
	if excuse == nil || !errors.Is(err, excuse) {
		n.w.violate("%v does not stop in order: %v", n, err)
	}
}

// options are the settings of a node, with bounds that let a simulation reach them.
func (n *node) options(l *life) broker.Options {
	host := addressOf(n.host, 0).Addr().String()
	o := broker.Options{
		FS: l.disk, Network: l.net, Now: func() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) },
		DataDir: "data", NodeID: int32(n.host), Logger: n.w.logger(n),
		Rack: n.w.rackOf(n.host), BalancerInterval: time.Second,
		Listeners: []broker.Listener{
			{Name: "PLAINTEXT", Protocol: broker.Kafka, Host: host, Port: kafkaPort},
			{Name: "ROCKETMQ", Protocol: broker.RocketMQ, Host: host, Port: rocketPort},
			{Name: "CONTROLLER", Protocol: broker.Controller, Host: host, Port: controllerPort},
		},
		SegmentBytes: 3 << 20, HashInterval: 32, MaxMessageBytes: 64 << 10, MemoryBytes: 64 << 20, DrainTimeout: time.Second,
		Groups: n.w.profile.groups(), KafkaTransactions: txn.Options{InjectedFaults: n.w.profile.txnFaults},
		Share:          kafkacompat.ShareOptions{Lock: shareLock, MinLock: shareLock},
		Cleaner:        rocketcore.CleanerOptions{Backoff: n.w.profile.cleaning},
		InjectedFaults: n.w.profile.breaks, NoTraceTopic: true, Transactions: broker.Transactions{Timeout: 2 * time.Second, Interval: 2 * time.Second},
	}
	o.Scrub = broker.ScrubOptions{Interval: scrubInterval, InjectedNoRepair: n.w.profile.noRepair}
	o.DiskReserve = diskReserve
	if n.w.profile.smallSegments {
		o.SegmentBytes, o.RetentionInterval = 64<<10, time.Second
	}
	if n.w.profile.noSync {
		o.FS = hasty{l.disk}
	}
	for i := range n.w.profile.nodes { // the founders, whoever is there today
		o.Voters = append(o.Voters, broker.Voter{NodeID: int32(i + 1), Address: addressOf(hostID(i+1), controllerPort).String()})
	}
	return o
}

// hook makes the disk slow where logs are written; whoever waits for that waits in channels.
func (n *node) hook(op vfs.Op) {
	if op.Kind == vfs.OpSync && strings.Contains(op.Name, "/log/") {
		time.Sleep(time.Duration(n.slow.Load()))
	}
}

// crash ends the process at once. Loss is what the disk forgets; only with a process crash the system lives on.
func (n *node) crash(loss vfs.Loss) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life == nil {
		return false
	}
	n.w.event("%v crashes: %v", n, loss)
	n.life.disk.Crash()
	n.life.net.detach(loss.Process)
	n.life.cancel()
	n.disk, n.life = n.disk.Reboot(loss), nil
	n.forget()
	return true
}

// forget takes away what a node's shards have learned in its last life, if that is how this simulation is broken. It needs mu.
func (n *node) forget() {
	if !n.w.profile.amnesia {
		return
	}
	if n.past != nil {
		if err := copyTree(n.disk, n.past, "data/shards"); err != nil {
			n.w.violate("%v can't forget: %v", n, err)
		}
	}
	whole := n.disk
	n.disk, n.past = whole.Reboot(vfs.ProcessCrash), whole.Reboot(vfs.ProcessCrash)
}

// stop ends the process in order.
func (n *node) stop() {
	l := n.running()
	if l == nil {
		return
	}
	n.w.event("%v stops", n)
	l.told.Store(true)
	l.cancel()
	<-l.over
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life == l {
		l.net.detach(true)
		n.life, n.disk = nil, l.disk.Reboot(vfs.ProcessCrash) // a new process has no open files
		n.w.event("%v has stopped", n)
	}
}

// harm does something to the disk of a running process, which may end because of it.
func (n *node) harm(excuse error, f func(disk *vfs.Fault)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life != nil && n.excuse == nil {
		n.excuse = excuse
		f(n.life.disk)
	}
}

// calm ends what was done to the machine.
func (n *node) calm() {
	n.slow.Store(0)
	n.skew.Store(0)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk.ClearRules()
	n.disk.CrashAt(vfs.Before(-2)) // never
	n.disk.SetCapacity(n.diskBytes())
}
