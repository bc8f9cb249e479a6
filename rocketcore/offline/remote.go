package offline

import (
	"cmp"
	"context"
	"slices"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/vfs"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// ErrObjectCorrupt means that an object of tiered storage differs from the data that was uploaded.
var ErrObjectCorrupt = tiered.ErrCorrupt

// RemoteRange is the retained offsets From to To, exclusive, of one queue in one object of tiered storage.
type RemoteRange struct {
	Queue    message.Queue
	From, To message.Offset
	Object   string
	// ObjectBytes is the size that the object has at least.
	ObjectBytes int64
	// LocalStart is the offset from which the shard's log also has the queue's records.
	LocalStart message.Offset

	stored *tiered.Range
}

// ReadRemoteRanges returns the ranges in the newest checkpoint of a stopped shard, or of a copy of a shard.
func ReadRemoteRanges(fs vfs.FS, dir string) (ranges []RemoteRange, err error) {
	s := state.New(state.Faults{})
	if _, err := logoffline.ReadCheckpoint(fs, dir, s.RestoreTiers); err != nil {
		return nil, err
	}
	s.Restored()
	for key, q := range s.Queues.All() {
		remote := s.Tiers.Of(q.ID)
		if remote == nil {
			continue
		}
		for _, r := range remote.Ranges {
			ranges = append(ranges, RemoteRange{
				Queue: key, From: max(r.From, q.Start), To: r.To, Object: r.Object,
				ObjectBytes: r.PositionsAt + int64(r.PositionBytes), LocalStart: q.LocalStart(), stored: r,
			})
		}
	}
	return ranges, nil
}

// RemoteDamage is the unreadable part of a range. From equals To if only a filter is damaged.
type RemoteDamage struct {
	RemoteRange
	Cause error
}

// VerifyRemoteRanges reads and verifies ranges of one object, which it may reorder. An error means that the store has
// not given an answer.
func VerifyRemoteRanges(ctx context.Context, store objectstore.Store, ranges []RemoteRange) ([]RemoteDamage, error) {
	slices.SortFunc(ranges, func(a, b RemoteRange) int { return cmp.Compare(a.stored.At, b.stored.At) })
	reader := tiered.NewReader(store)
	var found []RemoteDamage
	for i, r := range ranges {
		damage, err := reader.Verify(ctx, r.stored, r.From)
		if damage == nil && err == nil && i == len(ranges)-1 {
			damage, err = reader.VerifyPositions(ctx, r.stored)
		}
		if err != nil {
			return nil, err
		}
		if damage != nil {
			r.From, r.To = max(r.From, damage.From), max(r.From, damage.To)
			found = append(found, RemoteDamage{r, damage.Cause})
		}
	}
	return found, nil
}
