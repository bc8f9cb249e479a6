package raftlog

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// This file implements both sides of the repair protocol, which needs no leader. See docs/format/peer.md.

// RepairTransport is a Transport that can send repair requests. Without it, a log detects corruption but cannot repair
// it from peers.
type RepairTransport interface {
	// RepairPeers returns the other nodes that may have a replica of the log.
	RepairPeers() []RepairPeer
}

// RepairPeer sends a request to Log.ServeRepair or ServeClosedRepair of another node.
type RepairPeer func(ctx context.Context, request []byte) ([]byte, error)

// Operations of the repair protocol.
const (
	opStatus  = "status"  // returns a peerStatus
	opEntry   = "entry"   // returns a part of the payload of entry Index with term Term
	opOffer   = "offer"   // pins a snapshot for Replica and returns it; see Log.offerRepair for Term
	opRead    = "read"    // returns a part of File in that snapshot
	opRelease = "release" // unpins it
	opSuspect = "suspect" // the copy of File from Replica failed verification
)

type repairRequest struct {
	Op      string    `json:"op"`
	Replica ReplicaID `json:"replica,omitempty"`
	Index   uint64    `json:"index,omitempty"`
	Term    uint64    `json:"term,omitempty"`
	File    string    `json:"file,omitempty"`
	Offset  int64     `json:"offset,omitempty"`
	Length  int       `json:"length,omitempty"`
}

type peerStatus struct {
	Replica ReplicaID `json:"replica"` // 0 if the replica cannot be opened
	Term    uint64    `json:"term"`
	Leads   bool      `json:"leads"`
	Applied uint64    `json:"applied"`
	Corrupt bool      `json:"corrupt"`
}

const (
	maxRepairPart = 1 << 20
	statusTimeout = time.Second
	// requestTimeout allows for a checkpoint, or for the scan of a segment.
	requestTimeout = 20 * time.Second
)

func decodeRepairRequest(b []byte) (r repairRequest, err error) {
	if err := json.Unmarshal(b, &r); err != nil || r.Offset < 0 || r.Length < 0 || r.Length > maxRepairPart {
		return r, fmt.Errorf("repair request: %w", errors.Join(ErrBadMessage, err))
	}
	return r, nil
}

func (r *repairRequest) partOf(payload []byte) []byte {
	payload = payload[min(r.Offset, int64(len(payload))):]
	return payload[:min(r.Length, len(payload))]
}

// ServeRepair handles a repair request of another replica.
func (l *Log) ServeRepair(ctx context.Context, request []byte) ([]byte, error) {
	r, err := decodeRepairRequest(request)
	if err != nil {
		return nil, err
	}
	if l.ctx.Err() != nil {
		return nil, l.endReason()
	}
	id := fmt.Sprintf("repair-%d", r.Replica)
	switch r.Op {
	case opStatus:
		return json.Marshal(peerStatus{l.cfg.Replica, l.view.Load().term, l.Serving(), l.applied.Load(), l.Corrupt()})
	case opEntry:
		e, err := l.seg().ReadEntry(context.Background(), r.Index)
		if err == nil && e.Term != r.Term {
			err = segment.ErrUnavailable
		}
		return r.partOf(bytes.Join(e.Payload, nil)), l.reportSegment(err)
	case opOffer:
		return l.offerRepair(ctx, id, r.Term)
	case opRead:
		buf := make([]byte, r.Length)
		n, err := l.ReadCopy(id, r.File, r.Offset, buf)
		return buf[:n], err
	case opRelease:
		l.ReleaseCopy(id)
		return nil, nil
	case opSuspect:
		if r.Replica == l.cfg.Replica && slices.Contains(l.storedFiles(), r.File) {
			_ = l.ReportCorruption(r.File, nil)
		}
		return nil, nil
	}
	return nil, fmt.Errorf("repair operation %q: %w", r.Op, ErrBadMessage)
}

// ServeClosedRepair handles a repair request for a replica that cannot be opened because it is corrupt. Its intact
// entries may be the only copies available to another replica.
func ServeClosedRepair(in *integrity.Tracker, fs vfs.FS, uid UID, request []byte) ([]byte, error) {
	r, err := decodeRepairRequest(request)
	if err != nil {
		return nil, err
	}
	all := in.Corruptions()
	i := slices.IndexFunc(all, func(c integrity.Corruption) bool { return c.Log == uid })
	switch {
	case i >= 0 && r.Op == opStatus:
		return json.Marshal(peerStatus{Corrupt: true})
	case i < 0 || r.Op != opEntry:
		return nil, errors.New("log is not open on this node")
	}
	id, err := layout.ReadIdentity(fs, all[i].Dir)
	if err != nil {
		return nil, err
	}
	dir := path.Join(all[i].Dir, strconv.Itoa(id.Generation), "log")
	payload, err := segment.FindPayload(fs, dir, uid, r.Index, r.Term)
	return r.partOf(payload), err
}

