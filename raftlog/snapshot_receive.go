package raftlog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// preparedSnapshot is a fully downloaded generation that is waiting for raft to accept the snapshot.
type preparedSnapshot struct {
	generation  int
	index, term uint64
	ckpt        *checkpoint.Store
}

// receiveSnapshot starts downloading a snapshot's files and reports whether the message must wait for them. If it
// returns false, the message can be stepped. It runs on the host.
func (l *Log) receiveSnapshot(m *raftpb.Message) bool {
	meta := m.Snapshot.GetMetadata()
	s := &l.snaps
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.prepared; p != nil && p.index == meta.GetIndex() && p.term == meta.GetTerm() {
		return false
	}
	fetcher, ok := l.cfg.Transport.(Fetcher)
	if busy := s.pulling || s.installing || !ok; busy || meta.GetIndex() <= l.applied.Load() {
		// One download at a time; the leader resends the message. Raft itself rejects a snapshot older than this
		// replica's state, without using the files.
		return busy
	}
	s.pulling, s.prepared = true, nil // the new download replaces files that raft did not accept
	l.tasks.Add(1)
	go func() {
		defer l.tasks.Done()
		p, err := l.pull(fetcher, ReplicaID(m.GetFrom()), m.Snapshot)
		if errors.Is(err, vfs.ErrNoSpace) {
			l.declineSnapshot(m, err)
		}
		if at := uint64(0); err == nil {
			at = l.snapshotForkedAt(l.generationDir(p.generation))
			if at > 0 {
				l.inbox.call(func() { l.host.recordFork(m, at) })
				err = errors.New("snapshot belongs to a forked log")
			}
		}
		s.mu.Lock()
		s.pulling = false
		if err == nil {
			s.prepared = p
		}
		s.mu.Unlock()
		if err != nil {
			// At shutdown, the transport is cancelled before the log is closed.
			if l.ctx.Err() == nil && !l.declining() && !errors.Is(err, context.Canceled) {
				l.logger.Warn("snapshot download failed; the leader will retry", "index", meta.GetIndex(), "err", err)
			}
			return
		}
		l.inbox.call(func() { l.host.stepSnapshot(m) })
	}()
	return true
}

// stepSnapshot passes raft a snapshot whose files are downloaded. The next Ready shows whether raft accepts it. That
// Ready is processed immediately, so that nothing can remove the files in between.
func (h *host) stepSnapshot(m *raftpb.Message) {
	h.step(m)
	for h.rn.HasReady() && h.l.ctx.Err() == nil {
		h.ready(h.rn.Ready())
	}
}

// takePrepared returns the files of a snapshot that raft has accepted.
func (s *snapshots) takePrepared(snap *raftpb.Snapshot) *preparedSnapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.prepared
	s.prepared, s.installing = nil, true
	if p == nil || p.index != snap.GetMetadata().GetIndex() || p.term != snap.GetMetadata().GetTerm() {
		return nil
	}
	return p
}

