package offline

import (
	"cmp"
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// IndexReport is the result of VerifyIndex.
type IndexReport struct {
	Sidecars, Fences int
	Missing          int // closed segments without a sidecar; rebuilt at the next start
	Entries          int // index entries that agree with the log
	KeyFiles, Keys   int // key index files, and their rows
	Unindexed        int // batches without an index entry: rejected, superseded, or of deleted queues
	Problems         []error
}

// VerifyIndex compares the index files of a shard's directory with its log, without modifying them. Each index entry
// must match a batch of its queue in the segment, and the offsets of each queue in the checkpoint must be contiguous
// across segments. The shard should be stopped. Corruption is listed in the report.
func VerifyIndex(fs vfs.FS, dir string) (IndexReport, error) {
	v := indexVerifier{
		fs: fs, dir: path.Join(dir, "index"), keys: map[uint64]message.Queue{}, ends: map[uint64]index.Run{},
	}
	id, err := raftlog.ReadIdentity(fs, dir)
	if err != nil {
		return v.report, err
	}
	v.uid = id.UID
	_, err = logoffline.InspectCheckpoint(fs, dir, func(key, value []byte) error {
		k, q, ok, err := state.ReadQueue(key, value)
		if ok {
			v.keys[q.ID] = k
		}
		return err
	})
	if err != nil {
		return v.report, err
	}
	names, err := index.List(fs, v.dir)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) { // the next start creates the directory
		return v.report, err
	}
	v.present = map[index.Name]bool{}
	keys, err := index.ListKeys(fs, path.Join(dir, "keys"))
	if err != nil {
		return v.report, err
	}
	for _, n := range keys {
		v.present[n] = true
	}
	for _, n := range names {
		v.present[n] = true
		if n.Level > 0 {
			v.report.Fences++
			v.problem(index.Inspect(fs, v.dir, v.uid, n, index.Inspector{}))
		}
	}
	err = logoffline.Inspect(fs, dir, logoffline.Inspector{
		Pack: v.pack, PackedEntry: v.packedEntry, Segment: v.segment, Frame: v.frame,
		End: func(string, logoffline.FrameStop) { v.end() },
	})
	return v.report, err
}

// indexVerifier scans the log and compares each segment with its sidecar.
type indexVerifier struct {
	fs      vfs.FS
	dir     string
	uid     [16]byte
	keys    map[uint64]message.Queue // existing queues, by ID
	present map[index.Name]bool
	ends    map[uint64]index.Run // the last run of each queue so far
	report  IndexReport

	sidecar  bool
	sequence uint64
	left     map[uint32]indexed // entries not yet matched to a batch, by offset in the segment
	keysOf   *segmentKeys       // nil if the segment has no key index file
	// references holds the reference entries for which no reference row has been found yet.
	references map[uint64]indexed
}

// Sizes in an entry's payload.
const (
	entryTime     = 8
	commandHeader = 8
)

type indexed struct {
	queue uint64
	index.Entry
}

func (v *indexVerifier) problem(err error) {
	if err != nil {
		v.report.Problems = append(v.report.Problems, err)
	}
}

// pack begins a packed segment. Its sidecar may have extra entries, and queues may have gaps before and after it.
func (v *indexVerifier) pack(_ string, g raftlog.SegmentInfo) {
	clear(v.ends)
	v.begin(g.Sequence)
	clear(v.ends)
}

func (v *indexVerifier) packedEntry(file string, e *raftlog.Entry) error {
	if v.sidecar {
		v.commands(file, uint64(e.Index), e.Time, e.Commands)
	}
	return nil
}

func (v *indexVerifier) segment(_ string, h logoffline.SegmentHeader) { v.begin(h.Sequence) }

