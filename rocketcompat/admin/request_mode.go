package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// SetMode serves SET_MESSAGE_REQUEST_MODE: whether a group consumes a topic by pull (the default) or by POP. The mode
// applies to the whole cluster, whichever broker receives the request. It affects consumers that use broker-side
// assignment (clientRebalance=false).
func SetMode(ctx context.Context, r *handler.Request) error {
	var m remoting.RequestMode
	if err := remoting.DecodeBody(r.Body, &m); err != nil {
		return err
	}
	f, img := r.Node, r.Node.Image()
	if err := f.Guard.AuthorizeUnlessDenied(&r.Caller, access.OnGroup(image.AlterConfigs, m.Group),
		access.OnTopic(image.DescribeOp, r.Resolve(m.Topic))); err != nil {
		return err
	}
	t, err := r.Topic(img, m.Topic)
	switch invalid := route.CheckGroup(m.Group); {
	case invalid != nil:
		return invalid
	case strings.HasPrefix(m.Topic, image.RetryPrefix):
		return fault.New(fault.Forbidden, "retry topics are always consumed by pull")
	case err != nil:
		return err
	case m.Mode != remoting.ModePull && m.Mode != remoting.ModePop:
		return fault.New(fault.Invalid, "mode %q is neither %s nor %s", fault.Clip(m.Mode), remoting.ModePull,
			remoting.ModePop)
	}
	value := route.GroupConfigs(img, m.Group)[controller.PopTopics]
	topics, _ := controller.ParsePopTopics(value) // validated when it was set
	topics = slices.DeleteFunc(topics, func(p controller.PopTopic) bool { return p.Name == t.Name })
	if m.Mode == remoting.ModePop {
		topics = append(topics, controller.PopTopic{Name: t.Name, Share: max(m.ShareQueues, 0)})
	}
	items := make([]string, len(topics))
	for i, p := range topics {
		items[i] = p.String()
	}
	op := setConfig(controller.PopTopics, strings.Join(items, ","))
	switch {
	case *op.Value == value:
		return nil
	case len(items) == 0:
		op = controller.ConfigOp{Name: controller.PopTopics, Op: controller.OpDelete}
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	return controller.AlterGroup(ctx, f.Node, controller.ConfigChange{Name: m.Group, Ops: []controller.ConfigOp{op}})
}

// AllModes serves GET_ALL_MESSAGE_REQUEST_MODE: which groups pop which topics.
func AllModes(r *handler.Request) *remoting.Command {
	all := remoting.RequestModes{Modes: map[string]map[string]remoting.RequestMode{}}
	view := r.View()
	for g := range r.Node.Image().Groups() {
		topics, _ := controller.ParsePopTopics(g.Configs[controller.PopTopics]) // validated when it was set
		for _, t := range topics {
			if view.HidesGroup(g.Name) || view.HidesTopic(t.Name) {
				continue
			}
			if all.Modes[t.Name] == nil {
				all.Modes[t.Name] = map[string]remoting.RequestMode{}
			}
			all.Modes[t.Name][g.Name] = remoting.RequestMode{
				Group: g.Name, Mode: remoting.ModePop, ShareQueues: t.Share, Topic: t.Name,
			}
		}
	}
	return r.WithBody(remoting.EncodeBody(all), nil)
}

// QueryAssignment serves QUERY_ASSIGNMENT (class QueryAssignmentProcessor): a member's queues and request mode. If the
// assignment cannot be determined, the list is omitted and the member keeps its current one.
func QueryAssignment(r *handler.Request) remoting.Result {
	var q remoting.AssignmentQuery
	err := remoting.DecodeBody(r.Body, &q)
	if err := cmp.Or(err, route.CheckGroup(q.Group)); err != nil {
		return remoting.Reply(r.Fail(err))
	}
	return r.WithMembers(q.Group, func() *remoting.Command {
		return r.WithBody(remoting.EncodeBody(remoting.Assignments{Queues: assign(r.Node, r.Session(), &q)}), nil)
	})
}

// assign returns the queues of a topic that are assigned to a member, or nil if they cannot be determined.
func assign(f *handler.Node, s clients.Session, q *remoting.AssignmentQuery) []remoting.Assignment {
	img := f.Image()
	t := f.Router.Resolve(img, q.Topic).Topic
	if t == nil {
		return nil
	}
	var queues []remoting.MessageQueue
	for s := range img.Shards() {
		for id := range route.ShapeOf(t, s).Read {
			if controller.ServedOn(t, s) {
				queues = append(queues, remoting.MessageQueue{Broker: s.Name, QueueID: int32(id), Topic: q.Topic})
			}
		}
	}
	slices.SortFunc(queues, remoting.MessageQueue.Compare)
	mode, share := remoting.ModePull, queues
	if q.Model != remoting.Broadcasting {
		p, pops := popsOn(img, q.Group, t.Name)
		pops = pops && controller.Leases(img)
		members := f.Clients.MemberIDs(s, q.Group)
		index := slices.Index(members, q.ClientID)
		divide := strategies[q.Strategy]
		switch {
		case pops && p.Share <= 0: // includes members that this node does not know yet
			mode, share = remoting.ModePop, popShare(queues, 0, 0, 1, divide)
		case index < 0 || divide == nil:
			return nil
		case pops:
			mode, share = remoting.ModePop, popShare(queues, int(p.Share), index, len(members), divide)
		default:
			share = divide(queues, index, len(members))
		}
	}
	out := make([]remoting.Assignment, len(share))
	for i := range share {
		out[i] = remoting.Assignment{Queue: share[i], Mode: mode}
	}
	return out
}

// popShare returns the queues that a member pops: all queues or, with limited sharing, its own and those of the next
// members.
func popShare(
	queues []remoting.MessageQueue, with, index, members int, divide func(
		[]remoting.MessageQueue, int, int,
	) []remoting.MessageQueue,
) (share []remoting.MessageQueue) {
	switch {
	case with <= 0 || with >= members-1:
		for _, q := range queues {
			if n := len(share); n == 0 || share[n-1].Broker != q.Broker {
				share = append(share, remoting.MessageQueue{Broker: q.Broker, QueueID: -1, Topic: q.Topic})
			}
		}
	case members <= len(queues):
		for i := range with + 1 {
			share = append(share, divide(queues, (index+i)%members, members)...)
		}
	case len(queues) > 0:
		share = []remoting.MessageQueue{queues[index%len(queues)]}
	}
	return share
}

// strategies are the two queue allocation strategies that Apache RocketMQ's broker supports, keyed by their Java names.
var strategies = map[string]func(queues []remoting.MessageQueue, index, members int) []remoting.MessageQueue{
	"AVG": func(queues []remoting.MessageQueue, index, members int) []remoting.MessageQueue {
		// AllocateMessageQueueAveragely
		size, more := len(queues)/members, len(queues)%members
		first := index*size + min(index, more)
		if index < more {
			size++
		}
		return queues[first : first+size]
	},
	"AVG_BY_CIRCLE": func(queues []remoting.MessageQueue, index, members int) (share []remoting.MessageQueue) {
		// AllocateMessageQueueAveragelyByCircle
		for i := index; i < len(queues); i += members {
			share = append(share, queues[i])
		}
		return share
	},
}

// popsOn reports whether a group consumes a topic by POP, and how its members share queues.
func popsOn(img *image.Image, group, topic string) (controller.PopTopic, bool) {
	// validated when it was set
	topics, _ := controller.ParsePopTopics(route.GroupConfigs(img, group)[controller.PopTopics])
	for _, t := range topics {
		if t.Name == topic {
			return t, true
		}
	}
	return controller.PopTopic{}, false
}
