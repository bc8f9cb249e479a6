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
	"github.com/duolog/duolog/broker/config"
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
	mqttPort       = 1883
)

// node is one machine of the cluster. Its process starts and stops; its disk persists, minus the data lost in crashes.
type node struct {
	w    *World
	host hostID

	slow atomic.Int64 // duration of a sync, in ns
	skew atomic.Int64 // offset of its clock from true time, in ns

	diskFault atomic.Pointer[diskFault] // of a half failure

	capacity atomic.Int64 // disk size; see diskBytes

	retired atomic.Bool // it has left the cluster permanently

	wrongStore atomic.Bool // its process does not use the cluster's bucket

	mu          sync.Mutex // guards the fields below
	disk        *vfs.Fault
	past        *vfs.Fault // the disk at process start, for the amnesia bug
	proc        *process
	starts      int
	injectedErr error // an injected failure that may end this process
}

// process is one run of a node.
type process struct {
	number        int
	disk          *vfs.Fault
	net           *attachment
	cancel        context.CancelFunc // cancels a startup in progress
	over          chan struct{}      // closed when the process has fully stopped
	stopRequested atomic.Bool        // a stop was requested
	extraFailed   atomic.Bool        // its second disk has failed
	broker        atomic.Pointer[broker.Broker]
}

func newNode(w *World, host hostID) *node {
	n := &node{w: w, host: host, disk: vfs.NewFault(w.seed ^ uint64(host)<<40)}
	n.slow.Store(int64(w.profile.diskTime))
	return n
}

func (n *node) String() string { return fmt.Sprintf("node %d", n.host) }

// running returns the process, or nil if the node is down.
func (n *node) running() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.proc
}

// serves reports whether the process has started and accepts clients.
func (n *node) serves() bool {
	l := n.running()
	return l != nil && l.broker.Load() != nil
}

// start starts a process on the node's disk.
func (n *node) start() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc != nil || n.retired.Load() {
		return
	}
	n.starts++
	n.injectedErr = nil
	ctx, cancel := context.WithCancel(context.Background())
	l := &process{
		number: n.starts, disk: n.disk, net: n.w.net.attach(n.host), cancel: cancel, over: make(chan struct{}),
	}
	l.disk.BeforeOp(n.hook)
	if bytes := n.capacity.Load(); bytes > 0 {
		l.disk.SetCapacity(bytes)
	}
	n.proc = l
	n.w.event("%v starts", n)
	n.w.spawn(func() { n.run(ctx, l) })
}

// run runs a process from start to exit.
func (n *node) run(ctx context.Context, l *process) {
	defer close(l.over)
	n.w.spawn(func() { n.watch(l) })
	b, err := broker.Open(ctx, n.options(l), nil)
	if err != nil {
		n.handleExit(l, fmt.Errorf("failed to start: %w", err))
		return
	}
	n.w.event("%v serves", n)
	l.broker.Store(b)
	select {
	case <-b.Failed():
		n.handleExit(l, fmt.Errorf("failed: %w", b.Err()))
	case <-ctx.Done():
	}
	if err := b.Close(); err != nil && n.running() == l && !l.disk.Crashed() {
		n.checkStopError(l, err)
	}
}

// watch crashes a process whose scheduled power failure has occurred.
func (n *node) watch(l *process) {
	select {
	case <-l.disk.Down():
	case <-l.over:
		return
	}
	if n.running() == l && n.crash(n.w.random.loss()) {
		n.w.later(n.start)
	}
}

// handleExit checks a process that exited by itself: only an injected failure may be the cause. The node then restarts
// as after a power failure.
func (n *node) handleExit(l *process, err error) {
	n.mu.Lock()
	mine, injectedErr := n.proc == l, n.injectedErr
	n.mu.Unlock()
	switch {
	case !mine, l.stopRequested.Load(), l.disk.Crashed(): // a stop was requested, or watch handles it
	case injectedErr != nil && errors.Is(err, injectedErr):
		n.w.event("%v %v", n, err)
		n.crash(n.w.random.loss())
		n.w.later(n.start)
	default:
		n.w.violate("%v %v", n, err)
	}
}

// checkStopError checks the error of a process that did not shut down cleanly.
func (n *node) checkStopError(l *process, err error) {
	n.mu.Lock()
	injectedErr := n.injectedErr
	n.mu.Unlock()
	if injectedErr == nil || !errors.Is(err, injectedErr) {
		n.w.violate("%v did not shut down cleanly: %v", n, err)
	}
}

