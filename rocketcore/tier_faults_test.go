package rocketcore

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Aiven-Open/tiered-storage-for-apache-kafka#820 and #596; apache/rocketmq#8409; redpanda-data/redpanda#9651.
func TestFailedUploadIsRepeatedUnderNewName(t *testing.T) {
	for name, behavior := range map[string]objectstore.Behavior{
		"hang": {Hang: true}, "fail": {Fail: true}, "lost response": {LoseResponse: true}, "late": {Late: true},
	} {
		t.Run(name, func(t *testing.T) {
			tierTest(t, func(w *tierWorld) {
				w.manual = false
				var names []string
				healthyAt := time.Now().Add(time.Minute)
				w.bucket.Inject(func(operation, name string) objectstore.Behavior {
					if operation == "put" {
						if slices.Contains(names, name) {
							w.Errorf("name %s is used twice", name)
						}
						names = append(names, name)
						if time.Now().Before(healthyAt) {
							return behavior
						}
					}
					return objectstore.Behavior{}
				})
				q := testQueue(1, 0)
				s := w.open(vfs.NewMemory(), q)
				want := w.fill(s, q, 100)
				bubble.Sleep(50 * time.Second)
				status := s.Tiers().Status()
				if tiers := w.tiers(s, q); tiers.RemoteEnd != 0 || tiers.LocalStart != 0 ||
					status.Lag < 49*time.Second || !strings.Contains(status.Failure, "put data/") {
					w.Errorf("during the outage: %+v, %+v", tiers, status)
				}
				bubble.Sleep(30 * time.Second) // no further append prompts the retry
				w.bucket.Land()
				if tiers := w.tiers(s, q); tiers.LocalStart != 100 ||
					s.Tiers().Status().Failure != "" || s.Tiers().Status().Lag != 0 {
					w.Errorf("after the outage: %+v, %+v", tiers, s.Tiers().Status())
				}
				w.wantRecords(s, q, want)
			})
		})
	}
}

// apache/kafka#21361.
func TestRetentionFreesDiskDuringOutage(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.manual = false
		q := testQueue(1, 0)
		s := w.open(vfs.NewMemory(), q)
		w.set(RetentionPolicy{MaxAge: time.Minute, Tier: evictAll})
		w.fill(s, q, 100)
		bubble.Sleep(5 * time.Second)
		w.fail("", objectstore.Behavior{Hang: true})
		w.fill(s, q, 400)
		bubble.Sleep(62 * time.Second)
		want, began := w.fill(s, q, 1), time.Now()
		must.OK(w, s.Space().Retain(w.Context()))
		w.freeLog(s)
		w.wantRecords(s, q, want)
		if time.Since(began) > time.Second || s.reader.Segments()[0].Sequence < 4 {
			w.Errorf("after %s the log starts with segment %d", time.Since(began), s.reader.Segments()[0].Sequence)
		}
	})
}

// apache/kafka#22737.
func TestNewLeaderContinuesAtTieredEnd(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.set(RetentionPolicy{MaxBytes: 700 << 10, Tier: evictAll})
		n, q := newNetwork(w.T), testQueue(1, 0)
		n.change = w.configure
		n.openAll(w.T)
		old := n.leader(w.T)
		openQueues(w, old, q)
		want := w.fill(old, q, 500)
		w.offload(old)
		uploaded, stale := w.bucket.Requests("put"), w.tiers(old, q)
		ranges, _ := old.Tiers().Ranges(q)
		n.mu.Lock()
		delete(n.stores, old.cfg.Replica)
		n.mu.Unlock()
		closeStore(w, old)

		s := n.leader(w.T)
		want = append(want, w.fill(s, q, 10)...)
		late := state.UploadedRange{QueueID: 1, Placed: tiered.Placed{Queue: q, Range: ranges[0]}}
		term, _ := s.Leadership()
		repeated := &state.RecordObject{Term: term, Ranges: []state.UploadedRange{late}}
		if _, err := s.commitLog.run(w.Context(), repeated); err != nil {
			w.Error(err)
		}
		late.From, late.To = 500, 510
		if _, err := s.commitLog.run(w.Context(), &state.RecordObject{Term: term - 1,
			Ranges: []state.UploadedRange{late}}); !errors.Is(err, ErrNotLeader) ||
			w.tiers(s, q).RemoteBytes != stale.RemoteBytes {
			w.Errorf("a repeated range and one of an old term: %v, %+v", err, w.tiers(s, q))
		}
		w.offload(s)
		must.OK(w, s.Space().Retain(w.Context()))
		w.wantRecords(s, q, want)
		if w.bucket.Requests("put") != uploaded+1 {
			w.Errorf("the new leader made %d uploads, want 1", w.bucket.Requests("put")-uploaded)
		}
	})
}

