package raftlog

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/clock"
	"github.com/duolog/duolog/raftlog/internal/raftlib"
)

// entryKey identifies an entry. Raft never has two different entries with the same index and term.
type entryKey struct{ index, term uint64 }

// host drives the raft library. The holder of turning owns all of its state: the goroutine in run, or a
// proposer in an inline round.
//
// Group commit: small proposals are taken only while no append is in flight and the applier is idle. They accumulate in
// the meantime, including new ones from callers that just got their results, and share one write and sync; see
// canStartRound. The library clones proposals, so it is given an 8-byte placeholder, which the payload replaces in
// Ready.Entries before anything is sent or written. This relies on version 3.7.0 sharing those entries with its own
// log; TestLateFill guards that.
type host struct {
	l     *Log
	rn    *raft.RawNode
	store *storage
	clock *clock.Clock

	turning chanMutex
	next    stage // the stage that the caller of turn runs next, and that therefore need not be woken
	ended   bool

	backlog []*Ticket          // proposals taken from the inbox, not yet proposed to raft
	placing map[uint64]*bundle // by serial: proposed, not yet seen in a Ready
	serial  uint64             // last serial number
	waiting map[uint64][]*bundle
	retries []*bundle // definitely not stored; proposed again before anything else
	swept   uint64    // term of the newest entry handed to the applier
	// random; distinguishes this host's marks in entries and messages from those of earlier hosts
	incarnation uint64
	pending     map[entryKey]*payload // entries proposed or received here, until they are handed to the applier
	received    uint64                // upper bound on the indexes of received entries in pending
	buffers     raftlib.Buffers
	serves      bool      // followers read recent entries from this leader's cache
	inFlight    int       // append work items at the writer that carry entries, hard state or responses
	appendAt    time.Time // when the oldest of them was handed over

	role            raft.StateType
	leader          uint64
	hard            raftpb.HardState // last one handed to the writer or held back
	reads           readQueue
	internal        []*bundle                 // internal commands to be proposed
	transfer        bool                      // a leadership transfer is in progress
	transferWaiters []context.CancelCauseFunc // callers waiting for the transfer
	changes         map[uint64]chan<- error   // callers waiting for a membership change, by serial
	proposed        uint64                    // serial of the change not yet seen in a Ready; 0 if none
	appliedChanges  []appliedChange
	noMajority      bool           // see Log.NoMajority, as of the last tick
	snapshotWait    map[uint64]int // ticks that each member has been waiting for a snapshot
	early           earlyElection

	cold coldStart
	flow flow

	recovered   uint64          // last entry known to be committed when the log was opened
	forkedPeers map[uint64]bool // replicas that have led with a log that differs from this one
}

func newHost(l *Log, newest *checkpoint.Snapshot, conf *raftpb.ConfState) (*host, error) {
	h := &host{
		l: l, placing: map[uint64]*bundle{}, waiting: map[uint64][]*bundle{}, pending: map[entryKey]*payload{},
		buffers: raftlib.Buffers{}, turning: newChanMutex(),
		changes: map[uint64]chan<- error{}, flow: flow{peers: map[uint64]peerSpace{}},
		clock: clock.New(uint64(l.cfg.Replica), l.opt.Now, l.opt.MaxClockStep, newest.Time), swept: newest.Term,
		incarnation: newIncarnation(),
	}
	h.clock.SetVoters(conf.Voters)
	segs := l.seg().Segments()
	h.clock.Floor(segs[len(segs)-1].LastTime) // covers entries after the checkpoint
	h.reads.h = h
	h.store = &storage{l: l, initial: conf}
	l.host = h // storage reads pending
	hard := l.seg().Hard()
	h.cold.opened = time.Now()
	h.recovered, h.forkedPeers = hard.Commit, map[uint64]bool{}
	h.hard = raftpb.HardState{Term: &hard.Term, Vote: &hard.Vote, Commit: &hard.Commit}
	rn, err := raft.NewRawNode(&raft.Config{
		ID: uint64(l.cfg.Replica), ElectionTick: l.opt.ElectionTicks, HeartbeatTick: l.opt.HeartbeatTicks,
		Storage: h.store, Applied: newest.Index, AsyncStorageWrites: true,
		MaxSizePerMsg: uint64(l.opt.MessageBytes), MaxCommittedSizePerReady: uint64(l.opt.ApplyBytes),
		MaxInflightMsgs:  l.opt.InflightMessages,
		MaxInflightBytes: uint64(l.opt.MessageBytes) * uint64(l.opt.InflightMessages),
		CheckQuorum:      true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		Logger: raftlib.NewLogger(l.logger),
	})
	if err != nil {
		return nil, err
	}
	h.rn = rn
	l.seg().KeepTail(l.opt.TailBytes / shortTail)
	h.publish(conf)
	return h, nil
}

