package group

import (
	"slices"
	"strings"
	"time"
)

func (g *model) rebalance() {
	if g.state == PreparingRebalance {
		g.completeIfJoined()
	} else {
		g.prepare()
	}
}

func (g *model) completeIfJoined() {
	if g.state == PreparingRebalance && !g.first && g.joined() {
		g.begin()
	}
}

func (g *model) prepare() {
	if g.state == CompletingRebalance {
		for _, m := range g.members {
			m.assignment = ""
			if m.sync != 0 {
				g.reply(m.sync, "%v", ErrRebalanceInProgress)
				m.sync, m.ends = 0, g.now.Add(m.session)
			}
		}
	}
	g.syncBy = time.Time{}
	for _, m := range g.members {
		m.unsynced = false
	}
	g.from, g.state = g.state, PreparingRebalance
	switch {
	case g.from == Empty && g.opts.initialDelay() > 0:
		g.first, g.late, g.step = true, false, g.opts.initialDelay()
		g.rest = max(g.rebalanceTimeout()-g.step, 0)
		g.joinBy = g.now.Add(g.step)
	case g.from == Empty || g.joined():
		g.begin()
	default:
		g.joinBy = g.now.Add(g.rebalanceTimeout())
	}
}

func (g *model) joinOver() {
	if g.first && g.late && g.rest > 0 {
		step := min(g.opts.initialDelay(), g.rest)
		g.rest, g.late = max(g.rest-g.step, 0), false
		g.step, g.joinBy = step, g.now.Add(step)
		return
	}
	g.begin()
}

func (g *model) begin() {
	g.joinBy, g.first = time.Time{}, false
	for _, m := range slices.Clone(g.members) {
		if m.join == 0 && m.instance == "" {
			g.remove(m)
		}
	}
	if len(g.members) > 0 {
		there := slices.IndexFunc(g.members, func(m *modelMember) bool { return m.join != 0 })
		if there < 0 {
			g.joinBy = g.now.Add(max(g.rebalanceTimeout(), time.Second))
			return
		}
		if leader, _ := g.member(g.leader, ""); leader.join == 0 {
			g.leader = g.members[there].id
		}
	}
	g.gen++
	if len(g.members) == 0 {
		g.from, g.state, g.chosen = g.state, Empty, ""
		g.write()
		return
	}
	g.from, g.state, g.chosen = g.state, CompletingRebalance, g.election()
	g.write()
	for _, m := range g.members {
		if m.join != 0 {
			g.welcome(m.join, m, g.leader, m.id == g.leader, false)
		}
		m.join, m.fresh, m.unsynced, m.ends = 0, false, true, g.now.Add(m.session)
	}
	g.syncBy = g.now.Add(g.rebalanceTimeout())
}

func (g *model) Sync(c Call, s *Sync) {
	me, err := g.member(s.Member, s.Instance)
	switch {
	case !g.exists:
		err = ErrUnknownMember
	case err != nil:
	case s.Generation != g.gen:
		err = ErrIllegalGeneration
	case g.state == PreparingRebalance:
		err = ErrRebalanceInProgress
	}
	if err != nil {
		g.reply(c, "%v", err)
		return
	}
	if me.sync != 0 {
		g.reply(me.sync, "%v", ErrRebalanceInProgress)
	}
	me.sync, me.unsynced = c, false
	if !slices.ContainsFunc(g.members, func(m *modelMember) bool { return m.unsynced }) {
		g.syncBy = time.Time{}
	}
	if g.state == CompletingRebalance && me.id == g.leader {
		for _, m := range g.members {
			m.assignment = ""
			for _, a := range s.Assignments {
				if a.Member == m.id {
					m.assignment = string(a.Bytes)
				}
			}
		}
		g.from, g.state = g.state, Stable
		g.write()
		for _, m := range g.members {
			if m.sync != 0 {
				g.reply(m.sync, "assigned %q", m.assignment)
				m.sync, m.ends = 0, g.now.Add(m.session)
			}
		}
	} else if g.state == Stable {
		g.reply(c, "assigned %q", me.assignment)
		me.sync = 0
	}
}

