package sim

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

const (
	// bulkTopic is compacted with the default settings, under which it would not be compacted within a simulation.
	bulkTopic      = "bulk"
	bulkValueBytes = 16 << 10
	// A simulation writes bulkColdKeys once, then bulkUpdates values over bulkHotKeys: twice diskHeadroom.
	bulkColdKeys = 16
	bulkHotKeys  = 4
	bulkUpdates  = 96
	// diskHeadroom is the space left for ordinary writes on a disk under pressure.
	diskHeadroom = 768 << 10
	// diskReserve exceeds a segment, because segments written while the disk was large must still be packed.
	diskReserve = 4 << 20

	largeDisk = 1 << 40
)

// diskBytes is the size of the machine's disk. Unlike other faults, it persists across restarts and calm.
func (n *node) diskBytes() int64 { return cmp.Or(n.capacity.Load(), largeDisk) }

// resizeDisk sets the disk size; 0 makes the disk large again.
func (n *node) resizeDisk(bytes int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.capacity.Store(bytes)
	n.disk.SetCapacity(n.diskBytes())
}

// usedBytes is the size of all files, which may exceed that of the disk. It is 0 if the disk has crashed.
func (n *node) usedBytes() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk.SetCapacity(largeDisk)
	defer n.disk.SetCapacity(n.diskBytes())
	free, total, err := n.disk.Space(".")
	if err != nil {
		return 0
	}
	return int64(total - free)
}

// shrinkDisks leaves each node headroom bytes plus its reserve. First it makes the disks full for one measurement, so
// that the nodes release their preallocated space.
func (w *World) shrinkDisks(nodes []*node, headroom int64) {
	for _, n := range nodes {
		n.resizeDisk(n.usedBytes() / 2)
	}
	w.sleep(1100 * time.Millisecond)
	for _, n := range nodes {
		size, used := int64(0), n.usedBytes()
		if used > 0 && n.serves() { // a starting node may still have to copy its data
			size = used + headroom + diskReserve
		}
		n.resizeDisk(size)
		w.event("%v: the disk has %d bytes, of which %d are used", n, n.diskBytes(), used)
	}
}

// pressDisks shrinks the disks for a few seconds and fills them with a compacted topic, while other faults continue. No
// node may exit. Writes may stay rejected, because the other clients' records are retained and may fill the disks
// permanently; outgrowDisks checks recovery. It runs at most once per simulation.
func (w *World) pressDisks(*rand.Rand) {
	if w.bulk != nil {
		return
	}
	b := w.newBulkWriter(bulkTopic, 99)
	nodes := w.nodes()
	w.bulk = b
	w.spawnPending(func() {
		defer b.kafka.close()
		w.shrinkDisks(nodes, diskHeadroom)
		created := b.kafka.createTopic(1, compactPolicy) == nil
		for end := time.Now().Add(2 * time.Second); created && b.sent < bulkUpdates && time.Now().Before(end); {
			key := fmt.Sprint("early-", b.sent%bulkHotKeys)
			if _, err := b.kafka.produce(0, b.batch(key)); err == nil {
				b.newest[key] = b.sent
			} else {
				b.repeated[b.sent] = true
				if !w.sleep(100 * time.Millisecond) {
					break
				}
			}
		}
		for _, n := range nodes {
			n.resizeDisk(0)
		}
	})
}

// outgrowDisks follows pressDisks when the other clients are done. It writes more to the compacted topic than the disks
// can hold. Every write must be accepted without an operator's help, and the newest value of each key must remain.
func (w *World) outgrowDisks() {
	if w.bulk == nil || w.ctx.Err() != nil {
		return
	}
	b := w.newBulkWriter(bulkTopic, 98)
	defer b.kafka.close()
	b.newest = w.bulk.newest
	b.repeated = w.bulk.repeated
	b.sent = w.bulk.sent
	if !b.create(compactPolicy) {
		return
	}
	w.shrinkDisks(w.nodes(), diskHeadroom)
	_ = b.write("cold", bulkColdKeys, bulkColdKeys) && b.write("hot", bulkHotKeys, bulkUpdates) && b.verify()
}

var compactPolicy = [2]string{"cleanup.policy", "compact"}

// bulkWriter writes large values to a topic of one partition.
type bulkWriter struct {
	kafka    *kafka
	newest   map[string]int // by key: the number of the last value that was acknowledged
	repeated map[int]bool   // values for which a request failed
	sent     int
}

func (w *World) newBulkWriter(topic string, number int) *bulkWriter {
	k := w.newKafka(fmt.Sprintf("bulk-%d", number), number)
	k.topic = topic
	return &bulkWriter{kafka: k, newest: map[string]int{}, repeated: map[int]bool{}}
}

// retry repeats a request until it succeeds.
func (b *bulkWriter) retry(description string, try func() error) bool {
	w := b.kafka.w
	limit := w.profile.recoveryTimeout
	for deadline := time.Now().Add(limit); ; {
		err := try()
		if err == nil {
			return true
		}
		if time.Now().After(deadline) {
			w.violate("%s of topic %s fails for %v under disk pressure: %v", description, b.kafka.topic, limit, err)
		}
		if !w.sleep(250 * time.Millisecond) {
			return false
		}
	}
}

func (b *bulkWriter) create(settings ...[2]string) bool {
	return b.retry("the creation", func() error { return b.kafka.createTopic(1, settings...) })
}

// batch returns a batch with the next value of a key.
func (b *bulkWriter) batch(key string) message.Batch {
	b.sent++
	value := make([]byte, bulkValueBytes)
	copy(value, fmt.Sprintf("%s %d ", key, b.sent))
	record := message.Record{Key: []byte(key), Value: value, Timestamp: time.Now().UnixMilli()}
	return message.Build([]message.Record{record}, message.BuildOptions{})
}

// write stores count values, cycling through the given number of keys.
func (b *bulkWriter) write(prefix string, keys, count int) bool {
	for i := range count {
		key := fmt.Sprintf("%s-%d", prefix, i%keys)
		batch := b.batch(key)
		ok := b.retry("a write", func() error {
			_, err := b.kafka.produce(0, batch)
			b.repeated[b.sent] = b.repeated[b.sent] || err != nil
			return err
		})
		if !ok {
			return false
		}
		b.newest[key] = b.sent
	}
	return true
}

// verify reads the topic and expects the newest value of each key, or a retried one: a request that timed out may be
// stored after its successors.
func (b *bulkWriter) verify() bool {
	var end, next int64
	read := map[string]int{}
	ok := b.retry("reading the end", func() (err error) { end, err = b.kafka.end(0); return err })
	for ok && next < end {
		ok = b.retry("a fetch", func() error {
			records, err := b.kafka.fetch(0, next)
			if err == nil && len(records) == 0 {
				return fmt.Errorf("no records at offset %d of %d", next, end)
			}
			for _, r := range records {
				key, rest, _ := strings.Cut(r.value, " ")
				var number int
				_, _ = fmt.Sscanf(rest[:min(len(rest), 20)], "%d", &number) // a tombstone has no number
				read[key], next = number, r.offset+1
			}
			return err
		})
	}
	for _, key := range slices.Sorted(maps.Keys(b.newest)) {
		if ok && read[key] != b.newest[key] && !b.repeated[read[key]] {
			b.kafka.w.violate("key %s of topic %s has value %d, the newest is %d", key, b.kafka.topic, read[key],
				b.newest[key])
			return false
		}
	}
	return ok
}
