package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// keyed is a record with a key, and with KEYS and UNIQ_KEY headers where they are not empty.
func keyed(key, keys, unique, value string) message.Record {
	r := message.Record{Timestamp: 1000, Value: []byte(value)}
	if key != "" {
		r.Key = []byte(key)
	}
	for name, v := range map[string]string{message.PropertyKeys: keys, message.PropertyUniqKey: unique} {
		if v != "" {
			r.Headers = append(r.Headers, message.Header{Key: name, Value: []byte(v)})
		}
	}
	return r
}

func batchWithKeys(codec message.Codec, records ...message.Record) message.Batch {
	for i := range records {
		records[i].OffsetDelta = int32(i)
	}
	return message.Build(records, message.BuildOptions{Codec: codec})
}

// values formats matches as "queue:offset=value".
func values(found []Match) string {
	var out []string
	for _, m := range found {
		out = append(out, fmt.Sprintf("%d:%d=%s", m.Batch.Queue.Number, m.Offset, m.Record.Value))
	}
	return strings.Join(out, " ")
}

func mustFind(t testing.TB, s *Store, topic byte, key string, unique bool, o FindOptions) []Match {
	t.Helper()
	find := s.Search().FindByKey
	if unique {
		find = s.Search().FindByUniqueID
	}
	found, err := find(testContext(t), message.TopicID{topic}, key, o)
	if err != nil {
		t.Fatalf("find %q: %v", key, err)
	}
	return found
}

