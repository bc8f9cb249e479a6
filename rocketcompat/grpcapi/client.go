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
	pending   map[string]chan *v2.TelemetryCommand // pending calls, by nonce
}

// Principal returns the client's principal, from its signature or certificate.
func (c *client) Principal() string { return c.principal }

// do runs a command on the front. A response code other than Success is an error.
func (c *client) do(ctx context.Context, command *remoting.Command) (*remoting.Command, error) {
	return c.await(ctx, c.start(command))
}

func (c *client) start(command *remoting.Command) remoting.Result {
	command.Language = c.language
	return c.server.front.Start(c, command)
}

func (c *client) await(ctx context.Context, started remoting.Result) (*remoting.Command, error) {
	response := started.Await(ctx)
	if response == nil {
		return nil, errBadResponse
	}
	if code := remoting.ResponseCode(response.Code); code != remoting.Success {
		return nil, &frontError{code, response.Remark}
	}
	return response, nil
}

// doJSON is like do, and decodes the JSON response body.
func (c *client) doJSON(ctx context.Context, command *remoting.Command, body any) error {
	response, err := c.do(ctx, command)
	if err != nil {
		return err
	}
	return json.Unmarshal(response.Body, body)
}

// remove unregisters the client and releases its unacknowledged messages for redelivery.
func (c *client) remove() {
	c.server.clients.Delete(c)
	c.renewals.end(c)
	c.server.front.RemoveConnection(c)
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
