package group

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// model is a naive reference implementation of one group, which recomputes everything at every step. Its replies and
// writes are compared with the machine's.
type model struct {
	opts    Options
	now     time.Time
	state   State
	from    State // state before PreparingRebalance
	gen     int32
	kind    string
	chosen  string
	leader  string
	members []*modelMember
	pending map[string]time.Time
	joinBy  time.Time // zero: no deadline
	syncBy  time.Time
	first   bool // the initial delay is running
	late    bool // a member joined during the current step of the delay
	step    time.Duration
	rest    time.Duration

	replies []string // replies of the current operation
	writes  []string
	stored  *model // as of the last write
	exists  bool   // the group is in the machine's memory
}

type modelMember struct {
	id, instance       string
	session, rebalance time.Duration
	protocols          []Protocol
	assignment         string
	join, sync         Call
	skips              bool // supports skipping the assignment as leader
	fresh, unsynced    bool
	ends               time.Time // session deadline; zero: suspended
}

func newModel(o Options) *model {
	return &model{opts: o, now: epoch, pending: map[string]time.Time{}, from: Dead}
}

// copy returns the model as it would be loaded from its record.
func (g *model) copy() *model {
	c := newModel(g.opts)
	c.state, c.gen, c.kind, c.chosen, c.leader, c.exists = g.state, g.gen, g.kind, g.chosen, g.leader, true
	for _, m := range g.members {
		n := &modelMember{
			id: m.id, instance: m.instance, session: m.session, rebalance: m.rebalance, protocols: m.protocols,
		}
		if g.state == Stable {
			n.assignment = m.assignment
		}
		c.members = append(c.members, n)
	}
	return c
}

// restart returns the state that survives a crash.
func (g *model) restart() *model {
	if g.stored == nil {
		c := newModel(g.opts)
		c.now = g.now
		return c
	}
	c := g.stored.copy()
	c.now, c.stored = g.now, g.stored
	for _, m := range c.members {
		m.ends = c.now.Add(m.session)
		m.unsynced = c.state == CompletingRebalance
	}
	if c.state == CompletingRebalance {
		c.syncBy = c.now.Add(c.rebalanceTimeout())
	}
	if len(c.members) > c.opts.MaxMembers { // absent static members are not counted when others join
		c.rebalance()
	}
	return c
}

func (g *model) reply(c Call, format string, args ...any) {
	g.replies = append(g.replies, fmt.Sprintf("%d: ", c)+fmt.Sprintf(format, args...))
}

func (g *model) write() {
	g.writes = append(g.writes, fmt.Sprintf("%v %d %s", g.state, g.gen, g.ids()))
	g.stored = g.copy()
}

func (g *model) ids() string {
	var ids []string
	for _, m := range g.members {
		ids = append(ids, m.id)
	}
	return strings.Join(ids, " ")
}

func (g *model) member(id, instance string) (*modelMember, error) {
	if instance != "" {
		i := slices.IndexFunc(g.members, func(m *modelMember) bool { return m.instance == instance })
		if i < 0 {
			return nil, ErrUnknownMember
		}
		if g.members[i].id != id {
			return nil, ErrFencedInstance
		}
	}
	if i := slices.IndexFunc(g.members, func(m *modelMember) bool { return m.id == id }); i >= 0 {
		return g.members[i], nil
	}
	return nil, ErrUnknownMember
}

func (g *model) rebalanceTimeout() (longest time.Duration) {
	for _, m := range g.members {
		longest = max(longest, m.rebalance)
	}
	return longest
}

func (g *model) joined() bool {
	return len(g.pending) == 0 && !slices.ContainsFunc(g.members, func(m *modelMember) bool { return m.join == 0 })
}

func (g *model) offeredByAll(name string) bool {
	return !slices.ContainsFunc(g.members, func(m *modelMember) bool {
		return !slices.ContainsFunc(m.protocols, func(p Protocol) bool { return p.Name == name })
	})
}

func (g *model) election() string {
	best, most := "", 0
	var order []string
	votes := map[string]int{}
	for _, m := range g.members {
		for _, p := range m.protocols {
			if g.offeredByAll(p.Name) {
				votes[p.Name]++
				order = append(order, p.Name)
				break
			}
		}
	}
	for _, name := range order {
		if votes[name] > most {
			best, most = name, votes[name]
		}
	}
	return best
}

func (g *model) Join(c Call, j *Join) {
	switch {
	case j.SessionTimeout < g.opts.MinSessionTimeout:
		g.reply(c, "%v (%s)", ErrInvalidSessionTimeout, j.Member)
		return
	case !g.exists && j.Member != "":
		g.reply(c, "%v (%s)", ErrUnknownMember, j.Member)
		return
	}
	g.exists = true
	g.letJoin(c, j)
	g.vanish()
}

// vanish drops a group that no member has ever joined.
func (g *model) vanish() {
	if g.state == Empty && g.stored == nil && len(g.pending) == 0 {
		g.exists = false
	}
}

