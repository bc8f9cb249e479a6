package offsets_test

import (
	"maps"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/servicetest"
)

const billing = "billing"

// fixture has the group billing and a topic of two partitions, on two shards.
type fixture struct {
	*servicetest.Fixture
	t     *testing.T
	topic *image.Topic
	store offsets.Store
}

func run(t *testing.T, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fixture{Fixture: servicetest.New(t, servicetest.Options{Shards: 2}), t: t}
		f.topic = f.CreateTopic("orders", 2)
		var err error
		f.store, err = f.Offsets.Of(billing)
		must.OK(t, err)
		test(f)
	})
}

func (f *fixture) queue(n int32) message.Queue { return message.Queue{Topic: f.topic.ID, Number: n} }

func (f *fixture) set(n int32, offset int64) {
	must.OK(f.t, f.store.Set(f.t.Context(), billing, map[message.Queue]int64{f.queue(n): offset}))
}

func (f *fixture) commit(n int32, offset message.Offset, rewind bool) {
	f.store.CommitLater(billing, rocketcore.CommittedOffset{Queue: f.queue(n), Offset: offset, Rewind: rewind})
}

func (f *fixture) reset(n int32, offset int64) {
	must.OK(f.t, f.Offsets.Reset(f.t.Context(), billing, map[message.Queue]int64{f.queue(n): offset}))
}

func (f *fixture) delete(queues ...message.Queue) {
	must.OK(f.t, f.store.Delete(f.t.Context(), billing, queues))
}

func (f *fixture) grow() {
	growth := &controller.GrowTopics{Topics: []controller.Growth{{Name: f.topic.Name, Queues: 3}}}
	result, err := controller.Propose(f.t.Context(), f.Node, growth)
	must.OK(f.t, err)
	must.OK(f.t, result.Topics[0].Err)
}

func TestCommittedOffsets(t *testing.T) {
	const added = -9 // stands for the position in an added partition
	type positions = map[int32]int64
	for name, c := range map[string]struct {
		change func(*fixture)
		want   positions
	}{
		"a queued commit is visible":      {func(f *fixture) { f.commit(0, 8, false) }, positions{0: 8, 1: 5}},
		"a late commit does not go back":  {func(f *fixture) { f.commit(0, 3, false) }, positions{0: 5, 1: 5}},
		"a rewind goes back":              {func(f *fixture) { f.commit(0, 3, true) }, positions{0: 3, 1: 5}},
		"set goes back":                   {func(f *fixture) { f.set(1, 2) }, positions{0: 5, 1: 2}},
		"delete one":                      {func(f *fixture) { f.delete(f.queue(0)) }, positions{1: 5}},
		"delete all":                      {func(f *fixture) { f.delete() }, nil},
		"an added partition has position": {(*fixture).grow, positions{0: 5, 1: 5, 2: added}},
		"a commit in an added partition": {func(f *fixture) {
			f.grow()
			f.set(2, 0)
		}, positions{0: 5, 1: 5, 2: 0}},
		"no partition is added for a deleted group": {func(f *fixture) {
			f.delete()
			f.grow()
		}, nil},
		"a reader without commits": {func(f *fixture) {
			f.delete()
			f.Offsets.NoteConsumer(f.t.Context(), billing, f.topic.ID)
			f.grow()
		}, positions{2: added}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(f *fixture) {
				f.set(0, 5)
				f.set(1, 5)
				c.change(f)
				committed, err := f.Offsets.Committed(f.t.Context(), billing)
				must.OK(f.t, err)
				listed, single := positions{}, positions{}
				note := func(into positions, o *offsets.Offset) {
					into[o.Queue] = o.Offset
					if o.Added {
						into[o.Queue] = added
					}
				}
				for _, o := range committed {
					note(listed, o)
				}
				topic, _ := f.Image().Topic(f.topic.Name)
				for n := range int32(len(topic.Queues)) {
					o, err := f.store.One(f.t.Context(), billing, f.queue(n))
					must.OK(f.t, err)
					if o != nil {
						note(single, o)
					}
				}
				if !maps.Equal(listed, c.want) || !maps.Equal(single, c.want) {
					f.t.Errorf("got %v in the list and %v one by one, want %v", listed, single, c.want)
				}
			})
		})
	}
}

// A pending reset to offset 2 voids the commits that a consumer sends from its old position.
func TestPendingReset(t *testing.T) {
	pull := func(offset int64) func(*fixture) {
		return func(f *fixture) { f.Offsets.Resets.Pending(billing, f.queue(0), offset) }
	}
	for name, c := range map[string]struct {
		next    func(*fixture)
		pending bool
	}{
		"a pull from the old offset":   {pull(7), true},
		"a pull from the new offset":   {pull(2), false},
		"another partition is changed": {func(f *fixture) { f.set(1, 4) }, true},
		"another reset":                {func(f *fixture) { f.reset(0, 3) }, true},
		"the offset is replaced":       {func(f *fixture) { f.set(0, 4) }, false},
		"the group is deleted":         {func(f *fixture) { f.delete() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(f *fixture) {
				f.set(0, 7)
				f.reset(0, 2)
				c.next(f)
				must.OK(f.t, f.Offsets.DropSupersededReset(f.t.Context(), billing, f.queue(0)))
				if voids := f.Offsets.Resets.Voids(billing, f.queue(0), 7); voids != c.pending {
					f.t.Errorf("Voids returns %v", voids)
				}
			})
		})
	}
}

func TestBounds(t *testing.T) {
	run(t, func(f *fixture) {
		f.Write(f.topic, 1, "a", "b")
		got, err := f.Offsets.Bounds(f.t.Context(), []message.Queue{f.queue(0), f.queue(1)})
		want := map[message.Queue]offsets.Bounds{f.queue(0): {}, f.queue(1): {End: 2}}
		if err != nil || !maps.Equal(got, want) {
			f.t.Errorf("got %v, %v; want %v", got, err, want)
		}
		if _, err := f.Offsets.Bounds(f.t.Context(), []message.Queue{f.queue(2)}); err == nil {
			f.t.Error("a partition that does not exist has bounds")
		}
	})
}