func (g *model) Heartbeat(h *Heartbeat) error {
	me, err := g.member(h.Member, h.Instance)
	switch {
	case !g.exists:
		return ErrUnknownMember
	case err != nil:
		return err
	case h.Generation != g.gen:
		return ErrIllegalGeneration
	}
	if !me.fresh {
		me.ends = g.now.Add(me.session)
	}
	if g.state == PreparingRebalance {
		return ErrRebalanceInProgress
	}
	return nil
}

func (g *model) Commit(c *Commit) error {
	outsider := c.Generation < 0
	switch {
	case outsider && (!g.exists || g.state == Empty):
		return nil
	case !g.exists:
		return ErrUnknownGroup
	case outsider && c.Member == "":
		return ErrUnknownMember
	}
	me, err := g.member(c.Member, c.Instance)
	switch {
	case err != nil:
		return err
	case c.Generation != g.gen:
		return ErrIllegalGeneration
	case g.state == CompletingRebalance:
		return ErrRebalanceInProgress
	}
	if !me.fresh {
		me.ends = g.now.Add(me.session)
	}
	return nil
}

func (g *model) Leave(c Call, l *Leave) {
	texts := make([]string, len(l.Members))
	gone := false
	for i, leaving := range l.Members {
		if _, ok := g.pending[leaving.Member]; ok && leaving.Instance == "" {
			delete(g.pending, leaving.Member)
			texts[i] = "ok"
			continue
		}
		me, err := g.member(leaving.Member, leaving.Instance)
		if leaving.Member == "" {
			err = ErrUnknownMember
			if n := slices.IndexFunc(g.members, func(m *modelMember) bool {
				return leaving.Instance != "" && m.instance == leaving.Instance
			}); n >= 0 {
				me, err = g.members[n], nil
			}
		}
		texts[i] = verdict(err)
		if err == nil {
			g.remove(me)
			gone = true
		}
	}
	switch {
	case g.state == PreparingRebalance:
		g.completeIfJoined()
	case gone:
		g.prepare()
	}
	g.reply(c, "%s", strings.Join(texts, "; "))
	g.vanish()
}

// due returns the earliest deadline.
func (g *model) due() (first time.Time) {
	sooner := func(t time.Time) {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	sooner(g.joinBy)
	sooner(g.syncBy)
	for _, ends := range g.pending {
		sooner(ends)
	}
	for _, m := range g.members {
		sooner(m.ends)
	}
	return first
}

// tick fires one due deadline, or returns false if there is none. The order of simultaneous deadlines is not modeled;
// the test avoids them.
func (g *model) tick() bool {
	over := func(t time.Time) bool { return !t.IsZero() && !t.After(g.now) }
	for id, ends := range g.pending {
		if over(ends) {
			delete(g.pending, id)
			if g.state == PreparingRebalance && g.joined() {
				g.begin()
			}
			g.vanish()
			return true
		}
	}
	for _, m := range g.members {
		if !over(m.ends) {
			continue
		}
		m.ends = time.Time{}
		if !m.fresh && (m.join != 0 || m.sync != 0) {
			return true
		}
		g.remove(m)
		if g.state != PreparingRebalance {
			g.prepare()
		} else if g.joined() {
			g.begin()
		}
		return true
	}
	switch {
	case over(g.joinBy):
		g.joinBy = time.Time{}
		g.joinOver()
	case over(g.syncBy):
		g.syncBy = time.Time{}
		g.syncOver()
	default:
		return false
	}
	return true
}

func (g *model) syncOver() {
	if !slices.ContainsFunc(g.members, func(m *modelMember) bool { return m.unsynced }) {
		return
	}
	for _, m := range slices.Clone(g.members) {
		if m.unsynced {
			g.remove(m)
		}
	}
	g.prepare()
}
