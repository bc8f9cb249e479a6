package raftlog

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/raftlog/internal/entry"
)

// Replicas compare their states. At every HashInterval-th index, each replica records its state hash and the leader
// appends its own to the log. A replica that applies this entry and recorded a different hash has diverged and stops,
// because it must not serve.

// kindHashCheck is the internal command that carries the leader's hash.
const kindHashCheck = entry.FirstInternalKind

// hashRing holds the hashes of the last few compared indexes. It is owned by the applier.
type hashRing struct {
	recorded [16]struct{ index, hash uint64 }
	checked  atomic.Uint64 // number of matching comparisons, for Status
}

func (r *hashRing) slot(l *Log, index uint64) int {
	return int(index / uint64(l.opt.HashInterval) % uint64(len(r.recorded)))
}

// record stores the hash at index if that index is compared, and has the leader propose it.
func (r *hashRing) record(l *Log, index uint64) {
	if l.opt.HashInterval < 0 || index%uint64(l.opt.HashInterval) != 0 {
		return
	}
	hash := l.cfg.Machine.Hash()
	r.recorded[r.slot(l, index)] = struct{ index, hash uint64 }{index, hash}
	l.inbox.call(func() { l.host.announce(index, hash) })
}

// reset drops the hashes of a state that a snapshot has replaced.
func (r *hashRing) reset() { clear(r.recorded[:]) }

// announce proposes the leader's hash.
func (h *host) announce(index, hash uint64) {
	if uint64(h.l.cfg.Replica) != h.leader || len(h.l.view.Load().conf.Voters)+len(h.l.view.Load().conf.Learners) < 2 {
		return // no other replica to compare with
	}
	head := binary.LittleEndian.AppendUint64(nil, index)
	head = binary.LittleEndian.AppendUint64(head, hash)
	b := bundleSmall([]*Ticket{{command: Command{Kind: kindHashCheck, Version: 1, Head: head}}},
		len(head)+entry.CommandHeaderBytes, 0)
	b.tickets, b.internal = nil, true
	h.internal = append(h.internal, b)
}

// setTime sets the log time of a payload that was built before its round.
func (p *payload) setTime(now int64) {
	binary.LittleEndian.PutUint64(p.prefix, uint64(now))
	p.time, p.crc = now, crc32c.Sum(p.prefix)
}

// applyInternal applies one of the log's internal commands.
func (a *applier) applyInternal(c *Applied) error {
	if c.Kind != kindHashCheck || c.Version != 1 || len(c.Head) != 16 {
		a.l.logger.Error("unknown internal log command", "kind", c.Kind, "version", c.Version)
		return nil
	}
	index, hash := binary.LittleEndian.Uint64(c.Head), binary.LittleEndian.Uint64(c.Head[8:])
	if a.l.opt.HashInterval < 0 {
		return nil
	}
	noted := a.hashes.recorded[a.hashes.slot(a.l, index)]
	if noted.index != index {
		return nil // this replica started from a later checkpoint
	}
	if noted.hash != hash {
		return fmt.Errorf("%w: at entry %d the state hash is %016x, the leader's is %016x", ErrDiverged, index,
			noted.hash, hash)
	}
	a.hashes.checked.Add(1)
	return nil
}
