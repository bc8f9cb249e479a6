// Package registry is the front of the schema registry: Confluent's REST API over the schemas in the metadata image.
//
// routes.go has the route table. A handler is a function of one image. A handler that changes something proposes a
// command with the state of the subjects that it has read, and runs again if one of them has changed in the meantime.
// Package schema knows the formats, and broker/httpserver authenticates the callers. See
// docs/decisions/schema-registry.md.
package registry

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"net/http"
	"net/url"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/lru"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

const (
	requestTimeout = 20 * time.Second
	// quorumWait is how long a request waits for the metadata quorum before it uses this node's image as it is.
	quorumWait  = 3 * time.Second
	quorumRetry = 50 * time.Millisecond
)

// Server serves the REST API. It is safe for concurrent use, and has no goroutines.
type Server struct {
	service  *service.Service
	requests *metrics.CounterFamily

	parsers     semaphore // leaves CPUs for the other fronts
	largeBodies semaphore
	// subjects serializes this node's changes of a subject, by its hash, so that only other nodes cause repeats.
	subjects [64]semaphore
	seed     maphash.Seed
	fetch    schemasync.Fetcher

	mu     sync.Mutex
	parsed *lru.Cache[*image.Schema, *schema.Schema] // guarded by mu
}

// New returns a server and registers its metrics.
func New(svc *service.Service) *Server {
	s := &Server{
		service: svc, seed: maphash.MakeSeed(), parsed: lru.New[*image.Schema, *schema.Schema](cachedBytes),
		parsers: make(semaphore, max(runtime.GOMAXPROCS(0)/2, 2)), largeBodies: make(semaphore, maxLargeBodies),
		requests: svc.Metrics.Counters("duolog_schema_registry_requests_total",
			"Requests to the schema registry, by route and status.", "route", "status"),
	}
	for i := range s.subjects {
		s.subjects[i] = make(semaphore, 1)
	}
	gauge := func(name, help string, read func(*image.Schemas) int) {
		svc.Metrics.GaugeFunc(name, help, func() float64 { return float64(read(svc.Image().Schemas())) })
	}
	gauge("duolog_schema_registry_schemas", "Schemas in the registry.",
		func(all *image.Schemas) int { return all.Count().Schemas })
	gauge("duolog_schema_registry_versions", "Versions of all subjects, including soft-deleted ones.",
		func(all *image.Schemas) int { return all.Count().Versions })
	gauge("duolog_schema_registry_bytes", "Total size of the schemas in the registry.", (*image.Schemas).Bytes)
	svc.Metrics.GaugeFunc("duolog_schema_registry_usage_ratio", "Used fraction of the registry's tightest limit.",
		func() float64 { return usage(svc.Image().Schemas()) })
	return s
}

// call is one request.
type call struct {
	*Server
	ctx     context.Context
	caller  route.Caller
	route   *endpoint
	path    map[string]string // the route's parameters
	query   url.Values
	context string // of the path /contexts/NAME/…, or the default
	named   string // the path's subject in its stored form; for routes without one, the settings of the path's context
	body    []byte
	granted access.Requirement // the route's, for the audit log

	contextInPath bool
	internal      bool // made by this node, and so not subject to authorization

	// The state of one attempt.
	subject  string // named, or the subject that it stands for
	img      *image.Image
	all      *image.Schemas
	expected []controller.SubjectState
	caughtUp bool  // catchUp has run
	stale    error // why the image may lack recent changes; nil if it is current
	parsing  bool  // holds one of parsers
}

// Serve serves a request of an authenticated caller. The request's path must be relative to the registry's root.
func (s *Server) Serve(w http.ResponseWriter, r *http.Request, caller route.Caller) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	c := &call{Server: s, ctx: ctx, caller: caller, query: r.URL.Query()}
	out, err := c.serve(r)
	name := "unknown"
	if c.route != nil {
		name = c.route.pattern
	}
	s.requests.With(name, strconv.Itoa(respond(w, r, out, err))).Inc()
}

