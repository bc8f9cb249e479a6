package keyindex

import (
	"errors"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/index"
)

// Scrub verifies every key file through fs, and schedules a rebuild of those that are corrupt.
func (x *Index) Scrub(fs vfs.FS) error {
	var failed []error
	for _, g := range x.cfg.Segments() {
		if _, _, filed, _ := x.of(g.Sequence); !filed || !g.Closed {
			continue
		}
		if err := x.files.Verify(fs, segmentOf(&g)); index.IsCorrupt(err) {
			x.lost(g.Sequence, err)
		} else {
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}
