package cleaner

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// script builds a queue from lines. Each line is a batch of space-separated records "key=value". "key-" is a tombstone,
// "=value" has no key, and a leading "^" marks a RocketMQ batch.
func script(lines ...string) (queue []*compacted.Batch) {
	offset := int64(0)
	for i, line := range lines {
		rocket := strings.HasPrefix(line, "^")
		var records []message.Record
		var attributes []message.Attributes
		for _, field := range strings.Fields(strings.TrimPrefix(line, "^")) {
			r := message.Record{Timestamp: int64(1000 * (i + 1))}
			if key, ok := strings.CutSuffix(field, "-"); ok {
				r.Key = []byte(key)
				if rocket {
					r.Value = []byte{}
				}
			} else if key, value, _ := strings.Cut(field, "="); true {
				r.Value = []byte(value)
				if key != "" {
					r.Key = []byte(key)
				}
			}
			records = append(records, r)
			attributes = append(attributes,
				message.Attributes{Form: message.FormPlain, Flag: int32(len(attributes) + 1)})
		}
		queue = append(queue, batchOf(offset, int64(i+1), records, attributes, rocket, message.Codec(i%5)))
		offset += int64(len(records))
	}
	return queue
}

func batchOf(
	offset, index int64, records []message.Record, attributes []message.Attributes, rocket bool, codec message.Codec,
) *compacted.Batch {
	a := state.Append{Batch: message.Build(records, message.BuildOptions{Codec: codec})}
	if rocket {
		a.Attributes = message.EncodeAttributes(attributes)
	}
	return &compacted.Batch{
		Base: offset, Count: len(records), Records: len(records), Position: message.NewPosition(uint64(index), 0),
		Time: a.Batch.MaxTimestamp(), MaxTime: a.Batch.MaxTimestamp(),
		Append: append(a.Head(), a.Batch...),
	}
}

// show is the inverse of script. It formats each remaining record with its offset, and the expiry time of tombstones.
func show(t *testing.T, queue []*compacted.Batch) string {
	var lines []string
	for _, b := range queue {
		a, err := state.ReadAppend(b.Append)
		if err != nil {
			t.Fatal(err)
		}
		records, err := a.Batch.Records(message.Limits{})
		if err != nil {
			t.Fatal(err)
		}
		var attributes []message.Attributes
		if a.Attributes != nil {
			if attributes, err = message.DecodeAttributes(a.Attributes); err != nil {
				t.Fatal(err)
			}
		}
		var line []string
		for _, r := range records {
			if f := r.Attributes(attributes); attributes != nil && (f == nil || f.Flag != r.OffsetDelta+1) {
				t.Errorf("beside offset %d is %+v", b.Base+int64(r.OffsetDelta), f)
			}
			end := "=" + string(r.Value)
			if len(r.Value) == 0 {
				end = "-"
			}
			line = append(line, fmt.Sprintf("%d:%s%s", b.Base+int64(r.OffsetDelta), r.Key, end))
		}
		if b.Horizon != 0 {
			line = append(line, fmt.Sprintf("until %d", b.Horizon))
		}
		lines = append(lines, strings.Join(line, " "))
	}
	return strings.Join(lines, "; ")
}

// sourceOf returns a Source for a queue. It calls want for an increasing number of batches ahead of visiting them.
func sourceOf(queue []*compacted.Batch) Source {
	return func(want func(Stub) bool, visit func(*compacted.Batch) error) error {
		rest := queue
		for together := 1; len(rest) > 0; together++ {
			var wanted []*compacted.Batch
			n := min(together, len(rest))
			for _, b := range rest[:n] {
				if want == nil || want(stubOf(b)) {
					wanted = append(wanted, b)
				}
			}
			for _, b := range wanted {
				if err := visit(b); err != nil {
					return err
				}
			}
			rest = rest[n:]
		}
		return nil
	}
}

func options() Options {
	return Options{Now: 10_000, DeleteRetention: 500, Memory: 1 << 20, FS: vfs.NewMemory(), Temporary: "keys.tmp"}
}

// clean compacts a queue.
func clean(t *testing.T, queue []*compacted.Batch, o Options) (left []*compacted.Batch, r *Round) {
	t.Helper()
	r, err := Scan(t.Context(), sourceOf(queue), o)
	if err != nil {
		t.Fatal(err)
	}
	err = r.Copy(sourceOf(queue), func(b *compacted.Batch) error {
		kept := *b
		kept.Append = slices.Clone(b.Append)
		left = append(left, &kept)
		return nil
	})
	if err := errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	if names, err := o.FS.List("."); err != nil || len(names) > 0 {
		t.Errorf("files are left: %q, %v", names, err)
	}
	return left, r
}

