package offline

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Donor is another replica's copy, from which individual entries are taken for a repair.
type Donor struct {
	Copy *layout.Copy
	// Fetch returns all bytes of a file, unverified.
	Fetch func(*layout.CopiedFile) ([]byte, error)

	name string // name of the most recently fetched segment
	data []byte
}

// segmentOf returns the last segment of a copy that starts at or before index, and the last index before the next
// segment.
func segmentOf(c *layout.Copy, index uint64) (file *layout.CopiedFile, last uint64) {
	for i := range c.Files {
		first, ok := segment.FirstEntry(c.Files[i].Name)
		if ok && first <= index {
			file, last = &c.Files[i], 0
		} else if ok && last == 0 {
			last = first - 1
		}
	}
	last = cmp.Or(last, uint64(c.Index))
	return file, last
}

func (d *Donor) entry(uid entry.UID, index uint64) (Frame, error) {
	file, last := segmentOf(d.Copy, index)
	if file == nil || index > last {
		return Frame{}, errors.New("donor replica has no segment with the entry")
	}
	if d.name != file.Name {
		data, err := d.Fetch(file)
		if err != nil {
			return Frame{}, err
		}
		d.name, d.data = file.Name, data
	}
	f, ok := segment.FindEntry(uid, d.name, d.data, index)
	if !ok {
		return f, errors.New("entry is also corrupt on the donor replica")
	}
	return f, nil
}

// RepairSegment returns a corrupt segment of copy c with its corrupt entries replaced from other replicas. Segment
// files differ between replicas, but an entry with the same index and term is identical on all of them.
func (k *CopyChecker) RepairSegment(c *layout.Copy, name string, donors []*Donor) ([]byte, error) {
	data, err := vfs.ReadFile(k.fs, path.Join(k.dir, name), math.MaxUint32)
	if err != nil {
		return nil, err
	}
	first, _ := segment.FirstEntry(name)
	_, last := segmentOf(c, first)
	return data, segment.RepairCopied(name, data, last, func(h *segment.Hole) ([]byte, error) {
		failed := errors.New("no other replica is available")
		for _, d := range donors {
			f, err := d.entry(k.meta.UID, h.Index)
			// If the header is lost, the entry is identified only if the term cannot have changed in between.
			otherPayload := h.Payload != nil && f.Check != h.Check
			if err == nil && (f.Term != h.Term || otherPayload) {
				err = fmt.Errorf("donor replica has the entry with term %d", f.Term)
			}
			failed = err
			if err == nil {
				h.Type, h.Time = f.Type, f.Time
				return f.Payload, nil
			}
		}
		return nil, failed
	})
}
