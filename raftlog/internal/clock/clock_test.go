package clock

import (
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

// TestClockFollowsTheMajority checks a leader's log time across steps of its wall clock.
func TestClockFollowsTheMajority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var skew time.Duration
		wall := func() time.Time { return time.Now().Add(skew) }
		c := New(1, wall, 5*time.Second, 0)
		c.SetVoters([]uint64{1, 2, 3})
		start, _ := c.Read()
		at := func(want time.Duration, wantAlarm bool) {
			t.Helper()
			got, alarm := c.Read()
			if d := time.Duration(got-start)*time.Millisecond - want; d < -2*time.Millisecond ||
				d > 2*time.Millisecond {
				t.Fatalf("time is %v after the start, want %v", time.Duration(got-start)*time.Millisecond, want)
			}
			if (alarm != "") != wantAlarm {
				t.Fatalf("alarm %q, wanted one: %v", alarm, wantAlarm)
			}
		}
		peersAgreeWithRealTime := func() {
			for _, id := range []uint64{2, 3} {
				c.Observe(id, time.Now().UnixMilli())
			}
		}
		begin := time.Now()
		time.Sleep(time.Second)
		peersAgreeWithRealTime()
		at(time.Second, false)

		skew = time.Hour // one wrong clock must not fire every timer
		peersAgreeWithRealTime()
		time.Sleep(time.Second)
		at(time.Since(begin), false)
		for range SkewConfirmAfter / time.Second {
			peersAgreeWithRealTime()
			time.Sleep(time.Second)
		}
		peersAgreeWithRealTime()
		at(time.Since(begin), true)

		skew = 0
		peersAgreeWithRealTime()
		time.Sleep(time.Second)
		at(time.Since(begin), false)

		skew = -time.Second // a backward step is slewed at a tenth of real time
		peersAgreeWithRealTime()
		time.Sleep(2 * time.Second)
		at(time.Since(begin)-200*time.Millisecond, false)
		time.Sleep(time.Minute)
		at(time.Since(begin)-time.Second, false)
	})
}

func TestClockNeverDecreases(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var skew time.Duration
		c := New(1, func() time.Time { return time.Now().Add(skew) }, 5*time.Second, 0)
		c.SetVoters([]uint64{1})
		c.Floor(time.Now().Add(time.Minute).UnixMilli())
		first, _ := c.Read()
		if want := time.Now().Add(time.Minute).UnixMilli(); first != want {
			t.Fatalf("time %d is below the log's %d", first, want)
		}
		last := first
		for _, s := range []time.Duration{0, -time.Hour, time.Hour, -2 * time.Hour} {
			skew = s
			for range 20 {
				time.Sleep(100 * time.Millisecond)
				now, _ := c.Read()
				if now < last {
					t.Fatalf("time fell from %d to %d", last, now)
				}
				last = now
			}
		}
	})
}

// TestTimeAdvancesAfterClockCorrection uses a log with entries dated a year ahead by a clock that was corrected before
// the restart. Delays and expirations must not stall for a year.
func TestTimeAdvancesAfterClockCorrection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := New(1, time.Now, 5*time.Second, time.Now().AddDate(1, 0, 0).UnixMilli())
		c.SetVoters([]uint64{1})
		first, _ := c.Read()
		for range 10 {
			time.Sleep(time.Hour)
			c.Read()
		}
		last, _ := c.Read()
		if got := time.Duration(last-first) * time.Millisecond; got < 9*time.Hour-time.Second || got > 10*time.Hour {
			t.Errorf("in ten hours the log's time went on by %v", got)
		}
	})
}

func TestLoneVoterTakesItsOwnWallClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var skew time.Duration
		c := New(1, func() time.Time { return time.Now().Add(skew) }, 5*time.Second, 0)
		c.SetVoters([]uint64{1})
		c.Read()
		skew = time.Hour
		time.Sleep(time.Second)
		if got, alarm := c.Read(); got != time.Now().Add(time.Hour).UnixMilli() || alarm != "" {
			t.Fatalf("time %d, alarm %q", got, alarm)
		}
	})
}

// TestClockStepDetectedBeforeNextReading checks that between a local clock step and the next peer message, the clock
// returns no time that the majority disagrees with.
func TestClockStepDetectedBeforeNextReading(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var skew time.Duration
		c := New(1, func() time.Time { return time.Now().Add(skew) }, 5*time.Second, 0)
		c.SetVoters([]uint64{1, 2, 3})
		c.Observe(2, time.Now().UnixMilli())
		c.Observe(3, time.Now().UnixMilli())
		c.Read()
		time.Sleep(100 * time.Millisecond)
		skew = time.Hour
		if got, _ := c.Read(); time.Until(time.UnixMilli(got)) > 10*time.Millisecond {
			t.Fatalf("time %v ahead", time.Until(time.UnixMilli(got)))
		}
	})
}