func TestClean(t *testing.T) {
	for _, c := range []struct {
		name  string
		queue []string
		want  string
	}{
		{"nothing", nil, ""},
		{"one of each key", []string{"a=1 b=1", "c=1"}, "0:a=1 1:b=1; 2:c=1"},
		{"the newest stays where it was", []string{"a=1 b=1 a=2", "b=2", "c=1 a=3 c=2"}, "3:b=2; 5:a=3 6:c=2"},
		{"a batch goes as a whole", []string{"a=1", "a=2", "a=3"}, "2:a=3"},
		{"records without a key are removed", []string{"=1 a=1", "=2", "^=3 =4 b=5"}, "1:a=1; 5:b=5"},
		{
			"a tombstone removes older records and is retained for a while", []string{"a=1 b=1", "a-"},
			"1:b=1; 2:a- until 10500",
		},
		{"a value takes the tombstone before it", []string{"a=1", "a-", "a=2"}, "2:a=2"},
		{"an empty body is a tombstone", []string{"a=1 b=1", "^a- c=1"}, "1:b=1; 2:a- 3:c=1 until 10500"},
		{"either protocol's key", []string{"^a=1 b=1", "a=2", "^b=2 c=3"}, "2:a=2; 3:b=2 4:c=3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			left, _ := clean(t, script(c.queue...), options())
			if got := show(t, left); got != c.want {
				t.Errorf("%s\nwant %s", got, c.want)
			}
		})
	}
}

// A tombstone is retained until its horizon, which later rounds do not change.
func TestTombstones(t *testing.T) {
	o := options()
	left, _ := clean(t, script("a=1 b=1", "a- c-", "c=2"), o)
	for _, c := range []struct {
		now  int64
		want string
	}{
		{10_000, "1:b=1; 2:a- until 10500; 4:c=2"},
		{10_499, "1:b=1; 2:a- until 10500; 4:c=2"},
		{10_500, "1:b=1; 4:c=2"},
	} {
		o.Now = c.now
		left, _ = clean(t, left, o)
		if show(t, left) != c.want {
			t.Errorf("at %d: %s\nwant %s", c.now, show(t, left), c.want)
		}
	}
	o.DeleteRetention = 1<<63 - 1
	left, _ = clean(t, script("a-"), o)
	if show(t, left) != "0:a- until 9223372036854775807" {
		t.Errorf("for ever: %s", show(t, left))
	}
	o.Now, o.DeleteRetention = 0, 0
	left, _ = clean(t, script("a-"), o)
	if show(t, left) != "0:a- until 1" {
		t.Errorf("at once: %s", show(t, left))
	}
}

// MaxTime is recomputed from the remaining records, unless it was not a record timestamp.
func TestTimes(t *testing.T) {
	newer := message.Record{Timestamp: 9000, Key: []byte("a"), Value: []byte("1")}
	older := message.Record{Timestamp: 5000, Key: []byte("b"), Value: []byte("1")}
	for _, c := range []struct {
		name   string
		change func(*compacted.Batch)
		want   int64
	}{
		{"the producer's", func(*compacted.Batch) {}, 5000},
		{"of a delivery", func(b *compacted.Batch) { b.Due, b.MaxTime = 7000, 7000 }, 7000},
		{"of a decision", func(b *compacted.Batch) { b.Prepared, b.MaxTime = 1, 7000 }, 7000},
	} {
		b := batchOf(0, 1, []message.Record{newer, older}, nil, false, 0)
		c.change(b)
		left, _ := clean(t, []*compacted.Batch{b, script("=", "=", "a=2")[2]}, options())
		if len(left) != 2 || left[0].MaxTime != c.want || left[0].Count != 2 || left[0].Time != 9000 {
			t.Errorf("%s: %+v", c.name, left[0])
		}
	}
}

// Records before the queue's start are dropped, even inside a retained batch.
func TestFrom(t *testing.T) {
	o := options()
	o.From = 1
	if left, _ := clean(t, script("a=1 b=1 c=1", "b=2"), o); show(t, left) != "2:c=1; 3:b=2" {
		t.Error(show(t, left))
	}
}