func (g *model) letJoin(c Call, j *Join) {
	me, err := g.member(j.Member, "")
	waits := 0
	for _, m := range g.members {
		if m.join != 0 {
			waits++
		}
	}
	full := false
	switch g.state {
	case PreparingRebalance:
		full = (err != nil || me.join == 0) && waits >= g.opts.MaxMembers
	case CompletingRebalance, Stable:
		full = err != nil && len(g.members) >= g.opts.MaxMembers
	}
	if full {
		g.reply(c, "%v ()", ErrGroupFull)
		if err == nil {
			g.remove(me)
			g.completeIfJoined()
		} else if _, ok := g.pending[j.Member]; ok {
			delete(g.pending, j.Member)
			g.completeIfJoined()
		}
		return
	}
	fits := j.ProtocolType == g.kind &&
		slices.ContainsFunc(j.Protocols, func(p Protocol) bool { return g.offeredByAll(p.Name) })
	if g.state == Empty {
		fits = j.ProtocolType != "" && len(j.Protocols) > 0
	}
	if !fits {
		g.reply(c, "%v (%s)", ErrInconsistentProtocol, j.Member)
		return
	}
	_, isPending := g.pending[j.Member]
	switch {
	case j.Member == "" && j.Instance != "":
		if old := slices.IndexFunc(g.members, func(m *modelMember) bool { return m.instance == j.Instance }); old >= 0 {
			g.takeOver(c, j, g.members[old])
			return
		}
		g.newMember(c, j, j.Instance+"-"+j.NewID)
	case j.Member == "" && j.KnowsRequired:
		id := j.ClientID + "-" + j.NewID
		g.pending[id] = g.now.Add(j.SessionTimeout)
		g.reply(c, "%v (%s)", ErrMemberIDRequired, id)
	case j.Member == "":
		g.newMember(c, j, j.ClientID+"-"+j.NewID)
	case isPending && j.Instance == "":
		delete(g.pending, j.Member)
		g.newMember(c, j, j.Member)
	default:
		g.again(c, j)
	}
}

func (g *model) newMember(c Call, j *Join, id string) {
	if len(g.members) == 0 {
		g.kind, g.leader = j.ProtocolType, id
	}
	if g.state == PreparingRebalance && g.from == Empty {
		g.late = true
	}
	g.members = append(g.members, &modelMember{
		id: id, instance: j.Instance, session: j.SessionTimeout, rebalance: j.RebalanceTimeout, protocols: j.Protocols,
		join:  c,
		skips: j.KnowsSkip, fresh: true, ends: g.now.Add(g.opts.NewMemberJoinTimeout),
	})
	g.rebalance()
}

func (g *model) again(c Call, j *Join) {
	me, err := g.member(j.Member, j.Instance)
	if err != nil {
		g.reply(c, "%v (%s)", err, j.Member)
		return
	}
	same := fmt.Sprint(me.protocols) == fmt.Sprint(j.Protocols)
	if same && (g.state == CompletingRebalance || g.state == Stable && me.id != g.leader) {
		g.welcome(c, me, g.leader, me.id == g.leader, false)
		return
	}
	g.applyJoin(c, me, j)
	g.rebalance()
}

func (g *model) applyJoin(c Call, me *modelMember, j *Join) {
	if me.join != 0 {
		g.reply(me.join, "%v (%s)", ErrRebalanceInProgress, me.id)
	}
	me.protocols, me.session, me.rebalance, me.join, me.skips = j.Protocols, j.SessionTimeout, j.RebalanceTimeout, c,
		j.KnowsSkip
}

func (g *model) takeOver(c Call, j *Join, me *modelMember) {
	if me.join != 0 {
		g.reply(me.join, "%v (%s)", ErrFencedInstance, me.id)
		me.join = 0
	}
	if me.sync != 0 {
		g.reply(me.sync, "%v", ErrFencedInstance)
		me.sync = 0
	}
	before := g.leader
	if g.leader == me.id {
		g.leader = j.Instance + "-" + j.NewID
	}
	me.id, me.fresh, me.ends = j.Instance+"-"+j.NewID, false, g.now.Add(me.session)
	g.applyJoin(c, me, j)
	switch {
	case g.state == Stable && g.election() != g.chosen, g.state == CompletingRebalance:
		g.prepare()
	case g.state == Stable:
		g.write()
		me.join = 0
		if j.KnowsSkip {
			g.welcome(c, me, g.leader, me.id == g.leader, me.id == g.leader)
		} else {
			g.welcome(c, me, before, false, false)
		}
	default:
		g.completeIfJoined()
	}
}

func (g *model) welcome(c Call, me *modelMember, leader string, list, skip bool) {
	text := fmt.Sprintf("%s in %d, %s %s, led by %s", me.id, g.gen, g.kind, g.chosen, leader)
	if list {
		text += ": " + g.ids()
	}
	if skip {
		text += ", skip"
	}
	g.reply(c, "%s", text)
}

func (g *model) remove(me *modelMember) {
	if me.join != 0 {
		g.reply(me.join, "%v ()", ErrUnknownMember)
	}
	if me.sync != 0 {
		g.reply(me.sync, "%v", ErrUnknownMember)
	}
	g.members = slices.DeleteFunc(g.members, func(m *modelMember) bool { return m == me })
	if g.leader == me.id {
		g.leader = ""
		if len(g.members) > 0 {
			g.leader = g.members[0].id
		}
	}
}