// newIncarnation returns a random number from the source that simulations seed.
func newIncarnation() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // cannot fail
	return binary.LittleEndian.Uint64(b[:])
}

func (h *host) run() {
	ticker := time.NewTicker(h.l.opt.Tick)
	defer ticker.Stop()
	defer h.end()
	if h.l.loneVoter() {
		h.turning.lock()
		h.campaign()
		h.turning.unlock()
	}
	h.turn(false, noStage)
	for {
		tick := false
		select {
		case <-h.l.inbox.wake:
		case <-ticker.C:
			tick = true
		case <-h.l.ctx.Done():
			return
		}
		h.turn(tick, noStage)
	}
}

// campaign starts an election, which a single voter wins immediately.
func (h *host) campaign() {
	defer h.recoverPanic()
	if err := h.rn.Campaign(); err != nil {
		h.l.logger.Warn("failed to start election", "err", err)
	}
}

// recoverPanic is deferred around every use of the raft library, which panics when corruption or a peer that lost
// entries violates its invariants. The panic stops this replica, not the node.
func (h *host) recoverPanic() {
	if r := recover(); r != nil {
		h.l.fail(fmt.Errorf("raft: %v", r))
	}
}

// turn runs one iteration of the host loop: it drains the inbox and processes the resulting Readys.
func (h *host) turn(tick bool, next stage) {
	h.turning.lock()
	defer h.turning.unlock()
	h.next = next
	if h.ended {
		return
	}
	defer h.recoverPanic()
	in := h.l.inbox.take()
	if in.written > 0 {
		h.inFlight -= in.written
		h.appendAt = time.Now() // the disk is making progress; work still in flight is newer than the completed work
	}
	for _, m := range in.responses {
		h.step(m)
	}
	for _, m := range in.messages {
		h.stepPeer(m)
	}
	for _, f := range in.calls {
		f()
	}
	h.completeChanges()
	if h.flow.own != h.l.dataSpace().State() {
		h.updateFlow()
	}
	if tick {
		h.tick()
	}
	for {
		h.propose(in.written > 0)
		h.reads.send()
		if !h.rn.HasReady() || h.l.ctx.Err() != nil {
			break
		}
		h.ready(h.rn.Ready())
	}
	h.l.inbox.setHostIdle(h.inFlight == 0 && h.l.applier.busy.Load() == 0, len(h.backlog) == 0)
}

func (h *host) tick() {
	if !h.awaitsVoteSync() {
		h.rn.Tick()
	}
	h.l.inbox.flushLazy(math.MaxUint64) // flush lazy commands
	h.countVotes()
	h.campaignEarly()
	h.checkMajority()
	h.tickFlow()
	h.checkStall()
	if h.transfer && h.rn.BasicStatus().LeadTransferee == raft.None {
		h.transferMissed()
	}
	h.reads.retry()
	h.l.snaps.expireOffers()
	h.resendSnapshots()
	if now, alarm := h.clock.Read(); now > 0 && alarm != h.l.view.Load().alarm {
		h.publish(nil)
	}
}

// serving reports whether an entry of the leader's own term has been applied, and with it everything committed earlier.
func (h *host) serving() bool {
	return h.l.applier.servedTerm.Load() == h.rn.BasicStatus().HardState.GetTerm()
}

// step passes a local message to the raft library.
func (h *host) step(m *raftpb.Message) {
	if err := h.rn.Step(m); err != nil {
		h.l.logger.Debug("raft rejected message", "type", m.GetType().String(), "err", err)
	}
}

// stepPeer passes a peer's message to the raft library. A commit index beyond this replica's log means that it has lost
// entries that it acknowledged; continuing would lose them for the cluster.
func (h *host) stepPeer(in *incoming) {
	m := in.message
	if h.rejectsForked(in) || !h.admitsPeer(m) {
		return
	}
	if m.GetType() == raftpb.MsgHeartbeat && m.GetTerm() >= h.rn.BasicStatus().HardState.GetTerm() {
		if last := h.lastIndex(); m.GetCommit() > last && !h.l.faults.trustPeers {
			h.l.fail(fmt.Errorf("%w: leader commit index is %d, last local index is %d", ErrUnclean, m.GetCommit(),
				last))
			return
		}
	}
	if m.GetType() == raftpb.MsgSnap {
		if !h.l.receiveSnapshot(m) {
			h.stepSnapshot(m) // otherwise it is stepped once its files are downloaded
		}
		return
	}
	if m.GetReject() && m.GetType() == raftpb.MsgAppResp && m.GetIndex() <= h.matched(m.GetFrom()) {
		return
	}
	if h.deferVote(m) {
		return
	}
	if m.GetType() == raftpb.MsgApp {
		h.trackEntries(in)
	}
	h.step(m)
}