// An undecodable batch is retained and supersedes no record.
func TestUnreadable(t *testing.T) {
	queue := script("a=1", "a=2 b=2", "c=1")
	a, err := state.ReadAppend(queue[1].Append)
	if err != nil {
		t.Fatal(err)
	}
	cut := slices.Clone(a.Batch[:len(a.Batch)-1])
	queue[1].Append = append(a.Head(), cut...)
	left, _ := clean(t, queue, options())
	if len(left) != 3 || !slices.Equal(left[1].Append, queue[1].Append) {
		t.Errorf("%d batches are left", len(left))
	}
}

// An aborted batch supersedes no record and is dropped.
func TestAborted(t *testing.T) {
	queue := script("a=1", "a=2 b=1", "c=1")
	queue[1].Append = nil
	if left, _ := clean(t, queue, options()); show(t, left) != "0:a=1; 3:c=1" {
		t.Error(show(t, left))
	}
}

// A transaction marker is retained as long as a record of the transaction is.
func TestTransactions(t *testing.T) {
	producer := func(b *compacted.Batch, id int64, control bool) {
		a, err := state.ReadAppend(b.Append)
		if err != nil {
			t.Fatal(err)
		}
		records, err := a.Batch.Records(message.Limits{})
		if err != nil {
			t.Fatal(err)
		}
		batch := message.Build(records,
			message.BuildOptions{Transactional: true, Control: control, Producer: &message.Producer{ID: id}})
		b.Append = append((&state.Append{}).Head(), batch...)
	}
	for _, c := range []struct {
		reason string
		queue  []*compacted.Batch
		want   string
	}{
		{"a record stays", script("a=1 b=1", "end=1", "a=2"), "1:b=1; 2:end=1; 3:a=2"},
		{"none stays", script("a=1", "end=1", "a=2"), "2:a=2"},
		{"control batches have no keys", script("a=1", "a=1", "end=2"), "0:a=1; 1:a=1; 2:end=2"},
	} {
		producer(c.queue[0], 7, false)
		producer(c.queue[1], 7, true)
		if left, _ := clean(t, c.queue, options()); show(t, left) != c.want {
			t.Errorf("%s: %s, want %s", c.reason, show(t, left), c.want)
		}
	}
}

// history is a queue and the key at each of its offsets.
type history struct {
	queue   []*compacted.Batch
	records []versionOf
}

type versionOf struct {
	key       string
	tombstone bool
}

func randomHistory(rng *rand.Rand, records, keys int) (h history) {
	for len(h.records) < records {
		base := int64(len(h.records))
		var batch []message.Record
		for range 1 + rng.IntN(1+rng.IntN(20)) {
			r := message.Record{Timestamp: 1000 + int64(rng.IntN(5000)), Value: []byte("v")}
			v := versionOf{key: fmt.Sprint("key ", rng.IntN(keys)), tombstone: rng.IntN(5) == 0}
			if v.tombstone {
				r.Value = nil
			}
			if rng.IntN(20) > 0 {
				r.Key = []byte(v.key)
			} else {
				v.key = ""
			}
			h.records, batch = append(h.records, v), append(batch, r)
		}
		h.queue = append(h.queue,
			batchOf(base, int64(len(h.queue)+1), batch, nil, false, message.Codec(rng.IntN(5)*rng.IntN(2))))
	}
	return h
}

// newest computes the expected offsets with a plain map.
func (h *history) newest() (offsets []int64) {
	last := map[string]int{}
	for i, v := range h.records {
		last[v.key] = i
	}
	delete(last, "")
	for _, i := range last {
		offsets = append(offsets, int64(i))
	}
	slices.Sort(offsets)
	return offsets
}

func offsetsOf(t *testing.T, queue []*compacted.Batch) (offsets []int64) {
	for _, b := range queue {
		a, err := state.ReadAppend(b.Append)
		if err != nil {
			t.Fatal(err)
		}
		records, err := a.Batch.Records(message.Limits{})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range records {
			offsets = append(offsets, b.Base+int64(r.OffsetDelta))
		}
	}
	return offsets
}

