// Package tiering manages a cluster's part of the object store: it names objects, deletes those that are no longer
// needed, and protects those of backups and of other clusters. docs/format/tiered.md specifies the layout.
//
// Everything that a cluster writes is under its history, a random id that changes when the cluster is restored.
package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/objectstore"
)

func dataPrefix(history string) string  { return "data/" + history + "/" }
func holdPrefix(history string) string  { return "holds/" + history + "/" }
func usersPrefix(history string) string { return "users/" + history + "/" }

// ShardPrefix returns the prefix of the objects that a shard uploads.
func ShardPrefix(history string, shard int32) string {
	return fmt.Sprintf("%s%d/", dataPrefix(history), shard)
}

// Page is a part of the sorted list of a shard's objects; see rocketcore.Store.TieredObjects.
type Page struct {
	Names     []string `json:"names"`
	More      bool     `json:"more"`
	Adoptions uint64   `json:"adoptions"`
}

// PageOf returns at most limit of the sorted names that follow after.
func PageOf(names []string, adoptions uint64, after string, limit int) Page {
	from, found := slices.BinarySearch(names, after)
	if found {
		from++
	}
	to := min(from+limit, len(names))
	return Page{Names: names[from:to], More: to < len(names), Adoptions: adoptions}
}

// Cluster is the collector's view of its cluster.
type Cluster interface {
	// Shards lists all shards, including those created just before the call.
	Shards(ctx context.Context) ([]int32, error)
	// Objects asks a shard's leader for a page of its objects.
	Objects(ctx context.Context, shard int32, after string, limit int) (Page, error)
}

// pageNames is the number of names in one response.
const pageNames = 20_000

// errMoved means that a list of the cluster's objects may be incomplete.
var errMoved = errors.New("a partition moved while the objects of the shards were listed")

// Named returns the objects that the cluster needs. An object that existed before the call and is not included will
// never be needed again.
//
// The shards are asked one after another, so an object that moves to a shard that has answered, from one that has not,
// would be missed. A second round detects that by the shards' adoption counts.
func Named(ctx context.Context, c Cluster) (map[string]bool, error) {
	named, adoptions := map[string]bool{}, map[int32]uint64{}
	for round := range 2 {
		shards, err := c.Shards(ctx)
		if err != nil {
			return nil, err
		}
		for _, shard := range shards {
			for after, more := "", true; more; {
				page, err := c.Objects(ctx, shard, after, pageNames*(1-round))
				if err != nil {
					return nil, fmt.Errorf("list the objects of shard %d: %w", shard, err)
				}
				if round == 0 && after == "" {
					adoptions[shard] = page.Adoptions
				} else if page.Adoptions != adoptions[shard] {
					return nil, errMoved
				}
				for _, after = range page.Names {
					named[after] = true
				}
				more = page.More && len(page.Names) > 0
			}
		}
	}
	return named, nil
}

// ErrForeignStore means that a node's store lacks the heartbeat that the cluster's collector writes.
var ErrForeignStore = errors.New("the object store has no heartbeat of this cluster: all nodes must use the same " +
	"bucket and prefix, or the same shared directory")

// Probe checks that a store responds and is the one that the cluster with this history uses.
func Probe(ctx context.Context, store objectstore.Store, history string) error {
	_, err := store.Get(ctx, usersPrefix(history)+history, 0, 1)
	if errors.Is(err, objectstore.ErrNotFound) {
		return ErrForeignStore
	}
	return err
}
