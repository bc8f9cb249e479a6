package tiering

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// world is a bucket and a cluster of two shards with the history "new", restored from "old".
type world struct {
	*testing.T
	bucket    objectstore.Fault
	collector Collector
	options   SweepOptions
	named     [2][]string
	uses      [2]map[string]Use
	adoptions [2]uint64
	repairs   [2]Repairs
	swept     Swept
	asked     func(shard int32) error // runs after a shard has computed its answer
}

func (w *world) Shards(context.Context) ([]int32, error) { return []int32{0, 1}, nil }

func (w *world) Objects(_ context.Context, shard int32, after string, limit int) (Page, error) {
	page := PageOf(slices.Sorted(slices.Values(w.named[shard])), w.adoptions[shard], after, min(limit, 2))
	for _, name := range page.Names {
		page.Uses = append(page.Uses, w.uses[shard][name])
	}
	return page, w.asked(shard)
}

func (w *world) Repair(_ context.Context, shard int32, r *Repairs) error {
	w.repairs[shard] = *r
	return nil
}

func (w *world) NodesWith(context.Context, string) []int32 { return nil }

func collectorTest(t *testing.T, test func(w *world)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{T: t, uses: [2]map[string]Use{{}, {}}, asked: func(int32) error { return nil }}
		w.collector = Collector{Store: &w.bucket, Cluster: w, Histories: []string{"new", "old"}, Delay: time.Minute}
		test(w)
	})
}

func (w *world) put(names ...string) []string {
	for i := range names {
		names[i] = "data/" + names[i]
		must.OK(w, w.bucket.Put(w.Context(), names[i], []byte("x")))
	}
	return names
}

func (w *world) trySweep() error {
	w.options.Now = time.Now()
	swept, err := w.collector.Sweep(w.Context(), w.options)
	w.swept = swept
	bubble.Sleep(time.Minute)
	return err
}

// sweep runs some sweeps and checks the remaining data objects.
func (w *world) sweep(times int, want string) {
	w.Helper()
	for range times {
		must.OK(w, w.trySweep())
	}
	var left []string
	for _, name := range slices.Sorted(maps.Keys(w.bucket.Objects())) {
		if name, ok := strings.CutPrefix(name, "data/"); ok {
			left = append(left, name)
		}
	}
	if got := strings.Join(left, " "); got != want {
		w.Fatalf("objects: %s, want %s", got, want)
	}
}

// redpanda-data/redpanda#10099: an object is deleted only well after the state has dropped it.
func TestObjectIsDeletedAfterTwoSweeps(t *testing.T) {
	collectorTest(t, func(w *world) {
		w.named[0], w.named[1] = w.put("new/a", "new/b", "new/c"), w.put("new/d")
		w.put("new/orphan", "other/x")
		w.sweep(1, "new/a new/b new/c new/d new/orphan other/x")
		w.named[1] = nil
		w.sweep(1, "new/a new/b new/c new/d other/x")
		w.sweep(1, "new/a new/b new/c other/x")
	})
}

func TestObjectUploadedDuringSweepIsKept(t *testing.T) {
	collectorTest(t, func(w *world) {
		w.bucket.Inject(func(operation, prefix string) objectstore.Behavior {
			return objectstore.Behavior{Delay: time.Hour} // the delay passes within one sweep
		})
		w.asked = func(shard int32) error {
			if shard == 1 && w.named[0] == nil {
				w.named[0] = w.put("new/late")
			}
			return nil
		}
		w.sweep(3, "new/late")
	})
}

func TestIncompleteKnowledgeDeletesNothing(t *testing.T) {
	for name, interfere := range map[string]func(w *world, shard int32) error{
		"no leader": func(_ *world, shard int32) error { return map[int32]error{1: errors.New("no leader")}[shard] },
		"a partition moves in every sweep": func(w *world, shard int32) error {
			if other := 1 - shard; w.named[other] != nil { // to the shard that has just answered
				w.named[shard], w.named[other] = w.named[other], nil
				w.adoptions[shard]++
			}
			return nil
		},
	} {
		collectorTest(t, func(w *world) {
			w.named[1] = w.put("new/a")
			w.asked = func(shard int32) error { return interfere(w, shard) }
			for range 3 {
				if w.trySweep() == nil {
					w.Errorf("%s: the sweep succeeded", name)
				}
			}
			w.sweep(0, "new/a")
		})
	}
}

func TestHoldKeepsObjectsUntilItExpires(t *testing.T) {
	collectorTest(t, func(w *world) {
		names := w.put("new/a", "new/b", "new/c")
		for i, name := range names[:2] {
			until := time.Now().Add(time.Duration(i+1) * 10 * time.Minute)
			must.OK(w, Hold(w.Context(), &w.bucket, HoldName("new", until, time.Time{}), map[string]bool{name: true}))
		}
		w.options.Schedule.Enabled = true
		w.sweep(9, "new/a new/b")
		if w.bucket.Requests("get") > 2 {
			w.Errorf("the two holds were read %d times", w.bucket.Requests("get"))
		}
		w.sweep(20, "new/b")
		w.options.Schedule.Enabled = false
		w.sweep(1, "")
		if len(w.bucket.Objects()) != 2 {
			w.Errorf("more than the heartbeats are left: %v", slices.Collect(maps.Keys(w.bucket.Objects())))
		}
		w.put("new/d")
		must.OK(w, w.bucket.Put(w.Context(), fmt.Sprintf("holds/new/%016d-x", time.Now().Add(time.Hour).UnixMilli()),
			[]byte("corrupt")))
		if err := errors.Join(w.trySweep(), w.trySweep()); err == nil {
			w.Error("a corrupt hold is ignored")
		}
		w.sweep(0, "new/d")
	})
}

func TestRestoredClusterKeepsObjectsOfRunningOriginal(t *testing.T) {
	collectorTest(t, func(w *world) {
		original := Collector{Store: &w.bucket, Histories: []string{"old"}, Delay: time.Minute}
		must.OK(w, original.Beat(w.Context()))
		w.named[0] = w.put("old/shared")
		w.put("old/newer")
		w.sweep(20, "old/newer old/shared")
		w.options.Sole = true // mistakenly
		for range 20 {
			must.OK(w, original.Beat(w.Context()))
			w.sweep(2, "old/newer old/shared")
		}
		w.sweep(missedBeats+2, "old/shared")
	})
}
