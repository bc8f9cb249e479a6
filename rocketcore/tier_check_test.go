package rocketcore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// keepLocal uploads after TierOptions.MaxWait, and evicts nothing.
var keepLocal = TierPolicy{Mode: TierOn}

// damages are the ways in which the object of a range becomes unreadable.
var damages = map[string]func(w *tierWorld, r TieredRange){
	"missing": func(w *tierWorld, r TieredRange) { w.bucket.Lose(r.Object) },
	"block":   func(w *tierWorld, r TieredRange) { w.bucket.Rot(r.Object, r.At+int64(r.DataBytes)/2) },
	"table":   func(w *tierWorld, r TieredRange) { w.bucket.Rot(r.Object, r.At+int64(r.DataBytes)) },
	"cut": func(w *tierWorld, r TieredRange) {
		must.OK(w, w.bucket.Put(w.Context(), r.Object, w.bucket.Objects()[r.Object][:r.At+100]))
	},
}

func (w *tierWorld) ranges(s *Store, q message.Queue) []TieredRange {
	ranges, err := s.Tiers().Ranges(q)
	must.OK(w, err)
	return ranges
}

// collect deletes the objects that no store names.
func (w *tierWorld) collect(stores ...*Store) {
	unused := w.bucket.Objects()
	for _, s := range stores {
		names, _, err := s.Tiers().Objects(w.Context())
		must.OK(w, err)
		maps.DeleteFunc(unused, func(name string, _ []byte) bool { return slices.Contains(names, name) })
	}
	for name := range unused {
		w.bucket.Lose(name)
	}
}

// rewrite has the objects that want accepts rewritten.
func (w *tierWorld) rewrite(s *Store, want func(ObjectUse) bool) {
	w.Helper()
	uses := s.Tiers().ObjectUses()
	maps.DeleteFunc(uses, func(_ string, u ObjectUse) bool { return !want(u) })
	w.allowed.Store(true)
	defer w.allowed.Store(false)
	must.OK(w, s.Tiers().RepairObjects(nil, slices.Sorted(maps.Keys(uses))))
	bubble.Sleep(100 * time.Millisecond)
	if failures := s.Tiers().Status().CheckFailures; len(failures) > 0 {
		w.Fatal(failures)
	}
	for name := range s.Tiers().ObjectUses() {
		if _, left := uses[name]; left {
			w.Fatalf("object %s was not rewritten", name)
		}
	}
}

func everyObject(ObjectUse) bool      { return true }
func wastefulObject(u ObjectUse) bool { return u.Live < u.Bytes }

func TestDamagedObjectIsUploadedAgainBeforeEviction(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			tierTest(t, func(w *tierWorld) {
				w.manual = false
				w.set(RetentionPolicy{Tier: keepLocal})
				q, rewrites := testQueue(1, 0), make(chan struct{})
				cfg := testConfig(vfs.NewMemory())
				w.configure(&cfg)
				cfg.Tier.Rewrites = func() bool {
					select {
					case <-rewrites:
						return true
					default:
						return false
					}
				}
				s := openStore(w, cfg)
				openQueues(w, s, q)
				want := w.fill(s, q, 100)
				bubble.Sleep(2 * time.Minute)
				r := w.ranges(s, q)[1]
				damage(w, r)
				if got := s.Tiers().VerifiedRanges(w.Context(), q, w.ranges(s, q)[1:]); len(got) > 0 {
					w.Error("a move would adopt the damaged range")
				}
				w.set(RetentionPolicy{Tier: evictAll})
				bubble.Sleep(time.Minute)
				if found := s.Tiers().Damage(); w.tiers(s, q).LocalStart != r.From || len(found) != 1 || found[0].Lost {
					w.Fatalf("without rewriting: %+v, %+v", w.tiers(s, q), found)
				}
				close(rewrites)
				bubble.Sleep(5 * time.Second)
				if w.tiers(s, q).LocalBytes > 0 || len(s.Tiers().Damage()) > 0 {
					w.Fatalf("after the repair: %+v, %+v", w.tiers(s, q), s.Tiers().Damage())
				}
				w.wantRecords(s, q, want)
			})
		})
	}
}

