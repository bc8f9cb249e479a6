package lag_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/lag"
	"github.com/duolog/duolog/service/servicetest"
)

func TestAge(t *testing.T) {
	for _, c := range []struct{ since, now, want int64 }{{0, 500, 0}, {200, 500, 300}, {600, 500, 0}} {
		if got := lag.Age(c.since, c.now); got != c.want {
			t.Errorf("Age(%d, %d) = %d, want %d", c.since, c.now, got, c.want)
		}
	}
}

// The partition has offsets 2 to 4, written one second apart.
func TestMeasure(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		orders := s.CreateTopic("orders", 1)
		for range 5 {
			s.Write(orders, 0, "record")
			bubble.Sleep(time.Second)
		}
		at := s.Queue(orders, 0)
		_, err := at.Store.Queues().Trim(t.Context(), at.Queue, 2)
		must.OK(t, err)
		for _, c := range []struct {
			name                     string
			offset                   message.Offset
			behind, skipped, seconds int64
		}{
			{"caught up", 5, 0, 0, 0},
			{"behind", 3, 2, 0, 2},
			{"before the start", 1, 3, 1, 3},
			{"beyond the end", 9, 0, 0, 0},
			{"starts at the beginning", group.StartAtBeginning, 3, 0, 3},
			{"starts at the end", group.StartAtEnd, 0, 0, 0},
			{"starts at the end of a trimmed partition", group.StartAtEndIfTrimmed, 0, 0, 0},
		} {
			p, _ := lag.Unstarted(s.Image(), at.Queue)
			p.Offset = c.offset
			lags, err := s.Lag.Measure(t.Context(), []lag.Position{p})
			must.OK(t, err)
			got := lags[at.Queue]
			age := time.Duration(lag.Age(got.Since, time.Now().UnixMilli())) * time.Millisecond
			seconds := int64(age.Round(time.Second).Seconds())
			if got.Behind != c.behind || got.Skipped != c.skipped || seconds != c.seconds {
				t.Errorf("%s: got %+v, %v old; want %+v", c.name, got, age, c)
			}
		}
	})
}

func TestMeasureOmitsMissingPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		orders := s.CreateTopic("orders", 1)
		existing, _ := lag.Unstarted(s.Image(), s.Queue(orders, 0).Queue)
		deleted := lag.Position{Shard: existing.Shard, Queue: message.Queue{Topic: message.TopicID{9}}}
		unreachable := lag.Position{Shard: 7, Queue: message.Queue{Topic: message.TopicID{8}}}
		lags, err := s.Lag.Measure(t.Context(), []lag.Position{existing, deleted, unreachable})
		if err == nil || len(lags) != 1 || lags[existing.Queue] == nil {
			t.Errorf("got %v, %v; want the existing partition and an error for shard 7", lags, err)
		}
	})
}

// A group has a position in every partition of a topic in which it has committed an offset.
func TestPositions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Shards: 2})
		orders := s.CreateTopic("orders", 3)
		s.CreateTopic("unread", 1)
		bubble.Sleep(5 * time.Second) // the coordinators load
		for _, c := range []struct {
			group   string
			offsets map[message.Queue]int64
			leased  bool
			want    []string
		}{
			{group: "unknown"},
			{"pulls", map[message.Queue]int64{{Topic: orders.ID, Number: 1}: 4}, false, []string{"-1", "4", "-1"}},
			{"pops", map[message.Queue]int64{{Topic: orders.ID}: 2}, true, []string{"2pops", "-1", "-1"}},
		} {
			if c.offsets != nil {
				store, err := s.Offsets.Of(c.group)
				must.OK(t, err)
				must.OK(t, store.Put(t.Context(), c.group, c.offsets, c.leased))
			}
			fromAnyNode, err := s.Lag.Positions(t.Context(), c.group)
			must.OK(t, err)
			for _, positions := range [][]lag.Position{fromAnyNode, s.Lag.Coordinated(s.Image(), c.group)} {
				var got []string
				for _, p := range positions {
					got = append(got, fmt.Sprint(int64(p.Offset), p.LeasedBy))
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("%s: got %q, want %q", c.group, got, c.want)
				}
			}
			if known := s.Lag.Knows(t.Context(), c.group); known != (c.offsets != nil) {
				t.Errorf("%s: Knows returns %v", c.group, known)
			}
		}
	})
}
