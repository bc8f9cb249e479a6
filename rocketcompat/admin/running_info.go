package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
)

// stackTraceWait is the timeout for the stack traces of a gRPC client. Some SDKs never send them.
const stackTraceWait = 2 * time.Second

// runningInfo is the part of class ConsumerRunningInfo that a broker knows.
type runningInfo struct {
	Properties    map[string]string           `json:"properties"`
	Subscriptions []remoting.SubscriptionInfo `json:"subscriptionSet"`
	Stacks        string                      `json:"jstack,omitempty"`
}

// RunningInfo serves GET_CONSUMER_RUNNING_INFO. It relays the response of a remoting client unchanged. A gRPC client
// can report only stack traces, so the rest comes from its group's registration. The user must be authorized to
// describe all topics of the group's members.
func RunningInfo(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("consumerGroup")
	client := fields.String("clientId")
	stacks := fields.OptionalBool("jstackEnable", false)
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	for topic := range r.Node.Clients.TopicsOf(group) {
		if err := r.Node.Guard.AuthorizeFound(&r.Caller, image.DescribeOp, topic); err != nil {
			return r.Fail(err)
		}
	}
	registry, request := r.Node.Clients, clients.RunningInfoRequest(group, client, stacks)
	members := registry.Members(group)
	i := slices.IndexFunc(members, func(m clients.Member) bool { return m.ID == client })
	if i < 0 || !r.Node.Router.IsGRPC(members[i].Session.ListenerName()) {
		return r.WithBody(registry.Call(ctx, group, client, request))
	}
	registered, _ := registry.ConsumerConnections(group)
	info := runningInfo{
		// mqadmin fails without a type and a start time. The start time is unknown.
		Properties: map[string]string{
			"PROP_CONSUME_TYPE": string(registered.Type), "PROP_CONSUMER_START_TIMESTAMP": "0",
			"language": members[i].Language, "protocol": "gRPC",
		},
		Subscriptions: []remoting.SubscriptionInfo{},
	}
	for _, topic := range slices.Sorted(maps.Keys(registered.Subscriptions)) {
		info.Subscriptions = append(info.Subscriptions, registered.Subscriptions[topic])
	}
	if stacks {
		ctx, cancel := context.WithTimeout(ctx, stackTraceWait)
		defer cancel()
		var reported runningInfo
		body, err := clients.CallMember(ctx, &members[i], request)
		if err != nil || remoting.DecodeBody(body, &reported) != nil || reported.Stacks == "" {
			reported.Stacks = "the client did not send stack traces"
		}
		info.Stacks = reported.Stacks
	}
	return r.WithBody(remoting.EncodeBody(info), nil)
}
