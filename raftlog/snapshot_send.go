package raftlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/layout"
)

// offer is a manifest that this replica has sent and whose files it keeps pinned.
type offer struct {
	snapshot *raftpb.Snapshot
	index    uint64
	files    map[string]func(buf []byte, off int64) (int, error)
	release  []func()
	used     time.Time
}

// snapshotManifest returns the snapshot to offer, or nil if no checkpoint is usable yet. It runs on the host.
func (l *Log) snapshotManifest() *raftpb.Snapshot {
	newest := l.ckpt().Newest()
	conf, err := confOf(newest)
	if err != nil || newest.Index <= layout.Genesis || !containsMembers(conf, l.view.Load().conf) {
		return nil
	}
	s := &l.snaps
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.offers {
		if o.index == newest.Index {
			o.used = time.Now()
			return o.snapshot
		}
	}
	o, newest, err := l.makeOffer()
	if err != nil {
		l.logger.Warn("failed to create snapshot", "index", newest.Index, "err", err)
		return nil
	}
	if !containsMembers(o.snapshot.Metadata.ConfState, l.view.Load().conf) {
		// a newer checkpoint was written in the meantime
		o.drop()
		return nil
	}
	s.offers = append(s.offers, o)
	if len(s.offers) > maxOffers {
		s.offers[0].drop()
		s.offers = s.offers[1:]
	}
	return o.snapshot
}

// containsMembers reports whether a checkpoint's membership includes all current members. A replica that is not in it
// cannot use it.
func containsMembers(have, want *raftpb.ConfState) bool {
	members := slices.Concat(have.Voters, have.Learners)
	for _, id := range slices.Concat(want.Voters, want.Learners) {
		if !slices.Contains(members, id) {
			return false
		}
	}
	return true
}

// offerTries limits the attempts to make an offer while the state machine creates files, which it rarely does.
const offerTries = 5

// makeOffer pins the files of the newest checkpoint and of the log up to it. It starts over if the state machine
// created a file in the meantime, because the log may have dropped data that only the new file has.
func (l *Log) makeOffer() (o *offer, c *checkpoint.Snapshot, err error) {
	for range offerTries {
		before := l.sealedNames()
		if o, c, err = l.tryOffer(); err != nil || slices.Equal(before, l.sealedNames()) {
			return o, c, err
		}
		o.drop()
	}
	return nil, c, errors.New("state machine files kept changing while the snapshot was being created")
}

func (l *Log) sealedNames() (names []string) {
	dirs := l.files.Load().sealed()
	for _, sub := range slices.Sorted(maps.Keys(dirs)) {
		names = append(names, dirs[sub].Names()...)
	}
	return names
}

// tryOffer pins the state machine's files first, so that the newest checkpoint covers the entries they were built from.
func (l *Log) tryOffer() (*offer, *checkpoint.Snapshot, error) {
	o := &offer{used: time.Now(), files: map[string]func([]byte, int64) (int, error){}}
	kept, err := l.offerFiles(o)
	c := l.ckpt().Newest()
	if err == nil && len(kept) > 0 && c.Index < l.filesNeed {
		l.applier.checkpointer.request()
		err = fmt.Errorf("checkpoint %d is older than a corrupt checkpoint", c.Index)
	}
	if err == nil {
		err = l.offerLog(o, c, kept)
	}
	if err != nil {
		o.drop()
		return nil, c, err
	}
	l.guardOffer(o)
	return o, c, nil
}

func (l *Log) offerLog(o *offer, c *checkpoint.Snapshot, kept []snapshotFile) error {
	conf, err := confOf(c)
	if err != nil {
		return err
	}
	o.index = c.Index
	o.release = append(o.release, c.Pin())
	m := manifest{ID: fmt.Sprintf("%d-%d-%d", l.cfg.Replica, c.Index, c.Term)}
	var runs []checkpoint.File
	m.Checkpoint, runs = c.Manifest()
	for _, r := range runs {
		name := path.Join(l.ckpt().Dir(), r.Name)
		o.files[layout.CheckpointPrefix+r.Name] = func(buf []byte, off int64) (int, error) {
			return readFileAt(l.cfg.FS, name, buf, off)
		}
		m.Files = append(m.Files, snapshotFile{Name: layout.CheckpointPrefix + r.Name, Bytes: r.Bytes})
	}
	segments, err := l.offerSegments(o, c.Index)
	if err != nil {
		return err
	}
	m.Files = slices.Concat(m.Files, segments, l.offerPacks(o), kept)
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	o.snapshot = &raftpb.Snapshot{
		Data: data, Metadata: &raftpb.SnapshotMetadata{ConfState: conf, Index: &c.Index, Term: &c.Term},
	}
	return nil
}

