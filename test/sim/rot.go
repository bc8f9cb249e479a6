package sim

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/internal/vfs"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/offline"
)

// scrubInterval lets a simulation see a few passes of the scrubber.
const scrubInterval = 8 * time.Second

// rotState records the corruption injected so far. The goroutine that injects faults owns it.
type rotState struct {
	logs    []corruptLog
	entries map[frameID]bool // entries of which one copy is corrupt
	// beyondPatch means that a corrupted file may be repairable only by a full copy of another replica.
	beyondPatch bool
	copying     []corruptLog // the replicas that need such a copy
	soleCopy    []corruptLog // the replicas in which an entry that no other replica has is corrupt
}

type corruptLog struct {
	node *node
	dir  string
}

type frameID struct {
	dir   string
	index uint64
}

// writeScratch mixes short-lived records with the other clients' first records. When they expire, the nodes move the
// rest of those segments into packs, which can then be corrupted.
func (c *clients) writeScratch() {
	const partitions, records = 3, 24
	b := c.w.newBulkWriter("scratch", 97)
	defer b.kafka.close()
	if b.kafka.createTopic(partitions, [2]string{"retention.ms", "200"}, [2]string{"segment.ms", "200"}) != nil {
		return
	}
	for i := int32(0); i < records && !c.over() && c.w.sleep(30*time.Millisecond); i++ {
		_, _ = b.kafka.produce(i%partitions, b.batch("scratch")) // no check depends on them
	}
}

// rot flips a bit in one replica of a log, or in two replicas at different positions. Flips accumulate during a
// simulation, within what a cluster guarantees to survive: no entry is hit twice, and every log keeps a source for a
// full copy (see mayNeedCopy).
func (w *World) rot(rng *rand.Rand) {
	nodes := w.nodes()
	rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	dir := ""
	for _, n := range nodes[:1+rng.IntN(2)] {
		n.mu.Lock()
		dir = w.flip(rng, n, dir)
		n.mu.Unlock()
	}
}

// flip corrupts a file of the log in dir, or of any log if dir is empty, and returns that log. It picks the kind of
// file first, so that rare kinds are covered. The caller must hold n.mu.
func (w *World) flip(rng *rand.Rand, n *node, dir string) string {
	durable := n.disk.Copy(vfs.DropUnsynced)
	kinds := map[string][]string{}
	for _, file := range filesUnder(durable, "data") {
		kind := kindOf(file)
		if kind != "" && (dir == "" || logOf(file) == dir) && (!needsCopy(kind) || w.mayNeedCopy(n, logOf(file))) {
			kinds[kind] = append(kinds[kind], file)
		}
	}
	if len(kinds) == 0 {
		return dir
	}
	kind := slices.Sorted(maps.Keys(kinds))[rng.IntN(len(kinds))]
	if often := faults.Pick(rng, "segment", "compacted file", "pack", ""); kinds[often] != nil {
		// they hold the records
		kind = often
	}
	file := kinds[kind][rng.IntN(len(kinds[kind]))]
	off, ok := w.position(rng, durable, file)
	hit := corruptLog{n, logOf(file)}
	soleCopy := ok && path.Ext(file) == ".log" && w.isSoleCopy(n, durable, file, off)
	// The peers may drop their copies of the entry before it is repaired. The replica then needs a leader, which a
	// cluster that has also lost a disk cannot elect.
	mayLoseCopies := path.Ext(file) == ".log" && w.profile.dropsSegments()
	if soleCopy && !w.mayLoseEntry(hit) || mayLoseCopies && w.nodeLost {
		return dir
	}
	if !ok || n.disk.FlipBit(file, off, rng.UintN(8)) != nil {
		return dir
	}
	w.event("%v: bit flipped at byte %d of %s %s", n, off, kind, file)
	w.corruption.beyondPatch = w.corruption.beyondPatch || mayLoseCopies
	if soleCopy {
		w.corruption.soleCopy = append(w.corruption.soleCopy, hit)
	}
	if !slices.Contains(w.corruption.logs, hit) {
		w.corruption.logs = append(w.corruption.logs, hit)
	}
	if (soleCopy || needsCopy(kind)) && !slices.Contains(w.corruption.copying, hit) {
		w.corruption.copying, w.corruption.beyondPatch = append(w.corruption.copying, hit), true
	}
	return hit.dir
}