func (v *indexVerifier) begin(sequence uint64) {
	v.sequence, v.left = sequence, map[uint32]indexed{}
	v.references = map[uint64]indexed{}
	v.keysOf = v.openKeys(sequence)
	n := index.Name{Number: sequence}
	v.sidecar = v.present[n]
	if !v.sidecar {
		v.report.Missing++
		clear(v.ends) // the segment's offsets are unknown
		return
	}
	v.report.Sidecars++
	err := index.Inspect(v.fs, v.dir, v.uid, n, index.Inspector{
		Run: func(r index.Run, _ uint16) {
			_, live := v.keys[r.Queue] // a rebuilt sidecar omits deleted queues, which leaves gaps in them
			last, seen := v.ends[r.Queue]
			contiguous := r.Base == last.End && r.Before == last.Before+last.Bytes
			if seen && live && !contiguous {
				v.problem(fmt.Errorf("%s: queue %d continues at offset %d and byte %d, but ended at %d and %d: %w",
					n.File(v.dir),
					r.Queue, r.Base, r.Before, last.End, last.Before+last.Bytes, raftlog.ErrCorrupt))
			}
			v.ends[r.Queue] = r
		},
		Entry: func(r index.Run, e index.Entry) {
			if e.Refers {
				v.references[e.At()] = indexed{r.Queue, e}
			} else {
				v.left[e.Offset] = indexed{r.Queue, e}
			}
		},
		Ref: func(r index.Ref) { v.reference(n, &r) },
	})
	v.problem(err)
	v.sidecar = err == nil
}

func (v *indexVerifier) frame(f logoffline.InspectedFrame) error {
	if !v.sidecar {
		return nil
	}
	// The first command's bytes begin after the frame header, the entry's time and the command header
	// (docs/format/entry.md).
	offset := uint32(f.Offset+f.Bytes) - uint32(len(f.Payload)+7)&^7 + entryTime
	for i := range f.Commands {
		c := &f.Commands[i]
		c.Location.Offset = offset + commandHeader
		offset = c.Location.Offset + c.Location.Length
	}
	v.commands(f.File, f.Index, f.Time, f.Commands)
	return nil
}

// commands compares the batches of an entry with the index.
func (v *indexVerifier) commands(file string, entry uint64, time int64, commands []raftlog.Applied) {
	for b := range state.Batches(&raftlog.Entry{Index: raftlog.Index(entry), Time: time, Commands: commands}) {
		if b.Append != nil && b.Due != state.PreparedDue {
			v.batch(&storedEntry{file: file, entry: entry, time: time}, b)
		}
	}
}

// storedEntry identifies the log entry that holds a batch.
type storedEntry struct {
	file  string
	entry uint64
	time  int64
}

// batch looks for the index entry of a batch.
func (v *indexVerifier) batch(f *storedEntry, b *state.Batch) {
	e, ok := v.left[b.Location.Offset]
	if !ok {
		v.report.Unindexed++
		return
	}
	delete(v.left, b.Location.Offset)
	v.compare(&e, f, b)
}

// reference finds the index entry that a reference row belongs to.
func (v *indexVerifier) reference(n index.Name, r *index.Ref) {
	e, ok := v.references[r.At]
	if !ok || e.queue != r.Queue || e.Base != r.Base || e.Count != int(r.Count) {
		v.problem(fmt.Errorf("%s: the reference at %s is for offset %d of queue %d, the entry there is %+v: %w",
			n.File(v.dir),
			message.Position(r.At), r.Base, r.Queue, e, raftlog.ErrCorrupt))
		return
	}
	delete(v.references, r.At)
	v.report.Entries++
}

