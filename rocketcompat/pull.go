package rocketcompat

import (
	"cmp"
	"context"
	"errors"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/filter"
	"github.com/duolog/duolog/service/filter/sql92"
	"github.com/duolog/duolog/service/route"
)

// pull serves PULL_MESSAGE and LITE_PULL_MESSAGE (class PullMessageProcessor).
func pull(r *handler.Request) remoting.Result {
	h, err := remoting.DecodePull(r.Command)
	if err != nil {
		return remoting.Reply(r.Fail(err))
	}
	p := &memberPull{request: r, session: r.Session(), version: h.SubVersion,
		registered: h.SysFlag&remoting.PullSubscription == 0}
	p.Pull = consume.Pull{
		Read: consume.Read{
			QueueRef: r.Ref(h.Topic, h.Broker, h.QueueID), Group: h.Group, MaxMessages: int(h.MaxMessages),
			Subscription: h.Subscription, SubscriptionType: h.ExpressionType, Member: p,
			WithRecord: withRecords(r), Bulk: withRecords(r),
		},
		Offset: h.Offset, MaxBytes: int(h.MaxBytes),
		Commit: h.SysFlag&remoting.PullCommitOffset != 0, CommitOffset: h.CommitOffset,
	}
	if m, ok := r.Node.Clients.Member(p.session, h.Group); ok {
		p.Caller.ClientID = m.ID
	}
	if h.SysFlag&remoting.PullSuspend != 0 {
		p.Poll = r.Poll(h.SuspendMillis)
	}
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		body := translate.Body{Options: r.Node.Options(), Host: r.Host(h.Broker), Expected: p.MaxMessages}
		p.Take = body.Add
		pulled, err := r.Node.Consume.Pull(ctx, &p.Pull)
		if err = cmp.Or(err, body.Err); err != nil {
			response := r.Fail(err)
			if denial, ok := errors.AsType[consume.Denial](err); ok {
				response.IntField("forbiddenType", int64(denial))
			}
			return response
		}
		// Clients read the whole header for every status.
		response := r.Response(pullCodes[pulled.Outcome], string(pulled.Status))
		response.Fields = make(remoting.Fields, 0, 6)
		response.IntField("suggestWhichBrokerId", 0).IntField("nextBeginOffset", pulled.Next).
			IntField("minOffset", pulled.Min).IntField("maxOffset", pulled.Max).
			IntField("topicSysFlag", 0).IntField("groupSysFlag", 0)
		if w := pulled.Withheld; w != nil && p.Group == route.ToolsGroup {
			response.IntField(remoting.WithheldOffsetField, w.Offset).Field(remoting.WithheldReasonField, w.Reason)
		}
		r.RequestedWait = pulled.Waited
		response.Body = body.Bytes
		response.Memory = body.Memory
		body.Records.AppendTo(response)
		return response
	})
}

// withRecords reports whether a read asks for the stored records; see remoting.RecordsField.
func withRecords(r *handler.Request) bool {
	return r.Reader().OptionalBool(remoting.RecordsField, false)
}

// pullCodes lists the response code of each outcome.
var pullCodes = []remoting.ResponseCode{
	consume.Delivered: remoting.Success, consume.Skipped: remoting.PullRetryImmediately,
	consume.Empty: remoting.PullNotFound, consume.Moved: remoting.PullOffsetMoved,
}

// memberPull is a pull with the client's registration. It implements consume.Member.
type memberPull struct {
	consume.Pull
	request    *handler.Request
	session    clients.Session
	registered bool  // the subscription from the client's heartbeat applies
	version    int64 // of that subscription, or 0 if unspecified
}

// Filter returns the subscription from the request or the client's heartbeat. If the heartbeat's version is outdated,
// it fetches the subscription from the client.
func (p *memberPull) Filter(ctx context.Context) (*filter.Filter, error) {
	if !p.registered {
		return filter.Parse(p.SubscriptionType, p.Subscription)
	}
	registry := p.request.Node.Clients
	wanted, err := registry.Filter(p.session, p.Group, p.Topic.Name, p.version)
	if code, _ := translate.Explain(err); code == remoting.SubscriptionNotLatest &&
		registry.FetchSubscriptions(ctx, p.session, p.Group) {
		wanted, err = registry.Filter(p.session, p.Group, p.Topic.Name, p.version)
	}
	if _, invalid := errors.AsType[*sql92.Error](err); invalid {
		// as in Apache RocketMQ, which does not store a heartbeat's invalid expression
		return nil, translate.Reject(remoting.FilterDataNotExist, "%v", err)
	}
	return wanted, err
}

func (p *memberPull) Broadcasting() bool {
	return p.request.Node.Clients.Model(p.session, p.Group) == remoting.Broadcasting
}
