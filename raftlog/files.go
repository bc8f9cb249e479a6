package raftlog

import (
	"errors"
	"fmt"
	"path"
	"strconv"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/raftlib"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// files holds the open files of one generation.
type files struct {
	generation int
	seg        *segment.Log
	ckpt       *checkpoint.Store
	packs      *packs.Set
	merged     *sealed.Dir // packs that cover several segments
	machine    *sealed.Dir
}

// abandon closes the files without writing anything.
func (f *files) abandon() {
	f.seg.Abandon()
	f.close()
}

// close closes everything except the segments.
func (f *files) close() {
	f.packs.Close()
	f.merged.Close()
	f.machine.Close()
}

// sealed returns, by name, the directories whose files a snapshot copies unchanged.
func (f *files) sealed() map[string]*sealed.Dir {
	return map[string]*sealed.Dir{layout.MergedDir: f.merged, layout.FilesDir: f.machine}
}

func (l *Log) seg() *segment.Log { return l.files.Load().seg }

func (l *Log) ckpt() *checkpoint.Store { return l.files.Load().ckpt }

func (l *Log) packs() *packs.Set { return l.files.Load().packs }

// Files returns the directory for the state machine's own files, which are included in snapshots and backups.
// Installing a snapshot switches to a new Dir before Machine.Restore is called; the previous Dir is closed soon
// afterwards.
func (l *Log) Files() *sealed.Dir { return l.files.Load().machine }

func (l *Log) generationDir(n int) string { return path.Join(l.cfg.Dir, strconv.Itoa(n)) }

func (l *Log) segmentOptions(generation int) segment.Options {
	o := segment.Options{
		FS: l.cfg.FS, Dir: path.Join(l.generationDir(generation), "log"), UID: [16]byte(l.cfg.UID),
		SegmentBytes: wholeBlocks(l.segmentBytes.Load()), Spare: l.opt.SpareSegments, TailBytes: l.opt.TailBytes,
		BootID: l.opt.BootID, Foreground: l.opt.Foreground, Logger: l.logger, Now: l.opt.Now,
		NoReadAhead: l.noReadAhead.Load,
		RingBytes:   2 * l.opt.TailBytes, NoDirect: l.noDirect.Load, DirectBytes: l.counters.direct,
		HugePageBytes: l.counters.hugePages,
		Space:         l.opt.Space, AwaitSpace: l.awaitSpace,
	}
	if l.cfg.Opening != nil {
		o.Progress = &l.cfg.Opening.Verification
	}
	return o
}

// wholeBlocks rounds bytes up to a valid segment size.
func wholeBlocks(bytes int64) int64 {
	const block = 4 << 10
	return (bytes + block - 1) / block * block
}

// openFiles opens the current generation, or creates the first one.
func (l *Log) openFiles() error {
	if err := l.cfg.FS.MkdirAll(l.cfg.Dir); err != nil {
		return err
	}
	if err := l.cfg.FS.SyncDir(path.Dir(l.cfg.Dir)); err != nil { // the directory may be new, or not yet durable
		return err
	}
	n, err := l.readCurrent()
	if errors.Is(err, vfs.ErrNotExist) {
		if err := l.persistFlushMode(l.opt.Flush); err != nil {
			return err
		}
		return l.create()
	}
	if err != nil {
		return err
	}
	// A killed process may have renamed the file without syncing the rename. Make it durable before anything depends on
	// it.
	if err := l.cfg.FS.SyncDir(l.cfg.Dir); err != nil {
		return err
	}
	ckpt, err := openCheckpoints(l, n)
	if err != nil {
		return err
	}
	l.dropGenerationsExcept(n) // not earlier: the number has no checksum, and a wrong one would delete the replica
	if err := l.reopen(n, ckpt); err != nil {
		return err
	}
	return l.persistFlushMode(l.opt.Flush) // all recovered data is durable at this point
}

// readCurrent returns the generation in use. It rejects the directory of another log or replica.
func (l *Log) readCurrent() (int, error) {
	id, err := layout.ReadIdentity(l.cfg.FS, l.cfg.Dir)
	if err != nil {
		return 0, err
	}
	if id.UID != l.cfg.UID || id.Replica != l.cfg.Replica {
		cause := ErrWrongLog
		if id.UID == l.cfg.UID && id.Replica < l.cfg.Replica {
			cause = ErrReplaced
		}
		return 0, fmt.Errorf("%w: found log %s replica %d, expected log %s replica %d",
			cause, id.UID, id.Replica, l.cfg.UID, l.cfg.Replica)
	}
	return id.Generation, nil
}

// ReadIdentity returns the identity of the replica in a directory. The error is vfs.ErrNotExist if there is none.
func ReadIdentity(fs vfs.FS, dir string) (Identity, error) {
	return layout.ReadIdentity(fs, dir)
}

// switchTo makes a prepared generation the current one.
func (l *Log) switchTo(generation int) error {
	text := Identity{UID: l.cfg.UID, Replica: l.cfg.Replica, Generation: generation}.Encode()
	return l.withSpace(func() error {
		return vfs.ReplaceFile(l.cfg.FS, path.Join(l.cfg.Dir, layout.CurrentFile), text)
	})
}

// dropGenerationsExcept removes the leftovers of an interrupted creation or snapshot. A failure only wastes space.
func (l *Log) dropGenerationsExcept(keep int) {
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil {
		return
	}
	for _, name := range names {
		n := generationNumber(name)
		if n < 0 || n == keep {
			continue
		}
		if n == keep+1 {
			if _, err := l.cfg.FS.Size(path.Join(l.cfg.Dir, name, "incoming")); err == nil {
				continue // a snapshot download that can resume
			}
		}
		_ = l.cfg.FS.RemoveAll(path.Join(l.cfg.Dir, name))
	}
}

// create creates the first generation of a new replica.
func (l *Log) create() error {
	meta := checkpoint.Meta{UID: [16]byte(l.cfg.UID), Replica: uint64(l.cfg.Replica), Top: uint64(l.cfg.Replica)}
	conf := &raftpb.ConfState{}
	for _, id := range l.cfg.Bootstrap {
		conf.Voters = append(conf.Voters, uint64(id))
		meta.Top = max(meta.Top, uint64(id))
		meta.Index, meta.Term = layout.Genesis, layout.Genesis
	}
	return l.createWith(meta, conf, func(checkpoint.Emit) error { return nil })
}

// createWith creates the first generation of a replica whose log starts after a checkpoint.
func (l *Log) createWith(meta checkpoint.Meta, conf *raftpb.ConfState, records func(checkpoint.Emit) error) error {
	dir := l.generationDir(layout.FirstGeneration)
	if err := l.cfg.FS.RemoveAll(dir); err != nil {
		return err
	}
	if err := l.cfg.FS.MkdirAll(dir); err != nil {
		return err
	}
	var err error
	if meta.Members, err = proto.Marshal(conf); err != nil {
		return err
	}
	ckpt, err := checkpoint.Open(l.cfg.FS, path.Join(dir, "ckpt"))
	if err != nil {
		return err
	}
	if err := ckpt.Write(meta, records); err != nil {
		return err
	}
	hard := segment.HardState{Term: meta.Term, Commit: meta.Index}
	seg, err := segment.Create(l.segmentOptions(layout.FirstGeneration), meta.Index, meta.Term, hard)
	if err != nil {
		return err
	}
	if err := errors.Join(l.cfg.FS.SyncDir(dir), l.switchTo(layout.FirstGeneration)); err != nil {
		return errors.Join(err, seg.Close())
	}
	opened, err := l.openAuxiliary(layout.FirstGeneration, seg, ckpt)
	if err != nil {
		return errors.Join(err, seg.Close())
	}
	l.files.Store(opened)
	return nil
}

// openAuxiliary opens a generation's packs and sealed files.
func (l *Log) openAuxiliary(generation int, seg *segment.Log, ckpt *checkpoint.Store) (*files, error) {
	f := &files{generation: generation, seg: seg, ckpt: ckpt}
	for _, dir := range []struct {
		name  string
		to    **sealed.Dir
		reach func(entry uint64) error
	}{{layout.MergedDir, &f.merged, nil}, {layout.FilesDir, &f.machine, l.ensureCheckpoint}} {
		var err error
		*dir.to, err = sealed.Open(sealed.Config{
			FS: l.opt.Space.Workspace(l.cfg.FS), Dir: path.Join(l.generationDir(generation), dir.name),
			UID: [16]byte(l.cfg.UID), Reach: dir.reach, Sync: seg.Sync,
			Suspect: l.ReportCorruption,
		})
		if err != nil {
			return nil, err
		}
	}
	var err error
	f.packs, err = l.openPacks(generation, seg, f.merged)
	return f, err
}

// openCheckpoints opens a generation's checkpoints and drops the newest one if it is corrupt.
func openCheckpoints(l *Log, generation int) (*checkpoint.Store, error) {
	ckpt, err := checkpoint.Open(l.cfg.FS, path.Join(l.generationDir(generation), "ckpt"))
	if err != nil {
		return nil, err
	}
	for _, corruption := range ckpt.Corruptions() {
		l.filesNeed = 1 // reopen sets the actual index
		l.logger.Error("checkpoint is corrupt; using the previous one", "err", corruption)
	}
	corruption := append(ckpt.Corruptions(), checkpoint.ErrCorrupt)
	for n := ckpt.Newest(); n != nil; n = ckpt.Newest() {
		err := n.Verify()
		if err == nil {
			l.opt.Integrity.Recovered(len(corruption) - 1)
			return ckpt, nil
		}
		corruption = append(corruption, err)
		l.logger.Error("checkpoint is corrupt; using the previous one", "index", n.Index, "err", err)
		ckpt.DropNewest()
		l.filesNeed = 1
	}
	return nil, fmt.Errorf("no readable checkpoint: %w", errors.Join(corruption...))
}

// reopen recovers a generation's segments.
func (l *Log) reopen(generation int, ckpt *checkpoint.Store) error {
	newest := ckpt.Newest()
	floor := segment.Floor{Index: newest.Index, Term: newest.Term, Commit: newest.Index}
	if older := ckpt.Older(); older != nil {
		floor.Older = older.Index
	}
	options := l.segmentOptions(generation)
	options.Accept = func(rec segment.Recovered) error { return l.checkUnclean(newest, rec) }
	seg, _, err := segment.Open(options, floor)
	if err != nil {
		return err
	}
	opened, err := l.openAuxiliary(generation, seg, ckpt)
	if err != nil {
		seg.Abandon()
		return err
	}
	if l.filesNeed > 0 {
		l.filesNeed = seg.Last()
	}
	l.files.Store(opened)
	return nil
}

// checkUnclean rejects a log that may have lost acknowledged entries: in async mode, a machine crash can lose the tail.
// A single voter has no peers that depend on it. With peers, rejoining under the same id would let them commit entries
// that this replica has lost. Nothing on disk has been modified yet, so the next start reaches the same decision.
func (l *Log) checkUnclean(newest *checkpoint.Snapshot, rec segment.Recovered) error {
	if async, err := l.hasAsyncFile(); !async || rec.Complete(l.opt.BootID) {
		return err
	}
	conf, err := confOf(newest)
	if err != nil || !raftlib.SoleVoter(conf, l.cfg.Replica) || rec.TopType == entry.TypeConfChange {
		return errors.Join(ErrUnclean, err) // also if a change after the checkpoint may have added peers
	}
	return nil
}

func (l *Log) segmentPath(name string) string {
	return path.Join(l.segmentOptions(l.files.Load().generation).Dir, name)
}
