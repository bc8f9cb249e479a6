package sim

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/rocketcore/message"
)

// diskScenario runs steps on a cluster without random faults. A node that exits is a violation.
func diskScenario(t *testing.T, nodes int, steps func(w *World)) {
	bubble.Test(t, func(t *testing.T) {
		p := NewProfile(1)
		p.nodes, p.delay, p.diskTime, p.cleaning = nodes, time.Millisecond, time.Millisecond, time.Hour
		w := newWorld(1, p, nil)
		w.calm()
		steps(w)
		w.end()
		if len(w.violations) > 0 {
			t.Fatal(formatTrace(&Report{Violations: w.violations, Events: w.events}))
		}
	})
}

// flood writes new keys until writes have been rejected for a few seconds, and returns the number accepted.
func (b *bulkWriter) flood() (accepted int) {
	w := b.kafka.w
	for rejected := 0; rejected < 8 && w.ctx.Err() == nil; {
		key := fmt.Sprintf("%s-%d", b.kafka.name, accepted)
		_, err := b.kafka.produce(0, b.batch(key))
		switch {
		case err == nil:
			b.newest[key], accepted, rejected = b.sent, accepted+1, 0
			continue
		case errors.Is(err, kerr.KafkaStorageError):
			rejected++
		case !errors.Is(err, kerr.NotLeaderForPartition):
			w.violate("a write to a disk that fills is neither accepted nor rejected: %v", err)
		}
		w.sleep(500 * time.Millisecond)
	}
	return accepted
}

func (b *bulkWriter) deleteTopic() bool {
	return b.retry("the deletion", func() error {
		r := kmsg.NewPtrDeleteTopicsRequest()
		r.Version, r.TimeoutMillis, r.TopicNames = 4, 1000, []string{b.kafka.topic}
		response, err := b.kafka.request(b.kafka.anyNode(), r)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode)
	})
}

// deleteKeys sends one batch with a tombstone for each key.
func (b *bulkWriter) deleteKeys() bool {
	var records []message.Record
	for key := range b.newest {
		records = append(records, message.Record{Key: []byte(key), Timestamp: time.Now().UnixMilli()})
	}
	clear(b.newest)
	batch := message.Build(records, message.BuildOptions{})
	return b.retry("a write of tombstones", func() error { _, err := b.kafka.produce(0, batch); return err })
}

// awaitInSync waits until a write is on every replica of the topic.
func (b *bulkWriter) awaitInSync() bool {
	b.write("probe", 1, 1)
	b.kafka.w.sleep(15 * time.Second) // a lagging replica has left the in-sync set by then
	return b.retry("replication", func() error {
		r := kmsg.NewPtrMetadataRequest()
		r.Version, r.Topics = 9, []kmsg.MetadataRequestTopic{{Topic: &b.kafka.topic}}
		response, err := b.kafka.request(b.kafka.anyNode(), r)
		if err != nil {
			return err
		}
		if p := response.(*kmsg.MetadataResponse).Topics[0].Partitions[0]; len(p.ISR) < 3 {
			return fmt.Errorf("in sync: %v", p.ISR)
		}
		return nil
	})
}

func (w *World) hasEvent(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.events, func(e string) bool { return strings.Contains(e, text) })
}

// Live keys take half of the disk, and all of them are overwritten repeatedly.
func TestCompactionKeepsSmallDisksWritable(t *testing.T) {
	diskScenario(t, 3, func(w *World) {
		b := w.newBulkWriter(bulkTopic, 1)
		defer b.kafka.close()
		b.create(compactPolicy)
		w.shrinkDisks(w.nodes(), 4<<20)
		_ = b.write("key", 128, 512) && b.verify() && b.awaitInSync()
	})
}

func TestTombstonesFreeFullDisk(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			diskScenario(t, nodes, func(w *World) {
				b := w.newBulkWriter(bulkTopic, 1)
				defer b.kafka.close()
				b.create(compactPolicy)
				w.shrinkDisks(w.nodes(), diskHeadroom)
				w.sleep(time.Second)
				accepted := b.flood()
				_ = b.verify() && b.deleteKeys() && b.write("new", accepted/2, accepted/2) && b.verify()
			})
		})
	}
}