// For histories of any size and any memory limit, the result matches a map, and a second round changes nothing.
func TestAgainstMap(t *testing.T) {
	spilled := 0
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 1))
		h := randomHistory(rng, rng.IntN(1+[]int{50, 5000, 20_000}[seed%3]),
			1+rng.IntN([]int{10, 3000, 20_000}[seed%3]))
		o := options()
		o.Memory = int64(1024 << rng.IntN(10)) // the minimum is the smallest table and a partial bitmap
		fs := vfs.NewFault(seed)
		o.FS = fs
		left, r := clean(t, h.queue, o)
		if fs.Count(vfs.OpWrite) > 0 {
			spilled++
		}
		want := h.newest()
		if got := offsetsOf(t, left); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %d of %d records are left, want %d", seed, len(got), len(h.records), len(want))
		}
		if r.Read.Records != int64(len(h.records)) || r.Kept.Records != int64(len(want)) ||
			r.Kept.Batches != int64(len(left)) {
			t.Errorf("seed %d: read %+v, kept %+v", seed, r.Read, r.Kept)
		}
		if again, _ := clean(t, left, o); show(t, again) != show(t, left) {
			t.Errorf("seed %d: a second round changed something", seed)
		}
	}
	if spilled < 10 {
		t.Errorf("only %d histories were larger than memory", spilled)
	}
}

// Any failure or cancellation returns an error and leaves no file; it never produces a wrong result.
func TestFailures(t *testing.T) {
	h := randomHistory(rand.New(rand.NewPCG(1, 1)), 10_000, 8000)
	want := h.newest()
	rules := map[string]vfs.Rule{
		"create": {Kind: vfs.OpCreate}, "write": {Kind: vfs.OpWrite, Nth: 2}, "read": {Kind: vfs.OpRead, Nth: 10},
	}
	for name, rule := range rules {
		t.Run(name, func(t *testing.T) {
			o, fs := options(), vfs.NewFault(1)
			o.FS, o.Memory = fs, 0
			fs.Inject(rule)
			if err := attempt(t.Context(), h.queue, o, nil); !errors.Is(err, vfs.ErrInjected) {
				t.Error(err)
			}
			if names, err := fs.List("."); err != nil || len(names) > 0 {
				t.Errorf("%q, %v", names, err)
			}
		})
	}
	t.Run("bits flip", func(t *testing.T) {
		o, fs := options(), vfs.NewFault(1)
		o.FS, o.Memory = fs, 0
		r, err := Scan(t.Context(), sourceOf(h.queue), o)
		if err != nil {
			t.Fatal(err)
		}
		if err := fs.FlipBit(o.Temporary, pageBytes+100, 3); err != nil {
			t.Fatal(err)
		}
		err = r.Copy(sourceOf(h.queue), func(*compacted.Batch) error { return nil })
		if !errors.Is(err, errSpilled) {
			t.Error(err)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Run("cancelled", func(t *testing.T) {
		for paid := range 40 {
			o := options()
			o.Memory = 0
			ctx, cancel := context.WithCancel(t.Context())
			left := paid
			o.Pay = func(ctx context.Context, _ int) error {
				left--
				if left < 0 {
					cancel()
				}
				return ctx.Err()
			}
			var got []*compacted.Batch
			err := attempt(ctx, h.queue, o, &got)
			if left < 0 && !errors.Is(err, context.Canceled) ||
				left >= 0 && (err != nil || !slices.Equal(offsetsOf(t, got), want)) {
				t.Errorf("after %d: %v", paid, err)
			}
			cancel()
			if names, err := o.FS.List("."); err != nil || len(names) > 0 {
				t.Errorf("%q, %v", names, err)
			}
		}
	})
}

func attempt(ctx context.Context, queue []*compacted.Batch, o Options, left *[]*compacted.Batch) error {
	r, err := Scan(ctx, sourceOf(queue), o)
	if err != nil {
		return err
	}
	err = r.Copy(sourceOf(queue), func(b *compacted.Batch) error {
		if left != nil {
			kept := *b
			*left = append(*left, &kept)
		}
		return nil
	})
	return errors.Join(err, r.Close())
}

// A queue that changes between the passes is detected.
func TestChanged(t *testing.T) {
	h := randomHistory(rand.New(rand.NewPCG(2, 1)), 60_000, 5000)
	before := h.queue
	for name, after := range map[string][]*compacted.Batch{
		"a batch less at the end":   before[:len(before)-1],
		"a batch more at the end":   append(slices.Clone(before), script("x=1")[0]),
		"a batch less in the front": before[1:],
		"nothing":                   nil,
	} {
		r, err := Scan(t.Context(), sourceOf(before), options())
		if err != nil {
			t.Fatal(err)
		}
		added := 0
		if err := r.Copy(sourceOf(after), func(*compacted.Batch) error {
			added++
			return nil
		}); !errors.Is(err, ErrChanged) {
			t.Errorf("%s: %v", name, err)
		}
		if name == "a batch less in the front" && added > markedBatches {
			t.Errorf("%d batches were added before it was noticed", added)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
}
