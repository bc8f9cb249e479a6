// Package tiering manages a cluster's part of the object store: it identifies the store, names objects, deletes those
// that are no longer needed, finds those that need repairs, and protects those of backups and of other clusters.
// docs/format/tiered.md specifies the layout. [Node] runs these tasks on a node, and connects its shards to the store.
//
// Everything that a cluster writes is under its history, a random id that changes when the cluster is restored.
package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

func dataPrefix(history string) string  { return "data/" + history + "/" }
func holdPrefix(history string) string  { return "holds/" + history + "/" }
func usersPrefix(history string) string { return "users/" + history + "/" }

// ShardPrefix returns the prefix of the objects that a shard uploads.
func ShardPrefix(history string, shard int32) string {
	return fmt.Sprintf("%s%d/", dataPrefix(history), shard)
}

// Page is a part of the sorted list of a shard's objects; see rocketcore.Tiers.Objects.
type Page struct {
	Names     []string `json:"names"`
	More      bool     `json:"more"`
	Adoptions uint64   `json:"adoptions"`
	// Uses has an element for each name, which is zero for an upload in progress. Older nodes send none.
	Uses []Use `json:"uses,omitempty"`
}

// Use is a rocketcore.ObjectUse.
type Use struct {
	Bytes   int64 `json:"bytes"`
	Live    int64 `json:"live"`
	Expires int64 `json:"expires"`
}

// need is the sum of the uses of an object.
type need struct {
	Use
	shards []int32 // that have reported a use
	listed int64   // size in the store, or 0 if it is not there
}

func (n *need) add(shard int32, u Use) {
	if u.Bytes > 0 {
		n.Use = Use{Bytes: u.Bytes, Live: n.Live + u.Live, Expires: max(n.Expires, u.Expires)}
		n.shards = append(n.shards, shard)
	}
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
	// Repair sends a request to a shard's leader.
	Repair(ctx context.Context, shard int32, r *Repairs) error
	// NodesWith lists the other nodes that find an object in their store.
	NodesWith(ctx context.Context, name string) []int32
}

// pageNames is the number of names in one response.
const pageNames = 20_000

// errMoved means that a list of the cluster's objects may be incomplete.
var errMoved = errors.New("a partition moved while the objects of the shards were listed")

// Named returns the objects that the cluster needs. An object that existed before the call and is not included will
// never be needed again.
func Named(ctx context.Context, c Cluster) (map[string]bool, error) {
	needed, err := survey(ctx, c)
	if err != nil {
		return nil, err
	}
	named := make(map[string]bool, len(needed))
	for name := range needed {
		named[name] = true
	}
	return named, nil
}

// survey is Named with the uses of the objects.
//
// The shards are asked one after another, so an object that moves to a shard that has answered, from one that has not,
// would be missed. A second round detects that by the shards' adoption counts.
func survey(ctx context.Context, c Cluster) (map[string]*need, error) {
	named, adoptions := map[string]*need{}, map[int32]uint64{}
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
				for i, name := range page.Names {
					if named[name] == nil {
						named[name] = &need{}
					}
					if i < len(page.Uses) {
						named[name].add(shard, page.Uses[i])
					}
					after = name
				}
				more = page.More && len(page.Names) > 0
			}
		}
	}
	return named, nil
}
