package coordinator

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// Builds before 0.1.0 could store a group name as the client's raw bytes. A name that is not valid UTF-8 is decoded to
// a different one (text.Decode), but its offsets remain under the raw name, possibly in another shard, because the name
// determines the shard. They stay in effect until the group commits again, and are deleted with the group or expire
// like any other offsets.

// oldNames yields each legacy raw name that decodes to name, with the store that has its offsets.
func (k groupStorage) oldNames(name string, yield func(store *rocketcore.Store, old string)) {
	if !strings.ContainsRune(name, utf8.RuneError) {
		return
	}
	k.eachOldName(func(store *rocketcore.Store, old string) {
		if text.Decode(old) == name {
			yield(store, old)
		}
	})
}

// eachOldName yields every group name that is not valid UTF-8, from all local replicas.
func (k groupStorage) eachOldName(yield func(store *rocketcore.Store, old string)) {
	for shard := range k.node.Image().Shards() {
		store, ok := k.node.Store(shard.ID)
		if !ok {
			continue
		}
		for _, name := range store.Offsets().Groups() {
			if !utf8.ValidString(name) {
				yield(store, name)
			}
		}
	}
}

// withOld adds the offsets stored under legacy names to a group's offsets: the latest one for each queue that has none.
func (k groupStorage) withOld(name string, have []group.Progress) []group.Progress {
	var old []group.Progress
	k.oldNames(name, func(store *rocketcore.Store, kept string) {
		for _, p := range store.Offsets().OfGroup(kept) {
			old = append(old, storedProgress(p))
		}
	})
	slices.SortFunc(old, func(a, b group.Progress) int { return cmp.Compare(b.CommitTime, a.CommitTime) })
	for _, p := range old {
		at, found := slices.BinarySearchFunc(have, p.Queue, func(p group.Progress, q message.Queue) int {
			return p.Queue.Compare(q)
		})
		if !found {
			have = slices.Insert(have, at, p)
		}
	}
	return have
}

// groupsWithOld adds the groups whose offsets are stored under legacy names and whose decoded name maps to this shard.
func (k groupStorage) groupsWithOld(names []string) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return !utf8.ValidString(name) })
	k.eachOldName(func(_ *rocketcore.Store, old string) {
		if name := text.Decode(old); k.node.Image().Slot(name) == k.shard && !slices.Contains(names, name) {
			names = append(names, name)
		}
	})
	return names
}

// forgetOld applies the deletions in steps to the legacy names as well.
func (k groupStorage) forgetOld(ctx context.Context, steps []group.Step) error {
	var err error
	for _, s := range steps {
		name, forget := "", (func(c *rocketcore.Change, old string))(nil)
		switch s := s.(type) {
		case group.ForgetProgress:
			name, forget = s.Group, func(c *rocketcore.Change, old string) { c.Forget(old, s.Queue, s.Time) }
		case group.ForgetGroup:
			name, forget = s.Group, func(c *rocketcore.Change, old string) { c.ForgetAll(old) }
		}
		k.oldNames(name, func(store *rocketcore.Store, old string) {
			if err == nil {
				c := rocketcore.NewChange(0)
				forget(c, old)
				err = store.Records().Write(ctx, c)
			}
		})
	}
	return err
}
