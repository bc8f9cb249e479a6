package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	tableTopic = "prices"
	tableKeys  = 8 // few keys, so that each is overwritten often

	// staleness is how long a deposed leader may be unaware of its successor. Its readers have not reached the true end
	// of the topic.
	staleness = 2 * time.Second
)

// table models a compacted topic of one partition: its known updates, and the views that readers built from them.
type table struct {
	c *clients

	mu     sync.Mutex // guards the fields below
	sent   map[string]*update
	stored map[int64]*update // updates whose offset was acknowledged or read; the outcome of the others is unknown
	views  []view
	end    int64 // offset after the last acknowledged update
}

// update is one record. Its name is in a header, because a tombstone has no value.
type update struct {
	name, key string
	deletion  bool
	sent      time.Time
	offset    int64 // -1 if unknown
}

const nameHeader = "name"

// view is a reader's state when it reaches the end of the topic.
type view struct {
	reader string
	end    int64
	latest map[string]int64 // by key: offset of the last update that was read
	since  time.Time        // when it last reached the end, or started from the beginning
	done   time.Time
}

func newTable(c *clients) *table {
	return &table{c: c, sent: map[string]*update{}, stored: map[int64]*update{}}
}

func (t *table) newKafka(name string, number int) *kafka {
	k := t.c.w.newKafka(name, number)
	k.topic = tableTopic
	return k
}

func (t *table) prepare() bool {
	p := t.c.w.profile
	if p.updaters == 0 {
		return true
	}
	admin := t.newKafka("table", 60)
	defer admin.close()
	ms := func(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
	return t.c.retry("creating the compacted topic failed", func() error {
		return admin.createTopic(1, [2]string{"cleanup.policy", "compact"},
			[2]string{"min.cleanable.dirty.ratio", "0.01"},
			[2]string{"segment.ms", ms(p.segment)}, [2]string{"delete.retention.ms", ms(p.deletions)})
	})
}

func (t *table) start() {
	for i := range t.c.w.profile.updaters {
		t.c.running.Go(func() { t.update(61 + i) })
	}
	if t.c.w.profile.updaters > 0 {
		t.c.running.Go(newTableReader(t, kafkaTable{t.newKafka("reader-71", 71)}).run)
	}
	if t.c.w.profile.tableByBoth() {
		t.c.running.Go(func() { t.updateByRocket(65) })
		t.c.running.Go(newTableReader(t, rocketTable{newRocket(t.c, "reader-73", 73)}).run)
	}
}

// updateByRocket is a RocketMQ producer of the same keys. It sends each update once; an unacknowledged update may or
// may not be stored.
func (t *table) updateByRocket(number int) {
	r := newRocket(t.c, fmt.Sprintf("updater-%d", number), number)
	defer r.close()
	for !t.c.over() {
		if queues, err := r.queues(tableTopic); err == nil {
			record := r.next()
			u := &update{
				name: record.String(), key: fmt.Sprint("key-", r.rng.IntN(tableKeys)), deletion: r.rng.IntN(3) == 0,
				sent: time.Now(), offset: -1,
			}
			body := t.send([]*update{u})[0].Value
			if response, err := r.sendBody(queues[0], body, 0, message.PropertyKeys, u.key, nameHeader,
				u.name); err == nil {
				t.acknowledged(response, u)
			}
		}
		t.c.w.sleep(time.Duration(r.rng.Int64N(int64(t.c.w.profile.think))))
	}
}

func (t *table) acknowledged(response *remoting.Command, u *update) {
	fields := response.Reader()
	offset := fields.Int64("queueOffset")
	if err := fields.Err(); err != nil {
		t.c.w.violate("malformed response to an update: %v", err)
		return
	}
	t.found(offset, u.name)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end = max(t.end, offset+1)
}

// update is an idempotent producer that repeatedly writes and deletes a few keys. Occasionally it abandons a batch
// without an outcome and continues as a new producer.
func (t *table) update(number int) {
	name := fmt.Sprintf("updater-%d", number)
	p := &producer{c: t.c, name: name, kafka: t.newKafka(name, number), givesUp: 5}
	defer p.kafka.close()
	for known := false; !t.c.over(); t.c.w.sleep(time.Duration(p.kafka.rng.Int64N(int64(t.c.w.profile.think)))) {
		if !known {
			p.id, p.epoch, known = p.kafka.producerID()
			if !known {
				return
			}
			p.sequences = map[int32]int32{}
		}
		var updates []*update
		for range 1 + p.kafka.rng.IntN(3) {
			p.number++
			updates = append(updates, &update{
				name: fmt.Sprintf("%s/%d", name, p.number), key: fmt.Sprint("key-", p.kafka.rng.IntN(tableKeys)),
				deletion: p.kafka.rng.IntN(3) == 0, sent: time.Now(), offset: -1,
			})
		}
		known = p.deliver(0, t.send(updates), func(offset int64) {
			for i, u := range updates {
				t.found(offset+int64(i), u.name)
			}
			t.mu.Lock()
			t.end = max(t.end, offset+int64(len(updates)))
			t.mu.Unlock()
		})
	}
}

// send records updates that are about to be sent, and returns their records.
func (t *table) send(updates []*update) (records []message.Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, u := range updates {
		t.sent[u.name] = u
		r := message.Record{
			Key: []byte(u.key), Headers: []message.Header{{Key: nameHeader, Value: []byte(u.name)}},
			Timestamp: u.sent.UnixMilli(),
		}
		if !u.deletion {
			r.Value = []byte(u.name)
		}
		records = append(records, r)
	}
	return records
}

// found records an update's offset. Each update has exactly one offset, which no other update ever has.
func (t *table) found(offset int64, name string) *update {
	t.mu.Lock()
	defer t.mu.Unlock()
	u, other := t.sent[name], t.stored[offset]
	switch {
	case u == nil:
		t.c.w.violate("the compacted topic has %q at offset %d, which no client sent", name, offset)
		return nil
	case other != nil && other != u:
		t.c.w.violate("the compacted topic has %s at offset %d, where %s was", name, offset, other.name)
	case u.offset >= 0 && u.offset != offset:
		t.c.w.violate("the compacted topic has %s at offset %d, and at %d", name, offset, u.offset)
	}
	u.offset, t.stored[offset] = offset, u
	return u
}

func (t *table) addView(v view) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.views = append(t.views, v)
}

