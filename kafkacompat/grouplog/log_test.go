package grouplog

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// shard is a store that can be reopened, with its group log.
type shard struct {
	t      *testing.T
	cfg    rocketcore.Config
	store  *rocketcore.Store
	log    *Log
	topics map[message.TopicID]string
}

func openShard(t *testing.T) *shard {
	s := &shard{t: t, topics: map[message.TopicID]string{{1}: "orders", {2}: "invoices"}}
	s.cfg = rocketcore.Config{FS: vfs.NewMemory(), Dir: "shard", UID: [16]byte{7}, Replica: 1}
	s.cfg.Bootstrap = append(s.cfg.Bootstrap, 1)
	s.cfg.Options.Log.SegmentBytes = 16 << 20
	s.cfg.Options.Log.CommandBytes = 4 << 20
	s.open()
	t.Cleanup(func() { s.must(s.store.Close()) })
	return s
}

func (s *shard) open() {
	var err error
	s.store, err = rocketcore.Open(s.cfg)
	s.must(err)
	s.must(s.store.Barrier(s.t.Context()))
	s.log = New(s.store.Records(), s.store.Offsets(), func(id message.TopicID) (string, bool) {
		name, ok := s.topics[id]
		return name, ok
	})
}

func (s *shard) restart() {
	s.must(s.store.Close())
	s.open()
}

func (s *shard) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *shard) commit(group string, offsets ...rocketcore.CommittedOffset) {
	s.t.Helper()
	s.must(s.store.Offsets().Commit(s.t.Context(), group, offsets))
}

func at(topic byte, number int32, offset int) rocketcore.CommittedOffset {
	return rocketcore.CommittedOffset{
		Queue: message.Queue{Topic: message.TopicID{topic}, Number: number}, Offset: message.Offset(offset),
		LeaderEpoch: -1, Rewind: true,
	}
}

// reader is a monitoring consumer that tracks its position and the values it has seen.
type reader struct {
	next int64
	seen map[string]string
}

// read reads to the end and returns the new records as "group/topic/partition=offset", with -1 for a tombstone.
func (r *reader) read(t *testing.T, l *Log) (news []string) {
	t.Helper()
	end, seen := l.End()
	for {
		records := l.Read(r.next, 4<<10)
		if len(records) == 0 {
			break
		}
		for _, record := range records {
			if record.Offset < r.next {
				t.Fatalf("offset %d comes behind %d", record.Offset, r.next-1)
			}
			r.next = record.Offset + 1
			key, value := decode(t, record)
			news = append(news, key+"="+value)
			if value == "-1" {
				delete(r.seen, key)
			} else {
				r.seen[key] = value
			}
		}
	}
	if seen < end || r.next < end || len(news) > 0 && r.next != end {
		t.Fatalf("the end is %d, and the last record is %d", end, r.next-1)
	}
	return news
}

func decode(t *testing.T, r Record) (key, value string) {
	t.Helper()
	k, v := kmsg.NewOffsetCommitKey(), kmsg.NewOffsetCommitValue()
	if err := k.ReadFrom(r.Key); err != nil || k.Version != 1 {
		t.Fatalf("key % x: %v", r.Key, err)
	}
	key = fmt.Sprintf("%s/%s/%d", k.Group, k.Topic, k.Partition)
	if r.Value == nil {
		return key, "-1"
	}
	if err := v.ReadFrom(r.Value); err != nil || v.Version != 3 || v.CommitTimestamp != r.Time {
		t.Fatalf("value % x: %+v, %v", r.Value, v, err)
	}
	return key, fmt.Sprint(v.Offset)
}

