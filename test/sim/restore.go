package sim

import (
	"time"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/test/harness/history"
)

// restore restarts all nodes from disk copies made one after another while records were being written, as with volume
// snapshots. The node with the newest copy starts last. Records written since the first copy may be lost, so the
// history does not record them as acknowledged.
func (w *World) restore(c *clients) bool {
	nodes := w.nodes()
	copies := make([]*vfs.Fault, len(nodes))
	for i, n := range nodes {
		if !w.awaitNodes(nodes...) || !w.fill(c, uint64(i)) {
			return false
		}
		n.mu.Lock()
		copies[i] = n.disk.Copy(w.random.loss())
		n.mu.Unlock()
		w.event("%v is copied", n)
	}
	for _, n := range nodes {
		n.crash(vfs.ProcessCrash)
	}
	for i, n := range nodes {
		n.mu.Lock()
		n.disk = copies[i]
		n.mu.Unlock()
	}
	older, youngest := nodes[:len(nodes)-1], nodes[len(nodes)-1]
	for _, n := range older {
		n.start()
	}
	if !w.awaitNodes(older...) || !w.fill(c, uint64(len(nodes))) {
		return false
	}
	youngest.start()
	return w.awaitNodes(nodes...)
}

// fill writes records that the history does not record as acknowledged.
func (w *World) fill(c *clients, round uint64) bool {
	const each = 30
	for partition := range w.profile.partitions {
		for i := range uint64(each) {
			r := history.Record{Producer: "copied-" + queueName(partition).Name, Number: round*each + i + 1}
			batch := message.Build([]message.Record{{Value: []byte(r.String()), Timestamp: time.Now().UnixMilli()}},
				message.BuildOptions{})
			if !c.retry("writing a record failed", func() error {
				w.log(r.Producer, history.Event{Op: history.Send, Record: r})
				_, err := c.admin.produce(partition, batch)
				w.log(r.Producer, history.Event{Op: history.Fail, Record: r, Words: "may be missing from the copy"})
				return err
			}) {
				return false
			}
		}
	}
	return w.sleep(time.Second)
}

// awaitNodes waits until the nodes are serving and have caught up.
func (w *World) awaitNodes(nodes ...*node) bool {
	deadline := time.Now().Add(w.profile.recoveryTimeout)
	for _, n := range nodes {
		for !n.serves() {
			if time.Now().After(deadline) {
				w.violate("%v did not start serving within %v", n, w.profile.recoveryTimeout)
			}
			if !w.sleep(50 * time.Millisecond) {
				return false
			}
		}
	}
	return true
}
