package rocketcore

import (
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// week is the retention time in the tests of retention by age.
const week = 7 * 24 * time.Hour

// sent describes a one-record batch from a client whose clock is ahead of the log time by clock.
type sent struct {
	clock  time.Duration
	noTime bool
	rocket bool          // by a RocketMQ client
	stamp  bool          // to a topic with LogAppendTime
	due    time.Duration // delay
}

func (w sent) append(now int64, q message.Queue) Append {
	ms := max(now+w.clock.Milliseconds(), 0)
	if w.noTime {
		ms = -1
	}
	a := Append{Queue: q, Batch: batchOf(ms, "x"), LogAppendTime: w.stamp}
	if w.rocket {
		a.Attributes = message.EncodeAttributes([]message.Attributes{{BornTime: ms}})
	}
	if w.due != 0 {
		a.Due = now + w.due.Milliseconds()
	}
	return a
}

// TestRetentionByAge sends from all kinds of clients, with correct and wrong clocks, and checks the start offsets of
// their queues immediately and some days later.
func TestRetentionByAge(t *testing.T) {
	const day, year = 24 * time.Hour, 365 * 24 * time.Hour
	since1970 := -100 * year
	good, rocket := sent{}, sent{rocket: true}
	cases := []struct {
		name  string
		sent  []sent
		wants [3]message.Offset // immediately, after five days, after eight days
	}{
		{"a right clock", []sent{good, rocket}, [3]message.Offset{0, 0, 2}},
		{"no time", []sent{{noTime: true}}, [3]message.Offset{0, 0, 1}},
		{
			"no time, among old ones", []sent{{clock: -8 * day}, {noTime: true}, {clock: -8 * day}},
			[3]message.Offset{1, 1, 3},
		},
		{"RocketMQ, 1970", []sent{{clock: since1970, rocket: true}}, [3]message.Offset{0, 0, 1}},
		{"RocketMQ, eight days behind", []sent{{clock: -8 * day, rocket: true}, rocket}, [3]message.Offset{0, 0, 2}},
		{"RocketMQ, a year ahead", []sent{{clock: year, rocket: true}, rocket}, [3]message.Offset{0, 0, 2}},
		{"Kafka, a year ahead", []sent{{clock: year}, good}, [3]message.Offset{0, 0, 2}},
		{"Kafka, beyond the range of the index", []sent{{clock: 280 * year}, good}, [3]message.Offset{0, 0, 2}},
		{"Kafka, 1970", []sent{{clock: since1970}}, [3]message.Offset{1, 1, 1}},
		{"Kafka, three days behind", []sent{{clock: -3 * day}, {clock: -3 * day}}, [3]message.Offset{0, 2, 2}},
		{
			"Kafka, eight days behind, among good ones", []sent{good, {clock: -8 * day}, good},
			[3]message.Offset{0, 0, 3},
		},
		{
			"Kafka, eight days behind, then a message", []sent{{clock: -8 * day}, {clock: -8 * day, rocket: true}},
			[3]message.Offset{1, 1, 2},
		},
		{
			"the log's time instead", []sent{{clock: -8 * day, stamp: true}, {clock: year, stamp: true}},
			[3]message.Offset{0, 0, 2},
		},
		{"due when it came", []sent{{clock: -8 * day, due: -day}}, [3]message.Offset{0, 0, 1}},
		{"delivered later", []sent{{clock: -8 * day, due: 3 * day}}, [3]message.Offset{0, 0, 0}},
	}
	bubble.Test(t, func(t *testing.T) {
		clock := &skipClock{}
		cfg := testConfig(vfs.NewMemory())
		cfg.Options.Log.Now = clock.now
		cfg.Retention = func(message.Queue) RetentionPolicy {
			return RetentionPolicy{MaxAge: week, SegmentBytes: 1 << 30, SegmentAge: week}
		}
		s := openStore(t, cfg)
		var queues []message.Queue
		for i := range cases {
			queues = append(queues, testQueue(1, int32(i)))
		}
		if err := s.Queues().Open(t.Context(), queues); err != nil {
			t.Fatal(err)
		}
		begin := s.Now()
		for i := range cases {
			for _, w := range cases[i].sent {
				mustAppend(t, s, w.append(begin, queues[i]))
			}
		}
		for stage, days := range []int64{0, 5, 8} {
			if stage > 0 {
				clock.skipTo(begin+days*day.Milliseconds(), time.Sleep)
			}
			for range 2 { // the second round uses the hints of the first
				if err := s.Space().Retain(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			for i, c := range cases {
				if b, err := s.Bounds(queues[i]); err != nil || b.Start != c.wants[stage] {
					t.Errorf("%s: after %d days the queue has %d to %d, want it to begin at %d; %v", c.name, days,
						b.Start, b.End, c.wants[stage], err)
				}
				if v, err := s.machine.View(queues[i]); err != nil || v.Start < v.End && v.Expiry == 0 {
					t.Errorf("%s: after %d days every round looks into the index; %v", c.name, days, err)
				}
			}
		}
		clock.skipTo(begin+13*day.Milliseconds(), time.Sleep)
		if err := s.Space().Retain(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i, c := range cases {
			if b, err := s.Bounds(queues[i]); err != nil || b.Start != b.End || b.End == 0 {
				t.Errorf("%s: after thirteen days the queue has %d to %d, want nothing; %v", c.name, b.Start, b.End,
					err)
			}
		}
	})
}

// TestBackdatedRecordsExpireBySegment stores Kafka batches with timestamps some days old, and expects them to expire as
// they would in Kafka with the same segments.
func TestBackdatedRecordsExpireBySegment(t *testing.T) {
	const large = 1 << 30
	for _, c := range []struct {
		name    string
		ages    []int // days
		batches int64 // per segment, if they have equal size
		span    int   // days
		want    message.Offset
	}{
		{"one segment with a good one", []int{5, 5, 5, 1}, large, 7, 0},
		{"a good one first", []int{1, 5, 5}, large, 7, 0},
		{"none good", []int{3, 5, 4}, large, 7, 3},
		{"times too far apart for one segment", []int{9, 9, 1}, large, 7, 2},
		{"an old one behind a good one", []int{9, 1, 9, 9}, large, 7, 1},
		{"full segments", []int{5, 5, 5, 5, 5, 1, 5}, 2, 7, 4},
		{"a good one in the first full one", []int{5, 1, 5, 5, 5, 5}, 2, 7, 0},
		{"each is a segment", []int{5, 5, 1, 5}, 0, 0, 2},
	} {
		bubble.Test(t, func(t *testing.T) {
			cfg, q := testConfig(vfs.NewMemory()), testQueue(1, 0)
			policy := RetentionPolicy{MaxAge: 2 * 24 * time.Hour, SegmentAge: time.Duration(c.span) * 24 * time.Hour}
			cfg.Retention = func(message.Queue) RetentionPolicy { return policy }
			s := openStore(t, cfg)
			openQueues(t, s, q)
			begin := s.Now()
			for _, days := range c.ages {
				mustAppend(t, s, sent{clock: -time.Duration(days) * 24 * time.Hour}.append(begin, q))
			}
			b, err := s.Bounds(q)
			if err != nil {
				t.Fatal(err)
			}
			policy.SegmentBytes = c.batches * b.Bytes / int64(len(c.ages))
			for range 2 {
				if err := s.Space().Retain(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if b, err := s.Bounds(q); err != nil || b.Start != c.want {
				t.Errorf("%s: the queue begins at %d, want %d; %v", c.name, b.Start, c.want, err)
			}
		})
	}
}

// TestRetentionIgnoresWrongLeaderClock sets the leader's clock a year ahead of the others.
func TestRetentionIgnoresWrongLeaderClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		clocks := map[raftlog.ReplicaID]*skipClock{1: {}, 2: {}, 3: {}}
		net := newNetwork(t)
		net.change = func(cfg *Config) {
			cfg.Options.Log.Now = clocks[cfg.Replica].now
			cfg.Retention = func(message.Queue) RetentionPolicy { return RetentionPolicy{MaxAge: week} }
		}
		net.openAll(t)
		leader, q := net.leader(t), testQueue(1, 0)
		openQueues(t, leader, q)
		mustAppend(t, leader, sent{}.append(leader.Now(), q))
		clocks[leader.cfg.Replica].step(365 * 24 * time.Hour)
		if err := leader.Space().Retain(t.Context()); err != nil {
			t.Fatal(err)
		}
		if b, err := leader.Bounds(q); err != nil || b.Start != 0 {
			t.Errorf("the queue begins at %d: %v", b.Start, err)
		}
	})
}

// TestRetentionBySize checks size limits, including a limit of zero bytes.
func TestRetentionBySize(t *testing.T) {
	one := int64(0)
	for _, c := range []struct {
		name   string
		policy func() RetentionPolicy
		want   message.Offset
	}{
		{"no bound", func() RetentionPolicy { return RetentionPolicy{} }, 0},
		{"one batch", func() RetentionPolicy { return RetentionPolicy{MaxBytes: one} }, 9},
		{"less than one", func() RetentionPolicy { return RetentionPolicy{MaxBytes: one - 1} }, 9},
		{"no bytes", func() RetentionPolicy { return RetentionPolicy{KeepNothing: true} }, 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, q := testConfig(vfs.NewMemory()), testQueue(1, 0)
			cfg.Retention = func(message.Queue) RetentionPolicy { return c.policy() }
			s := openStore(t, cfg)
			openQueues(t, s, q)
			for range 10 {
				mustAppend(t, s, sent{}.append(s.Now(), q))
			}
			b, err := s.Bounds(q)
			one = b.Bytes / 10
			if err != nil || one == 0 {
				t.Fatal(b, err)
			}
			if err := s.Space().Retain(t.Context()); err != nil {
				t.Fatal(err)
			}
			if b, err := s.Bounds(q); err != nil || b.Start != c.want || b.End != 10 {
				t.Errorf("the queue has %d to %d, want it to begin at %d; %v", b.Start, b.End, c.want, err)
			}
		})
	}
}
