// Package handler has the request type that the handlers of the remoting protocol share, and their view of the node.
package handler

import (
	"context"
	"net/netip"
	"strconv"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Request is a remoting request with the context that handlers need.
type Request struct {
	*remoting.Request // Conn is nil if another node forwarded the request
	Node              *Node
	Caller            route.Caller
	// Forwarded is the client's session if another node forwarded the request.
	Forwarded clients.Session
	// Draining is closed when the listener starts shutting down. It is nil for a forwarded request.
	Draining <-chan struct{}

	topic   route.Resource // the last result of Resolve
	retried bool
}

// PrepareRetry prepares to handle the request again, with the current metadata.
func (r *Request) PrepareRetry() {
	r.Refresh()
	r.retried = true
}

// Resolve resolves a topic name. The permission table and the handler get the same resource.
func (r *Request) Resolve(name string) route.Resource {
	if r.topic.Name != name {
		r.topic = r.Node.Router.Resolve(r.Node.Image(), name)
	}
	return r.topic
}

// Refresh makes the next call of Resolve use the current metadata.
func (r *Request) Refresh() { r.topic = route.Resource{} }

// Topic resolves a topic name and requires the topic to exist.
func (r *Request) Topic(img *image.Image, name string) (*image.Topic, error) {
	return r.Node.Router.Topic(&r.Caller, img, name)
}

// Led returns the shard of a broker that this node leads, and its store. "" is the broker that the client addressed.
func (r *Request) Led(broker string) (*image.Shard, *rocketcore.Store, error) {
	return r.Node.Router.Led(r.Node.Image(), r.Caller.Endpoint, broker)
}

// View returns the topics and groups that the response may include.
func (r *Request) View() *access.View { return new(r.Node.Guard.View(&r.Caller)) }

// Ref returns the reference to a queue on a broker.
func (r *Request) Ref(topic, broker string, queueID int32) route.QueueRef {
	ref := route.QueueRef{Target: route.Target{Caller: r.Caller, Broker: broker}, Topic: r.Resolve(topic),
		QueueID: queueID}
	if text, ok := r.Fields.Get(remoting.PartitionField); ok {
		if number, err := strconv.ParseInt(text, 10, 32); err == nil {
			ref.Partition = new(int32(number))
		}
	}
	return ref
}

// Queue reads the fields that name a queue.
func (r *Request) Queue(fields *remoting.FieldReader) route.QueueRef {
	return r.Ref(fields.String("topic"), fields.OptionalString("bname"), fields.Int32("queueId"))
}

// Session returns the client's session, local or remote.
func (r *Request) Session() clients.Session {
	if r.Forwarded != nil {
		return r.Forwarded
	}
	return r.Node.Clients.Session(r.Conn)
}

// Host returns the store host for the messages of a broker. "" is the broker that the client addressed.
func (r *Request) Host(broker string) netip.AddrPort {
	return r.Node.Router.BrokerHost(r.Node.Image(), r.Caller.Endpoint, broker)
}

// Encode encodes the messages of a broker for the client.
func (r *Request) Encode(broker string, messages ...delivery.Message) ([]byte, error) {
	return translate.Messages(r.Node.Options(), messages, r.Host(broker))
}

// OK returns an empty success response.
func (r *Request) OK() *remoting.Command { return r.Response(remoting.Success, "") }

// Fail returns the response for an error.
func (r *Request) Fail(err error) *remoting.Command { return failure(r.Command, err) }

func failure(request *remoting.Command, err error) *remoting.Command {
	response := request.Response(translate.Explain(err))
	if fault.KindOf(err) == fault.NotLeader {
		response.BoolField(remoting.NotLeaderField, true)
	}
	return response
}

// MissedLeader reports whether a request had no effect because it did not reach the leader.
func MissedLeader(response *remoting.Command) bool {
	if response == nil || remoting.ResponseCode(response.Code) != remoting.ServiceNotAvailable {
		return false
	}
	_, marked := response.Fields.Get(remoting.NotLeaderField)
	return marked
}

// Done returns ok if err is nil, and failure otherwise.
func (r *Request) Done(err error) *remoting.Command {
	if err != nil {
		return r.Fail(err)
	}
	return r.OK()
}

// WithBody returns a success response with a body, or failure if err is not nil.
func (r *Request) WithBody(body []byte, err error) *remoting.Command {
	if err != nil {
		return r.Fail(err)
	}
	response := r.OK()
	response.Body = body
	return response
}

// WithOffset builds a response with one offset, or an error response.
func (r *Request) WithOffset(offset int64, err error) *remoting.Command {
	if err != nil {
		return r.Fail(err)
	}
	return r.OK().IntField("offset", offset)
}

// WithMembers responds once this node knows the members of a group, which other nodes may have to report first.
func (r *Request) WithMembers(group string, respond func() *remoting.Command) remoting.Result {
	synced := r.Node.Clients.MembersSynced(group)
	if synced == nil {
		return remoting.Reply(respond())
	}
	return remoting.Deferred(func(ctx context.Context) *remoting.Command {
		clients.WaitForMembers(ctx, synced)
		return respond()
	})
}

// Named returns the broker that a request names, or whose port the client used.
func Named(r *Request) (route.Endpoint, string) {
	name := "bname"
	if code := remoting.RequestCode(r.Code); code == remoting.SendMessageV2 || code == remoting.SendBatchMessage {
		name = "n"
	}
	broker, _ := r.Fields.Get(name)
	return r.Caller.Endpoint, broker
}

// Poll returns a long poll of the given length in ms.
func (r *Request) Poll(ms int64) route.Poll {
	poll := route.Poll{Suspend: Milliseconds(ms), Draining: r.Draining}
	if r.Forwarded != nil || r.retried { // a retried poll may have used most of the client's timeout
		poll.Suspend = min(poll.Suspend, route.ForwardedPoll)
	}
	return poll
}

// Milliseconds converts a client's duration, clamped to between 0 and 7 days.
func Milliseconds(n int64) time.Duration {
	return time.Duration(min(max(n, 0), (7*24*time.Hour).Milliseconds())) * time.Millisecond
}
