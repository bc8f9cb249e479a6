package raftlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
	"github.com/duolog/duolog/raftlog/offline"
)

// repairCluster runs replicas on virtual time, and reopens and repairs them as a broker does.
type repairCluster struct {
	t       *testing.T
	nodes   []*repairNode // indexed by replica id minus one
	written int
}

type repairNode struct {
	c         *repairCluster
	id        ReplicaID
	disk      *vfs.Fault
	integrity integrity.Tracker
	stop      func() // nil while the node is down

	mu      sync.Mutex
	up      bool
	log     *Log
	machine *listMachine
}

const repairDir = "replica"

// runRepairCluster runs body with voters that have the same 50 records in three segments. Replica 1 leads.
func runRepairCluster(t *testing.T, voters int, body func(c *repairCluster)) {
	bubble.Test(t, func(t *testing.T) {
		c := &repairCluster{t: t}
		for id := range ReplicaID(4) {
			c.nodes = append(c.nodes, &repairNode{c: c, id: id + 1, disk: vfs.NewFault(1)})
		}
		defer c.stop(1, 2, 3, 4)
		var founders []ReplicaID
		for _, n := range c.nodes[:voters] {
			founders = append(founders, n.id)
		}
		for _, id := range founders {
			c.node(id).start(founders)
		}
		c.write(49)
		if leader := c.leader(); leader != c.node(1).open() {
			must.OK(t, leader.Transfer(t.Context(), 1))
		}
		c.write(1)
		c.awaitHealthy(founders...)
		body(c)
	})
}

func (c *repairCluster) node(id ReplicaID) *repairNode { return c.nodes[id-1] }

func (c *repairCluster) start(ids ...ReplicaID) {
	for _, id := range ids {
		c.node(id).start(nil)
	}
}

func (c *repairCluster) stop(ids ...ReplicaID) {
	for _, id := range ids {
		if n := c.node(id); n.stop != nil {
			n.stop()
			n.stop = nil
		}
	}
}

func (n *repairNode) config(voters []ReplicaID) Config {
	return Config{
		FS: n.disk, Dir: repairDir, UID: UID{7}, Replica: n.id, Bootstrap: voters, Machine: newListMachine(),
		Transport: n,
		Logger:    slog.New(slog.NewTextHandler(n.c.t.Output(), nil)),
		Options: Options{
			SegmentBytes: 64 << 10, TailBytes: 1 << 10, SnapshotBytesPerSecond: -1, Integrity: &n.integrity,
		},
	}
}

func (n *repairNode) start(voters []ReplicaID) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	n.stop = func() { cancel(); running.Wait() }
	n.set(true, nil, nil)
	running.Go(func() {
		defer n.set(false, nil, nil)
		for ctx.Err() == nil && !n.disk.Crashed() {
			cfg := n.config(voters)
			l, err := Open(cfg)
			if err == nil {
				n.set(true, l, cfg.Machine.(*listMachine))
				select {
				case <-ctx.Done():
				case <-l.Stopped():
				case <-l.ReplacementReady():
				}
				n.set(true, nil, nil)
				err = errors.Join(l.Close(), l.Failed())
			}
			if integrity.IsCorrupt(err) {
				err = Repair(ctx, cfg, err)
			}
			if err != nil && ctx.Err() == nil && !n.disk.Crashed() {
				n.c.t.Errorf("replica %d: %v", n.id, err)
				return
			}
		}
	})
}

func (n *repairNode) set(up bool, l *Log, m *listMachine) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.up, n.log, n.machine = up, l, m
}

func (n *repairNode) open() *Log {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log
}

func (n *repairNode) Send(to ReplicaID, m Message) {
	b := slices.Concat(m.Buffers()...)
	m.Release()
	time.AfterFunc(time.Millisecond, func() {
		if l := n.c.node(to).open(); l != nil {
			_ = l.Step(b, nil) // treated as a lost message
		}
	})
}

var errNodeDown = errors.New("the node is down")

func (n *repairNode) FetchFile(from ReplicaID, file string, off int64, buf []byte) (int, error) {
	if l := n.c.node(from).open(); l != nil {
		return l.ReadSnapshotFile(file, off, buf)
	}
	return 0, errNodeDown
}

