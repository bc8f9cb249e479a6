package raftlog

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/raftlog/internal/layout"
)

// Scrub verifies every file of the replica once, reading through fs, which may throttle. Corrupt files are reported
// as by ReportCorruption; the error lists those that could not be verified. Scrub pins nothing, and starts at a random
// file, so that a node that restarts often still covers all of them.
func (l *Log) Scrub(ctx context.Context, fs vfs.FS) error {
	if l.filesNeed > 0 && l.applied.Load() >= l.filesNeed && l.counters.checkpoints.Load() == 0 {
		if err := l.Checkpoint(); err != nil { // removes the corrupt checkpoint that Open skipped
			return err
		}
	}
	names := l.storedFiles()
	first := rand.IntN(len(names)) // there is always a segment
	var failed []error
	for _, name := range slices.Concat(names[first:], names[:first]) {
		if l.opt.Integrity.Known(l.cfg.Dir, name) {
			continue
		}
		err := l.verifyFile(fs, name)
		if base, isSegment := strings.CutPrefix(name, layout.LogPrefix); isSegment && err == nil {
			err = l.seg().ScrubTable(fs, base)
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case l.ctx.Err() != nil:
			return ErrClosed
		case integrity.IsCorrupt(err):
			_ = l.ReportCorruption(name, err)
		case err != nil && !errors.Is(err, ErrCompacted):
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}
