package rocketcore

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
)

// A segment without commands has no index. It must not keep the segments behind it from being packed.
func TestPackingPassesSegmentsWithoutCommands(t *testing.T) {
	for _, name := range []string{"empty", "no-op entry"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { testPackingWithoutCommands(t, name == "empty") })
		})
	}
}

func testPackingWithoutCommands(t *testing.T, empty bool) {
	const batchBytes, segmentBytes, diskBytes = 128 << 10, 1 << 20, 1 << 30
	ctx, fs, kept, trimmed := t.Context(), vfs.NewFault(1), testQueue(1, 0), testQueue(1, 1)
	fs.SetCapacity(diskBytes)
	limits := diskspace.Limits{LowPercent: 90, HighPercent: 95, Reserve: 1 << 20}
	cfg := testConfig(fs)
	cfg.Options.Log.SegmentBytes, cfg.Options.Log.CommandBytes = segmentBytes, 2*batchBytes
	cfg.Options.Log.Space = diskspace.New(ctx, fs, ".", func() diskspace.Limits { return limits })
	s := openStore(t, cfg)
	openQueues(t, s, kept, trimmed)
	// A full disk closes the open segment, and the next one is too small for a large batch.
	appendAndRoll := func() {
		mustAppend(t, s, Append{Queue: trimmed, Batch: batchOf(0, strings.Repeat("x", batchBytes))})
		fs.SetCapacity(limits.Reserve)
		must.OK(t, s.Log().RelievePressure())
		fs.SetCapacity(diskBytes)
		cfg.Options.Log.Space.Refresh()
	}
	mustAppend(t, s, Append{Queue: kept, Batch: batchOf(0, "kept")})
	appendAndRoll()
	if !empty { // the new term starts with a no-op entry
		closeStore(t, s)
		s = openStore(t, cfg)
	}
	appendAndRoll()
	unindexed := func(g raftlog.SegmentInfo) bool {
		return g.Closed && !s.machine.index.HasSegment(g.Sequence) && empty == (g.Last < g.First)
	}
	if !slices.ContainsFunc(s.Log().Segments(), unindexed) {
		t.Fatalf("no segment without commands in %+v", s.Log().Segments())
	}

	_, err := s.Queues().Trim(ctx, trimmed, 2)
	must.OK(t, err)
	for range 2 { // segments are packed up to the older of two checkpoints
		mustAppend(t, s, Append{Queue: kept, Batch: batchOf(0, "kept")})
		must.OK(t, s.Log().Checkpoint())
	}
	want := readAll(t, s, kept, 0)
	must.OK(t, errors.Join(s.machine.index.Settle(ctx), s.Space().Retain(ctx)))
	if slices.ContainsFunc(s.Log().Segments(), unindexed) || s.Space().LogBytes() > batchBytes {
		t.Errorf("segments were not reclaimed: %+v", s.Log().Segments())
	}
	closeStore(t, s)
	if got := readAll(t, openStore(t, cfg), kept, 0); !slices.Equal(got, want) {
		t.Errorf("got records %v, want %v", got, want)
	}
}
