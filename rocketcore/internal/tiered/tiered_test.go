package tiered

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	testObject   = "data/object"
	rangeBatches = 12
)

func testPosition(queue int32, offset message.Offset) message.Position {
	return message.NewPosition(uint64(1000*int64(queue+1)+int64(offset)), 0)
}

// upload stores an object with one range for each of two queues. Each has batches of one record, in several blocks.
func upload(t *testing.T) (*objectstore.Fault, []Placed) {
	w := NewWriter(testObject, nil, 600)
	for queue := range int32(2) {
		w.Begin(message.Queue{Topic: message.TopicID{1}, Number: queue}, 0, 3)
		for offset := range message.Offset(rangeBatches) {
			record := message.Record{
				Key: fmt.Append(nil, "k", offset), Value: make([]byte, 50), Timestamp: 500 + int64(offset),
			}
			w.Add(&Batch{
				Base: offset, Count: 1, Position: testPosition(queue, offset), Time: 100 + int64(offset), Size: 150,
				Tag: queue, HasTag: true, Batch: message.Build([]message.Record{record}, message.BuildOptions{}),
			}, false)
		}
		w.End(rangeBatches, 0, 150*rangeBatches)
	}
	data, ranges := w.Finish()
	store := &objectstore.Fault{}
	must.OK(t, store.Put(t.Context(), testObject, data))
	return store, ranges
}

func openCache(t *testing.T, store objectstore.Store) *Cache {
	c := NewCache(store, 1<<20, nil)
	t.Cleanup(c.Close)
	return c
}

func TestWrittenRangesAreRead(t *testing.T) {
	store, ranges := upload(t)
	c := openCache(t, store)
	for _, placed := range ranges {
		r, queue := &placed.Range, placed.Queue.Number
		if r.Term != 3 || r.FirstTime != 100 || r.LastTime != 111 || r.MaxTime != 511 || r.Span != rangeBatches {
			t.Errorf("range %+v", r)
		}
		blocks, err := c.Table(t.Context(), r, nil)
		if err != nil || len(blocks) < 3 {
			t.Fatalf("%d blocks, %v", len(blocks), err)
		}
		next := message.Offset(0)
		for i := range blocks {
			if blocks[i].Wanted(func(tag int64, _ bool) bool { return tag != int64(queue) }) {
				t.Errorf("block %d of queue %d claims another tag", i, queue)
			}
			batches, err := c.Block(t.Context(), r, &blocks[i], nil)
			must.OK(t, err)
			for _, b := range batches {
				if b.Base != next || b.Position != testPosition(queue, next) || b.MaxTime() != 500+int64(next) {
					t.Errorf("batch %d of queue %d: %+v", next, queue, b)
				}
				byKey, keyErr := c.MatchKey(t.Context(), r, fmt.Sprint("k", next))
				byPosition, positionErr := c.MatchPosition(t.Context(), r, b.Position)
				if err := errors.Join(keyErr, positionErr); err != nil || !byKey.In(i) || !byPosition.In(int(r.Slot)) {
					t.Errorf("a filter misses batch %d of queue %d: %v", next, queue, err)
				}
				next++
			}
		}
		if next != rangeBatches {
			t.Errorf("queue %d has %d batches", queue, next)
		}
	}
}

func TestReaderVisitsOverlappingBatches(t *testing.T) {
	store, ranges := upload(t)
	for _, tc := range []struct {
		from, to message.Offset
		want     []message.Offset
	}{
		{0, 2, []message.Offset{0, 1}},
		{3, 8, []message.Offset{3, 4, 5, 6, 7}},
		{11, 99, []message.Offset{11}},
		{12, 99, nil},
	} {
		var got []message.Offset
		err := NewReader(store).Batches(t.Context(), &ranges[1].Range, tc.from, tc.to,
			func(b *Batch) { got = append(got, b.Base) })
		if err != nil || !slices.Equal(got, tc.want) {
			t.Errorf("offsets %d to %d: %v, %v", tc.from, tc.to, got, err)
		}
	}
}

func TestVerifyLocatesDamage(t *testing.T) {
	intact, ranges := upload(t)
	r := &ranges[0].Range
	blocks, err := openCache(t, intact).Table(t.Context(), r, nil)
	must.OK(t, err)
	table := r.At + int64(r.DataBytes)
	for name, tc := range map[string]struct {
		corrupt int64 // offset of a byte
		from    message.Offset
		want    *Damage
	}{
		"a block":                 {blocks[1].At, 0, &Damage{From: blocks[0].End, To: blocks[1].End}},
		"a block below the start": {blocks[0].At, blocks[0].End, nil},
		"the table":               {table, 0, &Damage{From: 0, To: rangeBatches}},
		"the key filter":          {table + int64(r.TableBytes), 0, &Damage{}},
		"another range":           {ranges[1].At, 0, nil},
	} {
		store, _ := upload(t)
		store.Rot(testObject, tc.corrupt)
		got, err := NewReader(store).Verify(t.Context(), r, tc.from)
		must.OK(t, err)
		if got == nil || tc.want == nil {
			if got != tc.want {
				t.Errorf("%s: %+v, want %+v", name, got, tc.want)
			}
		} else if got.From != tc.want.From || got.To != tc.want.To || !errors.Is(got.Cause, ErrCorrupt) {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
	intact.Lose(testObject)
	got, err := NewReader(intact).Verify(t.Context(), r, 0)
	if err != nil || got == nil || got.To != rangeBatches || !errors.Is(got.Cause, objectstore.ErrNotFound) {
		t.Errorf("a missing object: %+v, %v", got, err)
	}
}

func TestCacheSharesDownload(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, ranges := upload(t)
		store.Inject(func(string, string) objectstore.Behavior { return objectstore.Behavior{Delay: time.Second} })
		c, r := openCache(t, store), &ranges[0].Range
		readers := []notify.Signal{notify.NewSignal(), notify.NewSignal()}
		for _, loaded := range readers {
			if _, err := c.Table(t.Context(), r, loaded); !errors.Is(err, ErrLoading) {
				t.Fatalf("before the download: %v", err)
			}
		}
		for _, loaded := range readers {
			<-loaded
			if blocks, err := c.Table(t.Context(), r, loaded); err != nil || len(blocks) == 0 {
				t.Errorf("after the download: %d blocks, %v", len(blocks), err)
			}
		}
		if n := store.Requests("get"); n != 1 {
			t.Errorf("%d downloads", n)
		}
	})
}

func TestDropBelow(t *testing.T) {
	for offset, want := range map[message.Offset]int{9: 3, 10: 3, 11: 2, 12: 1, 13: 3} {
		b := Batch{Base: 10, Count: 3, Batch: message.Build(make([]message.Record, 3), message.BuildOptions{})}
		b.DropBelow(offset)
		if b.Batch.Count() != want || b.End() != 13 {
			t.Errorf("below offset %d: %d records up to offset %d, want %d", offset, b.Batch.Count(), b.End(), want)
		}
	}
}
