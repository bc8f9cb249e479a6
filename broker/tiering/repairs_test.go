package tiering

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/must"
)

// use stores an object with ranges of 100 bytes, of which a shard needs some.
func (w *world) use(shard int, name string, live, expires int64) {
	name = "data/" + name
	must.OK(w, w.bucket.Put(w.Context(), name, make([]byte, 120)))
	w.named[shard] = append(w.named[shard], name)
	w.uses[shard][name] = Use{Bytes: 100, Live: live, Expires: expires}
}

func (w *world) wantRepairs(sweeps int, want string) {
	w.Helper()
	for range sweeps {
		w.repairs = [2]Repairs{}
		must.OK(w, w.trySweep())
	}
	if got := fmt.Sprint(w.repairs); got != want {
		w.Fatalf("repairs: %s, want %s", got, want)
	}
}

func TestSweepRequestsRepairs(t *testing.T) {
	collectorTest(t, func(w *world) {
		w.options.EraseDelay = 20 * time.Minute
		w.wantRepairs(1, "[{[] []} {[] []}]")
		w.use(0, "new/moved", 60, math.MaxInt64)
		w.use(1, "new/moved", 40, math.MaxInt64)
		w.use(0, "new/lasting", 60, math.MaxInt64)
		w.use(1, "new/expiring", 70, time.Now().Add(5*time.Minute).UnixMilli())
		w.use(1, "old/shared", 80, math.MaxInt64)
		w.use(1, "old/missing", 100, 0)
		w.bucket.Lose("data/old/missing")
		w.wantRepairs(lastingSweeps, "[{[] []} {[data/old/missing] []}]")
		w.wantRepairs(1, "[{[] [data/new/lasting]} {[data/old/missing] []}]")
		w.wantRepairs(7, "[{[] [data/new/lasting]} {[data/old/missing] [data/new/expiring]}]")
		w.wantRepairs(11, "[{[] [data/new/lasting]} {[data/old/missing] [data/new/expiring]}]")
		if want := (Pending{Rewrite: 70, History: 20, Overdue: time.Minute}); w.swept.Pending != want {
			w.Errorf("pending: %+v, want %+v", w.swept.Pending, want)
		}
	})
}

func TestNewCollectorPostponesNoRewrite(t *testing.T) {
	collectorTest(t, func(w *world) {
		w.options.EraseDelay = time.Hour
		w.use(0, "new/a", 60, 0)
		w.wantRepairs(1, "[{[] [data/new/a]} {[] []}]")
	})
}

func TestOriginalKeepsObjectsThatRestoredClusterClaims(t *testing.T) {
	collectorTest(t, func(restored *world) {
		restored.use(0, "old/needed", 100, 0)
		restored.put("old/unused")
		restored.options.ClaimFor = time.Hour
		restored.sweep(1, "old/needed old/unused")

		// The original has rewritten both objects, and the restored cluster has stopped.
		original := restored
		original.named[0] = nil
		original.collector = Collector{
			Store: &original.bucket, Cluster: original, Histories: []string{"old"}, Delay: time.Minute,
		}
		original.sweep(50, "old/needed")
		if original.swept.Pending != (Pending{Held: 120}) {
			t.Errorf("pending: %+v", original.swept.Pending)
		}
		original.sweep(11, "")
	})
}

func TestGuardChangesOnlyStoreWithMarker(t *testing.T) {
	var store objectstore.Fault
	ctx, readOnly := t.Context(), false
	g := &Guard{Store: &store, Marker: func() string { return Marker("id") }, ReadOnly: func() bool { return readOnly }}
	_, err := g.Get(ctx, "a", 0, 1)
	for _, err := range []error{err, g.Put(ctx, "a", []byte("x")), g.Delete(ctx, []string{"a"})} {
		if !errors.Is(err, ErrForeignStore) || errors.Is(err, objectstore.ErrNotFound) || len(store.Objects()) > 0 {
			t.Errorf("another store: %v", err)
		}
	}
	must.OK(t, store.Put(ctx, Marker("id"), []byte("x")))
	must.OK(t, g.Put(ctx, "a", []byte("x")))
	store.Inject(func(operation, _ string) objectstore.Behavior {
		readOnly = readOnly || operation == "put"
		return objectstore.Behavior{}
	})
	if err := g.Put(ctx, "b", []byte("x")); !errors.Is(err, ErrReadOnly) {
		t.Errorf("an upload that ends after the store has become read-only: %v", err)
	}
}