// trackEntries registers the memory of a message's entries for reuse. The raft library may retain other messages and
// membership changes indefinitely, so their memory is not reused.
func (h *host) trackEntries(in *incoming) {
	for _, e := range in.message.Entries {
		if e.GetType() != raftpb.EntryNormal {
			return
		}
	}
	for i, e := range in.message.Entries {
		if len(e.Data) > 0 {
			in.memory.Hold()
			h.buffers.Add(e.Data, in.sums[i], in.memory)
		}
	}
	in.memory.Release()
}

// matched returns the index up to which a follower's log is known to match the leader's. A later rejection at or below
// it is stale, or the follower has lost entries. The library would retry immediately, forever, and once more per
// heartbeat; if the rejection is dropped, it retries only with heartbeats.
func (h *host) matched(follower uint64) (match uint64) {
	h.rn.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == follower {
			match = p.Match
		}
	})
	return match
}

// lastIndex returns the last entry known to the raft library, written or queued for the writer.
func (h *host) lastIndex() uint64 { return max(h.l.seg().Last(), h.l.writer.handed.Load()) }

// propose proposes one round of commands if this replica is the leader and no append is in flight. It waits until the
// first entry of the leader's term is applied, because until then commands from this replica's earlier leadership may
// turn out not to be stored, and those must go first.
//
// A round that follows a write does not linger: its commands have accumulated during the write, and the written
// commands need this turn to complete. Neither does an inline round.
func (h *host) propose(afterWrite bool) {
	h.requeueRetries()
	rejectsAll := h.l.Stalled() && h.followsPeer() // the round in progress may never end
	if !rejectsAll && !h.canStartRound() {
		return
	}
	urgent := h.l.inbox.takeUrgent()
	if len(h.backlog) == 0 {
		if !afterWrite && h.next != writeStage {
			h.l.inbox.linger()
		}
		h.backlog = h.l.inbox.gather()
	}
	if len(urgent) > 0 {
		h.backlog = append(urgent, h.backlog...)
	}
	if len(h.backlog) == 0 && len(h.internal) == 0 {
		return
	}
	if h.role != raft.StateLeader {
		h.rejectBacklog()
		return
	}
	if h.transfer || !h.serving() || h.l.applier.behind() {
		return
	}
	now, _ := h.clock.Read()
	bundles, rest := h.l.bundles(h.backlog, now)
	bundles = append(bundles, h.takeInternal(now)...)
	entries := make([]*raftpb.Entry, len(bundles))
	for i, b := range bundles {
		h.serial++
		b.serial = h.serial
		h.placing[h.serial] = b
		entries[i] = &raftpb.Entry{Data: binary.LittleEndian.AppendUint64(nil, h.serial)}
	}
	err := h.rn.Step(&raftpb.Message{
		Type: raftpb.MsgProp.Enum(), From: proto.Uint64(uint64(h.l.cfg.Replica)), Entries: entries,
	})
	if err != nil { // dropped: nothing was appended; a later turn retries or rejects
		for i := range bundles {
			delete(h.placing, h.serial-uint64(i))
		}
		h.requeueInternal(bundles)
		return
	}
	h.backlog = rest
	h.observeQueueTime(bundles)
}

// observeQueueTime records how long the commands of a round were queued.
func (h *host) observeQueueTime(bundles []*bundle) {
	now := time.Now()
	for _, b := range bundles {
		for _, t := range b.tickets {
			t.queued.Store(int64(now.Sub(t.began)))
			t.taken.Store(true)
		}
		if !b.internal {
			h.l.times.queued.Observe(now.Sub(b.tickets[0].began).Seconds())
		}
	}
}

// canStartRound reports whether a new round may start: either the previous one is complete, or enough is queued to
// justify a separate sync, in which case its write overlaps the previous sync.
func (h *host) canStartRound() bool {
	if h.inFlight == 0 && h.l.applier.busy.Load() == 0 {
		return true
	}
	if h.inFlight > 1 {
		return false
	}
	waiting := h.l.inbox.queued.Load()
	for _, t := range h.backlog {
		waiting += t.cost()
	}
	return waiting >= int64(h.l.opt.OverlapBytes)
}

// takeInternal returns the pending internal commands as bundles with this round's time.
func (h *host) takeInternal(now int64) []*bundle {
	own := h.internal
	h.internal = nil
	for _, b := range own {
		b.payload.setTime(now)
	}
	return own
}

func (h *host) requeueInternal(bundles []*bundle) {
	for _, b := range bundles {
		if b.internal {
			h.internal = append(h.internal, b)
		}
	}
}

