package raftlog

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// A backup has of each log what a snapshot has for a new replica: a checkpoint, and the log up to its entry. It is a replica's directory
// itself, which Verify reads. Restore makes of it the only replica of a log that goes on from there.

// Copy is a log as it was at one moment. Its files stay as they are until nobody has read them for ten minutes.
type Copy struct {
	ID string `json:"id"` // for ReadCopy
	// Source says whose files these are: where it is the same, a file of the log with the same name and length has the same bytes, and a
	// shorter one is its beginning.
	Source string       `json:"source"`
	Index  Index        `json:"index"` // the last entry
	Time   int64        `json:"time"`  // its log time, ms
	Files  []CopiedFile `json:"files"`
}

// CopiedFile is one file of a copy, by its name in a replica's directory.
type CopiedFile struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
	Text  []byte `json:"text,omitempty"` // all of it; nil: ReadCopy has it
}

// maxCopies is how many copies can be read at the same time; a further one ends the oldest.
const maxCopies = 4

// Copy makes a copy that has everything that was committed before the call. Any replica can that is in touch with the leader.
func (l *Log) Copy(ctx context.Context) (*Copy, error) {
	if err := l.ReadIndex(ctx); err != nil {
		return nil, err
	}
	if err := l.Checkpoint(); err != nil {
		return nil, err
	}
	generation := l.files.Load().generation
	o, newest, err := l.makeOffer()
	if err != nil {
		return nil, err
	}
	var m manifest
	if err := json.Unmarshal(o.snapshot.Data, &m); err != nil {
		o.drop()
		return nil, err
	}
	var random [8]byte
	_, _ = rand.Read(random[:]) // it does not fail
	c := &Copy{
		ID: hex.EncodeToString(random[:]), Source: fmt.Sprintf("%s-%d-%d", l.cfg.UID, l.cfg.Replica, generation),
		Index: Index(newest.Index), Time: newest.Time,
	}
	add := func(name string, text []byte) {
		c.Files = append(c.Files, CopiedFile{Name: name, Bytes: int64(len(text)), Text: text})
	}
	add(currentFile, fmt.Appendf(nil, identityFormat, l.cfg.UID, l.cfg.Replica, firstGeneration))
	add(path.Join(strconv.Itoa(firstGeneration), "ckpt", checkpoint.ManifestName(newest.Index)), m.Checkpoint)
	for _, f := range m.Files {
		c.Files = append(c.Files, CopiedFile{Name: path.Join(strconv.Itoa(firstGeneration), f.Name), Bytes: f.Bytes})
	}
	l.snaps.mu.Lock()
	defer l.snaps.mu.Unlock()
	if l.snaps.copies == nil {
		l.snaps.copies = map[string]*offer{}
	}
	if len(l.snaps.copies) >= maxCopies {
		oldest := ""
		for id, other := range l.snaps.copies {
			if oldest == "" || other.used.Before(l.snaps.copies[oldest].used) {
				oldest = id
			}
		}
		l.snaps.copies[oldest].drop()
		delete(l.snaps.copies, oldest)
	}
	l.snaps.copies[c.ID] = o
	return c, nil
}

// ErrCopyEnded says that a copy's files are not kept any more.
var ErrCopyEnded = errors.New("the copy has ended, because nobody has read it for long, or for others")

// ReadCopy reads a copy's file. Fewer bytes than buf holds mean that the file ends there.
func (l *Log) ReadCopy(id, name string, off int64, buf []byte) (int, error) {
	l.snaps.mu.Lock()
	o := l.snaps.copies[id]
	if o == nil {
		l.snaps.mu.Unlock()
		return 0, ErrCopyEnded
	}
	o.used = time.Now()
	read := o.files[strings.TrimPrefix(name, strconv.Itoa(firstGeneration)+"/")]
	l.snaps.mu.Unlock()
	if read == nil || off < 0 {
		return 0, fmt.Errorf("the copy has no file %q: %w", name, vfs.ErrNotExist)
	}
	return read(buf, off)
}