// Many producers fill the disks faster than free space is polled. If only a majority of the disks is small, the leader
// must stop accepting writes for its followers' sake, or the deletion could not commit.
func TestBurstIsRejectedAndDeletionRecovers(t *testing.T) {
	for _, small := range []int{3, 2} {
		t.Run(fmt.Sprint(small, " small disks"), func(t *testing.T) {
			diskScenario(t, 3, func(w *World) {
				var writers []*bulkWriter
				for i := range 24 {
					b := w.newBulkWriter(fmt.Sprint("burst-", i%3), 1+i)
					defer b.kafka.close()
					b.create()
					writers = append(writers, b)
				}
				w.shrinkDisks(w.nodes()[:small], diskHeadroom)
				w.sleep(time.Second)
				var burst sync.WaitGroup
				for _, b := range writers {
					burst.Go(func() { b.flood() })
				}
				burst.Wait()
				for _, b := range writers[:3] {
					_ = b.verify() && b.deleteTopic()
				}
				b := w.newBulkWriter(bulkTopic, 50)
				defer b.kafka.close()
				_ = b.create() && b.write("key", 24, 24) && b.awaitInSync()
			})
		})
	}
}

func TestFollowerWithSmallDiskCatchesUp(t *testing.T) {
	tests := []struct {
		name    string
		recover func(w *World, filler *bulkWriter)
		event   string
	}{
		{"disk grows", func(w *World, _ *bulkWriter) { w.nodes()[2].resizeDisk(0) }, "replication paused"},
		{"topic is deleted", func(w *World, filler *bulkWriter) {
			// The follower cannot reach the deletion in the log. It needs a snapshot, which the leader sends once it
			// has dropped its segments, and which fits only in place of the old data.
			filler.deleteTopic()
		}, "does not fit on the disk"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			// Every run must recover. Goroutine scheduling decides by which path: sometimes the snapshot just fits.
			covered := false
			for run := 0; run < 10 && !covered; run++ {
				diskScenario(t, 3, func(w *World) {
					filler := w.newBulkWriter("filler", 1)
					defer filler.kafka.close()
					filler.create()
					w.shrinkDisks(w.nodes()[2:], diskHeadroom)
					filler.write("key", 400, 400)
					var kept []*bulkWriter
					for i := range 3 { // one in each shard
						b := w.newBulkWriter(fmt.Sprint("kept-", i), 2+i)
						defer b.kafka.close()
						_ = b.create() && b.write("key", 28, 28)
						kept = append(kept, b)
					}
					test.recover(w, filler)
					for _, b := range kept {
						_ = b.awaitInSync() && b.verify()
					}
					covered = w.hasEvent(test.event)
				})
			}
			if !covered {
				t.Errorf("no run logged %q", test.event)
			}
		})
	}
}

// Another program takes every free byte, including any space that the nodes release.
func TestNodesSurviveAndStartOnExhaustedDisks(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			diskScenario(t, nodes, func(w *World) {
				b := w.newBulkWriter(bulkTopic, 1)
				defer b.kafka.close()
				_ = b.create(compactPolicy) && b.write("key", 8, 100)
				exhaust := func() {
					for _, n := range w.nodes() {
						n.resizeDisk(n.usedBytes())
					}
				}
				for range 100 {
					exhaust()
					_, _ = b.kafka.produce(0, b.batch("other")) // rejected from the next measurement on
					w.sleep(30 * time.Millisecond)
				}
				for _, n := range w.nodes() {
					n.stop()
				}
				exhaust()
				for _, n := range w.nodes() {
					n.start()
				}
				w.calm()
				b.verify()
				for _, n := range w.nodes() {
					n.resizeDisk(0)
				}
				_ = b.write("key", 8, 8) && b.verify()
			})
		})
	}
}

var pressureSeeds = flag.Uint64("sim.pressure", 1, "number of seeds that TestSimDiskPressure runs")

// TestSimDiskPressure runs the usual clients on small disks, through crashes and disks that other programs fill.
func TestSimDiskPressure(t *testing.T) {
	for seed := *first; seed < *first+*pressureSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := NewProfile(seed)
			p.only("pressure", "full", "kill", "power", "armed", "stop")
			p.pace, p.duration = time.Second, 6*time.Second
			if r := simulate(t, seed, p); len(r.Violations) > 0 {
				t.Error(formatTrace(r))
			}
		})
	}
}
