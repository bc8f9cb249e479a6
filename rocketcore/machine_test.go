package rocketcore

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/offline"
)

// randomCommand returns a random command for a handful of queues, producers and groups.
func randomCommand(r *rand.Rand, trim func(message.Queue) state.NewStart) raftlog.Command {
	q := testQueue(byte(r.IntN(2)), int32(r.IntN(4)))
	var c state.Command
	switch n := r.IntN(20); {
	case n < 2:
		c = &state.OpenQueues{Queues: []message.Queue{q, testQueue(3, 0)}}
	case n < 3 && r.IntN(3) == 0:
		c = &state.DeleteQueues{Queues: []message.Queue{q}}
	case n < 4:
		c = &state.Trim{Starts: []state.NewStart{trim(q)}}
	case n < 7:
		commit := state.Commit{
			Group: fmt.Sprint("g", r.IntN(4)), Queue: q, Offset: message.Offset(r.IntN(50)), Rewind: r.IntN(4) == 0,
		}
		c = &state.CommitOffsets{Commits: []state.Commit{commit}}
	case n < 8:
		c = &state.DeleteOffsets{Group: fmt.Sprint("g", r.IntN(4)), All: r.IntN(2) == 0, Queues: []message.Queue{q}}
	case n < 9:
		c = &state.ExpireProducers{Before: int64(r.IntN(2000))}
	case n < 11:
		return randomChange(r, q).proposal()
	case n < 13:
		c = randomTransaction(r, q)
	case n < 15:
		c = randomLease(r, q)
	default:
		o := message.BuildOptions{}
		if r.IntN(2) == 0 {
			o.Producer = &message.Producer{
				ID: int64(r.IntN(4)), Epoch: int16(r.IntN(8) / 7), Sequence: int32(r.IntN(5)),
			}
		}
		c = &state.Append{Queue: q, Batch: message.Build(make([]message.Record, 1+r.IntN(3)), o)}
		if r.IntN(4) == 0 {
			c = &state.Once{Key: fmt.Sprint("g", r.IntN(4)), Note: []byte("n"), Inner: c}
		}
	}
	return state.Propose(c)
}

// randomTransaction returns a random command for transactional messages. Decisions target one of the first positions.
func randomTransaction(r *rand.Rand, q message.Queue) state.Command {
	at := message.NewPosition(2+r.Uint64N(200), 0)
	switch r.IntN(4) {
	case 0:
		return &state.CheckPrepared{Positions: []message.Position{at}}
	case 1:
		return &state.Decide{
			Outcome: state.Outcome(1 + r.IntN(3)), Queues: []state.QueueID{{Key: q, ID: 1 + r.Uint64N(6)}},
			Batches: []state.HiddenBatch{{Due: state.PreparedDue, At: uint64(at), Count: 1, Size: 100}},
		}
	default:
		return &state.Prepare{
			Group: "g", Immunity: r.Int64N(5), Limit: 9, Append: state.Append{Queue: q, Batch: batchOf(1, "v")},
		}
	}
}

// randomLease returns a random lease command. Offsets are low, so that most of them exist.
func randomLease(r *rand.Rand, q message.Queue) state.Command {
	group, at, holder := fmt.Sprint("g", r.IntN(2)), message.Offset(r.IntN(8)), 1+r.Uint64N(3)
	run := []state.OffsetRun{{First: at, Count: 1 + uint32(r.IntN(3))}}
	switch r.IntN(8) {
	case 0, 1, 2:
		c := &state.Acquire{
			Group: group, Queue: q, Holder: holder, For: r.Int64N(300), Attempt: r.Uint64N(3), Ordered: r.IntN(4) == 0,
			MaxDeliveries: 5, Limit: 20, From: at, To: at + 5, New: run,
		}
		if r.IntN(2) == 0 {
			c.Again, c.New = run, nil
		}
		return c
	case 3, 4, 5:
		return &state.Acknowledge{
			Group: group, Queue: q, Items: []state.Acknowledgement{
				{Offset: at, Holder: holder, Do: state.AckType(1 + r.IntN(4)), For: r.Int64N(300)},
			},
		}
	case 6:
		return &state.MoveLeased{
			Group: group, Queue: q, Offset: at, Append: state.Append{Queue: q, Batch: batchOf(1, "v")},
		}
	default:
		return &state.SeekLeases{Group: group, Queue: q, Mode: state.SeekMode(1 + r.IntN(3)), To: at}
	}
}

func randomChange(r *rand.Rand, q message.Queue) *Change {
	c := NewChange(uint64(r.IntN(8) / 7 * 2))
	for range 1 + r.IntN(4) {
		group := fmt.Sprint("g", r.IntN(4))
		switch r.IntN(6) {
		case 0, 1:
			c.Put(group, fmt.Append(nil, r.IntN(1000)))
		case 2:
			c.Delete(group)
		case 3:
			c.Commit(group,
				CommittedOffset{Queue: q, Offset: message.Offset(r.IntN(50)), Expires: int64(r.IntN(3)) - 1})
		case 4:
			c.Forget(group, q, int64(r.IntN(2000)))
		case 5:
			if r.IntN(4) == 0 {
				c.ForgetAll(group)
			}
		}
	}
	return c
}