// TestEachChangeAppearsOnce: a tailing reader gets every commit and deletion in order. So does a later reader, while
// the changes are in the shard's history.
func TestEachChangeAppearsOnce(t *testing.T) {
	s := openShard(t)
	follower, want := reader{seen: map[string]string{}}, []string{}
	for n := range 50 {
		s.commit("billing", at(1, 0, n), at(2, int32(n%3), n))
		step := []string{fmt.Sprintf("billing/orders/0=%d", n), fmt.Sprintf("billing/invoices/%d=%d", n%3, n)}
		if got := follower.read(t, s.log); !slices.Equal(got, step) {
			t.Fatalf("step %d: %v", n, got)
		}
		want = append(want, step...)
	}
	s.must(s.store.Offsets().Delete(t.Context(), "billing", nil))
	gone := []string{"billing/orders/0=-1", "billing/invoices/0=-1", "billing/invoices/1=-1", "billing/invoices/2=-1"}
	if got := follower.read(t, s.log); !slices.Equal(got, gone) || len(follower.seen) > 0 {
		t.Errorf("deletions: %v", got)
	}
	late := reader{seen: map[string]string{}}
	if got := late.read(t, s.log); !slices.Equal(got, append(want, gone...)) || late.next != follower.next {
		t.Errorf("later: %v, next %d and %d", got, late.next, follower.next)
	}
}

// TestOffsetsOutliveARestart: a reader resumes at its position, and a new reader gets the latest value of each key.
func TestOffsetsOutliveARestart(t *testing.T) {
	s := openShard(t)
	follower := reader{seen: map[string]string{}}
	for n := range 20 {
		s.commit("billing", at(1, int32(n%4), n))
		s.commit("gone", at(1, 0, n))
	}
	follower.read(t, s.log)
	// The last change is a deletion, which may leave no trace.
	s.must(s.store.Offsets().Delete(t.Context(), "gone", nil))
	follower.read(t, s.log)
	for range 2 {
		s.restart()
		first := reader{seen: map[string]string{}}
		first.read(t, s.log)
		if !maps.Equal(first.seen, follower.seen) || len(first.seen) != 4 {
			t.Errorf("from the beginning: %v, want %v", first.seen, follower.seen)
		}
		if got := s.log.Read(follower.next, 1<<20); len(got) > 0 {
			t.Errorf("a caught-up reader received %d records again", len(got))
		}
		s.commit("billing", at(1, 0, 100))
		if got := follower.read(t, s.log); !slices.Equal(got, []string{"billing/orders/0=100"}) {
			t.Errorf("the next commit: %v", got)
		}
	}
}

// TestReadersConvergeAfterHistoryOverflow: readers poll occasionally while there are more changes than the shard's
// history holds. At the end, each has the latest value of every key; only deletions may be missed.
func TestReadersConvergeAfterHistoryOverflow(t *testing.T) {
	s, rng := openShard(t), rand.New(rand.NewPCG(1, 2))
	newest, deleted := map[string]string{}, map[string]bool{}
	readers := make([]reader, 4)
	for i := range readers {
		readers[i].seen = map[string]string{}
	}
	for step := range 60 {
		group := fmt.Sprint("g", rng.IntN(8))
		if rng.IntN(10) == 0 {
			s.must(s.store.Offsets().Delete(t.Context(), group, nil))
			maps.DeleteFunc(newest, func(key, _ string) bool {
				gone := key[:2] == group
				deleted[key] = deleted[key] || gone
				return gone
			})
		}
		var offsets []rocketcore.CommittedOffset
		for range 700 {
			number := rng.Int32N(1000)
			offsets = append(offsets, at(1, number, step))
			newest[fmt.Sprintf("%s/orders/%d", group, number)] = fmt.Sprint(step)
		}
		s.commit(group, offsets...)
		if r := &readers[rng.IntN(len(readers))]; rng.IntN(4) == 0 {
			r.read(t, s.log)
		}
		if step%25 == 24 {
			s.restart()
		}
	}
	readers = append(readers, reader{seen: map[string]string{}})
	for i := range readers {
		readers[i].read(t, s.log)
		for key, value := range newest {
			if got := readers[i].seen[key]; got != value {
				t.Fatalf("reader %d: %s is %q, want %s", i, key, got, value)
			}
		}
		for key := range readers[i].seen {
			if _, there := newest[key]; !there && (!deleted[key] || i == len(readers)-1) {
				t.Fatalf("reader %d: %s was deleted", i, key)
			}
		}
	}
}

