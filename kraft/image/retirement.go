package image

import (
	"iter"

	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/internal/ordered"
)

// Retirement marks a surplus shard. While the shard exists, it is closing: it receives no new queues or coordinator
// slots. Afterwards the record is its tombstone, because old message ids must not lead to a new shard with its id or
// name.
type Retirement struct {
	Shard ShardID
	UID   UUID
	Name  string
}

// Kind implements Record.
func (*Retirement) Kind() Kind    { return KindRetirement }
func (r *Retirement) key() []byte { return number(int32(r.Shard)) }

func (r *Retirement) fields(e *enc.Codec) {
	enc.UUID(e, &r.UID)
	enc.String(e, &r.Name, MaxNameBytes)
}

// RemoveRetirement reopens a closing shard.
func RemoveRetirement(id ShardID) Removal { return Removal{KindRetirement, string(number(int32(id)))} }

// RemoveShard removes a closing shard.
func RemoveShard(id ShardID) Removal { return Removal{KindShard, string(number(int32(id)))} }

// Retirements yields the closing and the retired shards, by id.
func (i *Image) Retirements() iter.Seq[*Retirement] { return i.retirements.Values() }

// Closing reports whether a shard is being emptied for its retirement.
func (i *Image) Closing(id ShardID) bool {
	_, marked := i.retirements.Get(ordered.Int(id))
	return marked && !i.Retired(id)
}

// Retired reports whether a shard has been removed.
func (i *Image) Retired(id ShardID) bool {
	if _, marked := i.retirements.Get(ordered.Int(id)); !marked {
		return false
	}
	_, exists := i.Shard(id)
	return !exists
}

// RetiredName reports whether a removed shard had this name.
func (i *Image) RetiredName(name string) bool {
	for r := range i.Retirements() {
		if r.Name == name {
			return i.Retired(r.Shard)
		}
	}
	return false
}

// OpenShards yields the shards that are not closing, by id.
func (i *Image) OpenShards() iter.Seq[*Shard] {
	return func(yield func(*Shard) bool) {
		for s := range i.Shards() {
			if !i.Closing(s.ID) && !yield(s) {
				return
			}
		}
	}
}

// OpenShardCount is the number of shards that are not closing.
func (i *Image) OpenShardCount() int {
	n := i.ShardCount()
	for r := range i.Retirements() {
		if i.Closing(r.Shard) {
			n--
		}
	}
	return n
}
