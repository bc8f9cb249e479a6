package packs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// segmentsOf generates the commands of several segments, with sort keys like those of queues.
func segmentsOf(r *rand.Rand, first uint64, n, commands int) (infos []Info, all [][]Command) {
	for i := range n {
		info, some := sample(r, commands)
		info.Sequence, info.First, info.Last = first+uint64(i), info.First+1000*(first+uint64(i)),
			info.Last+1000*(first+uint64(i))
		for j := range some {
			some[j].Segment, some[j].Index, some[j].Order = info.Sequence, some[j].Index+1000*info.Sequence,
				r.Uint64N(3)
		}
		infos, all = append(infos, info), append(all, some)
	}
	return infos, all
}

func merge(s *Set, infos []Info, all [][]Command) error {
	return s.Merge(infos, func(add func(*Command) error) error {
		for _, commands := range all {
			for i := range commands {
				if err := add(&commands[i]); err != nil {
					return err
				}
			}
		}
		return nil
	}, func() error { return nil })
}

// checkAll compares the packs of all segments with their expected content. A segment without live commands has no pack.
func checkAll(s *Set, infos []Info, all [][]Command) error {
	have := s.Packs()
	for i, info := range infos {
		if len(all[i]) == 0 {
			continue
		}
		if len(have) == 0 || have[0].Sequence != info.Sequence || have[0].First != info.First ||
			have[0].Last != info.Last {
			return fmt.Errorf("the next of %d packs is not that of segment %d", len(have), info.Sequence)
		}
		have = have[1:]
		next := 0
		err := s.Scan(context.Background(), info.Sequence, 0, 1<<62, func(c *Command) error {
			want := all[i][next]
			if s.mergedBySegment[info.Sequence] == nil {
				want.Order = 0 // single-segment packs do not store it
			}
			if fmt.Sprint(*c) != fmt.Sprint(want) {
				return fmt.Errorf("command %d of segment %d is %+v", next, info.Sequence, c)
			}
			next++
			return nil
		})
		if err != nil || next != len(all[i]) {
			return fmt.Errorf("%d of %d commands of segment %d: %w", next, len(all[i]), info.Sequence, err)
		}
	}
	if len(have) > 0 {
		return fmt.Errorf("%d packs are too many", len(have))
	}
	kept, corrupt, err := List(s.fs, s.dir, "merged", testUID)
	if err := errors.Join(append(corrupt, err)...); err != nil || len(kept) != len(s.Packs()) {
		return fmt.Errorf("an inspector finds %d packs: %w", len(kept), err)
	}
	for i := range kept {
		if err := kept[i].Check(s.fs, testUID, nil); err != nil {
			return err
		}
	}
	return nil
}

// TestMerged merges packs, merges them again with fewer commands, and reads everything back at its segment offsets.
func TestMerged(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{1, 10, 500} {
		fs := vfs.NewMemory()
		s, err := open(fs)
		must.OK(t, err)
		infos, all := segmentsOf(r, 7, 5, n)
		for i := range infos {
			must.OK(t, write(s, infos[i], all[i]))
		}
		merges := []struct{ from, to int }{{0, 2}, {3, 5}, {0, 5}, {0, 5}}
		for _, m := range merges {
			must.OK(t, merge(s, infos[m.from:m.to], all[m.from:m.to]))
			if err := checkAll(s, infos, all); err != nil {
				t.Fatalf("%d commands, segments %d to %d merged: %v", n, m.from, m.to, err)
			}
			for _, commands := range all {
				readBack(t, r, s, commands, n)
			}
			if m.to-m.from == 5 { // fewer live commands, and none in one segment
				for i := range all {
					all[i] = slices.DeleteFunc(slices.Clone(all[i]), func(Command) bool {
						return i == 1 || r.IntN(3) == 0
					})
				}
				must.OK(t, merge(s, infos, all))
			}
			s.Close()
			if s, err = open(fs); err != nil {
				t.Fatal(err)
			}
			if err := checkAll(s, infos, all); err != nil {
				t.Fatalf("%d commands, segments %d to %d merged, opened again: %v", n, m.from, m.to, err)
			}
		}
		if err := merge(s, infos, make([][]Command, 5)); err != nil || len(s.Packs()) > 0 {
			t.Errorf("nothing is needed, there are %d packs: %v", len(s.Packs()), err)
		}
		for _, dir := range []string{"packs", "merged"} {
			if names, err := fs.List(dir); err != nil || len(names) > 0 {
				t.Errorf("%q are left in %s: %v", names, dir, err)
			}
		}
		s.Close()
	}
}

// readBack reads random ranges of a segment.
func readBack(t *testing.T, r *rand.Rand, s *Set, commands []Command, n int) {
	t.Helper()
	if len(commands) == 0 {
		return
	}
	segment := make([]byte, 1<<20)
	for _, c := range commands {
		copy(segment[c.Offset:], c.Bytes)
	}
	for range 100 {
		at := r.IntN(n*300 + 5000)
		got, want := make([]byte, 1+r.IntN(1000)), segment[at:]
		err := s.ReadAt(t.Context(), commands[0].Segment, int64(at), got)
		want = want[:len(got)]
		if empty := bytes.Equal(want, make([]byte, len(want))); errors.Is(err, ErrMissing) != empty ||
			!empty && !bytes.Equal(got, want) {
			t.Fatalf("%d bytes at %d of segment %d: %v, nothing was kept there: %t", len(got), at, commands[0].Segment,
				err, empty)
		}
	}
}

