package grpcapi

import (
	"context"
	"encoding/json"
	"strings"
	"sync"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/protocol/remoting"
)

// client is one client on a connection. The front sees each client as a separate rocketcompat.Connection.
type client struct {
	*connection
	id        string
	key       string // unique within the connection
	principal string
	language  remoting.Language
	renewals  renewals

	mu        sync.Mutex                           // guards the rest
	beat      []byte                               // its settings, encoded as a heartbeat body; nil until received
	telemetry chan *v2.TelemetryCommand            // outgoing commands; nil without a Telemetry stream
	asked     map[string]chan *v2.TelemetryCommand // pending calls, by nonce
}

// Principal returns the client's principal, from its signature or certificate.
func (c *client) Principal() string { return c.principal }

// do runs a command on the front. A response code other than Success is an error.
func (c *client) ask(ctx context.Context, command *remoting.Command) (*remoting.Command, error) {
	return c.await(ctx, c.start(command))
}

func (c *client) start(command *remoting.Command) remoting.Answer {
	command.Language = c.language
	return c.server.front.Start(c, command)
}

func (c *client) await(ctx context.Context, started remoting.Answer) (*remoting.Command, error) {
	answer := started.Await(ctx)
	if answer == nil {
		return nil, errAnswer
	}
	if code := remoting.ResponseCode(answer.Code); code != remoting.Success {
		return nil, &refused{code, answer.Remark}
	}
	return answer, nil
}

// doJSON is like do, and decodes the JSON response body.
func (c *client) askFor(ctx context.Context, command *remoting.Command, body any) error {
	answer, err := c.ask(ctx, command)
	if err != nil {
		return err
	}
	return json.Unmarshal(answer.Body, body)
}

// remove unregisters the client and releases its unacknowledged messages for redelivery.
func (c *client) left() {
	c.server.clients.Delete(c)
	c.renewals.end(c)
	c.server.front.Left(c)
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
