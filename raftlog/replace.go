package raftlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/raftlog/internal/segment"
)

// A replica replaces its files by downloading a peer's snapshot into the next generation, appending its own hard state
// and its own entries after that snapshot, and switching generations. It keeps every vote and every entry that it has
// acknowledged, and therefore its id. A snapshot holds only committed entries, so the peer need not be the leader.

var errNoHealthyReplica = errors.New("no healthy replica is reachable")

// ReplacementReady returns a channel that is closed when a verified copy is ready to replace this replica's corrupt
// files. Close installs the copy, so the owner should close and reopen the log.
func (l *Log) ReplacementReady() <-chan struct{} { return l.replacement }

// stageReplacement downloads a snapshot while the replica keeps running. It shares the next generation with snapshots
// sent by raft, which serve as a replacement too.
func (l *Log) stageReplacement(peers []*remote) error {
	s := &l.snaps
	s.mu.Lock()
	busy, staged := s.pulling || s.installing, s.prepared != nil
	if !busy && !staged {
		s.pulling = true
	}
	s.mu.Unlock()
	if busy {
		return nil
	}
	if !staged {
		p, err := l.pullFromAny(peers, func(index uint64) error { return checkSuffix(l.seg(), index) })
		s.mu.Lock()
		s.pulling, s.prepared = false, p
		s.mu.Unlock()
		if err != nil {
			return err
		}
	}
	select {
	case <-l.replacement:
	default:
		l.logger.Info("replacement for corrupt files is ready; it takes effect when the log is reopened")
		close(l.replacement)
	}
	return nil
}

// installReplacement switches to a staged generation. It runs in Close, after all writes have stopped. On failure the
// current generation stays in use, and its repair starts over.
func (l *Log) installReplacement() {
	l.snaps.mu.Lock()
	p := l.snaps.prepared
	l.snaps.mu.Unlock()
	if p == nil || p.generation != l.files.Load().generation+1 || !l.Corrupt() || l.Failed() != nil ||
		l.seg().Failed() != nil {
		return
	}
	hard := l.seg().Hard()
	hard.Commit = max(hard.Commit, l.applied.Load())
	if err := l.replace(p, hard, l.seg()); err != nil {
		l.logger.Warn("failed to install replacement for corrupt files", "err", err)
	}
}

// replaceClosed replaces the files of a closed replica. The replica's own log suffix is kept if it is complete and
// readable.
func (l *Log) replaceClosed(peers []*remote, complete bool) error {
	if !complete {
		return l.replaceWithoutSuffix(peers)
	}
	p, err := l.pullFromAny(peers, func(index uint64) error {
		return l.withSuffix(index, func(own *segment.Log) error { return checkSuffix(own, index) })
	})
	if errors.Is(err, errSuffixLost) {
		// The error of Open may have been about another file, so the suffix may still be repairable in place.
		if at, ok := errors.AsType[*segment.CorruptError](err); ok && l.patchClosed(at, peers) == nil {
			return l.replaceClosed(peers, true)
		}
		return l.replaceWithoutSuffix(peers)
	}
	if err != nil {
		return err
	}
	return l.withSuffix(p.index, func(own *segment.Log) error { return l.replace(p, own.Hard(), own) })
}

var errSuffixLost = errors.New("the end of this replica's log is unreadable")

// withSuffix opens the part of a closed replica's log that follows an entry.
func (l *Log) withSuffix(index uint64, use func(*segment.Log) error) error {
	own, rec, err := segment.OpenSuffix(l.segmentOptions(l.files.Load().generation), index)
	if errors.Is(err, ErrCorrupt) {
		return fmt.Errorf("%w: %w", errSuffixLost, err)
	}
	if err != nil {
		return err
	}
	defer own.Abandon()
	async, err := l.hasAsyncFile()
	if err != nil {
		return err
	}
	if async && !rec.Complete(l.opt.BootID) {
		return errSuffixLost
	}
	return use(own)
}