// options returns a node's settings, with limits low enough for a simulation to reach.
func (n *node) options(l *process) config.Options {
	host := addressOf(n.host, 0).Addr().String()
	o := config.Options{
		FS: l.disk, Network: l.net,
		Now: func() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) }, DataDir: "data",
		NodeID: int32(n.host), Logger: n.w.logger(n), Rack: n.w.rackOf(n.host),
		Listeners: []config.Listener{
			{Name: "PLAINTEXT", Protocol: config.Kafka, Host: host, Port: kafkaPort},
			{Name: "ROCKETMQ", Protocol: config.RocketMQ, Host: host, Port: rocketPort},
			{Name: "CONTROLLER", Protocol: config.Controller, Host: host, Port: controllerPort},
		},
		MemoryBytes: 64 << 20, DrainTimeout: time.Second,
		Placement: config.PlacementOptions{BalancerInterval: time.Second},
		Storage: config.StorageOptions{
			SegmentBytes: 3 << 20, HashInterval: 32,
			Cleaner: rocketcore.CleanerOptions{Backoff: n.w.profile.cleaning},
		},
		Topics: config.TopicOptions{MaxMessageBytes: 64 << 10},
		RocketMQ: config.RocketMQOptions{
			ShutdownForwarding: time.Second, NoTraceTopic: true,
			Transactions: config.Transactions{Timeout: 2 * time.Second, Interval: 2 * time.Second},
		},
		Kafka: config.KafkaOptions{
			Groups: n.w.profile.groups(), Transactions: txn.Options{InjectedFaults: n.w.profile.txnFaults},
			Share: kafkacompat.ShareOptions{Lock: shareLock, MinLock: shareLock},
		},
		Faults: config.FaultOptions{Store: n.w.profile.breaks},
	}
	o.Storage.Scrub = config.ScrubOptions{Interval: scrubInterval, InjectedNoRepair: n.w.profile.noRepair}
	o.Faults.Fitness = n.w.profile.fitnessFaults
	o.Storage.DiskReserve, o.Remote = diskReserve, n.w.remoteOptions(n)
	if n.w.profile.tiered {
		o.Storage.EraseDelay = eraseDelay
	}
	o.Faults.AfterMoveStep = func(step string) { n.afterMoveStep(l, step) }
	if n.w.profile.smallSegments {
		o.Storage.SegmentBytes, o.Storage.RetentionInterval = 64<<10, time.Second
	}
	if n.w.profile.mqtt {
		o.Listeners = append(o.Listeners,
			config.Listener{Name: "MQTT", Protocol: config.MQTT, Host: host, Port: mqttPort})
	}
	if n.w.profile.noSync {
		o.FS = noSyncDisk{l.disk}
	}
	if n.w.profile.extraDisk {
		o.FS, o.ExtraDirs = twoDisks{o.FS, &l.extraFailed}, []string{extraDir}
	}
	for i := range n.w.profile.nodes { // the initial voters, regardless of the current nodes
		o.Cluster.Voters = append(o.Cluster.Voters,
			config.Voter{NodeID: int32(i + 1), Address: addressOf(hostID(i+1), controllerPort).String()})
	}
	return o
}

// hook slows down the syncs of logs and test writes. Goroutines that wait for them block on channels.
func (n *node) hook(op vfs.Op) {
	if op.Kind == vfs.OpSync && (strings.Contains(op.Name, "/log/") || strings.HasSuffix(op.Name, "/probe")) {
		n.diskFault.Load().delay(op.Name)
		time.Sleep(time.Duration(n.slow.Load()))
	}
}

// crash ends the process immediately. loss selects the data that the disk loses; the kernel survives only a process
// crash.
func (n *node) crash(loss vfs.Loss) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc == nil {
		return false
	}
	n.w.event("%v crashes: %v", n, loss)
	n.proc.disk.Crash()
	n.proc.net.detach(loss.Process)
	n.proc.cancel()
	n.disk, n.proc = n.disk.Reboot(loss), nil
	n.forget()
	return true
}

// forget rolls a node's shards back to the start of its last run, if the amnesia bug is injected. The caller must hold
// mu.
func (n *node) forget() {
	if !n.w.profile.amnesia {
		return
	}
	if n.past != nil {
		if err := copyTree(n.disk, n.past, "data/shards"); err != nil {
			n.w.violate("%v: injecting amnesia failed: %v", n, err)
		}
	}
	whole := n.disk
	n.disk = whole.Reboot(vfs.ProcessCrash)
	n.past = whole.Reboot(vfs.ProcessCrash)
}

// stop shuts the process down cleanly.
func (n *node) stop() {
	l := n.running()
	if l == nil {
		return
	}
	n.w.event("%v stops", n)
	l.stopRequested.Store(true)
	l.cancel()
	<-l.over
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc == l {
		l.net.detach(true)
		n.proc, n.disk = nil, l.disk.Reboot(vfs.ProcessCrash) // a new process has no open files
		n.w.event("%v has stopped", n)
	}
}

// inject applies a fault to the disk of a running process, which may exit because of it.
func (n *node) inject(injectedErr error, f func(disk *vfs.Fault)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc != nil && n.injectedErr == nil {
		n.injectedErr = injectedErr
		f(n.proc.disk)
	}
}

// calm clears the faults injected into the machine.
func (n *node) calm() {
	n.slow.Store(0)
	n.skew.Store(0)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk.ClearRules()
	n.disk.CrashAt(vfs.Before(-2)) // never
	n.disk.SetCapacity(n.diskBytes())
}