// pull downloads and verifies a snapshot's files into the next generation.
func (l *Log) pull(from Fetcher, leader ReplicaID, snap *raftpb.Snapshot) (*preparedSnapshot, error) {
	var m manifest
	if err := json.Unmarshal(snap.Data, &m); err != nil {
		return nil, fmt.Errorf("snapshot manifest: %w", err)
	}
	p := &preparedSnapshot{
		generation: l.files.Load().generation + 1, index: snap.GetMetadata().GetIndex(),
		term: snap.GetMetadata().GetTerm(),
	}
	dir := l.generationDir(p.generation)
	// After a compaction, the same offer may return with fewer segments. Files from the earlier download must then be
	// removed.
	if err := l.beginPull(dir, fmt.Sprintf("%s-%08x", m.ID, crc32c.Sum(snap.Data))); err != nil {
		return nil, err
	}
	if err := l.snapshotFits(l.missingBytes(dir, m.Files)); err != nil {
		return nil, err
	}
	throttle := &throttle{perSecond: &l.pullRate}
	for _, f := range m.Files {
		err := l.pullFile(from, leader, dir, f, throttle)
		if err == nil {
			err = l.checkPulled(path.Join(dir, f.Name), f.Name)
			l.reportToSource(leader, err, f.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	for _, sub := range slices.Concat(generationDirs, []string{""}) {
		if err := l.cfg.FS.SyncDir(path.Join(dir, sub)); err != nil {
			return nil, err
		}
	}
	ckpt, err := checkpoint.Open(l.cfg.FS, path.Join(dir, "ckpt"), checkpoint.KeepAll)
	if err != nil {
		return nil, err
	}
	adopted, err := ckpt.Adopt(m.Checkpoint, uint64(l.cfg.Replica))
	if err != nil {
		for _, f := range m.Files {
			// Any of the checkpoint files may be the corrupt one.
			if strings.HasPrefix(f.Name, layout.CheckpointPrefix) {
				l.reportToSource(leader, err, f.Name)
				err = errors.Join(err, l.cfg.FS.Remove(path.Join(dir, f.Name)))
			}
		}
		return nil, err
	}
	if adopted.Index != p.index || adopted.UID != [16]byte(l.cfg.UID) {
		return nil, errors.Join(ErrWrongLog, l.cfg.FS.RemoveAll(dir))
	}
	p.ckpt = ckpt
	return p, nil
}

// checkPulled verifies a downloaded segment, pack or sealed file. A corrupt file is deleted, so that the next download
// fetches it again; the other files are kept.
func (l *Log) checkPulled(file, name string) (err error) {
	switch {
	case strings.HasPrefix(name, layout.LogPrefix):
		_, err = segment.CheckCopied(l.cfg.FS, [16]byte(l.cfg.UID), file)
	case strings.HasPrefix(name, layout.PackPrefix):
		_, err = packs.Check(l.cfg.FS, file, [16]byte(l.cfg.UID), nil)
	case slices.Contains(sealedPrefixes, path.Dir(name)+"/"):
		err = sealed.Check(l.cfg.FS, file, [16]byte(l.cfg.UID))
	}
	if err != nil {
		return errors.Join(err, l.cfg.FS.Remove(file))
	}
	return nil
}

// beginPull creates the directories, and empties them unless they hold a partial download of the same snapshot.
func (l *Log) beginPull(dir, id string) error {
	fs, marker := l.cfg.FS, path.Join(dir, "incoming")
	buf := make([]byte, len(id)+1)
	if n, err := readFileAt(fs, marker, buf, 0); err == nil && string(buf[:n]) == id {
		// missing if an older build started the download
		return errors.Join(fs.MkdirAll(path.Join(dir, layout.MergedDir)), fs.MkdirAll(path.Join(dir, layout.FilesDir)))
	}
	if err := fs.RemoveAll(dir); err != nil {
		return err
	}
	for _, sub := range generationDirs {
		if err := fs.MkdirAll(path.Join(dir, sub)); err != nil {
			return err
		}
	}
	f, err := fs.Create(marker)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(id), 0)
	return errors.Join(err, f.Close())
}

// pullFile downloads one file, resuming after the bytes already present.
func (l *Log) pullFile(from Fetcher, leader ReplicaID, dir string, f snapshotFile, t *throttle) error {
	sub, base := path.Split(f.Name)
	if !slices.Contains(generationDirs, strings.TrimSuffix(sub, "/")) || base == "" || base == "." || base == ".." {
		return fmt.Errorf("name %q: %w", f.Name, ErrBadMessage)
	}
	name := path.Join(dir, f.Name)
	file, err := l.cfg.FS.OpenReadWrite(name)
	if errors.Is(err, vfs.ErrNotExist) {
		file, err = l.cfg.FS.Create(name)
	}
	if err != nil {
		return err
	}
	defer file.Close()
	at, err := file.Size()
	if err != nil {
		return err
	}
	buf := make([]byte, pullChunk)
	for at < f.Bytes {
		chunk := buf[:min(int64(len(buf)), f.Bytes-at)]
		if err := t.wait(l.ctx.Done()); err != nil {
			return err
		}
		if err := l.snapshotFits(int64(len(chunk))); err != nil {
			return err
		}
		n, err := from.FetchFile(leader, f.Name, at, chunk)
		t.spend(n)
		if err != nil {
			return err
		}
		if n == 0 {
			return fmt.Errorf("file ends after %d of %d bytes: %w", at, f.Bytes, ErrBadMessage)
		}
		if _, err := file.WriteAt(buf[:n], at); err != nil {
			return err
		}
		at += int64(n)
	}
	return file.Sync()
}

// throttle limits a transfer rate.
type throttle struct {
	perSecond *atomic.Int64 // negative: no limit
	next      time.Time
}

// wait blocks until the bytes spent so far are within the rate.
func (t *throttle) wait(stop <-chan struct{}) error {
	select {
	case <-stop:
		return ErrClosed
	default:
	}
	pause := time.NewTimer(time.Until(t.next))
	defer pause.Stop()
	select {
	case <-pause.C:
		return nil
	case <-stop:
		return ErrClosed
	}
}

func (t *throttle) spend(bytes int) {
	perSecond := t.perSecond.Load()
	if perSecond < 0 {
		return
	}
	if now := time.Now(); t.next.Before(now) {
		t.next = now
	}
	t.next = t.next.Add(time.Duration(int64(bytes) * int64(time.Second) / perSecond))
}