// TestPartialRemerge checks that merging some of a pack's segments again keeps its other segments, also after a
// restart. This happens when a crash kept the log from dropping a pack's last segments.
func TestPartialRemerge(t *testing.T) {
	fs := vfs.NewMemory()
	s, err := open(fs)
	must.OK(t, err)
	infos, all := segmentsOf(rand.New(rand.NewPCG(1, 3)), 4, 5, 20)
	must.OK(t, merge(s, infos, all))
	all[3], all[4] = all[3][:5], all[4][2:6]
	must.OK(t, errors.Join(merge(s, infos[3:], all[3:]), checkAll(s, infos, all)))
	s.Close()
	if s, err = open(fs); err != nil {
		t.Fatal(err)
	}
	must.OK(t, errors.Join(checkAll(s, infos, all), merge(s, infos[:3], all[:3]), checkAll(s, infos, all)))
	if names := s.files.Names(); len(names) != 2 {
		t.Errorf("there are %q", names)
	}
}

// TestMergedIsSorted checks that commands with the same sort key are contiguous.
func TestMergedIsSorted(t *testing.T) {
	s, err := open(vfs.NewMemory())
	must.OK(t, err)
	infos, all := segmentsOf(rand.New(rand.NewPCG(1, 3)), 1, 3, 100)
	must.OK(t, merge(s, infos, all))
	h, err := s.handles.Acquire(t.Context(), s.mergedBySegment[1].Content)
	must.OK(t, err)
	defer s.handles.Release(h)
	var got []Command
	for at := int64(sealed.MagicBytes); at < h.Body; {
		front := make([]byte, mergedCommand)
		must.OK(t, h.Read(t.Context(), front, at))
		pack := mergedHandle{h, s.mergedBySegment[1], t.Context()}
		c, err := pack.command(make([]byte, mergedCommand+int(le.Uint32(front[48:]))),
			at)
		must.OK(t, err)
		got = append(got, c)
		at += int64(mergedCommand + len(c.Bytes))
	}
	if len(got) != 300 || !slices.IsSortedFunc(got, func(a, b Command) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.Segment, b.Segment), cmp.Compare(a.Offset, b.Offset))
	}) {
		t.Errorf("%d commands lie in another order", len(got))
	}
}

// TestMergedPowerLoss fails every operation of merging two packs and a segment, and of merging again with fewer
// commands. All live commands must survive, in the old packs or the new one.
func TestMergedPowerLoss(t *testing.T) {
	infos, all := segmentsOf(rand.New(rand.NewPCG(3, 4)), 7, 3, 10)
	less := [][]Command{all[0][2:5], nil, all[2][:3]}
	for trial := range (vfs.Plan{Seed: 1, Tears: -1, After: true}).Trials() {
		s, err := open(trial.FS)
		packed, mergedOnce, mergedTwice := false, false, false
		if err == nil {
			err = errors.Join(write(s, infos[0], all[0]), write(s, infos[1], all[1]))
		}
		packed = err == nil
		if packed {
			err = merge(s, infos, all)
		}
		mergedOnce = packed && err == nil
		if mergedOnce {
			err = merge(s, infos, less)
		}
		mergedTwice = mergedOnce && err == nil
		if !packed {
			continue
		}
		for loss, fs := range trial.Reboots() {
			s, err := open(fs)
			if err != nil {
				t.Fatalf("%s, %s: %v", trial, loss, err)
			}
			before, once, twice := checkAll(s, infos[:2], all[:2]), checkAll(s, infos, all), checkAll(s, infos, less)
			if !(before == nil && !mergedOnce || once == nil && !mergedTwice || twice == nil && mergedOnce) {
				t.Fatalf("%s, %s: merged %t and %t, the packs are none of %v; %v; %v", trial, loss, mergedOnce,
					mergedTwice, before, once, twice)
			}
		}
	}
}

// TestMergedCorruption flips bits everywhere and checks that no corrupt command is returned.
func TestMergedCorruption(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	infos, all := segmentsOf(r, 7, 2, 40)
	fs := vfs.NewFault(1)
	s, err := open(fs)
	must.OK(t, errors.Join(err, merge(s, infos, all)))
	name := s.File(7)
	s.Close()
	size, _ := fs.Size(name)
	for at := int64(sealed.MagicBytes); at < size; at += 1 + r.Int64N(61) {
		must.OK(t, fs.FlipBit(name, at, 3))
		s, err := open(fs)
		if err == nil {
			if err = checkAll(s, infos, all); err == nil && sealed.Check(fs, name, testUID) == nil {
				t.Errorf("byte %d of %d is corrupt, but no error was reported", at, size)
			}
			s.Close()
		} else if !errors.Is(err, sealed.ErrCorrupt) {
			t.Errorf("byte %d of %d is corrupt: %v", at, size, err)
		}
		must.OK(t, fs.FlipBit(name, at, 3))
	}
}

// TestMergedWhilePinned checks that packs being copied are kept, even if the copy started during the merge.
func TestMergedWhilePinned(t *testing.T) {
	infos, all := segmentsOf(rand.New(rand.NewPCG(5, 4)), 7, 2, 10)
	fs := vfs.NewMemory()
	s, err := open(fs)
	must.OK(t, errors.Join(err, write(s, infos[0], all[0])))
	var release func()
	err = s.Merge(infos, func(add func(*Command) error) error { return add(&all[0][0]) }, func() error {
		_, release = s.Pin()
		return nil
	})
	must.OK(t, err)
	if _, err := fs.Size("packs/" + Name(7)); err != nil {
		t.Errorf("it went while it was copied: %v", err)
	}
	if err := merge(s, infos, all); !errors.Is(err, ErrPinned) {
		t.Errorf("packs are merged while they are copied: %v", err)
	}
	release()
	must.OK(t, errors.Join(merge(s, infos, all), checkAll(s, infos, all)))
	if names, _ := fs.List("packs"); len(names) > 0 {
		t.Errorf("%q are left", names)
	}
}
