// Package httpapi serves the HTTP API under /api/v1, for the console and for scripts.
//
//	node, err := broker.Open(ctx, options, httpapi.New)
//
// routes.go has the route table. openapi.yaml describes the routes, and a test checks that the two match. A handler is
// a function from a parameter struct to a result. Most call an operation of package admin: for messages on the service
// layer (store.go), and otherwise on connections that the node opens as the caller's principal. Lists and the overview
// come from the node's cluster statistics. This package has no permission table.
package httpapi

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/httpserver"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/service/route"
)

const prefix = "/api/v1"

const (
	requestTimeout = 30 * time.Second
	writeTimeout   = 10 * time.Second
	// maxHeavy limits the concurrent requests that hold many messages in memory. Further ones wait.
	maxHeavy = 4
)

type server struct {
	node     *broker.API
	sessions *sessions
	origins  http.CrossOriginProtection
	active   activeRequests
	heavy    chan struct{}
	exports  atomic.Int32  // in progress
	turn     atomic.Uint32 // spreads messages without a key over partitions
	requests *metrics.CounterFamily
}

// New returns the handler for all paths under /api/.
func New(node *broker.API) http.Handler {
	s := &server{
		node: node, sessions: newSessions(), heavy: make(chan struct{}, maxHeavy),
	}
	s.requests = node.Metrics().Counters("duolog_http_api_requests_total",
		"Requests to the HTTP API, by route and status.", "route", "status")
	mux, methods := http.NewServeMux(), map[string][]string{}
	for _, r := range routes() {
		mux.Handle(r.method+" "+prefix+r.path, s.handler(r))
		methods[r.path] = append(methods[r.path], r.method)
	}
	for path, allowed := range methods {
		mux.HandleFunc(prefix+path, func(w http.ResponseWriter, _ *http.Request) {
			list := strings.Join(allowed, ", ")
			w.Header().Set("Allow", list)
			respond(w, nil, fail(http.StatusMethodNotAllowed, "method_not_allowed", "allowed methods: %s", list))
		})
	}
	mux.Handle(registryPrefix+"/", http.StripPrefix(registryPrefix, http.HandlerFunc(s.serveRegistry)))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, nil, fail(http.StatusNotFound, "not_found", "unknown path; see %s/openapi.yaml", prefix))
	})
	return mux
}

func (s *server) handler(route endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		// on error, the server's deadline applies
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(requestTimeout + writeTimeout))
		c := &call{server: s, ctx: ctx, w: w, r: r}
		defer c.release()
		out, err := c.serve(route)
		// Browsers get no challenge: they would show their own login dialog and resend the password automatically.
		if err != nil && errorOf(err).status == http.StatusUnauthorized &&
			!strings.HasPrefix(r.UserAgent(), "Mozilla/") {
			w.Header().Set("WWW-Authenticate", `Basic realm="duolog", charset="UTF-8"`)
		}
		s.requests.With(route.method+" "+route.path, strconv.Itoa(c.finish(out, err))).Inc()
		if c.streaming && err != nil {
			panic(http.ErrAbortHandler) // closes the connection, so that a partial file does not look complete
		}
	}
}

// call is one request.
type call struct {
	*server
	ctx      context.Context
	w        http.ResponseWriter
	r        *http.Request
	caller   route.Caller
	reserved atomic.Bool
	// streaming is set once the handler has begun to write the response itself.
	streaming bool
}

// finish writes the response, unless it was streamed, and returns its status.
func (c *call) finish(out any, err error) int {
	switch {
	case !c.streaming:
		return respond(c.w, out, err)
	case err != nil:
		return errorOf(err).status
	}
	return http.StatusOK
}

func (c *call) serve(route endpoint) (out any, err error) {
	if c.origins.Check(c.r) != nil {
		return nil, fail(http.StatusForbidden, "cross_site", "cross-origin requests may not make changes")
	}
	if c.caller, err = c.node.Admit(c.r); err != nil {
		return nil, err
	}
	c.resumeSession()
	if c.mustLogIn() && !route.public {
		return nil, fail(http.StatusUnauthorized, "login_required",
			"authentication required: use a user name and password, a token or a certificate")
	}
	if route.public { // unauthenticated requests do not count toward maxRequests
		return route.serve(c)
	}
	done, err := c.active.admit(&c.caller)
	if err != nil {
		return nil, err
	}
	defer done()
	c.ctx = c.node.UntilRevoked(c.ctx, c.caller)
	if out, err = route.serve(c); err == nil && route.method != http.MethodGet && !route.frequent {
		c.node.Changed()
	}
	if cause := context.Cause(c.ctx); errors.Is(cause, login.ErrFailed) {
		return nil, cause
	}
	return out, err
}

// reserve waits for one of the maxHeavy slots. The request holds it until it completes or calls release.
func (c *call) reserve() error {
	select {
	case c.heavy <- struct{}{}:
		c.reserved.Store(true)
		return nil
	case <-c.ctx.Done():
		return tooManyRequests("the limit of %d concurrent large requests is reached", maxHeavy)
	}
}

func (c *call) release() {
	if c.reserved.Swap(false) {
		<-c.heavy
	}
}

func (c *call) connect(_ context.Context, address string) (net.Conn, error) {
	return c.node.Dial(c.caller, address)
}

func (c *call) dialKafka() (*admin.Client, error) {
	return admin.DialWith(c.ctx, &admin.Security{Connect: c.connect}, c.node.Address(), httpserver.ClientID)
}

func (c *call) dialRocketMQ(ctx context.Context) (*client.Client, error) {
	r, err := client.DialKafka(ctx, c.connect, c.node.Address())
	if err == nil {
		r.Directory = directory{c}
	}
	return r, err
}

// withKafka passes a Kafka admin client to a handler. Each request gets its own, so callers share nothing.
func withKafka[In, Out any](handle func(*call, *admin.Client, In) (Out, error)) func(*call, In) (Out, error) {
	return func(c *call, in In) (out Out, err error) {
		k, err := c.dialKafka()
		if err != nil {
			return out, err
		}
		defer k.Close()
		return handle(c, k, in)
	}
}

// withRocketMQ is like withKafka for a RocketMQ client.
func withRocketMQ[In, Out any](handle func(*call, *client.Client, In) (Out, error)) func(*call, In) (Out, error) {
	return func(c *call, in In) (out Out, err error) {
		r, err := c.dialRocketMQ(c.ctx)
		if err != nil {
			return out, err
		}
		defer func() { _ = r.Close() }() // all responses have been read
		return handle(c, r, in)
	}
}
