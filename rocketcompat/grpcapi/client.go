package grpcapi

import (
	"context"
	"strings"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/service/route"
)

// client is the caller of one call.
type client struct {
	*connection // nil if the node acts on the client's behalf
	server      *Server
	session     *session // nil if the client has none on this node
	caller      route.Caller
	language    string
}

// client authenticates the caller of a call.
func (s *Server) client(ctx context.Context) (*client, error) {
	conn := connectionOf(ctx)
	id := header(ctx, "x-mq-client-id")
	if id == "" || len(id) > clients.MaxClientID {
		return nil, reject(v2.Code_CLIENT_ID_REQUIRED,
			"the header x-mq-client-id is required and can have at most %d bytes", clients.MaxClientID)
	}
	principal, err := conn.identify(ctx)
	if err != nil {
		return nil, err
	}
	c := &client{
		connection: conn, server: s, language: header(ctx, "x-mq-language"),
		caller: route.Caller{
			Principal: principal, ClientID: id, Remote: conn.Remote(),
			Endpoint: s.registry.Endpoint(conn.Listener().Name(), conn.Local()),
		},
	}
	c.session = s.sessions.find(c.key())
	if c.session != nil {
		c.session.touch()
	}
	return c, nil
}

// clientInSession is client for the calls that need a session. It creates one if necessary.
func (s *Server) clientInSession(ctx context.Context) (*client, error) {
	c, err := s.client(ctx)
	if err == nil {
		c.session, err = s.openSession(c.key(), c.caller.Remote.Addr())
	}
	return c, err
}

func (c *client) key() sessionKey { return sessionKey{c.caller.ClientID, c.caller.Principal} }

// waitContext returns the context of a long poll. It is done when the call or the session ends, or the node shuts down.
func (c *client) waitContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	onEnd := context.AfterFunc(c.session.ctx, cancel)
	onDrain := context.AfterFunc(c.server.draining, cancel)
	return ctx, func() {
		onEnd()
		onDrain()
		cancel()
	}
}

// ref resolves a topic and returns the reference to one of its queues on a broker.
func (c *client) ref(topic, broker string, queueID int32) route.QueueRef {
	s := c.server.service
	return route.QueueRef{
		Target: route.Target{Caller: c.caller, Broker: broker},
		Topic:  s.Router.Resolve(s.Image(), topic), QueueID: queueID,
	}
}

// queue is ref for a queue that a request names.
func (c *client) queue(q *v2.MessageQueue) route.QueueRef {
	return c.ref(nameOf(q.GetTopic()), q.GetBroker().GetName(), q.GetId())
}

// resourceOf is the inverse of nameOf.
func resourceOf(name string) *v2.Resource {
	if namespace, own, ok := strings.Cut(name, "%"); ok && namespace != "" {
		return &v2.Resource{ResourceNamespace: namespace, Name: own}
	}
	return &v2.Resource{Name: name}
}

// nameOf returns the broker-side name of a topic or group, including its namespace (class NamespaceUtil).
func nameOf(r *v2.Resource) string {
	if r.GetResourceNamespace() == "" {
		return r.GetName()
	}
	return r.GetResourceNamespace() + "%" + r.GetName()
}