// offerFiles pins the sealed files: merged packs and the state machine's files.
func (l *Log) offerFiles(o *offer) (files []snapshotFile, err error) {
	dirs := l.files.Load().sealed()
	for _, sub := range slices.Sorted(maps.Keys(dirs)) {
		dir := dirs[sub]
		names, release := dir.Pin()
		o.release = append(o.release, release)
		for _, name := range names {
			file := dir.Path(name)
			bytes, err := l.cfg.FS.Size(file)
			if err != nil {
				return nil, err
			}
			name = path.Join(sub, name)
			o.files[name] = func(buf []byte, off int64) (int, error) { return readFileAt(l.cfg.FS, file, buf, off) }
			files = append(files, snapshotFile{Name: name, Bytes: bytes})
		}
	}
	return files, nil
}

// offerSegments pins the segments up to entry last. The final segment is cut after that entry's frame.
func (l *Log) offerSegments(o *offer, last uint64) (files []snapshotFile, err error) {
	end, at, err := l.seg().End(last)
	if err != nil {
		return nil, err
	}
	for _, s := range l.seg().Segments() {
		if s.Sequence > end {
			break
		}
		pinned, err := l.seg().Pin(s.Sequence)
		if err != nil {
			return nil, err
		}
		o.release = append(o.release, pinned.Release)
		o.files[layout.LogPrefix+s.Name] = pinned.ReadAt
		bytes := s.Bytes
		if s.Sequence == end {
			bytes = at
		}
		files = append(files, snapshotFile{Name: layout.LogPrefix + s.Name, Bytes: bytes})
	}
	return files, nil
}

func (o *offer) drop() {
	for _, release := range o.release {
		release()
	}
}

// expireOffers unpins the files of offers that have not been read for offerLife.
func (s *snapshots) expireOffers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.offers = slices.DeleteFunc(s.offers, func(o *offer) bool {
		old := time.Since(o.used) > offerLife
		if old {
			o.drop()
		}
		return old
	})
	maps.DeleteFunc(s.copies, func(_ string, o *offer) bool {
		old := time.Since(o.used) > offerLife
		if old {
			o.drop()
		}
		return old
	})
}

// ReadSnapshotFile reads a file of a snapshot that this replica has offered, for a peer's FetchFile. A short read with
// a nil error means end of file. Only files named in an offer can be read.
func (l *Log) ReadSnapshotFile(name string, off int64, buf []byte) (int, error) {
	s := &l.snaps
	s.mu.Lock()
	var read func([]byte, int64) (int, error)
	for _, o := range s.offers {
		if r, ok := o.files[name]; ok {
			read = r
			o.used = time.Now()
		}
	}
	s.mu.Unlock()
	if read == nil || off < 0 {
		return 0, fmt.Errorf("file %q is not part of any offered snapshot: %w", name, vfs.ErrNotExist)
	}
	return read(buf, off)
}

// readFileAt reads up to len(buf) bytes. End of file is not an error.
func readFileAt(fs vfs.FS, name string, buf []byte, off int64) (int, error) {
	f, err := fs.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	buf = buf[:max(0, min(int64(len(buf)), size-off))]
	if len(buf) == 0 {
		return 0, nil
	}
	n, err := f.ReadAt(buf, off)
	if n == len(buf) {
		err = nil
	}
	return n, err
}

// resendSnapshots offers a snapshot again to a member that has not installed one for some time. The message may have
// been lost or the download may have failed, and the raft library would wait forever. A download in progress is
// unaffected by a repeated offer of the same files.
func (h *host) resendSnapshots() {
	const elections = 6
	if h.role != raft.StateLeader {
		h.snapshotWait = nil
		return
	}
	var late []uint64
	h.rn.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.State != tracker.StateSnapshot {
			delete(h.snapshotWait, id)
			return
		}
		if h.snapshotWait == nil {
			h.snapshotWait = map[uint64]int{}
		}
		h.snapshotWait[id]++
		if !h.declinedBy(id) && h.snapshotWait[id] > elections*h.l.opt.ElectionTicks {
			h.snapshotWait[id] = 0
			late = append(late, id)
		}
	})
	for _, id := range late {
		h.rn.ReportSnapshot(id, raft.SnapshotFailure)
	}
}
