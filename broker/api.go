package broker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
)

// API is what a node offers package httpapi: it says who a caller is, connects the caller to the fronts, and gathers figures from all nodes.
// Admit comes first: the other methods need a node that is ready. docs/decisions/http-api.md gives the reasons.
type API struct {
	b        *Broker
	listener *wire.Listener // image.APIListener
	ready    atomic.Bool
	history  history
	surveys  surveyCache
}

// Why a caller is not served.
var (
	ErrNotReady    = errors.New("the node does not serve the HTTP API now")
	ErrAPIClosed   = errors.New("the HTTP API is closed")
	ErrUnknownHost = errors.New("the node does not know this host name")
	ErrLoginFailed = errors.New("the login has failed")
	ErrForbidden   = errors.New("duolog acl explain says why")
	ErrNotFound    = errors.New("does not exist")
)

func newAPI(b *Broker) (*API, error) {
	o := wire.Options{Name: image.APIListener, Speaks: wire.Kafka, Logger: b.log, Metrics: b.metrics}
	allowance(b.opts.MemoryBytes).wire(&o, b.opts.messageRoom())
	l, err := wire.NewListener(noSocket{}, o)
	return &API{b: b, listener: l}, err
}

// open begins to serve callers, and other nodes on their behalf.
func (a *API) open() {
	if a.b.peers != nil {
		a.b.peers.mesh.Handle(serviceSurvey, a.answerSurvey)
		a.b.peers.mesh.Handle(serviceRelay, a.answerRelay)
	}
	if a.b.serves() {
		a.b.run(a.sample)
	}
	a.ready.Store(true)
}

func (a *API) close(ctx context.Context) {
	a.ready.Store(false)
	_ = a.listener.Close(ctx) // callers whose requests are cut get an error
}

// Metrics is the node's registry.
func (a *API) Metrics() *metrics.Registry { return a.b.metrics }

// Image is the newest metadata.
func (a *API) Image() *image.Image { return a.b.shards.image() }

// NodeID is the number of the node that answers.
func (a *API) NodeID() int32 { return a.b.NodeID() }

// Version is that of the binary.
func (a *API) Version() string { return a.b.opts.Version }

// Addresses are the node's listeners.
func (a *API) Addresses() []Address { return a.b.Addresses() }

// TopicDefaults are what holds for topics without configs.
func (a *API) TopicDefaults() image.Settings { return a.b.now().topicDefaults() }

// HasQuorum says whether this node reaches a leader of the metadata quorum.
func (a *API) HasQuorum() bool { return a.b.meta.InTouch() }

// HasPermissions says whether an authorizer is on.
func (a *API) HasPermissions() bool { return a.b.authorizer.Settings().On }

// sees says whether a list may show a caller a topic or a group.
func (a *API) sees(c Caller, img *image.Image, t image.ResourceType, name string) bool {
	return a.b.authorizer.Sees(img, c.client(), image.DescribeOp, t, name)
}

// mayOnCluster refuses a caller who lacks a permission on the cluster.
func (a *API) mayOnCluster(c Caller, o image.Operation) error {
	if !a.b.authorizer.May(a.Image(), c.client(), o, image.ClusterResource, image.ClusterName) {
		return fmt.Errorf("%q may not %v the cluster; %w", c.Principal, o, ErrForbidden)
	}
	return nil
}

// ConsoleURL is where a browser finds the console, "" if the node has none.
func (b *Broker) ConsoleURL() string {
	d, access := b.listener(HTTP), b.now().APIAccess
	if d == nil || b.api == nil || !b.serves() || access == accessOff {
		return ""
	}
	l, port := d.Listener, d.port()
	if l.AdvertisedHost != "" && access != accessLocal {
		l.Host, port = b.now().told(l, port)
	}
	if l.TLS {
		return l.LocalURL(port) + "/"
	}
	return "http://" + l.LocalURL(port) + "/"
}
