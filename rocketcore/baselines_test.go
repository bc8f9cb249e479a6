package rocketcore

import (
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

func baselinesOf(s *Store, group string) string {
	var partitions []message.Offset
	for _, b := range s.Offsets().Baselines(group) {
		partitions = append(partitions, b.Offset)
	}
	return fmt.Sprint(partitions)
}

// Each case starts with a baseline of 2 and offsets in partitions 0 and 3, and with an offset in another topic.
func TestBaselineChanges(t *testing.T) {
	topic := testQueue(1, 0).Topic
	for name, tc := range map[string]struct {
		change func(*Change)
		want   string
	}{
		"higher commit":      {func(c *Change) { c.CommitBaseline("g", topic, 4) }, "[2]"},
		"lower commit":       {func(c *Change) { c.CommitBaseline("g", topic, 1) }, "[1]"},
		"original partition": {func(c *Change) { c.Forget("g", testQueue(1, 0), 0) }, "[2]"},
		"added partition":    {func(c *Change) { c.Forget("g", testQueue(1, 3), 0) }, "[4]"},
		"unread partition":   {func(c *Change) { c.Forget("g", testQueue(1, 2), 0) }, "[3]"},
		"stale expiry":       {func(c *Change) { c.Forget("g", testQueue(1, 3), 1) }, "[2]"},
		"other topic":        {func(c *Change) { c.Forget("g", testQueue(2, 0), 0) }, "[2]"},
		"group":              {func(c *Change) { c.ForgetAll("g") }, "[]"},
		"all offsets of the topic": {func(c *Change) {
			c.Forget("g", testQueue(1, 0), 0)
			c.Forget("g", testQueue(1, 3), 0)
		}, "[]"},
	} {
		bubble.Test(t, func(t *testing.T) {
			config := testConfig(vfs.NewMemory())
			s := openStore(t, config)
			must.OK(t, s.Offsets().Commit(t.Context(), "g", []CommittedOffset{
				Baseline(topic, 2), {Queue: testQueue(1, 0)}, {Queue: testQueue(1, 3)}, {Queue: testQueue(2, 0)},
			}))
			c := NewChange(0)
			tc.change(c)
			must.OK(t, s.Records().Write(t.Context(), c))
			must.OK(t, s.Close())
			if got := baselinesOf(openStore(t, config), "g"); got != tc.want {
				t.Errorf("%s: the baselines are %s, want %s", name, got, tc.want)
			}
		})
	}
}

func TestBaselineMovesWithSlotAndIsNoOffset(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, topic := t.Context(), testQueue(1, 0).Topic
		source, target := openStore(t, testConfig(vfs.NewMemory())), openStore(t, testConfig(vfs.NewMemory()))
		source.Offsets().CommitLater(moving, Baseline(topic, 2))
		source.Offsets().CommitLater(moving, Baseline(topic, 3))
		must.OK(t, source.Offsets().Flush(ctx))
		changes, _ := source.Records().Changes(0, 10)
		offsets := source.Offsets()
		if offsets.Has(moving) || len(offsets.OfGroup(moving))+len(offsets.Groups())+len(changes) > 0 {
			t.Errorf("the baseline shows: offsets %v, groups %v, changes %v", source.Offsets().OfGroup(moving),
				source.Offsets().Groups(), changes)
		}
		imports, err := source.Slots().Seal(ctx, 2, []SlotEpoch{{Number: 0, Epoch: 1}})
		must.OK(t, err)
		for _, step := range append(imports, slotStep(OpenSlots, 2)) {
			must.OK(t, target.Slots().Change(ctx, step))
		}
		must.OK(t, source.Slots().Change(ctx, slotStep(DropSlots, 2)))
		if left, moved := baselinesOf(source, moving), baselinesOf(target, moving); left != "[]" || moved != "[2]" {
			t.Errorf("the source has the baselines %s, and the target %s", left, moved)
		}
		must.OK(t, target.Offsets().Delete(ctx, moving, []message.Queue{testQueue(1, 0)}))
		if groups := target.Offsets().GroupsWithState(); len(groups) > 0 {
			t.Errorf("the groups %v remain after the deletion of their offsets", groups)
		}
	})
}