// rejectBacklog fails the commands that this replica cannot propose. They were definitely not stored.
func (h *host) rejectBacklog() {
	h.internal = nil
	queue := h.backlog
	h.backlog = nil
	h.failTickets(queue, h.notLeaderError())
}

func (h *host) failTickets(tickets []*Ticket, err error) {
	var cost int64
	for _, t := range tickets {
		cost += t.cost()
		t.resolve(nil, err)
	}
	if cost > 0 {
		h.l.inbox.release(cost, h.l.opt.ProposalBytes)
	}
}

// requeueRetries puts commands that were not stored at the front of the backlog, in their original order. If this
// replica is not the leader, it fails them.
func (h *host) requeueRetries() {
	if len(h.retries) == 0 {
		return
	}
	slices.SortFunc(h.retries, func(a, b *bundle) int { return cmp.Compare(a.serial, b.serial) })
	var tickets []*Ticket
	for _, b := range h.retries {
		tickets = append(tickets, b.tickets...)
	}
	h.retries = nil
	if h.role == raft.StateLeader {
		h.backlog = append(tickets, h.backlog...)
		return
	}
	h.failTickets(tickets, h.notLeaderError())
}

// resolveWaiting removes the waiting bundles whose outcome is decided by the commit of entry (index, term), and returns
// that entry's bundle, if any. Terms never decrease along a log, so a bundle at or after index with a lower term was
// not stored.
func (h *host) resolveWaiting(index, term uint64) (stored *bundle) {
	for _, b := range h.waiting[index] {
		if b.term == term {
			stored = b
		} else {
			h.notStored(index, b)
		}
	}
	delete(h.waiting, index)
	if term == h.swept {
		return stored
	}
	h.swept = term
	for i, list := range h.waiting {
		if i < index {
			continue
		}
		kept := list[:0]
		for _, b := range list {
			if b.term < term {
				h.notStored(i, b)
			} else {
				kept = append(kept, b)
			}
		}
		h.waiting[i] = kept
		if len(kept) == 0 {
			delete(h.waiting, i)
		}
	}
	return stored
}

func (h *host) notStored(index uint64, b *bundle) {
	delete(h.pending, entryKey{index, b.term})
	h.retries = append(h.retries, b)
}

// end fails all pending operations.
func (h *host) end() {
	h.turning.lock()
	defer h.turning.unlock()
	h.ended = true
	err := h.l.Failed()
	if err == nil {
		err = ErrClosed
	}
	queued := h.l.inbox.close(err)
	for _, b := range h.retries {
		h.failTickets(b.tickets, err)
	}
	h.failTickets(append(h.backlog, queued...), err)
	unknown := fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	for _, b := range h.placing {
		h.failTickets(b.tickets, unknown)
	}
	for _, list := range h.waiting {
		for _, b := range list {
			h.failTickets(b.tickets, unknown)
		}
	}
	h.reads.failAll(err)
	for _, f := range h.l.inbox.take().calls {
		f()
	}
	h.l.writer.close()
	h.l.applier.close()
}

// keepTail enlarges the cache of recent entries while followers may need them.
func (h *host) keepTail(serves bool) {
	if serves == h.serves {
		return
	}
	h.serves = serves
	bytes := h.l.opt.TailBytes
	if !serves {
		bytes /= shortTail
	}
	h.l.seg().KeepTail(bytes)
}

// shortTail divides the tail cache size on a replica that serves no followers, only local readers. The memory that it
// releases is reused for the next requests while still in the CPU caches.
const shortTail = 2

// publish replaces the view that other goroutines see. A nil conf keeps the membership.
func (h *host) publish(conf *raftpb.ConfState) {
	st := h.rn.BasicStatus()
	_, alarm := h.clock.Read()
	v := &view{
		term: st.HardState.GetTerm(), leader: st.Lead, role: st.RaftState, commit: st.HardState.GetCommit(), conf: conf,
		alarm: alarm,
	}
	old := h.l.view.Load()
	if conf == nil {
		v.conf = old.conf
	}
	if v.leader == raft.None {
		v.leaderless = time.Now()
		if old != nil && old.leader == raft.None {
			v.leaderless = old.leaderless
		}
	}
	h.keepTail(v.role == raft.StateLeader && !raftlib.SoleVoter(v.conf, h.l.cfg.Replica))
	if alarm != "" && (old == nil || old.alarm == "") {
		h.l.logger.Error("clock skew detected", "alarm", alarm)
	}
	h.l.view.Store(v)
	if old == nil || v.leader != old.leader || v.term != old.term || v.role != old.role {
		h.l.leaderChanged.Notify()
	}
}