func TestFindByKey(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	cfg := testConfig(vfs.NewMemory())
	cfg.Options.Log.Now = func() time.Time { return now }
	s := openStore(t, cfg)
	ctx := testContext(t)
	queues := []message.Queue{testQueue(1, 0), testQueue(1, 1), testQueue(2, 0)}
	if err := s.Queues().Open(ctx, queues); err != nil {
		t.Fatal(err)
	}
	var stored []Appended
	for i, b := range []message.Batch{
		batchWithKeys(message.CodecZstd, keyed("order-1", "", "", "a"), keyed("order-2", "", "", "b"),
			keyed("order-1", "", "", "c")),
		batchWithKeys(message.CodecNone, keyed("", "order-1 pay-9", "7F0001", "d")),
		batchWithKeys(message.CodecNone, keyed("two words", "", "order-1", "e")),
		batchWithKeys(message.CodecNone, keyed("order-1", "", "", "f")),
	} {
		stored = append(stored,
			mustAppend(t, s, Append{Queue: queues[[]int{0, 1, 0, 2}[i]], Batch: b, Attributes: []byte{byte(i)}}))
	}
	for _, c := range []struct {
		topic  byte
		key    string
		unique bool
		o      FindOptions
		want   string
	}{
		{1, "order-1", false, FindOptions{}, "0:3=e 1:0=d 0:2=c 0:0=a"},
		{1, "order-1", false, FindOptions{Max: 3}, "0:3=e 1:0=d 0:2=c"},
		{1, "order-1", false, FindOptions{MaxBytes: 60}, "0:3=e 1:0=d"},
		{1, "order-1", true, FindOptions{}, "0:3=e"},
		{1, "7F0001", true, FindOptions{}, "1:0=d"},
		{1, "7F0001", false, FindOptions{}, "1:0=d"},
		{1, "pay-9", false, FindOptions{}, "1:0=d"},
		{1, "pay-9", true, FindOptions{}, ""},
		{1, "two words", false, FindOptions{}, "0:3=e"},
		{1, "words", false, FindOptions{}, "0:3=e"},
		{1, "order-2", false, FindOptions{}, "0:1=b"},
		{2, "order-1", false, FindOptions{}, "0:0=f"},
		{3, "order-1", false, FindOptions{}, ""},
		{1, "", false, FindOptions{}, ""},
		{1, "order-1", false, FindOptions{Begin: 1 << 50}, ""},
		{1, "order-1", false, FindOptions{End: 1}, ""},
	} {
		if got := values(mustFind(t, s, c.topic, c.key, c.unique, c.o)); got != c.want {
			t.Errorf("find %q (%v %+v) in topic %d: %s, want %s", c.key, c.unique, c.o, c.topic, got, c.want)
		}
	}
	d := mustFind(t, s, 1, "pay-9", false, FindOptions{})[0]
	if d.Position() != stored[1].Position || d.Batch.Time != stored[1].Time || string(d.Batch.Attributes) != "\x01" {
		t.Errorf("found %+v, stored %+v", d, stored[1])
	}
	if _, err := s.Queues().Trim(ctx, queues[0], 1); err != nil {
		t.Fatal(err)
	}
	if got := values(mustFind(t, s, 1, "order-1", false, FindOptions{})); got != "0:3=e 1:0=d 0:2=c" {
		t.Errorf("after a trim: %s", got)
	}
	if err := s.Queues().Delete(ctx, queues[:1]); err != nil {
		t.Fatal(err)
	}
	if got := values(mustFind(t, s, 1, "order-1", false, FindOptions{})); got != "1:0=d" {
		t.Errorf("without queue 0: %s", got)
	}
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := s.Search().FindByKey(canceled, message.TopicID{1}, "order-1", FindOptions{}); !errors.Is(err,
		context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
}

func TestFindByTime(t *testing.T) {
	var now atomic.Int64 // ms; the shard's timers read it, too
	now.Store(1_000_000)
	cfg := testConfig(vfs.NewMemory())
	cfg.Options.Log.Now = func() time.Time { return time.UnixMilli(now.Load()) }
	s := openStore(t, cfg)
	q := testQueue(1, 0)
	openQueues(t, s, q)
	var times []int64
	for i := range 300 { // several segments
		now.Add(10)
		at := mustAppend(t, s,
			Append{Queue: q, Batch: batchWithKeys(message.CodecNone, keyed("k", "", "", strings.Repeat("x", 1000)))})
		times = append(times, at.Time)
		if i == 150 {
			s.settleKeys(t)
		}
	}
	s.settleKeys(t)
	for _, c := range [][2]int{{0, 299}, {0, 0}, {299, 299}, {10, 20}, {100, 160}, {290, 299}} {
		found := mustFind(t, s, 1, "k", false, FindOptions{Begin: times[c[0]], End: times[c[1]], Max: 1000})
		var want, got []int64
		for _, at := range slices.Backward(times) {
			if times[c[0]] <= at && at <= times[c[1]] {
				want = append(want, at)
			}
		}
		for _, m := range found {
			got = append(got, m.Batch.Time)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%v: %v, want %v", c, got, want)
		}
	}
}

// settleKeys waits until the keys of all applied entries are indexed.
func (s *Store) settleKeys(t testing.TB) {
	t.Helper()
	if err := s.keys.CatchUp(testContext(t), s.machine.Progress().Applied); err != nil {
		t.Fatal(err)
	}
}

// TestKeyMissReadsOnlyFilters searches many segments for absent keys.
func TestKeyMissReadsOnlyFilters(t *testing.T) {
	cfg := testConfig(vfs.NewMemory())
	cfg.Metrics = metrics.New()
	s := openStore(t, cfg)
	q := testQueue(1, 0)
	openQueues(t, s, q)
	for i := range 600 {
		mustAppend(t, s, Append{
			Queue: q, Batch: batchWithKeys(message.CodecNone,
				keyed(fmt.Sprint("order-", i), "", fmt.Sprint("id-", i), strings.Repeat("x", 1000))),
		})
	}
	s.settleKeys(t)
	closed := 0
	for _, g := range s.Log().Segments() {
		if g.Closed {
			closed++
		}
	}
	const misses = 200
	for i := range misses {
		if found := mustFind(t, s, 1, fmt.Sprint("nobody-", i), false, FindOptions{}); len(found) > 0 {
			t.Fatalf("found %v", found)
		}
	}
	if n := counted(t, cfg.Metrics, "duolog_core_find_filter_reads_total"); n != float64(misses*closed) || closed < 4 {
		t.Errorf("%v blocks of filters were read in %d segments", n, closed)
	}
	// One lookup in a thousand may pass the filter. Each of those reads a few rows and no batch.
	if n := counted(t, cfg.Metrics, "duolog_core_find_row_reads_total"); n > float64(misses*closed)/1000*12+24 {
		t.Errorf("misses read %v rows", n)
	}
	if n := counted(t, cfg.Metrics, "duolog_core_find_batch_reads_total") +
		counted(t, cfg.Metrics, "duolog_core_find_scans_total"); n != 0 {
		t.Errorf("misses read the log %v times", n)
	}
	if got := values(mustFind(t, s, 1, "order-7", false, FindOptions{})); !strings.HasPrefix(got, "0:7=xxx") {
		t.Errorf("order-7: %s", got)
	}
	if n := counted(t, cfg.Metrics, "duolog_core_find_batch_reads_total"); n != 1 {
		t.Errorf("a hit read %v batches", n)
	}
}

func counted(t testing.TB, r *metrics.Registry, name string) float64 {
	t.Helper()
	w := httptest.NewRecorder()
	r.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	body, _ := io.ReadAll(w.Body)
	for line := range strings.Lines(string(body)) {
		if strings.HasPrefix(line, name+" ") {
			var v float64
			if _, err := fmt.Sscan(strings.TrimPrefix(line, name), &v); err != nil {
				t.Fatal(err)
			}
			return v
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

// keyHistory is a random history of two topics, with a model of the records that can be found.
type keyHistory struct {
	t      *testing.T
	r      *rand.Rand
	fs     *vfs.Fault
	cfg    Config
	s      *Store
	queues []message.Queue
	open   map[message.Queue]message.Offset // start offsets
	stored []storedKeys
	n      int
}

type storedKeys struct {
	queue    message.Queue
	offset   message.Offset
	position message.Position
	keys     []string
	unique   string
	value    string
}

// TestFindMetamorphic compares search results with a model, over random records, trims, queue deletions, restarts and
// corruption, with large, small and minimal memory limits.
func TestFindMetamorphic(t *testing.T) {
	for i, memory := range []int64{0, 20_000, 4000} {
		t.Run(fmt.Sprint("table-bytes-", memory), func(t *testing.T) {
			fs := vfs.NewFault(1)
			h := &keyHistory{
				t: t, r: rand.New(rand.NewPCG(uint64(i), 9)), fs: fs, cfg: testConfig(fs),
				open: map[message.Queue]message.Offset{},
			}
			h.cfg.Options.KeyTableBytes = memory
			h.cfg.Options.KeyCacheBytes = 64 << 10
			h.s = openStore(t, h.cfg)
			for topic := range byte(2) {
				for number := range int32(3) {
					h.queues = append(h.queues, testQueue(topic+1, number))
				}
			}
			for range 120 {
				h.step()
			}
			h.check(60)
		})
	}
}

func (h *keyHistory) step() {
	ctx, t := testContext(h.t), h.t
	q := h.queues[h.r.IntN(len(h.queues))]
	switch h.r.IntN(13) {
	case 12:
		h.s.packAll(t)
	case 0:
		if _, ok := h.open[q]; ok {
			if err := h.s.Queues().Delete(ctx, []message.Queue{q}); err != nil {
				t.Fatal(err)
			}
			delete(h.open, q)
			h.stored = slices.DeleteFunc(h.stored, func(k storedKeys) bool { return k.queue == q })
		}
	case 1:
		if b, err := h.s.Bounds(q); err == nil {
			start, err := h.s.Queues().Trim(ctx, q, b.Start+message.Offset(h.r.Int64N(int64(b.End-b.Start)+1)))
			if err != nil {
				t.Fatal(err)
			}
			h.open[q] = start
			if err := h.s.Space().Retain(ctx); err != nil { // frees segments
				t.Fatal(err)
			}
		}
	case 2:
		if h.r.IntN(2) == 0 {
			h.s.settleKeys(t)
		}
		if err := h.s.Close(); err != nil {
			t.Fatal(err)
		}
		h.damage()
		h.s = openStore(t, h.cfg)
	case 3:
		h.s.settleKeys(t)
		h.damage()
	case 4:
		h.check(5)
	default:
		h.append(q)
	}
}

// damage flips a bit in a key index file, or removes the file.
func (h *keyHistory) damage() {
	names, err := h.fs.List("shard/keys")
	if err != nil || len(names) == 0 || h.r.IntN(3) == 0 {
		return
	}
	name := "shard/keys/" + names[h.r.IntN(len(names))]
	size, err := h.fs.Size(name)
	if err == nil && h.r.IntN(4) == 0 {
		err = h.fs.Remove(name)
	} else if err == nil {
		err = h.fs.FlipBit(name, h.r.Int64N(size), uint(h.r.IntN(8)))
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) { // the store may have replaced it just now
		h.t.Fatal(err)
	}
}

func (h *keyHistory) append(q message.Queue) {
	if _, ok := h.open[q]; !ok {
		openQueues(h.t, h.s, q)
		h.open[q] = 0
	}
	var pending []*Pending
	var all [][]storedKeys
	for range 1 + h.r.IntN(30) {
		var records []message.Record
		var each []storedKeys
		keyless := h.r.IntN(3) == 0
		for range 1 + h.r.IntN(12) {
			h.n++
			k := storedKeys{queue: q, value: fmt.Sprint(h.n, strings.Repeat(".", h.r.IntN(400)))}
			if keyless {
				records, each = append(records, keyed("", "", "", k.value)), append(each, k)
				continue
			}
			key, keys := h.key(), ""
			for range h.r.IntN(3) {
				part := h.key()
				keys += " " + part
				k.keys = append(k.keys, part)
			}
			if h.r.IntN(2) == 0 {
				k.unique = h.key()
				k.keys = append(k.keys, k.unique)
			}
			k.keys = append(k.keys, key)
			records = append(records, keyed(key, strings.TrimSpace(keys), k.unique, k.value))
			each = append(each, k)
		}
		codec := []message.Codec{message.CodecNone, message.CodecNone, message.CodecLZ4}[h.r.IntN(3)]
		a := Append{Queue: q, Batch: batchWithKeys(codec, records...), Keyless: keyless}
		if h.r.IntN(4) == 0 {
			a.Idempotency = &IdempotencyKey{Key: fmt.Sprint("once ", h.n)}
		}
		pending = append(pending, h.s.Append(a))
		all = append(all, each)
	}
	for i, p := range pending {
		at, err := p.Wait(testContext(h.t))
		if err != nil {
			h.t.Fatal(err)
		}
		for j, k := range all[i] {
			k.offset, k.position = at.BaseOffset+message.Offset(j), at.Position+message.Position(j)
			h.stored = append(h.stored, k)
		}
	}
}

// key returns one of a few hundred keys, some of them often.
func (h *keyHistory) key() string { return fmt.Sprint("k", h.r.IntN(1+h.r.IntN(300))) }

// check searches for some keys.
func (h *keyHistory) check(times int) {
	h.t.Helper()
	for range times {
		topic, key, unique, most := byte(1+h.r.IntN(2)), h.key(), h.r.IntN(3) == 0, 1+h.r.IntN(100)
		var matching []storedKeys
		for _, k := range h.stored {
			if k.queue.Topic == (message.TopicID{topic}) && k.offset >= h.open[k.queue] &&
				(!unique && slices.Contains(k.keys, key) || unique && k.unique == key) {
				matching = append(matching, k)
			}
		}
		slices.SortFunc(matching, func(a, b storedKeys) int { return int(b.position - a.position) })
		var want []Match
		for _, k := range matching[:min(len(matching), most)] {
			want = append(want,
				Match{Batch: Found{Queue: k.queue}, Offset: k.offset, Record: message.Record{Value: []byte(k.value)}})
		}
		if got := values(mustFind(h.t, h.s, topic, key, unique, FindOptions{Max: most})); got != values(want) {
			h.t.Fatalf("after %d records: find %q (unique %v) of topic %d:\n%s\nwant\n%s", h.n, key, unique, topic, got,
				values(want))
		}
	}
}

// TestKeysOnFullDisk fails all writes of key index files. All keys must still be found, and the files must be written
// once there is space.
func TestKeysOnFullDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := vfs.NewFault(1)
		s := openStore(t, testConfig(fs))
		q := testQueue(1, 0)
		openQueues(t, s, q)
		fs.Inject(vfs.Rule{Kind: vfs.OpCreate, Name: "*.keys.tmp", Times: -1, Err: vfs.ErrNoSpace})
		for i := range 400 {
			mustAppend(t, s, Append{
				Queue: q, Batch: batchWithKeys(message.CodecNone,
					keyed(fmt.Sprint("k", i), "", "", strings.Repeat("x", 1000))),
			})
		}
		s.settleKeys(t)
		for i := range 400 {
			if found := mustFind(t, s, 1, fmt.Sprint("k", i), false, FindOptions{}); len(found) != 1 ||
				found[0].Offset != message.Offset(i) {
				t.Fatalf("k%d: %s", i, values(found))
			}
		}
		if names, err := fs.List("shard/keys"); err != nil || len(names) > 0 {
			t.Errorf("files %v, %v", names, err)
		}
		fs.ClearRules()
		time.Sleep(time.Hour) // the writes are retried within this time
		if names, err := fs.List("shard/keys"); err != nil || len(names) != len(s.Log().Segments())-1 {
			t.Errorf("files %v, %v", names, err)
		}
	})
}

// TestFindAfterDelivery checks that delayed batches and transactional messages are found only once they are visible,
// also on a replica that must rebuild its key index.
func TestFindAfterDelivery(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs, a, b, clock := vfs.NewMemory(), testQueue(1, 0), testQueue(1, 1), &skipClock{}
		cfg := testConfig(fs)
		cfg.Options.Log.Now = clock.now
		s := openStore(t, cfg)
		openQueues(t, s, a, b)
		want := func(key, want string) {
			t.Helper()
			if got := values(mustFind(t, s, 1, key, false, FindOptions{})); got != want {
				t.Fatalf("%s: found %q, want %q", key, got, want)
			}
		}
		batch := func(key, value string) message.Batch {
			return batchWithKeys(message.CodecNone, keyed("before", "", "", "-"), keyed(key, "", "id-"+key, value))
		}
		park := func(delay time.Duration, b message.Batch) Appended {
			return mustAppend(t, s, Append{Queue: a, Batch: b, Due: s.Now() + delay.Milliseconds()})
		}
		park(10*time.Second, batch("late", "ten"))
		park(time.Hour, batch("late", "hour"))
		park(0, batch("late", "now"))
		recalled := park(time.Hour, batch("never", "recalled"))
		want("late", "0:1=now")
		var prepared []message.Position
		for i, value := range []string{"committed", "rolled back", "undecided"} {
			at, err := s.HalfMessages().Prepare(Preparation{Append: Append{Queue: a, Batch: batch("half", value)},
				Group: fmt.Sprint("g", i)}).Wait(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			prepared = append(prepared, at.Position)
		}
		want("half", "")
		for i := range 200 { // close the segment that holds the bodies
			mustAppend(t, s, Append{
				Queue: b, Batch: batchWithKeys(message.CodecNone,
					keyed(fmt.Sprint("fill-", i), "", "", strings.Repeat("x", 1000))),
			})
		}
		if err := s.HalfMessages().Decide(t.Context(), prepared[0], OutcomeCommit, a); err != nil {
			t.Fatal(err)
		}
		if err := s.HalfMessages().Decide(t.Context(), prepared[1], OutcomeRollback, message.Queue{}); err != nil {
			t.Fatal(err)
		}
		waiting, err := s.Timers().List(t.Context(), DelayedOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range waiting {
			if d.Position == recalled.Position {
				if _, err := s.Timers().Recall(t.Context(), d); err != nil {
					t.Fatal(err)
				}
			}
		}
		want("half", "0:3=committed")
		clock.skipTo(s.Now()+10_010, time.Sleep)
		want("late", "0:5=ten 0:1=now")
		clock.skipTo(s.Now()+time.Hour.Milliseconds(), time.Sleep)
		for range 2 {
			want("late", "0:7=hour 0:5=ten 0:1=now")
			want("id-late", "0:7=hour 0:5=ten 0:1=now")
			want("half", "0:3=committed")
			want("never", "")
			want("fill-7", "1:7="+strings.Repeat("x", 1000))
			closeStore(t, s)
			names, err := fs.List("shard/keys")
			if err != nil || len(names) == 0 {
				t.Fatalf("files of keys: %v %v", names, err)
			}
			for _, name := range names {
				if err := fs.Remove("shard/keys/" + name); err != nil {
					t.Fatal(err)
				}
			}
			s = openStore(t, cfg)
		}
	})
}

// Batches marked Keyless are not decoded, while the batches between them are.
func TestKeylessBatchesAreSkipped(t *testing.T) {
	s := openStore(t, testConfig(vfs.NewMemory()))
	q := testQueue(1, 0)
	openQueues(t, s, q)
	for i := range 9 {
		mustAppend(t, s, Append{
			Queue: q, Batch: batchWithKeys(message.CodecNone, keyed("k", "", "", fmt.Sprint(i))), Keyless: i%4 != 3,
		})
		if i%2 == 0 {
			s.settleKeys(t)
		}
	}
	if got := values(mustFind(t, s, 1, "k", false, FindOptions{})); got != "0:7=7 0:3=3" {
		t.Errorf("found %s", got)
	}
}
