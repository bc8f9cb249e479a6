package rocketcompat

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// A request that names a queue is served where the queue's partition is stored; see route.Relay. It is forwarded whole,
// like a request for a broker that another node leads.

// queueRequest describes a kind of request that names a queue.
type queueRequest struct {
	// relay returns the request's relay and the queue as other nodes must see it. The relay is nil if the leader of the
	// broker serves the request.
	relay func(r *handler.Request) (*route.Relay, route.QueueRef)
	// ordered requests take effect in the order in which a connection has sent them; see handler.Lanes.
	ordered bool
	// suspendField is the field with the length of a long poll, or "" if the request is no poll.
	suspendField string
}

var (
	namedQueue     = &queueRequest{relay: relayOfQueue}
	committedQueue = &queueRequest{relay: relayOfQueue, ordered: true}
	sentQueue      = &queueRequest{relay: relayOfSend, ordered: true}
	pulledQueue    = &queueRequest{relay: relayOfQueue, suspendField: "suspendTimeoutMillis"}
	poppedQueue    = &queueRequest{relay: relayOfPop, suspendField: "pollTime"}
)

// hasMoves reports whether a partition of the topic in a field has ever begun to move. It spares other requests the
// decoding of their header.
func hasMoves(r *handler.Request, field string) bool {
	name, _ := r.Fields.Get(field)
	t := r.Resolve(name).Topic
	return t != nil && t.MoveEpoch > 0
}

// movedQueue returns the queue that a request names, if its topic has moves. The handler reports a malformed request.
func movedQueue(r *handler.Request) (ref route.QueueRef, ok bool) {
	if !hasMoves(r, "topic") {
		return ref, false
	}
	fields := r.Reader()
	ref = r.Queue(fields)
	return ref, fields.Err() == nil
}

func relayOfQueue(r *handler.Request) (relay *route.Relay, ref route.QueueRef) {
	if queue, ok := movedQueue(r); ok && queue.QueueID >= 0 {
		relay = r.Node.Router.RelayOf(&queue)
		ref = queue
	}
	return relay, ref
}

func relayOfPop(r *handler.Request) (relay *route.Relay, ref route.QueueRef) {
	if queue, ok := movedQueue(r); ok {
		group, _ := r.Fields.Get("consumerGroup")
		relay = r.Node.Consume.RelayOfPop(&queue, group)
		ref = queue
	}
	return relay, ref
}

func relayOfSend(r *handler.Request) (*route.Relay, route.QueueRef) {
	topicField, queueField := "b", "e"
	if remoting.RequestCode(r.Code) == remoting.SendMessage {
		topicField, queueField = "topic", "queueId"
	}
	if !hasMoves(r, topicField) {
		return nil, route.QueueRef{}
	}
	h, err := remoting.DecodeSend(r.Command)
	if err != nil {
		return nil, route.QueueRef{}
	}
	s := &produce.Send{
		QueueRef: r.Ref(h.Topic, h.Broker, h.QueueID), ProducerGroup: h.ProducerGroup, FromKafka: h.FromKafka,
		Batch: h.Batch || h.RecordBatch || remoting.RequestCode(r.Code) == remoting.SendBatchMessage,
		Items: []produce.Item{{Properties: h.Properties}},
	}
	relay := r.Node.Produce.RelayOfSend(s)
	// A reply reaches its requester only through the node that has the connection.
	if relay == nil || registerRequester(r, s) != nil {
		return nil, route.QueueRef{}
	}
	if s.QueueID != h.QueueID {
		setField(r.Fields, queueField, int64(s.QueueID))
	}
	return relay, s.QueueRef
}

// setField changes the value of a field that exists.
func setField(fields remoting.Fields, name string, value int64) {
	for i := range fields {
		if fields[i].Name == name {
			fields[i].Value = strconv.FormatInt(value, 10)
		}
	}
}

// dispatch passes a request to the node that must serve it.
func dispatch(r *handler.Request, e entry) remoting.Result {
	if e.queue == nil {
		return onBroker(r, e)
	}
	relay, ref := e.queue.relay(r)
	switch {
	case e.queue.suspendField != "":
		return dispatchPoll(r, e, relay, ref)
	case relay == nil:
		return onBroker(r, e)
	case e.queue.ordered:
		return r.Node.Lanes.Enqueue(r, e.handle, relay, &ref)
	}
	return remoting.Deferred(func(ctx context.Context) *remoting.Command {
		return runRelay(ctx, r, e, relay, &ref, route.Poll{})
	})
}

// dispatchPoll also relays a poll whose partition moves while it waits.
func dispatchPoll(r *handler.Request, e entry, relay *route.Relay, ref route.QueueRef) remoting.Result {
	began := time.Now()
	rest := func(ctx context.Context) *remoting.Command {
		poll := r.Poll(r.Reader().OptionalInt64(e.queue.suspendField, 0))
		if e.queue == pulledQueue && r.Reader().OptionalInt32("sysFlag", 0)&remoting.PullSuspend == 0 {
			poll.Suspend = 0
		}
		requested := poll.Suspend
		poll.Suspend -= time.Since(began)
		response := runRelay(ctx, r, e, relay, &ref, poll)
		r.RequestedWait = min(time.Since(began), requested)
		return response
	}
	if relay != nil {
		return remoting.Hold(rest)
	}
	direct := onBroker(r, e)
	if direct.Ready() {
		return direct
	}
	return direct.Instead(func(ctx context.Context) *remoting.Command {
		response := direct.Await(ctx)
		if handler.OutcomeOf(response) != route.Misdirected {
			return response
		}
		r.Refresh()
		relay, ref = e.queue.relay(r)
		if relay == nil {
			return response
		}
		return rest(ctx)
	})
}

// runRelay serves a request without a body on the nodes that its relay selects.
func runRelay(
	ctx context.Context, r *handler.Request, e entry, relay *route.Relay, ref *route.QueueRef, poll route.Poll,
) (response *remoting.Command) {
	relay.Run(ctx, poll, func(node image.NodeID, suspend time.Duration) route.Outcome {
		if response != nil {
			response.Memory.Release()
		}
		command := *r.Command
		command.Fields = slices.Clone(r.Fields)
		command.Body = nil
		command.Memory = nil
		setField(command.Fields, e.queue.suspendField, (suspend + time.Millisecond - 1).Milliseconds())
		attempt := &handler.Request{
			Request: &remoting.Request{Command: &command, Conn: r.Conn}, Node: r.Node, Caller: ref.Caller,
			Draining: r.Draining,
		}
		if node == r.Node.ID() {
			response = e.handle(attempt).Await(ctx)
		} else {
			response = forward(attempt, node).Await(ctx)
		}
		return handler.OutcomeOf(response)
	})
	return response
}
