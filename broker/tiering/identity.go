package tiering

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/internal/objectstore"
)

// A store is the cluster's if it has the marker: an object named after the identity in the cluster's metadata. The
// marker is written before the identity is recorded, and never afterwards.

// Marker returns the name of the marker of a store's identity.
func Marker(identity string) string { return "identity/" + identity }

var (
	// ErrForeignStore means that a node's store is not the cluster's.
	ErrForeignStore = errors.New("this is not the cluster's object store: all nodes must use the same bucket and " +
		"prefix, or the same mounted directory")
	// ErrUnbound means that a cluster has not recorded the identity of its store.
	ErrUnbound = errors.New("the cluster is not bound to an object store")
	// ErrReadOnly means that an operator has stopped all writes to the store.
	ErrReadOnly = errors.New("the object store is read-only (remote.log.storage.read.only)")
)

// Exists reports whether a store has an object.
func Exists(ctx context.Context, store objectstore.Store, name string) (bool, error) {
	_, err := store.Get(ctx, name, 0, 1)
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// Probe checks that a store responds and has a marker. An empty name means that there is no marker yet.
func Probe(ctx context.Context, store objectstore.Store, marker string) error {
	if marker == "" {
		return ErrUnbound
	}
	exists, err := Exists(ctx, store, marker)
	if err == nil && !exists {
		return fmt.Errorf("object %s is missing, so %w", marker, ErrForeignStore)
	}
	return err
}

// HasHistory reports whether a store has heartbeats or data of one of the histories.
func HasHistory(ctx context.Context, store objectstore.Store, histories []string) (bool, error) {
	for _, history := range histories {
		for _, prefix := range []string{usersPrefix(history), dataPrefix(history)} {
			if page, err := store.List(ctx, prefix, ""); err != nil || len(page) > 0 {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// Guard is a store that changes nothing unless it has the marker. It looks for the marker with every change, because a
// mount can disappear at any time.
type Guard struct {
	objectstore.Store
	Marker   func() string
	ReadOnly func() bool
}

func (g *Guard) checkWritable(ctx context.Context) error {
	if g.ReadOnly() {
		return ErrReadOnly
	}
	return Probe(ctx, g.Store, g.Marker())
}

// Put implements objectstore.Store. If it succeeds, the object was complete before the store became read-only, so a
// copy of the store that begins afterwards includes it.
func (g *Guard) Put(ctx context.Context, name string, data []byte) error {
	if err := g.checkWritable(ctx); err != nil {
		return err
	}
	if err := g.Store.Put(ctx, name, data); err != nil {
		return err
	}
	return g.checkWritable(ctx)
}

// Delete implements objectstore.Store.
func (g *Guard) Delete(ctx context.Context, names []string) error {
	if err := g.checkWritable(ctx); err != nil {
		return err
	}
	return g.Store.Delete(ctx, names)
}

// Get implements objectstore.Store. Only the cluster's store can say that an object does not exist.
func (g *Guard) Get(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	data, err := g.Store.Get(ctx, name, offset, length)
	if errors.Is(err, objectstore.ErrNotFound) {
		if foreign := Probe(ctx, g.Store, g.Marker()); foreign != nil {
			return nil, fmt.Errorf("get %s: %w", name, foreign)
		}
	}
	return data, err
}
