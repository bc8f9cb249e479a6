package rocketcompat

import (
	"context"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// setMode serves SET_MESSAGE_REQUEST_MODE: whether a group consumes a topic by pull (the default) or by POP. The mode
// applies to the whole cluster, whichever broker receives the request. It affects consumers that use broker-side
// assignment (clientRebalance=false).
func setMode(ctx context.Context, r *request) *remoting.Command {
	var req remoting.RequestMode
	if err := remoting.DecodeBody(r.Body, &req); err != nil {
		return r.failure(err)
	}
	return r.done(r.front.setMode(ctx, &req))
}

func (f *Front) setMode(ctx context.Context, m *remoting.RequestMode) error {
	img := f.cluster.Image()
	if err := checkGroup(m.Group); err != nil {
		return err
	}
	t, err := f.topic(img, m.Topic)
	switch {
	case strings.HasPrefix(m.Topic, image.RetryPrefix):
		return reject(remoting.NoPermission, "retry topics are always consumed by pull")
	case err != nil:
		return err
	case m.Mode != remoting.ModePull && m.Mode != remoting.ModePop:
		return reject(remoting.InvalidParameter, "mode %q is neither %s nor %s", clip(m.Mode), remoting.ModePull,
			remoting.ModePop)
	}
	value := groupConfigs(img, m.Group)[controller.PopTopics]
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
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	return controller.AlterGroup(ctx, f.cluster, controller.ConfigChange{Name: m.Group, Ops: []controller.ConfigOp{op}})
}

// allModes serves GET_ALL_MESSAGE_REQUEST_MODE: which groups pop which topics.
func allModes(r *request) *remoting.Command {
	all := remoting.RequestModes{Modes: map[string]map[string]remoting.RequestMode{}}
	for g := range r.front.cluster.Image().Groups() {
		topics, _ := controller.ParsePopTopics(g.Configs[controller.PopTopics]) // validated when it was set
		for _, t := range topics {
			if all.Modes[t.Name] == nil {
				all.Modes[t.Name] = map[string]remoting.RequestMode{}
			}
			all.Modes[t.Name][g.Name] = remoting.RequestMode{
				Group: g.Name, Mode: remoting.ModePop, ShareQueues: t.Share, Topic: t.Name,
			}
		}
	}
	return r.body(remoting.EncodeBody(all), nil)
}

// queryAssignment serves QUERY_ASSIGNMENT (class QueryAssignmentProcessor): a member's queues and request mode. If the
// assignment cannot be determined, the list is omitted and the member keeps its current one.
func queryAssignment(r *request) remoting.Result {
	var q remoting.AssignmentQuery
	err := remoting.DecodeBody(r.Body, &q)
	if err == nil {
		err = checkGroup(q.Group)
	}
	if err != nil {
		return remoting.Reply(r.failure(err))
	}
	respond := func() *remoting.Command {
		return r.body(remoting.EncodeBody(remoting.Assignments{Queues: r.front.assign(r.session(), &q)}), nil)
	}
	if synced := r.front.membersSynced(q.Group); synced != nil {
		return remoting.Deferred(func(ctx context.Context) *remoting.Command {
			waitForMembers(ctx, synced)
			return respond()
		})
	}
	return remoting.Reply(respond())
}

// assign returns the queues of a topic that are assigned to a member, or nil if they cannot be determined.
func (f *Front) assign(s Session, q *remoting.AssignmentQuery) []remoting.Assignment {
	img := f.cluster.Image()
	t, ok := f.resolve(img, q.Topic)
	if !ok {
		return nil
	}
	var queues []remoting.MessageQueue
	for s := range img.Shards() {
		for id := range shapeOf(t, s).read {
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
		members := f.clients.memberIDs(s, q.Group)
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