func TestScrubReportsLossUntilTrim(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			tierTest(t, func(w *tierWorld) {
				w.manual, w.options.ScrubInterval = false, time.Minute
				q, fs := testQueue(1, 0), vfs.NewMemory()
				s := w.open(fs, q)
				want := w.fill(s, q, 100)
				bubble.Sleep(5 * time.Second)
				r := w.ranges(s, q)[1]
				damage(w, r)
				bubble.Sleep(65 * time.Second)
				closeStore(w, s)
				w.options.ScrubInterval = 0 // the next leader knows of the loss from the state
				s = w.open(fs)
				bubble.Sleep(3 * time.Second)
				found := s.Tiers().Damage()
				if len(found) != 1 || !found[0].Lost || found[0].From < r.From || found[0].To > r.To {
					w.Fatalf("damage of offsets %d to %d: %+v", r.From, r.To, found)
				}
				_, err := s.Read(w.Context(), q, found[0].From, ReadOptions{MinOne: true})
				if !errors.Is(err, ErrRemote) || !strings.Contains(err.Error(), fmt.Sprint("offsets ", r.From)) {
					w.Errorf("read: %v", err)
				}
				_, err = s.Queues().Trim(w.Context(), q, found[0].To)
				must.OK(w, err)
				if left := s.Tiers().Damage(); len(left) > 0 {
					w.Errorf("after the trim: %+v", left)
				}
				bubble.Sleep(3 * time.Second)
				w.wantRecords(s, q, want[found[0].To:])
			})
		})
	}
}

func TestRestoredObjectEndsLoss(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q := testQueue(1, 0)
		s := w.open(vfs.NewMemory(), q)
		w.fill(s, q, 5)
		w.offload(s)
		name := w.ranges(s, q)[0].Object
		data := w.bucket.Objects()[name]
		w.bucket.Lose(name)
		_, _ = s.Read(w.Context(), q, 0, ReadOptions{MinOne: true})
		bubble.Sleep(time.Millisecond)
		if len(s.Tiers().Damage()) != 1 || !w.ranges(s, q)[0].Damaged {
			w.Fatal("a failed read is not reported")
		}
		must.OK(w, w.bucket.Put(w.Context(), name, data))
		bubble.Sleep(15 * time.Second)
		if len(s.Tiers().Damage()) > 0 || w.ranges(s, q)[0].Damaged {
			w.Error("the loss is still reported")
		}
	})
}

func TestDamagedFilterIsRebuiltFromRecords(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.manual = false
		q := testQueue(1, 0)
		s := w.open(vfs.NewMemory(), q)
		record := Append{Queue: q, Batch: batchWithKeys(0, keyed("k", "", "", "v"))}
		mustAppend(w, s, record)
		bubble.Sleep(5 * time.Second)
		r := w.ranges(s, q)[0]
		w.bucket.Rot(r.Object, r.At+r.StoredBytes()-1)
		mustAppend(w, s, record)
		if found, err := s.Search().FindByKey(w.Context(), q.Topic, "k", FindOptions{}); !errors.Is(err, ErrRemote) {
			w.Errorf("a search returned %d of 2 records: %v", len(found), err)
		}
		bubble.Sleep(5 * time.Second)
		if found, err := s.Search().FindByKey(w.Context(), q.Topic, "k", FindOptions{}); len(found) != 2 {
			w.Errorf("after the repair, a search returned %d records: %v", len(found), err)
		}
	})
}

func TestRewritingChangesNoResult(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.set(RetentionPolicy{})
		fs := vfs.NewMemory()
		h := &mixedHistory{queues: []message.Queue{testQueue(1, 0), testQueue(1, 1), testQueue(1, 2)}}
		s := w.open(fs, h.queues...)
		h.write(w.T, s, rand.New(rand.NewPCG(5, 0)), 400)
		want := h.answers(w.T, s)
		for _, policy := range []TierPolicy{{Mode: TierOn, LocalBytes: 20 << 10}, evictAll} {
			w.set(RetentionPolicy{Tier: policy})
			w.offload(s)
			w.rewrite(s, everyObject)
			w.collect(s)
			sameAnswers(w.T, "rewritten", h.answers(w.T, s), want)
		}
		w.freeLog(s)
		closeStore(w, s)
		sameAnswers(w.T, "restarted", h.answers(w.T, w.open(fs)), want)
	})
}

