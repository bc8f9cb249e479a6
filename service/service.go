// Package service is the layer between the protocol fronts and the engine. It implements everything that protocols have
// in common, as typed operations without wire types; its subpackages have one subject each.
//
//	pull := &consume.Pull{Offset: 17}
//	pull.Caller, pull.Topic, pull.Group = caller, s.Router.Resolve(s.Image(), "orders"), "billing"
//	pulled, err := s.Pull.Do(ctx, pull)
//
// An [Operation] is complete: it authorizes the caller, applies quotas, and runs on the node that leads the queue. A
// front whose clients find the leader themselves, and which has its own permission table, calls the subpackages
// directly. Errors are classified by package fault.
package service

import (
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/coordinator"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/groups"
	"github.com/duolog/duolog/service/lag"
	"github.com/duolog/duolog/service/lease"
	"github.com/duolog/duolog/service/move"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
	"github.com/duolog/duolog/service/traffic"
)

// Config holds the dependencies and options of a Service.
type Config struct {
	env.Config
	Access  access.Config
	Options env.Options
}

// Service holds the services of a node. It is safe for concurrent use.
type Service struct {
	*env.Env
	Router      *route.Router
	Guard       *access.Guard
	Traffic     *traffic.Meter
	Offsets     *offsets.Service
	DeadLetters *deadletter.Service
	Leases      *lease.Manager
	Consume     *consume.Service
	Produce     *produce.Service
	// Coordinators hosts the group and transaction coordinators.
	Coordinators *coordinator.Service
	// Ordering keeps messages in order when their topic grows.
	Ordering *topics.Ordering
	// Groups presents all kinds of groups in one form.
	Groups *groups.Service
	// Lag computes the progress of groups.
	Lag *lag.Service
	// Moves moves partitions between shards.
	Moves *move.Service

	Operations
	// Forwarded counts the requests that this node has passed on to a leader.
	Forwarded metrics.Counter
}

// New returns the services of a node and starts their background work, which Close stops. The coordinators wait for
// Start.
func New(c Config) (*Service, error) {
	c.Node = access.MeteredNode{Node: c.Node}
	e, err := env.New(c.Config, c.Options)
	if err != nil {
		return nil, err
	}
	s := &Service{Env: e, Router: route.New(e), Traffic: traffic.New(e)}
	s.Guard = access.New(s.Router, c.Access)
	s.Offsets = offsets.New(s.Router)
	s.DeadLetters = deadletter.New(s.Router, s.Guard, s.Offsets, s.Traffic)
	s.Leases = lease.New(s.Router, s.Offsets, s.DeadLetters)
	s.Consume = consume.New(s.Router, s.Guard, s.Offsets, s.Leases, s.Traffic)
	s.Produce = produce.New(s.Router, s.Guard, s.DeadLetters, s.Traffic)
	s.Coordinators = coordinator.New(e)
	s.Groups = groups.New(c.Node, s.Coordinators)
	s.Lag = lag.New(e, s.Offsets, s.Groups)
	s.Produce.Verifier, s.Consume.Claimer = s.Coordinators, s.Coordinators
	s.Forwarded = e.Metrics.Counter("duolog_rocketmq_relayed_requests_total",
		"Requests forwarded to the node that leads their broker.")
	s.Ordering = &topics.Ordering{Node: e.Node, Offsets: s.Offsets}
	s.Moves = move.New(s.Router)
	s.defineOperations()
	s.Produce.RecallOn = s.Recall.Do
	s.Moves.Departed = s.Offsets.Resets.Changed.Notify // all held polls watch it
	return s, nil
}

// Start begins coordinating the groups and transactions of the shards that this node leads.
func (s *Service) Start() { s.Coordinators.Start() }

// Configure changes the options, also of the running coordinators; see [env.Env.Configure].
func (s *Service) Configure(o env.Options) error {
	if err := s.Env.Configure(o); err != nil {
		return err
	}
	s.Coordinators.Reconfigure()
	return nil
}

// Close stops the coordinators and all background work. Close the fronts first.
func (s *Service) Close() {
	s.Coordinators.Stop()
	s.Env.Close()
}
