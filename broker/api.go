package broker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/httpserver"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// API is the node's interface to package httpapi: it authenticates callers, connects them to the fronts, and collects
// statistics from all nodes. Call Admit first: the other methods require a ready node. See docs/decisions/http-api.md.
type API struct {
	b        *Broker
	listener *wire.Listener // image.APIListener
	relays   *rpc.Method[relayRequest, rpc.Bytes]
	ready    atomic.Bool
	ctx      context.Context
	cancel   context.CancelFunc
}

// Errors for rejected HTTP API requests.
var (
	ErrNotReady  = errors.New("HTTP API unavailable")
	ErrAPIClosed = errors.New("the HTTP API is closed")
	ErrForbidden = errors.New("access denied")
	ErrNotFound  = errors.New("does not exist")
)

func newAPI(b *Broker) (*API, error) {
	o := wire.Options{Name: image.APIListener, Protocol: wire.Kafka, Logger: b.log, Metrics: b.metrics}
	b.opts.LimitClients(&o)
	l, err := wire.NewListener(noSocket{}, o)
	ctx, cancel := context.WithCancel(context.Background())
	return &API{b: b, listener: l, ctx: ctx, cancel: cancel}, err
}

// open starts serving callers, including those whose requests other nodes relay.
func (a *API) open() {
	a.relays = rpc.Provide(a.b.calls, "kafka relay", a.serveRelay).Bulk()
	a.b.stats.Serve(a.localStats)
	if a.b.opts.IsBroker() {
		a.b.run(a.b.stats.Sample)
	}
	a.ready.Store(true)
}

func (a *API) close(ctx context.Context) {
	a.ready.Store(false)
	a.cancel()
	_ = a.listener.Close(ctx) // interrupted requests fail with an error
}

// Context returns a context that is canceled when the node begins to stop.
func (a *API) Context() context.Context { return a.ctx }

// Service returns the node's service layer.
func (a *API) Service() *service.Service { return a.b.fronts.service }

// Metrics is the node's registry.
func (a *API) Metrics() *metrics.Registry { return a.b.metrics }

// Image returns the latest metadata image.
func (a *API) Image() *image.Image { return a.b.shards.Image() }

// NodeID returns the id of this node.
func (a *API) NodeID() int32 { return a.b.NodeID() }

// Version returns the version of the binary.
func (a *API) Version() string { return a.b.opts.Version }

// Addresses are the node's listeners.
func (a *API) Addresses() []listeners.Address { return a.b.Addresses() }

// OffersMechanism reports whether the clients of a listener can authenticate with a SASL mechanism.
func (a *API) OffersMechanism(listener, mechanism string) bool {
	o := a.b.now()
	return slices.ContainsFunc(o.Listeners, func(l config.Listener) bool {
		return l.Name == listener && o.Offers(l, mechanism)
	})
}

// TopicDefaults returns the settings of topics without config overrides.
func (a *API) TopicDefaults() image.Settings { return a.b.now().TopicDefaults() }

// HasQuorum reports whether this node can reach the leader of the metadata quorum.
func (a *API) HasQuorum() bool { return a.b.meta.QuorumReachable() }

// AuthorizerEnabled reports whether authorization is enabled.
func (a *API) AuthorizerEnabled() bool { return a.b.authorizer.Settings().On }

// canDescribe reports whether a listing may include a topic or group for the caller.
func (a *API) canDescribe(c route.Caller, img *image.Image, t image.ResourceType, name string) bool {
	return a.b.authorizer.AuthorizeSilently(img, c.AuthClient(), image.DescribeOp, t, name)
}

// authorizeCluster returns an error unless the caller is authorized for an operation on the cluster.
func (a *API) authorizeCluster(c route.Caller, o image.Operation) error {
	if !a.b.authorizer.Authorize(a.Image(), c.AuthClient(), o, image.ClusterResource, image.ClusterName) {
		return fmt.Errorf("%w: %q is not authorized to %v the cluster; %s", ErrForbidden, c.Principal, o,
			httpserver.ExplainAdvice(c.Principal, o))
	}
	return nil
}

// ConsoleURL returns the URL of the web console, or "" if the node does not serve it.
func (b *Broker) ConsoleURL() string {
	d := b.listeners.First(config.HTTP)
	access := b.now().HTTP.APIAccess
	if d == nil || b.api == nil || !b.opts.IsBroker() || access == config.AccessOff {
		return ""
	}
	l, port := d.Listener, d.BoundPort()
	if l.AdvertisedHost != "" && access != config.AccessLocal {
		l.Host, port = b.now().Advertised(l, port)
	}
	if l.TLS {
		return l.LocalURL(port) + "/"
	}
	return "http://" + l.LocalURL(port) + "/"
}

// NodeRoutes lists the patterns of the HTTP routes outside the API and the console.
func (a *API) NodeRoutes() []string { return a.b.http.Routes() }

// ServeRegistry serves a schema registry request of an admitted caller. Its path must be relative to the registry.
func (a *API) ServeRegistry(w http.ResponseWriter, r *http.Request, c route.Caller) {
	a.b.fronts.registry.Serve(w, r, c)
}