func TestRewritingErasesDeletedRecords(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		deleted, trimmed := testQueue(1, 0), testQueue(2, 0)
		source := w.open(vfs.NewMemory(), deleted, trimmed)
		mustAppend(w, source, Append{Queue: deleted, Batch: batchOf(source.Now(), "secret")})
		mustAppend(w, source, Append{Queue: trimmed, Batch: batchOf(source.Now(), "secret", "secret")})
		mustAppend(w, source, Append{Queue: trimmed, Batch: batchOf(source.Now(), "secret", "a", "b")})
		mustAppend(w, source, Append{Queue: trimmed, Batch: batchOf(source.Now(), "c")})
		w.offload(source)
		target := w.open(vfs.NewMemory(), trimmed)
		must.OK(w, target.Tiers().AdoptRanges(w.Context(), trimmed, 0, w.ranges(source, trimmed)))
		must.OK(w, source.Queues().Delete(w.Context(), []message.Queue{deleted}))
		for _, s := range []*Store{source, target} {
			_, err := s.Queues().Trim(w.Context(), trimmed, 3)
			must.OK(w, err)
			got, err := s.Read(w.Context(), trimmed, 5, ReadOptions{MinOne: true})
			must.OK(w, err)
			bounds, _ := s.Bounds(trimmed)
			w.rewrite(s, wastefulObject)
			w.wantRecords(s, trimmed, []string{"3=a", "4=b", "5=c"})
			if f, _, err := s.Search().Lookup(w.Context(), got.Batches[0].Position); err != nil || f.BaseOffset != 5 {
				w.Errorf("the position of offset 5 finds offset %d: %v", f.BaseOffset, err)
			}
			if after, _ := s.Bounds(trimmed); after != bounds {
				w.Errorf("the bounds changed from %+v to %+v", bounds, after)
			}
			if slices.ContainsFunc(slices.Collect(maps.Values(s.Tiers().ObjectUses())), wastefulObject) {
				w.Errorf("a new object is wasteful: %+v", s.Tiers().ObjectUses())
			}
		}
		w.collect(source, target)
		for name, data := range w.bucket.Objects() {
			if bytes.Contains(data, []byte("secret")) {
				w.Errorf("object %s has a deleted record", name)
			}
		}
	})
}

func TestInterruptedRewriteLosesNothing(t *testing.T) {
	q := testQueue(1, 0)
	for name, interrupt := range map[string]func(w *tierWorld, s *Store, fs vfs.FS) *Store{
		"restart": func(w *tierWorld, s *Store, fs vfs.FS) *Store {
			closeStore(w, s)
			return w.open(fs)
		},
		"move": func(w *tierWorld, s *Store, _ vfs.FS) *Store {
			w.set(RetentionPolicy{Tier: TierPolicy{Mode: TierOn, Moving: true}})
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			tierTest(t, func(w *tierWorld) {
				w.manual = false
				fs := vfs.NewMemory()
				s := w.open(fs, q)
				want := w.fill(s, q, 5)
				bubble.Sleep(5 * time.Second)
				old := w.ranges(s, q)[0].Object
				w.fail("put", objectstore.Behavior{Delay: time.Second})
				must.OK(w, s.Tiers().RepairObjects(nil, []string{old}))
				bubble.Sleep(500 * time.Millisecond)
				s = interrupt(w, s, fs)
				bubble.Sleep(5 * time.Second)
				w.collect(s)
				w.wantRecords(s, q, want)
				if left := w.bucket.Objects(); len(left) != 1 || left[old] == nil {
					w.Errorf("objects: %v, want %s", slices.Collect(maps.Keys(left)), old)
				}
			})
		})
	}
}

// Topics and then partitions are deleted one by one, which is the worst case for rewriting.
func TestRewritingCopiesRecordAtMostTwice(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.options.ObjectBytes = 1 << 20
		w.options.Store = &w.bucket
		var queues []message.Queue
		for i := range 64 {
			queues = append(queues, testQueue(byte(1+i%8), int32(i/8)))
		}
		s := w.open(vfs.NewMemory(), queues...)
		for _, q := range queues {
			w.fill(s, q, 4)
		}
		w.offload(s)
		stored := func() (sum int) {
			for _, data := range w.bucket.Objects() {
				sum += len(data)
			}
			return sum
		}
		uploaded := stored()
		for _, q := range queues {
			must.OK(w, s.Queues().Delete(w.Context(), []message.Queue{q}))
			w.rewrite(s, wastefulObject)
		}
		if share := float64(stored()-uploaded) / float64(uploaded); share < 1 || share > 2 {
			w.Errorf("rewriting cost %.2f times the uploads", share)
		}
	})
}

func TestFailedSearchNamesTopic(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.manual = false
		const name = `topic "orders"`
		cfg := testConfig(vfs.NewMemory())
		w.configure(&cfg)
		cfg.Tier.Describe = func(message.Queue) string { return name }
		q, s := testQueue(1, 0), openStore(w, cfg)
		openQueues(w, s, q)
		at := mustAppend(w, s, Append{Queue: q, Batch: batchWithKeys(0, keyed("k", "", "", "v"))})
		bubble.Sleep(5 * time.Second)
		r := w.ranges(s, q)[0]
		w.bucket.Rot(r.Object, r.At+1)
		_, err := s.Search().FindByKey(w.Context(), q.Topic, "k", FindOptions{})
		if !errors.Is(err, ErrRemote) || !strings.Contains(err.Error(), name) {
			w.Errorf("search by key: %v", err)
		}
		// A position may belong to a topic that the caller is not allowed to see.
		_, _, err = s.Search().Lookup(w.Context(), at.Position)
		if !errors.Is(err, ErrRemote) || strings.Contains(err.Error(), name) {
			w.Errorf("lookup by position: %v", err)
		}
	})
}
