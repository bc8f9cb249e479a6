package group

import (
	"strings"
	"time"
)

// Leave is a LeaveGroup request, sent by a departing member or by an admin client that removes members.
type Leave struct {
	Group   string
	Members []LeavingMember
}

// LeavingMember identifies a member by its id or, if it is static, by its instance id alone.
type LeavingMember struct {
	Member, Instance string
	Reason           string
}

// Left is the result of a Leave: one error per member, in order, nil on success.
type Left struct {
	Err     error
	Members []error
}

// Leave removes members and triggers a single rebalance.
func (m *Machine) Leave(now time.Time, call Call, l *Leave) Effects {
	m.now = now
	if err := checkName(l.Group); err != nil {
		m.out.Replies = append(m.out.Replies, Reply{Call: call, Body: Left{Err: err}})
		return m.take()
	}
	left := Left{Members: make([]error, len(l.Members))}
	g := m.groups[l.Group]
	if g == nil {
		for i := range left.Members {
			left.Members[i] = ErrUnknownMember
		}
		m.out.Replies = append(m.out.Replies, Reply{Call: call, Body: left})
		return m.take()
	}
	if g.consumer != nil {
		g.consumer.leave(l, left.Members)
	} else {
		g.classicLeave(l, left.Members)
	}
	g.reply(call, left)
	m.forgetIdle(g)
	return m.take()
}

func (g *group) classicLeave(l *Leave, errs []error) {
	var gone []string
	for i := range l.Members {
		target := &l.Members[i]
		if target.Instance == "" && g.pending[target.Member] != nil {
			g.removePending(target.Member)
			continue
		}
		mem, err := g.findLeaving(target)
		errs[i] = err
		if err != nil {
			continue
		}
		g.note("member " + mem.id + " left" + reasonSuffix(target.Reason))
		gone = append(gone, mem.id)
		g.remove(mem)
	}
	switch {
	case g.state == PreparingRebalance:
		g.completeIfJoined()
	case len(gone) > 0:
		g.prepare(clip(strings.Join(gone, ", ")) + " left")
	}
}

func (g *group) findLeaving(target *LeavingMember) (*member, error) {
	if target.Member != "" {
		return g.find(target.Member, target.Instance)
	}
	if mem := g.static[target.Instance]; target.Instance != "" && mem != nil {
		return mem, nil
	}
	return nil, ErrUnknownMember
}