// TestWrongClocksOfAMinority checks that a minority of fast clocks cannot advance log time, whichever voters the leader
// has readings from. Learners' clocks do not count.
func TestWrongClocksOfAMinority(t *testing.T) {
	for _, c := range []struct {
		voters, ahead, right []uint64 // replicas with readings; voter 1 is the local one and is ahead
		believed             bool
	}{
		{voters: []uint64{1}, believed: true},
		{voters: []uint64{1, 2}, right: []uint64{2}},
		{voters: []uint64{1, 2, 3}, right: []uint64{2, 3}},
		{voters: []uint64{1, 2, 3}, right: []uint64{3}},
		{voters: []uint64{1, 2, 3}, ahead: []uint64{2}, right: []uint64{3}, believed: true},
		{voters: []uint64{1, 2, 3}, ahead: []uint64{7, 8, 9}, right: []uint64{3}},
		{voters: []uint64{1, 2, 3, 4, 5}, ahead: []uint64{2}, right: []uint64{3}},
		{voters: []uint64{1, 2, 3, 4, 5}, ahead: []uint64{2}, right: []uint64{3, 4, 5}},
		{voters: []uint64{1, 2, 3, 4, 5}, ahead: []uint64{2, 3}, right: []uint64{4, 5}, believed: true},
	} {
		bubble.Test(t, func(t *testing.T) {
			clock := New(1, func() time.Time { return time.Now().Add(time.Minute) }, 5*time.Second, 0)
			clock.SetVoters(c.voters)
			for range SkewConfirmAfter/time.Second + 1 {
				time.Sleep(time.Second)
				for _, id := range c.ahead {
					clock.Observe(id, time.Now().Add(time.Minute).UnixMilli())
				}
				for _, id := range c.right {
					clock.Observe(id, time.Now().UnixMilli())
				}
			}
			got, alarm := clock.Read()
			if believed := time.Until(time.UnixMilli(got)) > time.Second; believed != c.believed ||
				believed == (alarm != "") {
				t.Errorf("%+v: the time is %v ahead, alarm %q", c, time.Until(time.UnixMilli(got)), alarm)
			}
		})
	}
}

// TestStartWithAWrongClock checks that a time read before a majority's clocks are known does not become the floor of
// later times.
func TestStartWithAWrongClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := New(1, func() time.Time { return time.Now().Add(time.Hour) }, 5*time.Second, 0)
		c.SetVoters([]uint64{1, 2, 3})
		c.Read()
		time.Sleep(time.Second)
		c.Observe(2, time.Now().UnixMilli())
		if got, _ := c.Read(); time.Until(time.UnixMilli(got)) > 10*time.Millisecond {
			t.Fatalf("time %v ahead", time.Until(time.UnixMilli(got)))
		}
	})
}

// TestNonVoterClock checks that a time read as a non-voter does not become the floor of the times issued as leader.
func TestNonVoterClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := New(9, func() time.Time { return time.Now().Add(time.Hour) }, 5*time.Second, 0)
		for _, members := range [][]uint64{nil, {1, 2, 3}, {1, 2, 3, 9}} {
			c.Read()
			c.SetVoters(members)
			for _, id := range members[:max(0, len(members)-1)] {
				c.Observe(id, time.Now().UnixMilli())
			}
			c.Read()
			time.Sleep(time.Second)
		}
		if got, _ := c.Read(); time.Until(time.UnixMilli(got)) > 10*time.Millisecond {
			t.Fatalf("time %v ahead", time.Until(time.UnixMilli(got)))
		}
	})
}

func TestPauseRaisesNoClockAlarm(t *testing.T) {
	const heartbeat, pause = 100 * time.Millisecond, time.Minute
	// backlog delivers at once the heartbeats that were sent during the pause.
	backlog := func(deliver func(sent time.Time)) {
		sent := time.Now()
		<-time.After(pause) // virtual time
		for ; sent.Before(time.Now()); sent = sent.Add(heartbeat) {
			deliver(sent)
		}
	}
	for name, pauseOnce := range map[string]func(skew *time.Duration, deliver func(sent time.Time)){
		"paused process": func(_ *time.Duration, deliver func(time.Time)) { backlog(deliver) },
		"stalled peer": func(_ *time.Duration, deliver func(time.Time)) {
			<-time.After(pause)
			deliver(time.Now().Add(-pause))
		},
		// All wall clocks advance, but the monotonic clock of a suspended machine does not.
		"suspended machine": func(skew *time.Duration, deliver func(time.Time)) {
			sent := time.Now().Add(*skew)
			*skew += pause
			deliver(sent)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var skew time.Duration
				wall := func() time.Time { return time.Now().Add(skew) }
				c := New(1, wall, 5*time.Second, 0)
				c.SetVoters([]uint64{1, 2, 3, 4, 5})
				for peer := uint64(2); peer <= 5; peer++ {
					c.Observe(peer, wall().UnixMilli())
				}
				deliver := func(sent time.Time, peers ...uint64) {
					for _, peer := range peers {
						c.Observe(peer, sent.UnixMilli())
					}
					if _, alarm := c.Read(); alarm != "" {
						t.Fatal(alarm)
					}
				}
				for range 2 {
					pauseOnce(&skew, func(sent time.Time) { deliver(sent, 2, 3, 4, 5) })
				}
				// A follower hears only from its leader, so the other readings stay stale.
				for range 2 * SkewConfirmAfter / heartbeat {
					time.Sleep(heartbeat)
					deliver(wall(), 2)
				}
			})
		})
	}
}
