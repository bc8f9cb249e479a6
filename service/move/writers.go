package move

import (
	"context"
	"slices"
	"sync"

	"github.com/duolog/duolog/rocketcore"
)

// Writers lists the leader tasks that write records of scope records.Partition. A seal stops the appends to a queue,
// but not these writes, so a move waits for the writers before it reads the records. The zero value is ready to use.
type Writers struct {
	mu      sync.Mutex
	writers []*writer // guarded by mu
}

type writer struct {
	store *rocketcore.Store
	drain func(context.Context) error
}

// Add registers a writer of a replica until remove is called. drain must return only when the writer has finished the
// work that it began before the call. Its later work must not change the records of sealed queues.
func (w *Writers) Add(store *rocketcore.Store, drain func(context.Context) error) (remove func()) {
	added := &writer{store, drain}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writers = append(w.writers, added)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.writers = slices.DeleteFunc(w.writers, func(other *writer) bool { return other == added })
	}
}

// drain waits for the writers of a replica.
func (w *Writers) drain(ctx context.Context, store *rocketcore.Store) error {
	w.mu.Lock()
	writers := slices.Clone(w.writers)
	w.mu.Unlock()
	for _, writer := range writers {
		if writer.store != store {
			continue
		}
		if err := writer.drain(ctx); err != nil {
			return err
		}
	}
	return nil
}