// mayNeedCopy reports whether a replica can be replaced by a copy of another one. That requires a healthy replica that
// still has its disk and can catch up. If the log drops segments, it could not catch up from two corrupt replicas.
func (w *World) mayNeedCopy(n *node, dir string) bool {
	others := 0
	for _, hit := range w.corruption.copying {
		if hit.dir == dir && hit.node != n {
			others++
		}
	}
	return !w.nodeLost && (others == 0 || others == 1 && !w.profile.smallSegments)
}

// mayLoseEntry reports whether a replica can recover from the loss of an entry that no peer can supply. If it then
// fails to open, it does not know what it acknowledged, and the other replicas must elect a leader without it.
func (w *World) mayLoseEntry(hit corruptLog) bool {
	return w.mayNeedCopy(hit.node, hit.dir) && !slices.ContainsFunc(w.corruption.soleCopy, func(other corruptLog) bool {
		return other.dir == hit.dir && other.node != hit.node
	})
}

// isSoleCopy reports whether a byte of one of n's segments is in the payload of an entry that no other node has in its
// segments. The caller must hold n.mu.
func (w *World) isSoleCopy(n *node, fs vfs.FS, file string, off int64) bool {
	frames, _ := readFrames(fs, file)
	i := slices.IndexFunc(frames, func(f frame) bool {
		return f.entry && off >= f.off+frameHeaderBytes && off < f.off+f.bytes
	})
	return i >= 0 && !slices.ContainsFunc(w.nodes(), func(other *node) bool {
		return other != n && other.hasEntry(logOf(file), frames[i].index, frames[i].term)
	})
}

// hasEntry reports whether the segments of the log in dir durably hold an entry that is not superseded.
func (n *node) hasEntry(dir string, index, term uint64) (found bool) {
	n.mu.Lock()
	fs := n.disk.Copy(vfs.DropUnsynced)
	n.mu.Unlock()
	for _, file := range filesUnder(fs, dir) {
		if path.Ext(file) != ".log" {
			continue
		}
		frames, _ := readFrames(fs, file)
		for _, f := range frames {
			if f.entry && f.index <= index {
				found = f.index == index && f.term == term
			}
		}
	}
	return found
}

// position picks a byte of a file. In a segment it avoids frames that no later frame declares durable, because recovery
// cannot distinguish their corruption from a torn write.
func (w *World) position(rng *rand.Rand, fs vfs.FS, file string) (off int64, ok bool) {
	size, err := fs.Size(file)
	if err != nil || size == 0 {
		return 0, false
	}
	if path.Ext(file) != ".log" {
		return rng.Int64N(size), true
	}
	frames := durableFrames(fs, file)
	if len(frames) == 0 {
		return 0, false
	}
	f := frames[rng.IntN(len(frames))]
	if rng.IntN(10) == 0 {
		f = frame{bytes: segmentHeaderBytes}
	}
	id := frameID{logOf(file), f.index}
	if w.corruption.entries[id] {
		return 0, false
	}
	if w.corruption.entries == nil {
		w.corruption.entries = map[frameID]bool{}
	}
	w.corruption.entries[id] = true
	return f.off + rng.Int64N(f.bytes), true
}

// The layout of segments; see docs/format/segment.md.
const (
	segmentHeaderBytes = 4096
	frameHeaderBytes   = 56
	maxEntryType       = 0x7f
)

type frame struct {
	off, bytes  int64
	index, term uint64
	entry       bool
}

// durableFrames lists the frames of a segment that a later one declares durable.
func durableFrames(fs vfs.FS, file string) []frame {
	frames, synced := readFrames(fs, file)
	return slices.DeleteFunc(frames, func(f frame) bool { return f.off+f.bytes > synced })
}

