package group

// joinStatic handles a static member without a member id: a new one, or one whose process has restarted. The instance
// id identifies it, and its old member id is fenced (KIP-345).
func (g *group) joinStatic(call Call, j *Join) {
	old := g.static[j.Instance]
	id := j.Instance + "-" + j.NewID
	if old == nil {
		g.addJoiner(call, j, id)
		return
	}
	if g.exceeds(g.bytes - old.size() + memberCost + len(id) + len(j.Instance) + len(j.ClientID) + len(j.ClientHost) +
		protocolBytes(j.Protocols) + len(old.assignment)) {
		g.reply(call, Joined{Err: ErrTooLarge})
		return
	}
	g.note("static member " + j.Instance + " restarted: " + old.id + " replaced by " + id)
	ledBefore := g.leader
	mem := g.replace(old, id, j)
	g.update(mem, call, j)
	switch g.state {
	case Stable:
		g.resumeStatic(mem, j, ledBefore)
	case CompletingRebalance:
		// The leader may already be assigning to the old id.
		g.prepare("static member " + id + " restarted" + reasonSuffix(j.Reason))
	default:
		g.completeIfJoined()
	}
}

// replace gives a member a new id, and fences requests that still wait under the old one.
func (g *group) replace(mem *member, id string, j *Join) *member {
	g.replyJoin(mem, Joined{Err: ErrFencedInstance, Member: mem.id})
	g.replySync(mem, Synced{Err: ErrFencedInstance})
	led := g.leader == mem.id
	delete(g.byID, mem.id)
	g.change(mem, func() {
		mem.id = id
		mem.clientID = j.ClientID
		mem.clientHost = j.ClientHost
	})
	g.byID[id] = mem
	if led {
		g.leader = id
	}
	mem.isNew = false
	g.renew(mem)
	return mem
}

// resumeStatic lets a restarted member of a stable group keep its assignment without a rebalance, unless the group
// would now choose another protocol.
//
// If the member is the leader, it must not compute an assignment, which would never be distributed. Version 9 clients
// get Skip; older ones see the leader under its former id, so that they do not recognize themselves as leader.
func (g *group) resumeStatic(mem *member, j *Join, ledBefore string) {
	if g.choose() != g.protocol {
		g.rebalance("static member " + mem.id + " changes the group's protocol" + reasonSuffix(j.Reason))
		return
	}
	g.store()
	result := g.joined(mem)
	if j.KnowsSkip {
		result.Skip = mem.id == g.leader
	} else {
		result.Leader, result.Members = ledBefore, nil
	}
	g.replyJoin(mem, result)
}