// TestMachinesAgree feeds random entries to two machines. One only applies them. The other is checkpointed at random,
// with entries applied during the write and some checkpoints abandoned, and is restored from the last published one.
// Hash and state must never differ.
func TestMachinesAgree(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 11))
			s := newScript(t)
			apply := func() {
				commands := make([]raftlog.Command, 1+r.IntN(3))
				for i := range commands {
					commands[i] = randomCommand(r, func(q message.Queue) state.NewStart {
						v, err := s.shadow.machine.View(q)
						if err != nil {
							return state.NewStart{Queue: q, Start: 1}
						}
						to := v.Start + message.Offset(r.Int64N(int64(v.End-v.Start)+1))
						before, _ := s.shadow.reads.BytesBefore(t.Context(), &v, to)
						return state.NewStart{Queue: q, Start: to, Bytes: before}
					})
				}
				s.time += int64(r.IntN(3))
				e := s.log.add(s.time, commands...)
				got, want := s.store.apply(e), s.shadow.apply(e)
				for i := range want {
					if describe(got[i]) != describe(want[i]) {
						t.Fatalf("entry %d: %s, without restarts %s", e.Index, describe(got[i]), describe(want[i]))
					}
				}
				if s.store.machine.Hash() != s.shadow.machine.Hash() {
					t.Fatalf("hashes differ after entry %d", e.Index)
				}
			}
			for range 400 {
				apply()
				switch r.IntN(25) {
				case 0:
					s.roll()
				case 1:
					s.restart(r.IntN(3) == 0)
				case 2, 3, 4:
					s.freezeWhile(r, apply)
				}
			}
			s.restart(false)
		})
	}
}

// freezeWhile writes a checkpoint and applies entries during the write.
func (s *script) freezeWhile(r *rand.Rand, apply func()) {
	at := raftlog.Index(1 + len(s.log.entries))
	f := s.store.machine.Freeze()
	next, err := s.checkpoint.take(interrupted{f, func() {
		if r.IntN(2) == 0 {
			apply()
		}
	}}, at)
	if err != nil {
		s.t.Fatal(err)
	}
	publish := r.IntN(3) > 0
	f.Release(publish)
	if publish {
		s.checkpoint = next
	}
}

// interrupted calls do between checkpoint records.
type interrupted struct {
	raftlog.Frozen
	do func()
}

func (i interrupted) Records(emit func(k, v []byte) error) error {
	return i.Frozen.Records(func(k, v []byte) error {
		i.do()
		return emit(k, v)
	})
}

// TestRestoreRejectsGarbage feeds a machine malformed checkpoint records.
func TestRestoreRejectsGarbage(t *testing.T) {
	for _, key := range []string{"", "x", "m", "q", "q0123", "p12", "g", "g\x00", "g\xff\xff", "r1", "H", "h",
		"h1234567", "h\xff2345678", "i123", "i12345678", "i123456781234"} {
		s := newStore(Config{FS: vfs.NewMemory(), Dir: "shard", UID: testUID, Options: Options{}.WithDefaults()})
		if err := s.openIndex(); err != nil {
			t.Fatal(err)
		}
		for _, value := range []string{"", "\x01", "0123456789012345678901234567890"} {
			c := &memCheckpoint{index: 5, records: map[string][]byte{key: []byte(value)}}
			if err := s.machine.Restore(c); err == nil {
				t.Errorf("record %q = %q was accepted", key, value)
			}
		}
		_ = s.machine.index.Close()
	}
}

// FuzzRecord restores and describes arbitrary checkpoint records.
func FuzzRecord(f *testing.F) {
	log := newMemLog()
	s := newStore(Config{FS: vfs.NewMemory(), Dir: "shard", UID: testUID, Options: Options{}.WithDefaults()})
	if err := s.openIndex(); err != nil {
		f.Fatal(err)
	}
	defer s.machine.index.Close()
	r := rand.New(rand.NewPCG(1, 1))
	for range 60 {
		s.apply(log.add(5, randomCommand(r, func(q message.Queue) state.NewStart { return state.NewStart{Queue: q} })))
	}
	c, err := emptyCheckpoint().take(s.machine.Freeze(), 100)
	if err != nil {
		f.Fatal(err)
	}
	for k, v := range c.records {
		f.Add([]byte(k), v)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		s := newStore(Config{FS: vfs.NewMemory(), Dir: "shard", UID: testUID, Options: Options{}.WithDefaults()})
		if err := s.openIndex(); err != nil {
			t.Fatal(err)
		}
		defer s.machine.index.Close()
		_ = s.machine.Restore(&memCheckpoint{index: 5, records: map[string][]byte{string(key): value}})
		_, _ = offline.DescribeRecord(key, value)
	})
}