// SuspectCopy reports a file of a copy that has failed a backup's verification; see ReportCorruption.
func (l *Log) SuspectCopy(id, name string) error {
	l.snaps.mu.Lock()
	o := l.snaps.copies[id]
	l.snaps.mu.Unlock()
	if o == nil {
		return ErrCopyEnded
	}
	if o.files[strings.TrimPrefix(name, strconv.Itoa(firstGeneration)+"/")] == nil {
		return fmt.Errorf("the copy has no file %q: %w", name, vfs.ErrNotExist)
	}
	_ = l.ReportCorruption(name, ErrCorrupt) // it returns the cause
	return nil
}

// EndCopy gives a copy's files free.
func (l *Log) EndCopy(id string) {
	l.snaps.mu.Lock()
	defer l.snaps.mu.Unlock()
	if o := l.snaps.copies[id]; o != nil {
		o.drop()
		delete(l.snaps.copies, id)
	}
}

// restorer is a log without goroutines, to make a directory.
func restorer(cfg Config) *Log {
	l := &Log{cfg: cfg, opt: cfg.Options.WithDefaults(), logger: cfg.Logger}
	if l.opt.BootID == "" {
		l.opt.BootID = hostBootID(cfg.FS)
	}
	l.segmentBytes.Store(l.opt.SegmentBytes)
	return l
}

// Restore makes of a copy, whose files are in cfg.Dir, the directory of cfg.Replica, which is the only member of its log from then on. The
// next leader's term is above term. Every byte is checked.
func Restore(cfg Config, term Term) error {
	l := restorer(cfg)
	dir := l.generationDir(firstGeneration)
	for _, sub := range append([]string{logPrefix, packPrefix}, sealedPrefixes...) {
		names, err := cfg.FS.List(path.Join(dir, sub))
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		for _, name := range names {
			if slices.Contains(sealedPrefixes, sub) || strings.HasSuffix(name, ".log") || strings.HasSuffix(name, ".pack") {
				if err := l.checkPulled(path.Join(dir, sub, name), sub+name); err != nil {
					return err
				}
			}
		}
	}
	ckpt, err := checkpoint.Open(cfg.FS, path.Join(dir, "ckpt"), checkpoint.KeepAll)
	if err != nil {
		return err
	}
	newest := ckpt.Newest()
	if newest == nil {
		return errors.Join(append(ckpt.Damaged(), fmt.Errorf("%s: %w", dir, checkpoint.ErrDamaged))...)
	}
	members, err := proto.Marshal(&raftpb.ConfState{Voters: []uint64{uint64(cfg.Replica)}})
	if err != nil {
		return err
	}
	manifest, _ := newest.Manifest()
	adopted, err := ckpt.AdoptAs(manifest, func(m *checkpoint.Meta) {
		m.Replica, m.Members, m.Top = uint64(cfg.Replica), members, max(m.Top, uint64(cfg.Replica))
	})
	if err != nil {
		return err
	}
	seg, _, err := segment.Open(l.segmentOptions(firstGeneration), segment.Floor{Index: adopted.Index, Term: adopted.Term, Commit: adopted.Index})
	if err != nil {
		return err
	}
	hard := segment.HardState{Term: max(uint64(term), adopted.Term), Commit: adopted.Index}
	err = errors.Join(seg.Append(&hard, nil), seg.Sync())
	return errors.Join(err, seg.Close(), cfg.FS.SyncDir(dir), l.switchTo(firstGeneration))
}

// State is a machine's state, to begin a log with.
type State struct {
	Index   Index // the log goes on behind it
	Term    Term
	Time    int64
	Hash    uint64
	Records func(emit func(key, value []byte) error) error
}

// Found makes the directory of a log that begins with a state, with cfg.Replica as its only member.
func Found(cfg Config, s State) error {
	l := restorer(cfg)
	if err := cfg.FS.MkdirAll(cfg.Dir); err != nil {
		return err
	}
	replica := uint64(cfg.Replica)
	meta := checkpoint.Meta{
		UID: [16]byte(cfg.UID), Replica: replica, Top: replica, Index: uint64(s.Index), Term: uint64(s.Term), Time: s.Time, Hash: s.Hash,
	}
	err := l.createWith(meta, &raftpb.ConfState{Voters: []uint64{replica}}, func(emit checkpoint.Emit) error { return s.Records(emit) })
	if err != nil {
		return err
	}
	l.files.Load().close()
	return errors.Join(l.seg().Close(), cfg.FS.SyncDir(path.Dir(cfg.Dir)))
}