// audit reads the topic from the beginning, and again after each of two leader crashes, because every replica compacts
// independently.
func (t *table) audit() bool {
	if t.c.w.profile.updaters == 0 {
		return true
	}
	k := t.newKafka("reader-72", 72)
	readers := []*tableReader{newTableReader(t, kafkaTable{k})}
	if t.c.w.profile.tableByBoth() {
		readers = append(readers, newTableReader(t, rocketTable{newRocket(t.c, "reader-74", 74)}))
	}
	for _, r := range readers {
		defer r.source.close()
	}
	for round := range 3 {
		for _, r := range readers {
			r.startOver()
			if !t.c.retry("reading the compacted topic failed", r.catchUp) {
				return false
			}
			t.mu.Lock()
			last := &t.views[len(t.views)-1]
			last.end = max(last.end, t.end) // every acknowledged update must be present
			t.c.w.event("the compacted topic ends at %d; %s received %d updates from %s", last.end, r.source.reader(),
				r.got, k.leaders[0])
			t.mu.Unlock()
		}
		if leader := t.nodeAt(k.leaders[0]); round < 2 && leader != nil {
			leader.crash(vfs.ProcessCrash)
			if !t.c.w.sleep(time.Second) {
				return false
			}
			leader.start()
			if !t.c.w.awaitNodes(leader) {
				return false
			}
		}
	}
	return true
}

func (t *table) nodeAt(address string) *node {
	for _, n := range t.c.w.nodes() {
		if addressOf(n.host, kafkaPort).String() == address {
			return n
		}
	}
	return nil
}

// check compares the readers' views with the expected ones. An unacknowledged update counts if any reader has seen it.
func (t *table) check() {
	t.mu.Lock()
	defer t.mu.Unlock()
	offsets := slices.Sorted(maps.Keys(t.stored))
	for i := range t.views {
		newest := map[string]*update{}
		for _, offset := range offsets {
			if offset < t.views[i].end {
				newest[t.stored[offset].key] = t.stored[offset]
			}
		}
		for _, key := range slices.Sorted(maps.Keys(newest)) {
			if reason := t.mismatch(&t.views[i], newest[key]); reason != "" {
				t.c.w.violate("%s", reason)
			}
		}
	}
}

// mismatch describes the violation if a reader lacks the newest update of a key.
func (t *table) mismatch(v *view, newest *update) string {
	latest, any := v.latest[newest.key]
	if any && latest == newest.offset {
		return ""
	}
	has := "nothing"
	if any {
		has = t.stored[latest].name
	}
	// Correcting a wrong clock makes time pass faster, also for tombstones.
	sure := t.c.w.profile.deletions - staleness
	if t.c.w.profile.clockError > 0 {
		sure = 0
	}
	switch description := fmt.Sprintf("%s has %s of %s, not %s, which is at offset %d", v.reader, has, newest.key,
		newest.name, newest.offset); {
	case !newest.deletion && !any && t.mayBeDeleted(newest, v.done.Add(-sure)):
	case !newest.deletion:
		return "outdated: " + description
	case v.done.Sub(newest.sent) < sure:
		return "missed tombstone: " + description + " and deleted the key just before"
	case any && !t.stored[latest].deletion && v.done.Sub(v.since) < sure:
		return "missed tombstone: " + description + " and deleted the key"
	}
	return ""
}

// mayBeDeleted reports whether an unacknowledged deletion, sent before the given time, may have followed an update and
// been compacted away before any reader saw it.
func (t *table) mayBeDeleted(newest *update, before time.Time) bool {
	for _, u := range t.sent {
		if u.key == newest.key && u.deletion && u.offset < 0 && !u.sent.After(before) {
			return true
		}
	}
	return false
}
