package group

import (
	"strconv"
	"time"
)

// rebalance starts a rebalance. If one is already in progress, it checks whether all members have now joined.
func (g *group) rebalance(reason string) {
	if g.state == PreparingRebalance {
		g.completeIfJoined()
	} else {
		g.prepare(reason)
	}
}

// prepare enters PreparingRebalance and waits for the members to join.
func (g *group) prepare(reason string) {
	if g.state == CompletingRebalance {
		g.voidAssignment()
	}
	g.endSyncing()
	first := g.state == Empty
	g.enter(PreparingRebalance)
	g.note("rebalance started in generation " + strconv.Itoa(int(g.generation)) + ": " + reason)
	switch delay := g.m.opts.initialDelay(); {
	case first && delay > 0:
		// The first members of a group usually start together.
		g.initial, g.newMember = true, false
		g.step, g.remaining = delay, max(g.rebalanceTimeout()-delay, 0)
		g.m.timers.set(&g.joinTimer, g.m.now.Add(delay))
	case first || g.allJoined():
		g.complete()
	default:
		g.m.timers.set(&g.joinTimer, g.m.now.Add(g.rebalanceTimeout()))
	}
}

// voidAssignment clears the assignments and makes members that wait in SyncGroup rejoin.
func (g *group) voidAssignment() {
	for _, mem := range g.members {
		g.change(mem, func() { mem.assignment = nil })
		if g.replySync(mem, Synced{Err: ErrRebalanceInProgress}) {
			g.renew(mem)
		}
	}
}

// endSyncing stops waiting for members to sync.
func (g *group) endSyncing() {
	g.m.timers.stop(&g.syncTimer)
	for _, mem := range g.members {
		g.setUnsynced(mem, false)
	}
}

// completeIfJoined starts the next generation if all members have joined. The initial delay always runs to its end.
func (g *group) completeIfJoined() {
	if g.state == PreparingRebalance && !g.initial && g.allJoined() {
		g.complete()
	}
}

// joinDue ends the join phase, or one step of the initial delay.
func (g *group) joinDue() {
	if g.initial && g.newMember && g.remaining > 0 {
		step := min(g.m.opts.initialDelay(), g.remaining)
		g.remaining = max(g.remaining-g.step, 0)
		g.step, g.newMember = step, false
		g.m.timers.set(&g.joinTimer, g.m.now.Add(step))
		return
	}
	g.complete()
}

// complete starts the next generation with the members that have joined. Other dynamic members are removed; static ones
// stay until their session expires. If only static members remain and none has joined, it keeps waiting.
func (g *group) complete() {
	g.m.timers.stop(&g.joinTimer)
	g.initial = false
	var absent []*member
	for _, mem := range g.members {
		if mem.join == 0 && mem.instance == "" {
			absent = append(absent, mem)
		}
	}
	for _, mem := range absent {
		g.note("member " + mem.id + " did not join in time")
		g.remove(mem)
	}
	if len(g.members) > 0 && !g.electLeader() {
		// the rebalance timeout may be zero
		g.m.timers.set(&g.joinTimer, g.m.now.Add(max(g.rebalanceTimeout(), time.Second)))
		return
	}
	g.nextGeneration()
	if len(g.members) == 0 {
		g.protocol = ""
		g.enter(Empty)
		g.topics = g.subscribed()
		g.store()
		g.note("empty")
		return
	}
	g.begin()
}

// begin starts a generation. It is stored before any member learns its number, so after a crash the members are still
// there and can continue to sync.
func (g *group) begin() {
	g.protocol = g.choose()
	g.enter(CompletingRebalance)
	g.topics = g.subscribed()
	g.store()
	g.note("generation " + strconv.Itoa(int(g.generation)) + " started, members: " + strconv.Itoa(len(g.members)))
	for _, mem := range g.members {
		g.replyJoin(mem, g.joined(mem))
		mem.isNew = false
	}
	g.awaitSyncs()
}

// awaitSyncs starts the sync deadline. It restarts the sessions, which were suspended while members waited.
func (g *group) awaitSyncs() {
	for _, mem := range g.members {
		g.renew(mem)
		g.setUnsynced(mem, true)
	}
	g.m.timers.set(&g.syncTimer, g.m.now.Add(g.rebalanceTimeout()))
}

// electLeader makes sure that the leader is a member that has joined. It returns false if none has.
func (g *group) electLeader() bool {
	if leader := g.byID[g.leader]; leader != nil && leader.join != 0 {
		return true
	}
	for _, mem := range g.members {
		if mem.join != 0 {
			g.note("member " + mem.id + " elected leader, replacing " + g.leader)
			g.leader = mem.id
			return true
		}
	}
	return false
}

// syncDue removes the members that have not sent SyncGroup in time.
func (g *group) syncDue() {
	if g.unsynced == 0 {
		return
	}
	for _, mem := range append([]*member(nil), g.members...) {
		if mem.unsynced {
			g.note("member " + mem.id + " did not sync in time")
			g.remove(mem)
		}
	}
	g.prepare("members did not sync in time")
}

// sessionDue removes a member whose session has expired. A member that knows its id and waits for a response is kept;
// its session restarts with the response.
func (g *group) sessionDue(mem *member) {
	if !mem.isNew && (mem.join != 0 || mem.sync != 0) {
		return
	}
	g.note("member " + mem.id + " session expired")
	g.remove(mem)
	g.afterRemoval("member " + mem.id + " session expired")
}

// afterRemoval starts or advances a rebalance after members were removed.
func (g *group) afterRemoval(reason string) {
	switch {
	case g.state != PreparingRebalance:
		g.prepare(reason)
	case g.allJoined():
		g.complete()
	}
}

// pendingDue drops a pending member that did not rejoin with its assigned id.
func (g *group) pendingDue(id string) {
	g.removePending(id)
	if g.state == PreparingRebalance && g.allJoined() {
		g.complete()
	}
	g.m.forgetIdle(g)
}
