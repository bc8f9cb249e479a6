package backups

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

// Each run writes below its own prefix, backups/parts/SERIES/TIME-RANDOM/. A part's name there is KEY-CRC, so a listing
// suffices to resume a run that has left no manifest. While a run is active, its prefix also has a lease.

const (
	// objectKeyPrefix begins the keys of the parts of tiered objects.
	objectKeyPrefix = "object"
	leasePrefix     = "running-"
)

// partKey identifies the content of a part. Within a source, a file's name identifies its bytes; see raftlog.Copy.
func partKey(l *Log, f *File, offset int64, bytes int) string {
	key := fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q %d %d", l.Source, f.Name, offset, bytes)))
	if l.Log == ObjectsLog {
		return objectKeyPrefix + key
	}
	return key
}

// partRanges yields the offset and size of each part of a file.
func (f *File) partRanges(yield func(offset int64, bytes int) bool) {
	for at := int64(0); at < f.Bytes; at += partBytes {
		if !yield(at, int(min(f.Bytes-at, partBytes))) {
			return
		}
	}
}

// listedPart is an object below the prefix of a run.
type listedPart struct {
	Part
	run time.Time // of the run's backup
	key string    // empty if the name has none
	// leasedUntil is set if the object is a lease.
	leasedUntil time.Time
}

// parsePart reports false for an object that no backup has written.
func parsePart(o objectstore.Object) (p listedPart, ok bool) {
	when, _, _ := strings.Cut(path.Base(path.Dir(o.Name)), "-")
	run, err := time.Parse(TimeLayout, when)
	if err != nil {
		return p, false
	}
	p = listedPart{Part: Part{Object: o.Name, Bytes: int(o.Bytes)}, run: run}
	name := path.Base(o.Name)
	if expiry, ok := strings.CutPrefix(name, leasePrefix); ok {
		ms, _ := strconv.ParseInt(expiry, 10, 64) // a temporary file counts as expired
		p.leasedUntil = time.UnixMilli(ms)
		return p, true
	}
	key, sum, _ := strings.Cut(name, "-")
	if crc, err := strconv.ParseUint(sum, 16, 32); err == nil {
		p.key, p.CRC = key, uint32(crc)
	}
	return p, true
}