func TestNewReplicaCopiesNoHistory(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		n, q := newNetwork(w.T), testQueue(1, 0)
		n.change = w.configure
		leader := n.open(w.T, 1, testConfig(nil).Bootstrap)
		openQueues(w, n.leader(w.T), q)
		want := w.fill(leader, q, 1500)
		w.offload(leader)
		w.freeLog(leader)
		joined := n.open(w.T, 2, nil)
		must.OK(w, leader.Log().AddLearner(w.Context(), 2))
		must.OK(w, joined.Log().AwaitApplied(w.Context(), leader.Log().Applied()))
		if joined.Space().LogBytes() > 300<<10 || joined.machine.Hash() != leader.machine.Hash() {
			w.Errorf("the new replica has %d bytes of 1.5 MiB, or another state", joined.Space().LogBytes())
		}
		w.wantRecords(joined, q, want)
	})
}

func TestUnreadableObjectIsError(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q, fs := testQueue(1, 0), vfs.NewMemory()
		s := w.open(fs, q)
		at := mustAppend(w, s, Append{Queue: q, Batch: batchWithKeys(0, keyed("k", "", "", "v"))})
		w.offload(s)
		ranges, _ := s.Tiers().Ranges(q)
		synctest.Wait() // the background check of the upload must find the object intact
		r := ranges[0]
		reads := func() error {
			s.cfg.Tier.Tier.Cache.Close()
			s.cfg.Tier.Tier.Cache = tiered.NewCache(w.options.Store, 1<<20, nil)
			_, fetch := s.Read(w.Context(), q, 0, ReadOptions{MinOne: true})
			_, _, lookup := s.Search().Lookup(w.Context(), at.Position)
			_, find := s.Search().FindByKey(w.Context(), q.Topic, "k", FindOptions{})
			return errors.Join(fetch, lookup, find)
		}
		must.OK(w, reads())
		for i := r.At; i < r.PositionsAt+int64(r.PositionBytes); i++ {
			w.bucket.Rot(r.Object, i)
			if err := reads(); !errors.Is(err, ErrRemote) || !errors.Is(err, tiered.ErrCorrupt) {
				w.Fatalf("a flipped bit in byte %d: %v", i, err)
			}
			w.bucket.Rot(r.Object, i) // flips the bit back
		}
		must.OK(w, w.bucket.Delete(w.Context(), []string{r.Object}))
		if err := reads(); !errors.Is(err, ErrRemote) || errors.Is(err, ErrOffsetOutOfRange) ||
			errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), r.Object) {
			w.Errorf("a missing object: %v", err)
		}
		closeStore(w, s)
		s = openStore(w, testConfig(fs))
		if _, err := s.Read(w.Context(), q, 0, ReadOptions{MinOne: true}); !errors.Is(err, read.ErrNoStore) {
			w.Errorf("without a store: %v", err)
		}
	})
}