func (n *repairNode) RepairPeers() (peers []RepairPeer) {
	for _, other := range n.c.nodes {
		if other != n {
			peers = append(peers, other.serveRepair)
		}
	}
	return peers
}

func (n *repairNode) serveRepair(ctx context.Context, request []byte) ([]byte, error) {
	n.mu.Lock()
	up, l := n.up, n.log
	n.mu.Unlock()
	switch {
	case !up:
		return nil, errNodeDown
	case l == nil:
		return ServeClosedRepair(&n.integrity, n.disk, UID{7}, request)
	}
	return l.ServeRepair(ctx, request)
}

// await polls for up to five minutes of virtual time.
func (c *repairCluster) await(description string, done func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); !done(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("timed out: %s", description)
		}
	}
}

func (c *repairCluster) leader() (leader *Log) {
	c.t.Helper()
	c.await("a replica leads", func() bool {
		return slices.ContainsFunc(c.nodes, func(n *repairNode) bool {
			leader = n.open()
			return leader != nil && leader.Serving()
		})
	})
	return leader
}

func recordKey(i int) string { return fmt.Sprintf("record-%03d", i) }

var recordValue = strings.Repeat("x", 3000)

func (c *repairCluster) write(records int) {
	c.t.Helper()
	for range records {
		c.await("a record is written", func() bool {
			_, err := c.leader().Propose(set(recordKey(c.written), recordValue)).Wait(c.t.Context())
			return err == nil
		})
		c.written++
	}
}

// awaitHealthy waits until replicas have applied all records and the offline verifier finds no corruption in their
// files.
func (c *repairCluster) awaitHealthy(ids ...ReplicaID) {
	c.t.Helper()
	for _, id := range ids {
		n := c.node(id)
		c.await(fmt.Sprintf("replica %d is sound and complete", id), func() bool {
			n.mu.Lock()
			l, m := n.log, n.machine
			n.mu.Unlock()
			if l == nil || l.Corrupt() || m.value(recordKey(c.written-1)) == "" {
				return false
			}
			for i := range c.written {
				if m.value(recordKey(i)) != recordValue {
					c.t.Fatalf("replica %d has lost record %d", id, i)
				}
			}
			report, err := offline.Verify(n.disk.Copy(vfs.ProcessCrash), repairDir)
			return err == nil && len(report.Problems) == 0
		})
	}
}

func (n *repairNode) generation() int { return get(layout.ReadIdentity(n.disk, repairDir)).Generation }

// files lists a directory of the current generation.
func (n *repairNode) files(sub, suffix string) (files []string) {
	dir := path.Join(repairDir, fmt.Sprint(n.generation()), sub)
	for _, name := range get(n.disk.List(dir)) {
		if strings.HasSuffix(name, suffix) {
			files = append(files, path.Join(dir, name))
		}
	}
	return files
}

// frameOf finds the frame that holds a record.
func (n *repairNode) frameOf(record int) (file string, off int64) {
	for _, file := range n.files("log", ".log") {
		if at := strings.Index(string(get(vfs.ReadFile(n.disk, file, 1<<20))), recordKey(record)); at >= 0 {
			return file, int64(at) - entry.TimeBytes - entry.CommandHeaderBytes - frameHeaderBytes
		}
	}
	n.c.t.Fatalf("replica %d has record %d in no segment", n.id, record)
	return "", 0
}

const frameHeaderBytes = 56

func (n *repairNode) flip(file string, off int64) { must.OK(n.c.t, n.disk.FlipBit(file, off, 2)) }

// zeroFrame overwrites the header of a record's frame, as a lost sector does.
func (n *repairNode) zeroFrame(record int) {
	file, off := n.frameOf(record)
	f := get(n.disk.OpenReadWrite(file))
	get(f.WriteAt(make([]byte, 512), off))
	must.OK(n.c.t, errors.Join(f.Sync(), f.Close()))
}

func (n *repairNode) flipPayload(record int) {
	file, off := n.frameOf(record)
	n.flip(file, off+200)
}

func (n *repairNode) scrub() {
	if l := n.open(); l != nil {
		_ = l.Scrub(n.c.t.Context(), n.disk) // the log may be reopened meanwhile
	}
}

func (n *repairNode) hardState() segment.HardState { return n.open().seg().Hard() }

// get unwraps the result of an operation on a test's own files.
func get[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