// compare checks an index entry against its batch.
func (v *indexVerifier) compare(e *indexed, f *storedEntry, b *state.Batch) {
	cmd := b.Append
	want := index.Entry{
		Base: e.Base, Count: b.Count, Offset: b.Location.Offset, Size: int(b.Location.Length), Index: f.entry,
		Ordinal: b.At.Ordinal(),
		MaxTime: cmd.Batch.MaxTimestamp(), HasTag: cmd.HasTag, Rough: e.Rough,
		Dated: e.Dated && cmd.Dated(), // the flag is optional
	}
	if cmd.HasTag {
		want.Tag = cmd.Tag
	}
	if cmd.Origin != nil {
		copied := b.Entry(f.time)
		want.Base = int64(cmd.Origin.Base)
		want.MaxTime = copied.MaxTime
		want.Mirrored = true
		want.Empty = copied.Empty
	}
	stampedByLog := cmd.LogAppendTime && e.MaxTime >= f.time
	if stampedByLog || e.Rough {
		want.MaxTime = e.MaxTime // apply does not let the log time go back when a new leader's clock lags
	}
	key, live := v.keys[e.queue]
	otherQueue := live && key != cmd.Queue
	if e.Entry != want || otherQueue {
		v.problem(&state.CorruptError{
			File: f.file, Position: int64(b.Location.Offset),
			Reason: fmt.Sprintf("the index has %+v of queue %d for a batch of queue %s with %+v", e.Entry, e.queue,
				cmd.Queue, want),
		})
		return
	}
	v.report.Entries++
	v.problem(v.keysOf.lack(cmd, uint64(b.At)))
}

func (v *indexVerifier) end() {
	if !v.sidecar {
		return
	}
	for at, e := range v.references {
		v.problem(fmt.Errorf("%s: queue %d has an entry for offset %d at %s without a reference row: %w",
			index.Name{Number: v.sequence}.File(v.dir), e.queue, e.Base, message.Position(at), raftlog.ErrCorrupt))
	}
	for offset, e := range v.left {
		v.problem(
			fmt.Errorf("%s: queue %d has an entry for offset %d at byte %d of segment %d, but no batch is there: %w",
				index.Name{Number: v.sequence}.File(v.dir), e.queue, e.Base, offset, v.sequence, raftlog.ErrCorrupt))
	}
}

// segmentKeys is the content of a segment's key index file.
type segmentKeys struct {
	file string
	uid  raftlog.UID
	rows map[keyAt]bool
	// bound is the number of keys indexed per record. A unique ID beyond it may or may not be indexed.
	bound int
}

// OldRecordKeys is the number of keys indexed per record in key index files that do not store that bound.
const OldRecordKeys = 128

type keyAt struct {
	high uint32
	at   uint64
}

// openKeys reads a segment's key index file. If the file is corrupt, it reports a problem and returns nil.
func (v *indexVerifier) openKeys(sequence uint64) *segmentKeys {
	n, dir := index.KeysName(sequence), path.Join(path.Dir(v.dir), "keys")
	if !v.present[n] {
		return nil
	}
	k := &segmentKeys{file: n.File(dir), uid: v.uid, rows: map[keyAt]bool{}}
	err := index.Inspect(v.fs, dir, v.uid, n, index.Inspector{
		Header: func(h index.Header) { k.bound = int(cmp.Or(h.Origin, OldRecordKeys)) },
		Key:    func(r index.KeyRow) { k.rows[keyAt{uint32(r.Key >> 32), r.At}] = true },
	})
	v.report.KeyFiles++
	v.report.Keys += len(k.rows)
	if err != nil {
		v.problem(err)
		return nil
	}
	return k
}

// lack returns an error if a key of a stored batch is missing from the file.
func (k *segmentKeys) lack(cmd *state.Append, at uint64) (missing error) {
	if k == nil {
		return nil
	}
	seed := index.NewKeySeed(k.uid, cmd.Queue.Topic)
	_ = cmd.Batch.EachKey(message.Limits{}, func(key []byte, nth int) { // an undecodable batch has no keys
		if nth < k.bound && !k.rows[keyAt{uint32(seed.Hash(key) >> 32), at}] {
			missing = fmt.Errorf("%s: key %q of the batch at %s is missing: %w", k.file, key, message.Position(at),
				raftlog.ErrCorrupt)
		}
	})
	return missing
}