func TestOutageAffectsOnlyRemoteReads(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q, ctx := testQueue(1, 0), w.Context()
		s := w.open(vfs.NewMemory(), q)
		w.fill(s, q, 100)
		w.offload(s)
		w.fail("", objectstore.Behavior{Hang: true})
		began, since, loaded := time.Now(), s.Now(), notify.NewSignal()
		recent, waiting := w.fill(s, q, 3), delayed(w, s, q, time.Hour, "later")
		o := ReadOptions{MinOne: true, Loaded: loaded}
		if got, err := s.Read(ctx, q, 0, o); !errors.Is(err, ErrLoading) || got.End != 103 {
			w.Errorf("a read that must not wait: %+v, %v", got, err)
		}
		_, _, resolve := s.Search().Resolve(ctx, waiting.Position)
		_, _, storedAt := s.Search().StoredAt(ctx, q, 5)
		_, _, _, term := s.Search().OffsetAtTerm(ctx, q, 1)
		offset, _, search := s.Search().OffsetAtStoreTime(ctx, q, since)
		_, trim := s.Queues().Trim(ctx, q, 1)
		must.OK(w, errors.Join(resolve, storedAt, term, search, trim))
		if got := readAll(w, s, q, offset); !slices.Equal(got, recent) || time.Since(began) > time.Second {
			w.Errorf("read %d recent records after %s", len(got), time.Since(began))
		}
		<-loaded
		if _, err := s.Read(ctx, q, 1, o); !errors.Is(err, objectstore.ErrTimeout) {
			w.Errorf("after the deadline: %v", err)
		}
		w.bucket.Inject(nil)
		bubble.Sleep(time.Second)
		if got := readAll(w, s, q, 1); len(got) != 102 {
			w.Errorf("read %d records after the outage", len(got))
		}
	})
}

func TestRemoteRedeliveryDelaysNoNewRecord(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q, loaded := testQueue(1, 0), notify.NewSignal()
		s := w.open(vfs.NewMemory(), q)
		acquire := func() (Acquired, error) {
			p, err := s.Leases().Acquire(w.Context(), &Acquisition{
				Group: "g", Queue: q, Holder: 1, For: time.Hour, Records: 10, MaxDeliveries: 5, Limit: 10,
				Loaded: loaded,
				Take:   func(*Found, *message.Record, *message.Attributes, message.Offset, int) Choice { return Take },
			})
			if err != nil {
				return Acquired{}, err
			}
			return p.Wait(w.Context())
		}
		w.fill(s, q, 1)
		_, err := acquire()
		must.OK(w, err)
		w.offload(s)
		bubble.Sleep(2 * time.Hour)
		w.fail("", objectstore.Behavior{Hang: true})
		for offset := range message.Offset(2) { // while the download hangs, and after it has failed
			w.fill(s, q, 1)
			if got, err := acquire(); err != nil || len(got.Records) != 1 || got.Records[0].Offset != offset+1 {
				w.Errorf("acquired %+v, %v", got, err)
			}
			if offset == 0 {
				<-loaded
			}
		}
		if _, err := acquire(); !errors.Is(err, ErrRemote) {
			w.Errorf("without other records: %v", err)
		}
	})
}

// apache/rocketmq#10462 and #9080.
func TestRemoteReadsAreBounded(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.options.CacheBytes = 64 << 10
		var queues []message.Queue
		for i := range int32(20) {
			queues = append(queues, testQueue(1, i))
		}
		s := w.open(vfs.NewMemory(), queues...)
		for _, q := range queues {
			w.fill(s, q, 40)
		}
		w.offload(s)
		w.fail("get", objectstore.Behavior{Delay: 30 * time.Millisecond})
		loaded, next := notify.NewSignal(), make([]message.Offset, len(queues))
		for left := 40 * len(queues); left > 0; {
			before := left
			for i, q := range queues {
				got, err := s.Read(w.Context(), q, next[i], ReadOptions{MaxBytes: 2500, Loaded: loaded})
				if err != nil && !errors.Is(err, ErrLoading) || len(got.Batches) > 2 ||
					s.cfg.Tier.Tier.Cache.Bytes() > w.options.CacheBytes {
					w.Fatalf("%d batches, %d cached bytes: %v", len(got.Batches), s.cfg.Tier.Tier.Cache.Bytes(), err)
				}
				next[i], left = got.Next, left-len(got.Batches)
			}
			if left == before {
				<-loaded
			}
		}
	})
}

func TestReadAheadHidesLatency(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q := testQueue(1, 0)
		s := w.open(vfs.NewMemory(), q)
		want := w.fill(s, q, 1500)
		w.offload(s)
		const latency = 30 * time.Millisecond
		w.fail("get", objectstore.Behavior{Delay: latency})
		began, verifications := time.Now(), w.bucket.Requests("get")
		w.wantRecords(s, q, want)
		requests := w.bucket.Requests("get") - verifications
		if rounds := int(time.Since(began) / latency); rounds > 45 || requests > 260 {
			w.Errorf("%d requests took %d round trips", requests, rounds)
		}
	})
}