// Reject responds to a request that broker/httpserver does not admit. status is 401, 403 or 503.
func (s *Server) Reject(w http.ResponseWriter, r *http.Request, status int, reason error) {
	s.requests.With("unknown", strconv.Itoa(respond(w, r, nil, fail(100*status+1, "%v", reason)))).Inc()
}

func (c *call) serve(r *http.Request) (any, error) {
	if err := c.match(r); err != nil {
		return nil, err
	}
	if err := c.route.authorize(c); err != nil {
		return nil, err
	}
	if r.Method == http.MethodPost || r.Method == http.MethodPut {
		if r.ContentLength < 0 || r.ContentLength > smallBodyBytes {
			if err := c.largeBodies.acquire(c.ctx); err != nil {
				return nil, err
			}
			defer c.largeBodies.release()
		}
		if err := c.readBody(r); err != nil {
			return nil, err
		}
	}
	out, err := c.run()
	asked, fetchErr := c.fetchMissing(err)
	if fetchErr != nil {
		return nil, fetchErr
	}
	if asked {
		return c.attempt()
	}
	return out, err
}

// run calls the handler until its result does not depend on a subject that has changed.
func (c *call) run() (any, error) {
	if c.route.kind == immutable {
		if out, err := c.attempt(); err == nil {
			return out, nil
		}
	}
	c.caughtUp = true
	c.stale = c.catchUp()
	if c.route.kind == changing {
		lock := c.subjects[maphash.String(c.seed, c.named)%uint64(len(c.subjects))]
		if err := lock.acquire(c.ctx); err != nil {
			return nil, err
		}
		defer lock.release()
	}
	for c.ctx.Err() == nil {
		out, err := c.attempt()
		if _, rejected := errors.AsType[*apiError](err); rejected && c.stale != nil {
			return nil, c.stale // clients do not retry a 404
		}
		if !errors.Is(err, controller.ErrSubjectChanged) {
			return out, err
		}
	}
	return nil, c.ctx.Err()
}

func (c *call) attempt() (any, error) {
	defer c.stopParsing()
	c.img = c.service.Image()
	c.all = c.img.Schemas()
	c.subject = c.named
	c.expected = nil
	if alias := c.aliasOf(c.named); alias != c.named && strings.Contains(c.route.pattern, "/subjects/{subject}") {
		c.subject = alias
		if err := c.route.authorize(c); err != nil {
			return nil, err
		}
	}
	return c.route.handle(c)
}

// catchUp waits until the image has every change that any node has acknowledged.
func (c *call) catchUp() error {
	ctx, cancel := context.WithTimeout(c.ctx, quorumWait)
	defer cancel()
	for {
		err := c.service.Barrier(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(quorumRetry):
		case <-ctx.Done():
			return fail(codeNoLeader, "This node cannot reach the leader of the metadata quorum: %v", err)
		}
	}
}

// read returns a subject, and makes the command of this attempt depend on its state.
func (c *call) read(subject string) image.Subject {
	s := c.all.Subject(subject)
	for _, known := range c.expected {
		if known.Subject == subject {
			return s
		}
	}
	c.expected = append(c.expected, controller.SubjectState{Subject: subject, State: s.State})
	return s
}

// change returns the common part of this attempt's command.
func (c *call) change() controller.SubjectChange {
	c.read(c.subject)
	return controller.SubjectChange{Subject: c.subject, Expected: c.expected}
}

func (c *call) propose(cmd controller.Command) (any, error) {
	c.stopParsing()
	if c.stale != nil {
		return nil, c.stale
	}
	result, err := c.service.Propose(c.ctx, cmd)
	if err == nil {
		c.audit()
	}
	return result, err
}

type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for other requests: %w", ctx.Err())
	}
}

func (s semaphore) release() { <-s }
