package reverse

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// TestGroupOffsetPlan uses a topic that was promoted at offset 10. The group is at offset 20 here, which is offset 15
// at the source.
func TestGroupOffsetPlan(t *testing.T) {
	const none = -1
	for _, c := range []struct {
		name                   string
		here, remote, previous int64
		translation            translation
		consuming, forced      bool
		commits                bool
		state, effect          string
	}{
		{name: "new at the source", remote: none, commits: true},
		{name: "behind at the source", remote: 12, commits: true},
		{name: "equal", remote: 15},
		{name: "reset here", remote: 18, previous: 18, commits: true},
		{name: "consumed on both sides", remote: 18, previous: 12, state: mirrorapi.GroupAhead, effect: "warns waits"},
		{name: "both sides, forced", remote: 18, forced: true, state: mirrorapi.GroupAhead, effect: "warns"},
		{name: "never moved here", here: 8, remote: 18, state: mirrorapi.GroupAhead, effect: "warns"},
		{name: "still consuming", remote: 15, consuming: true, effect: "waits"},
		{name: "ahead of the copy", remote: 15, translation: translation{Clamped: true}, forced: true,
			state: mirrorapi.GroupClamped, effect: "waits"},
		{name: "not translated", remote: none, translation: translation{Err: "starting"},
			state: mirrorapi.GroupClamped, effect: "waits"},
		{name: "repeats records", remote: 15, translation: translation{Repeats: 2},
			state: mirrorapi.GroupInexact, effect: "warns waits"},
		{name: "repeats records while running", remote: 15, translation: translation{Repeats: 2}, consuming: true,
			forced: true, state: mirrorapi.GroupInexact},
	} {
		p := &partition{topic: "orders", at: source.Address{Topic: "orders"}, base: 10}
		group := &groupCopy{local: &localGroup{Name: "g"}}
		if c.remote != none {
			group.remote.Committed = map[source.Address]int64{p.at: c.remote}
		}
		if c.consuming {
			group.local.Consuming = []image.UUID{{}}
		}
		g := &manager{}
		if c.previous > 0 {
			g.written = map[groupQueue]int64{{group: "g"}: c.previous}
		}
		c.translation.Offset = 15
		g.planOffset(group, &position{Offset: cmp.Or(c.here, 20)}, p, c.translation, map[groupQueue]int64{})
		if commits := len(group.offsets) == 1 && group.offsets[0].Offset == 15; commits != c.commits {
			t.Errorf("%s: commits %v", c.name, group.offsets)
		}

		r := &round{reversal: &image.Reversal{
			Topics: []image.ReversedTopic{{Name: "orders", State: image.Finishing, Forced: c.forced}},
		}}
		r.reportGroup(group)
		effect := slices.Concat(slices.Repeat([]string{"warns"}, len(r.Warnings)),
			slices.Repeat([]string{"waits"}, len(r.Waiting)))
		if r.Groups[0].State != cmp.Or(c.state, mirrorapi.GroupCopied) || strings.Join(effect, " ") != c.effect {
			t.Errorf("%s: got %+v", c.name, r.observation)
		}
	}
}
