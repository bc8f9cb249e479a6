package grpcapi

import (
	"context"
	"errors"
	"slices"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/service/route"
)

// Settings sent to clients, with Apache RocketMQ's defaults (class ProxyConfig).
const (
	sendAttempts     = 3
	firstSendWait    = 10 * time.Millisecond
	longestSendWait  = time.Second
	receiveBatch     = 32
	longPollingTime  = 20 * time.Second
	sendWaitMultiply = 2
)

// negotiate registers a client from the settings that it reports, and returns the settings that it must use (class
// GrpcClientSettingsManager).
func (c *client) negotiate(ctx context.Context, reported *v2.Settings) (*v2.Settings, error) {
	if reported.GetClientType() > v2.ClientType_PULL_CONSUMER {
		return nil, errLiteTopics
	}
	c.resolveSettings(ctx, reported)
	settings := proto.CloneOf(reported)
	beat := remoting.Heartbeat{ClientID: c.caller.ClientID}
	switch is := settings.GetPubSub().(type) {
	case *v2.Settings_Publishing:
		for _, topic := range is.Publishing.GetTopics() {
			// this group receives the topic's transaction checks
			beat.Producers = append(beat.Producers, remoting.ProducerData{Group: nameOf(topic)})
		}
		is.Publishing.MaxBodySize = c.server.service.Options().Topics.MaxMessageBytes
		is.Publishing.ValidateMessageType = c.validatesTypes(is.Publishing.GetTopics())
		settings.BackoffPolicy = &v2.RetryPolicy{MaxAttempts: sendAttempts,
			Strategy: &v2.RetryPolicy_ExponentialBackoff{ExponentialBackoff: &v2.ExponentialBackoff{
				Initial: durationpb.New(firstSendWait), Max: durationpb.New(longestSendWait),
				Multiplier: sendWaitMultiply,
			}}}
	case *v2.Settings_Subscription:
		group := nameOf(is.Subscription.GetGroup())
		beat.Consumers = []remoting.ConsumerData{consumerOf(group, settings.GetClientType(), is.Subscription)}
		terms := route.GroupSettings(c.server.service.Image(), group, "")
		is.Subscription.Fifo = proto.Bool(terms.Ordered)
		is.Subscription.ReceiveBatchSize = proto.Int32(receiveBatch)
		is.Subscription.LongPollingTimeout = durationpb.New(longPollingTime)
		settings.BackoffPolicy = c.retryPolicy(&terms)
	default:
		return nil, reject(v2.Code_BAD_REQUEST, "the settings contain neither publishing nor subscription")
	}
	settings.Metric = &v2.Metric{}
	return settings, c.register(ctx, &beat)
}

func consumerOf(group string, kind v2.ClientType, s *v2.Subscription) remoting.ConsumerData {
	data := remoting.ConsumerData{
		Group: group, Type: remoting.ConsumePassively, Model: remoting.Clustering, From: remoting.ConsumeFromLast,
	}
	if kind == v2.ClientType_SIMPLE_CONSUMER {
		data.Type = remoting.ConsumeActively
	}
	for _, wanted := range s.GetSubscriptions() {
		kind, expression := filterOf(wanted.GetExpression())
		data.Subscriptions = append(data.Subscriptions,
			remoting.SubscriptionData{Topic: nameOf(wanted.GetTopic()), Expression: expression, ExpressionType: kind})
	}
	return data
}

// filterOf converts a filter expression to its remoting form.
func filterOf(f *v2.FilterExpression) (kind, expression string) {
	if f.GetType() == v2.FilterType_SQL {
		return "SQL92", f.GetExpression()
	}
	if f.GetExpression() == "" {
		return "TAG", "*"
	}
	return "TAG", f.GetExpression()
}

// retryPolicy returns the backoff that push consumers apply to failed messages.
func (c *client) retryPolicy(terms *controller.GroupSettings) *v2.RetryPolicy {
	policy := &v2.RetryPolicy{MaxAttempts: terms.RetryMax + 1}
	if p := terms.Retry; p.Initial > 0 {
		policy.Strategy = &v2.RetryPolicy_ExponentialBackoff{ExponentialBackoff: &v2.ExponentialBackoff{
			Initial: durationpb.New(p.Initial), Max: durationpb.New(p.Max), Multiplier: float32(p.Multiplier),
		}}
		return policy
	}
	waits := terms.Retry.Customized
	if len(waits) == 0 {
		waits = c.server.service.Options().DelayLevels
	}
	next := make([]*durationpb.Duration, len(waits))
	for i, wait := range waits {
		next[i] = durationpb.New(wait)
	}
	policy.Strategy = &v2.RetryPolicy_CustomizedBackoff{CustomizedBackoff: &v2.CustomizedBackoff{Next: next}}
	return policy
}

// register enters the client in the registry with new settings or, if beat is nil, with those that it has on this node.
func (c *client) register(ctx context.Context, beat *remoting.Heartbeat) error {
	s, registry := c.session, c.server.registry
	s.registering.Lock()
	defer s.registering.Unlock()
	if s.ctx.Err() != nil {
		return s.endError()
	}
	s.mu.Lock()
	known := s.beat
	s.mu.Unlock()
	if beat == nil {
		beat = known
		if beat == nil {
			return errNoSettings
		}
	} else {
		s.registered.Store(c.wire)
	}
	if err := c.server.service.Guard.Authorize(&c.caller, registry.ToRegister(beat)...); err != nil {
		return err
	}
	sent := *beat
	sent.Consumers = slices.Clone(beat.Consumers) // the registry removes unknown groups
	info := clients.Info{Language: languageOf(c.language).String(), Version: remoting.Version, Principal: s.Principal}
	if _, err := registry.Heartbeat(ctx, registry.Session(s), info, &sent); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beat = beat
	return nil
}

var errNoSettings = reject(v2.Code_UNRECOGNIZED_CLIENT_TYPE, "the client has not sent its settings yet")

// Heartbeat keeps a client's session alive. The client must have reported its settings to some node.
func (s *messaging) Heartbeat(ctx context.Context, _ *v2.HeartbeatRequest) (*v2.HeartbeatResponse, error) {
	c, err := s.server.clientInSession(ctx)
	if err == nil {
		err = c.register(ctx, nil)
	}
	if errors.Is(err, errNoSettings) && c.session.registeredElsewhere(ctx) {
		err = nil
	}
	return &v2.HeartbeatResponse{Status: statusOf(err)}, nil
}

// registeredElsewhere reports whether another node has the client's settings.
func (s *session) registeredElsewhere(ctx context.Context) bool {
	confirmed := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return time.Since(s.elsewhere.registered) < s.server.opts.SessionTimeout
	}
	if !confirmed() {
		s.server.queryPeers(ctx, []*session{s})
	}
	return confirmed()
}

// NotifyClientTermination ends the session of a client that is shutting down, on all nodes.
func (s *messaging) NotifyClientTermination(
	ctx context.Context, _ *v2.NotifyClientTerminationRequest,
) (*v2.NotifyClientTerminationResponse, error) {
	c, err := s.server.client(ctx)
	if err == nil {
		if c.session != nil {
			c.session.Close(errTerminated)
		}
		// some clients exit without waiting for the response
		s.server.announce(context.WithoutCancel(ctx), event{Key: c.key(), Terminated: true, at: time.Now()})
	}
	return &v2.NotifyClientTerminationResponse{Status: statusOf(err)}, nil
}
