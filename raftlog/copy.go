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
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// For each log, a backup holds the same data as a snapshot for a new replica: a checkpoint, and the log up to the
// checkpoint's entry. It has the layout of a replica directory, so offline.Verify can read it. Restore turns it into
// the only replica of a log that continues from there.

// maxCopies is the number of copies that can be open at once. A further copy evicts the least recently used one.
const maxCopies = 4

// Copy creates a copy that includes everything committed before the call. It works on any replica that can reach the
// leader.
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
	_, _ = rand.Read(random[:]) // cannot fail
	c := &Copy{
		ID: hex.EncodeToString(random[:]), Source: fmt.Sprintf("%s-%d-%d", l.cfg.UID, l.cfg.Replica, generation),
		Index: Index(newest.Index), Time: newest.Time,
	}
	add := func(name string, text []byte) {
		c.Files = append(c.Files, CopiedFile{Name: name, Bytes: int64(len(text)), Text: text})
	}
	id := Identity{UID: l.cfg.UID, Replica: l.cfg.Replica, Generation: layout.FirstGeneration}
	dir := strconv.Itoa(id.Generation)
	add(layout.CurrentFile, id.Encode())
	add(path.Join(dir, "ckpt", checkpoint.ManifestName(newest.Index)), m.Checkpoint)
	for _, f := range m.Files {
		c.Files = append(c.Files, CopiedFile{Name: path.Join(dir, f.Name), Bytes: f.Bytes})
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

// ErrCopyExpired means that a copy's files are no longer retained.
var ErrCopyExpired = errors.New("log copy expired: it was idle for too long or evicted by newer copies")

// ReadCopy reads from a file of a copy. A short read means end of file.
func (l *Log) ReadCopy(id, name string, off int64, buf []byte) (int, error) {
	l.snaps.mu.Lock()
	o := l.snaps.copies[id]
	if o == nil {
		l.snaps.mu.Unlock()
		return 0, ErrCopyExpired
	}
	o.used = time.Now()
	read := o.files[strings.TrimPrefix(name, strconv.Itoa(layout.FirstGeneration)+"/")]
	l.snaps.mu.Unlock()
	if read == nil || off < 0 {
		return 0, fmt.Errorf("log copy has no file %q: %w", name, vfs.ErrNotExist)
	}
	return read(buf, off)
}

// SuspectCopy reports a file of a copy that has failed a backup's verification; see ReportCorruption.
func (l *Log) SuspectCopy(id, name string) error {
	l.snaps.mu.Lock()
	o := l.snaps.copies[id]
	l.snaps.mu.Unlock()
	if o == nil {
		return ErrCopyExpired
	}
	if o.files[strings.TrimPrefix(name, strconv.Itoa(layout.FirstGeneration)+"/")] == nil {
		return fmt.Errorf("log copy has no file %q: %w", name, vfs.ErrNotExist)
	}
	_ = l.ReportCorruption(name, ErrCorrupt) // only returns the cause
	return nil
}

// ReleaseCopy releases a copy's files.
func (l *Log) ReleaseCopy(id string) {
	l.snaps.mu.Lock()
	defer l.snaps.mu.Unlock()
	if o := l.snaps.copies[id]; o != nil {
		o.drop()
		delete(l.snaps.copies, id)
	}
}

// offlineLog returns a Log without goroutines, for building a directory.
func offlineLog(cfg Config) *Log {
	l := &Log{cfg: cfg, opt: cfg.Options.WithDefaults(), logger: cfg.Logger}
	if l.opt.BootID == "" {
		l.opt.BootID = segment.HostBootID(cfg.FS)
	}
	l.segmentBytes.Store(l.opt.SegmentBytes)
	return l
}

// Restore turns a copy, whose files are in cfg.Dir, into the directory of cfg.Replica, which becomes the log's only
// member. The next leader's term is above term. Every byte is verified.
func Restore(cfg Config, term Term) error {
	l := offlineLog(cfg)
	dir := l.generationDir(layout.FirstGeneration)
	for _, sub := range append([]string{layout.LogPrefix, layout.PackPrefix}, sealedPrefixes...) {
		names, err := cfg.FS.List(path.Join(dir, sub))
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		for _, name := range names {
			if slices.Contains(sealedPrefixes, sub) || strings.HasSuffix(name, ".log") ||
				strings.HasSuffix(name, ".pack") {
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
		return errors.Join(append(ckpt.Corruptions(), fmt.Errorf("%s: %w", dir, checkpoint.ErrCorrupt))...)
	}
	members, err := proto.Marshal(&raftpb.ConfState{Voters: []uint64{uint64(cfg.Replica)}})
	if err != nil {
		return err
	}
	manifest, _ := newest.Manifest()
	adopted, err := ckpt.AdoptAs(manifest, func(m *checkpoint.Meta) {
		m.Replica = uint64(cfg.Replica)
		m.Members = members
		m.Top = max(m.Top, uint64(cfg.Replica))
	})
	if err != nil {
		return err
	}
	seg, _, err := segment.Open(l.segmentOptions(layout.FirstGeneration),
		segment.Floor{Index: adopted.Index, Term: adopted.Term, Commit: adopted.Index})
	if err != nil {
		return err
	}
	hard := segment.HardState{Term: max(uint64(term), adopted.Term), Commit: adopted.Index}
	err = errors.Join(seg.Append(&hard, nil), seg.Sync())
	return errors.Join(err, seg.Close(), cfg.FS.SyncDir(dir), l.switchTo(layout.FirstGeneration))
}

// State is the state machine state from which a new log starts.
type State struct {
	Index   Index // the log continues after this index
	Term    Term
	Time    int64
	Hash    uint64
	Records func(emit func(key, value []byte) error) error
}

// Create creates the directory of a log that starts from a state, with cfg.Replica as its only member.
func Create(cfg Config, s State) error {
	l := offlineLog(cfg)
	if err := cfg.FS.MkdirAll(cfg.Dir); err != nil {
		return err
	}
	replica := uint64(cfg.Replica)
	meta := checkpoint.Meta{
		UID: [16]byte(cfg.UID), Replica: replica, Top: replica, Index: uint64(s.Index), Term: uint64(s.Term),
		Time: s.Time, Hash: s.Hash,
	}
	err := l.createWith(meta, &raftpb.ConfState{Voters: []uint64{replica}}, func(emit checkpoint.Emit) error {
		return s.Records(emit)
	})
	if err != nil {
		return err
	}
	l.files.Load().close()
	return errors.Join(l.seg().Close(), cfg.FS.SyncDir(path.Dir(cfg.Dir)))
}
