package keyindex

import (
	"errors"
	"maps"
	"slices"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/index"
)

// Scrub reads every file of keys through fs, and has those that are corrupt gathered again.
func (x *Index) Scrub(fs vfs.FS) error {
	x.mu.Lock()
	sequences := slices.Sorted(maps.Keys(x.filed))
	x.mu.Unlock()
	var failed []error
	for _, sequence := range sequences {
		if err := x.files.Verify(fs, sequence); index.IsDamaged(err) {
			x.lost(sequence, err)
		} else {
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}