// readFrames returns the frames of a segment and the number of bytes that they declare durable. It stops at a broken
// link, so also at an earlier flip in a header.
func readFrames(fs vfs.FS, file string) (frames []frame, synced int64) {
	f, err := fs.Open(file)
	if err != nil {
		return nil, 0
	}
	defer func() { _ = f.Close() }() // read-only
	le, head := binary.LittleEndian, make([]byte, frameHeaderBytes)
	if _, err := f.ReadAt(head[:4], segmentHeaderBytes-4); err != nil {
		return nil, 0
	}
	for off := int64(segmentHeaderBytes); ; {
		link := le.Uint32(head)
		if _, err := f.ReadAt(head, off); err != nil || le.Uint32(head[8:]) != link || link == 0 {
			break
		}
		next := frame{
			off: off, bytes: frameHeaderBytes + int64(le.Uint32(head[4:])),
			index: le.Uint64(head[16:]), term: le.Uint64(head[24:]), entry: head[12] <= maxEntryType,
		}
		frames, synced = append(frames, next), min(off, int64(le.Uint32(head[52:])))
		off += (next.bytes + 7) &^ 7
	}
	return frames, synced
}

// kindOf classifies a file of a log. It returns "" for a file without data.
func kindOf(file string) string {
	kind := ""
	switch dir, ext := path.Base(path.Dir(file)), path.Ext(file); {
	case ext == ".tmp", path.Base(file) == "log":
	case dir == "log" && ext == ".log":
		kind = "segment"
	case dir == "log" && ext == ".tab":
		kind = "offsets table"
	case dir == "ckpt":
		kind = "checkpoint"
	case dir == "packs", dir == "merged":
		kind = "pack"
	case dir == "files":
		kind = "compacted file"
	case dir == "index", dir == "keys":
		kind = dir + " file"
	}
	if kind != "" && strings.HasPrefix(file, "data/metadata/") {
		return "metadata " + kind
	}
	return kind
}

func needsCopy(kind string) bool {
	return strings.HasSuffix(kind, "checkpoint") || kind == "pack" || kind == "compacted file"
}

// logOf is the directory of the replica that a file belongs to.
func logOf(file string) string {
	if parts := strings.Split(file, "/"); parts[1] == "shards" {
		return path.Join(parts[:3]...)
	}
	return "data/metadata"
}

func filesUnder(fs vfs.FS, dir string) (files []string) {
	names, err := fs.List(dir)
	if err != nil {
		return []string{dir}
	}
	for _, name := range names {
		files = append(files, filesUnder(fs, path.Join(dir, name))...)
	}
	return files
}

// awaitRepair checks that no replica stays corrupt. It uses the offline verifier, not what the nodes report.
func (w *World) awaitRepair() {
	deadline := time.Now().Add(w.profile.recoveryTimeout)
	for _, hit := range w.corruption.logs {
		for problem := hit.problem(); problem != nil; problem = hit.problem() {
			if time.Now().After(deadline) {
				w.violate("%v is still corrupt: %v", hit.node, problem)
			}
			if !w.sleep(scrubInterval / 4) {
				return
			}
		}
	}
}

func (r corruptLog) problem() error {
	r.node.mu.Lock()
	fs := r.node.disk.Copy(vfs.ProcessCrash)
	r.node.mu.Unlock()
	if _, err := fs.List(r.dir); err != nil || r.node.retired.Load() {
		return nil // the replica was moved away
	}
	report, err := logoffline.Verify(fs, r.dir)
	problems := report.Problems
	if err == nil && len(problems) == 0 && r.dir != "data/metadata" {
		var index offline.IndexReport
		index, err = offline.VerifyIndex(fs, r.dir)
		problems = index.Problems
	}
	if len(problems) > 0 {
		return fmt.Errorf("%s: %w", r.dir, problems[0])
	}
	return err
}