// replaceWithoutSuffix repairs a replica that cannot determine what it has acknowledged or voted for. It has sent
// nothing since before pollPeers, so:
//
//   - If no other voter has a term above the leader's, this replica has not voted in such a term, because the candidate
//     would have that term. In the leader's term it votes for itself, which grants nothing.
//   - Entries that it acknowledged in the leader's term precede the leader's last entry, and those it acknowledged
//     earlier are in the leader's log or can never be committed. The snapshot contains that last entry.
func (l *Log) replaceWithoutSuffix(peers []*remote) error {
	i := slices.IndexFunc(peers, func(p *remote) bool { return p.Leads && !p.Corrupt })
	if i < 0 {
		return fmt.Errorf("%w, and no healthy replica is the leader", errSuffixLost)
	}
	leader := peers[i]
	p, err := l.pullFrom(leader, leader.Term, func(snap *raftpb.SnapshotMetadata) error {
		for _, id := range snap.GetConfState().GetVoters() {
			agrees := func(p *remote) bool { return uint64(p.Replica) == id && p.Term <= leader.Term }
			if id != uint64(l.cfg.Replica) && !slices.ContainsFunc(peers, agrees) {
				return fmt.Errorf("%w, and replica %d has not confirmed term %d", errSuffixLost, id, leader.Term)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return l.replace(p, segment.HardState{Term: leader.Term, Vote: uint64(l.cfg.Replica)}, nil)
}

// checkSuffix verifies that a log can continue a snapshot that ends with entry index.
func checkSuffix(own *segment.Log, index uint64) error {
	if index >= own.Last() {
		return nil
	}
	if _, err := own.Term(index); err != nil {
		return fmt.Errorf("the peer's log ends at entry %d: %w", index, err)
	}
	return own.Scan(index+1, func(segment.Entry, Location) error { return nil })
}

// pullFromAny downloads a snapshot from the first peer that has no known corruption and whose last entry passes usable.
func (l *Log) pullFromAny(peers []*remote, usable func(index uint64) error) (*preparedSnapshot, error) {
	var errs []error
	for _, from := range peers {
		if from.Corrupt {
			continue
		}
		p, err := l.pullFrom(from, 0, func(snap *raftpb.SnapshotMetadata) error { return usable(snap.GetIndex()) })
		if err == nil {
			return p, nil
		}
		errs = append(errs, fmt.Errorf("copy from replica %d: %w", from.Replica, err))
	}
	if len(errs) == 0 {
		return nil, errNoHealthyReplica
	}
	return nil, errors.Join(errs...)
}

// pullFrom copies and verifies a peer's snapshot into the next generation, if it passes usable.
func (l *Log) pullFrom(
	from *remote, term uint64, usable func(*raftpb.SnapshotMetadata) error,
) (*preparedSnapshot, error) {
	response, err := from.call(l.ctx, requestTimeout, repairRequest{Op: opOffer, Replica: l.cfg.Replica, Term: term})
	if err != nil {
		return nil, err
	}
	defer func() { // best effort: an unreleased offer expires
		_, _ = from.call(l.ctx, statusTimeout, repairRequest{Op: opRelease, Replica: l.cfg.Replica})
	}()
	snap := &raftpb.Snapshot{}
	if err := proto.Unmarshal(response, snap); err != nil {
		return nil, err
	}
	if err := usable(snap.GetMetadata()); err != nil {
		return nil, err
	}
	next := l.generationDir(l.files.Load().generation + 1)
	if err := l.cfg.FS.RemoveAll(next); err != nil {
		return nil, err
	}
	if err := l.checkFreeSpace(snap); err != nil {
		return nil, err
	}
	l.logger.Info("copying a replica to replace corrupt files", "from", uint64(from.Replica))
	p, err := l.pull(repairFetcher{l, from}, from.Replica, snap)
	if err != nil {
		return nil, errors.Join(err, l.cfg.FS.RemoveAll(next))
	}
	return p, nil
}

// checkFreeSpace rejects a copy that would leave less than two segments of free space: the running logs need it.
func (l *Log) checkFreeSpace(snap *raftpb.Snapshot) error {
	var m manifest
	if err := json.Unmarshal(snap.Data, &m); err != nil {
		return fmt.Errorf("snapshot manifest: %w", err)
	}
	need := 2 * l.opt.Space.Refresh().SegmentBytes(l.segmentBytes.Load())
	for _, f := range m.Files {
		need += f.Bytes
	}
	if free, _, err := l.cfg.FS.Space(l.cfg.Dir); err == nil && free < uint64(need) {
		return fmt.Errorf("replica copy needs %d bytes of free space, %d available", need, free)
	}
	return nil
}

// replace completes a downloaded generation with a hard state and the suffix of own, which may be nil, and switches to
// it.
func (l *Log) replace(p *preparedSnapshot, hard segment.HardState, own *segment.Log) error {
	dir := l.generationDir(p.generation)
	// From here on the files differ from the snapshot, so no later download may resume them.
	if err := errors.Join(l.cfg.FS.Remove(path.Join(dir, "incoming")), l.cfg.FS.SyncDir(dir)); err != nil {
		return err
	}
	options := l.segmentOptions(p.generation)
	options.Progress = nil
	seg, _, err := segment.Open(options, segment.Floor{Index: p.index, Term: p.term, Commit: p.index})
	if err != nil {
		return err
	}
	commit := hard.Commit
	hard.Commit = p.index
	if hard.Term < p.term {
		hard.Term, hard.Vote = p.term, 0
	}
	if err = seg.Append(&hard, nil); err == nil && own != nil {
		err = copySuffix(seg, own, p, commit)
	}
	seg.SetCommit(min(commit, seg.Last()))
	if err := errors.Join(err, seg.Close(), l.cfg.FS.SyncDir(l.cfg.Dir)); err != nil {
		return err
	}
	if err := l.switchTo(p.generation); err != nil {
		return err
	}
	l.logger.Info("corrupt files replaced by a copy", "index", p.index, "last", seg.Last())
	l.opt.Integrity.Forget(l.cfg.Dir)
	return nil
}

// copySuffix appends the entries of own that follow a snapshot. Like raft, it drops them if own conflicts with the
// snapshot's last entry, because they can then never be committed.
func copySuffix(to, own *segment.Log, p *preparedSnapshot, commit uint64) error {
	if own.Last() <= p.index {
		return nil
	}
	switch term, err := own.Term(p.index); {
	case err != nil:
		return err
	case term != p.term && p.index <= commit:
		return fmt.Errorf("%w: committed entry %d has term %d here and %d in the copy", ErrDiverged, p.index, term,
			p.term)
	case term != p.term:
		return nil
	}
	return own.Scan(p.index+1, func(e segment.Entry, _ Location) error {
		if len(e.Payload) > 0 {
			e.Payload = [][]byte{bytes.Clone(e.Payload[0])} // Append retains the payload
		}
		return to.Append(nil, []segment.Entry{e})
	})
}
