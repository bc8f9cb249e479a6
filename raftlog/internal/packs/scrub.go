package packs

import (
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
)

// CheckMerged reads every command of a merged pack. Unlike sealed.Check, its error names the position.
func CheckMerged(fs vfs.FS, file string, uid [16]byte) error {
	c, err := sealed.ReadContent(fs, file, uid, mergedMagic)
	if err != nil {
		return err
	}
	m, err := newMerged(c)
	if err != nil {
		return err
	}
	for _, info := range m.infos {
		if err := (&PackedSegment{info, file, true}).Check(fs, uid, nil); err != nil {
			return err
		}
	}
	return nil
}