// TestEachCommitKeepsItsOffset: readers pause in the middle of a multi-offset commit, while the shard trims its history
// and is reopened. A commit has the same offset on every read, and a reader at the end has the latest value of each
// key.
func TestEachCommitKeepsItsOffset(t *testing.T) {
	s, rng := openShard(t), rand.New(rand.NewPCG(3, 4))
	s.cfg.Options.Log.CheckpointBytes = 64 << 10
	s.restart()
	offsets, newest := map[string]int64{}, map[string]string{}
	readers := make([]reader, 6)
	for i := range readers {
		readers[i].seen = map[string]string{}
	}
	read := func(r *reader) (more bool) {
		for _, record := range s.log.Read(r.next, 100+rng.IntN(2000)) {
			key, value := decode(t, record)
			if before, known := offsets[key+"="+value]; known && before != record.Offset {
				t.Fatalf("%s=%s was at %d, and is at %d", key, value, before, record.Offset)
			}
			offsets[key+"="+value] = record.Offset
			r.seen[key], r.next, more = value, record.Offset+1, true
		}
		return more
	}
	for step := range 400 {
		group := fmt.Sprint("g", rng.IntN(4))
		var commits []rocketcore.CommittedOffset
		for _, number := range rng.Perm(100)[:1+rng.IntN(100)] {
			commits = append(commits, at(1, int32(number), step))
			newest[fmt.Sprintf("%s/orders/%d", group, number)] = fmt.Sprint(step)
		}
		s.commit(group, commits...)
		for range 3 {
			read(&readers[rng.IntN(len(readers))])
		}
		if rng.IntN(20) == 0 {
			s.restart()
		}
	}
	if _, since := s.store.Records().Changes(0, 0); since < s.store.Now()-int64(time.Hour/time.Millisecond) {
		t.Fatal("the shard has forgotten nothing")
	}
	for i := range readers {
		for read(&readers[i]) {
		}
		if !maps.Equal(readers[i].seen, newest) {
			t.Errorf("reader %d knows other offsets than the groups", i)
		}
	}
}

// TestDeletedTopics: an offset of a deleted topic yields no record, and its tombstone has the name that readers already
// know.
func TestDeletedTopics(t *testing.T) {
	s := openShard(t)
	follower := reader{seen: map[string]string{}}
	s.commit("billing", at(1, 0, 5), at(2, 0, 6))
	follower.read(t, s.log)
	delete(s.topics, message.TopicID{2})
	if first := (&reader{seen: map[string]string{}}); len(first.read(t, s.log)) != 1 {
		t.Errorf("a new reader sees %v", first.seen)
	}
	s.must(s.store.Offsets().Delete(t.Context(), "billing", []message.Queue{{Topic: message.TopicID{2}}}))
	if got := follower.read(t, s.log); !slices.Equal(got, []string{"billing/invoices/0=-1"}) {
		t.Errorf("the deletion: %v", got)
	}
}

// TestSince finds records by time.
func TestSince(t *testing.T) {
	s := openShard(t)
	if _, ok := s.log.Since(0); ok {
		t.Error("an empty log has a record")
	}
	s.commit("billing", at(1, 0, 5))
	first, ok := s.log.Since(0)
	last, also := s.log.Last()
	if end, _ := s.log.End(); !ok || !also || first.Offset != last.Offset || last.Offset+1 != end {
		t.Errorf("%+v, %+v", first, last)
	}
	if r, ok := s.log.Since(first.Time); !ok || r.Offset != first.Offset {
		t.Errorf("from its own time: %+v", r)
	}
	if r, ok := s.log.Since(first.Time + 1); ok {
		t.Errorf("from later on: %+v", r)
	}
}