// offerRepair pins a snapshot of all applied entries. If term is not 0, this replica must be the leader in that term,
// and the snapshot also includes every entry that it has sent to any follower.
func (l *Log) offerRepair(ctx context.Context, id string, term uint64) ([]byte, error) {
	if term != 0 {
		last := make(chan uint64, 1)
		if !l.inbox.call(func() { last <- l.host.lastIndex() }) {
			return nil, l.endReason()
		}
		if err := l.awaitApplied(ctx, <-last); err != nil {
			return nil, err
		}
		if now, serving := l.servedTerm(); !serving || uint64(now) != term {
			return nil, ErrNotLeader
		}
	}
	if err := l.ensureCheckpoint(l.applied.Load()); err != nil {
		return nil, err
	}
	o, _, err := l.makeOffer()
	if err != nil {
		return nil, err
	}
	l.snaps.mu.Lock()
	defer l.snaps.mu.Unlock()
	if l.snaps.copies == nil {
		l.snaps.copies = map[string]*offer{}
	}
	if old := l.snaps.copies[id]; old != nil {
		old.drop()
	}
	l.snaps.copies[id] = o
	return proto.Marshal(o.snapshot)
}

// guardOffer keeps files that are known to be corrupt from being sent, and reports those that cannot be read.
func (l *Log) guardOffer(o *offer) {
	for name, read := range o.files {
		o.files[name] = func(buf []byte, off int64) (int, error) {
			if l.opt.Integrity.Known(l.cfg.Dir, name) {
				return 0, fmt.Errorf("%w: %s", ErrCorrupt, l.storedPath(name))
			}
			n, err := read(buf, off)
			if err != nil && !errors.Is(err, io.EOF) {
				err = l.ReportCorruption(name, err)
			}
			return n, err
		}
	}
}

// remote is another replica that has responded.
type remote struct {
	peerStatus
	send RepairPeer
}

func (p *remote) call(ctx context.Context, timeout time.Duration, r repairRequest) ([]byte, error) {
	request, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return p.send(ctx, request)
}

func (l *Log) repairPeers() []RepairPeer {
	if t, ok := l.cfg.Transport.(RepairTransport); ok {
		return t.RepairPeers()
	}
	return nil
}

// pollPeers returns the other replicas that respond, the most advanced first.
func (l *Log) pollPeers() []*remote {
	peers := l.repairPeers()
	all := make([]*remote, len(peers))
	var calls sync.WaitGroup
	for i, send := range peers {
		calls.Go(func() {
			p := &remote{send: send}
			response, err := p.call(l.ctx, statusTimeout, repairRequest{Op: opStatus})
			if err == nil && json.Unmarshal(response, &p.peerStatus) == nil {
				all[i] = p
			}
		})
	}
	calls.Wait()
	all = slices.DeleteFunc(all, func(p *remote) bool { return p == nil })
	slices.SortStableFunc(all, func(a, b *remote) int { return cmp.Compare(b.Applied, a.Applied) })
	return all
}

// entrySource fetches payloads from the first peer that has an intact copy.
func (l *Log) entrySource(peers []*remote) segment.Source {
	return func(index, term uint64, length, crc uint32) ([]byte, error) {
		for _, p := range peers {
			var payload []byte
			for len(payload) < int(length) {
				r := repairRequest{
					Op: opEntry, Index: index, Term: term, Offset: int64(len(payload)), Length: maxRepairPart,
				}
				part, err := p.call(l.ctx, requestTimeout, r)
				if err != nil || len(part) == 0 {
					break
				}
				payload = append(payload, part...)
			}
			if len(payload) == int(length) && crc32c.Sum(payload) == crc {
				return payload, nil
			}
		}
		return nil, fmt.Errorf("no reachable replica has an intact copy of entry %d", index)
	}
}

// reportToSource notifies a replica that a file copied from it failed verification, so that it verifies its own copy.
func (l *Log) reportToSource(source ReplicaID, cause error, file string) {
	if !integrity.IsCorrupt(cause) {
		return
	}
	for _, p := range l.pollPeers() {
		if p.Replica == source { // a lost report is repeated when the next copy fails
			_, _ = p.call(l.ctx, statusTimeout, repairRequest{Op: opSuspect, Replica: source, File: file})
		}
	}
}

// repairFetcher reads the files of a snapshot that a peer has pinned for this replica.
type repairFetcher struct {
	l    *Log
	from *remote
}

// readAttempts keeps a short network fault from discarding a long copy.
const readAttempts = 3

func (f repairFetcher) FetchFile(_ ReplicaID, file string, off int64, buf []byte) (int, error) {
	r := repairRequest{
		Op: opRead, Replica: f.l.cfg.Replica, File: file, Offset: off, Length: min(len(buf), maxRepairPart),
	}
	for attempt := 1; ; attempt++ {
		part, err := f.from.call(f.l.ctx, requestTimeout, r)
		if err == nil || attempt == readAttempts {
			return copy(buf, part), err
		}
		select {
		case <-time.After(time.Second):
		case <-f.l.ctx.Done():
			return 0, ErrClosed
		}
	}
}
