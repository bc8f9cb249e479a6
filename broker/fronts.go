package broker

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/mirror"
	"github.com/duolog/duolog/mqttcompat"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/registry"
	"github.com/duolog/duolog/rocketcompat"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/grpcapi"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/env"
)

// fronts holds the service layer and the protocol front ends on top of it, to which the listeners pass their
// connections. No front imports another. The remoting front also carries duolog's requests that administer MQTT and
// mirrors, which it passes to them through the interfaces of handler.Host.
type fronts struct {
	service  *service.Service
	clients  *clients.Registry
	registry *registry.Server
	kafka    *kafkacompat.Front
	remoting *remoting.Server
	grpc     *grpcapi.Server
	mqtt     *mqttcompat.Front
}

// newFronts creates the service layer and the fronts. They access the rest of the broker through node.
func newFronts(b *Broker) (_ *fronts, err error) {
	keys, err := b.opts.Security.Signatures.Keys(b.opts.FS)
	if err != nil {
		return nil, err
	}
	s, err := service.New(service.Config{
		Config:  env.Config{Node: node{b}, Calls: b.calls, Leaders: b.shards.Leaders(), Log: b.log, Metrics: b.metrics},
		Access:  access.Config{Authorizer: b.authorizer, Quotas: &b.quotas, Passwords: keys, MustSign: b.opts.MustSign},
		Options: serviceOptions(b.now()),
	})
	if err != nil {
		return nil, err
	}
	f := &fronts{service: s, clients: clients.New(s, b.listeners.ShardOf), registry: registry.New(s)}
	s.Coordinators.AfterMoveStep, s.Moves.AfterStep = b.opts.Faults.AfterMoveStep, b.opts.Faults.AfterMoveStep
	s.Start()
	f.mqtt = mqttcompat.New(s, b.mqttOptions())
	mirrors := mirror.New(mirror.Config{
		Service: s, Dial: b.opts.Network.Dial, NewID: b.meta.NewID, MaxMessageBytes: b.topicMessageBytes,
		Schemas: f.registry,
	})
	rocket := rocketcompat.New(rocketcompat.Config{
		Service: s, Clients: f.clients, Locks: s.Coordinators, Host: handler.Host{
			Settings: b.settings, Backups: b.backups, Elections: node{b}, ReleasePort: b.listeners.GiveUpPort,
			Disk:   func() handler.DiskSpace { return b.dirs.Fullest().Disk.Space() },
			Export: (&exporter{fs: b.opts.FS, dataDir: b.opts.DataDir}).write, MQTT: f.mqtt, Mirrors: mirrors,
		},
	})
	connections := remoting.DefaultOptions()
	connections.MaxHeldTotal = b.opts.LongPolls()
	connections.Logger, connections.Metrics = b.log, b.metrics
	connections.SlowAfter = func() time.Duration { return b.now().Monitoring.SlowRequest }
	if f.remoting, err = remoting.NewServer(rocket, connections); err == nil {
		f.kafka, err = kafkacompat.New(s, node{b}, b.kafkaOptions())
	}
	if err != nil {
		f.mqtt.Close()
		f.clients.Close()
		s.Close()
		return nil, err
	}
	f.grpc = grpcapi.NewServer(s, f.clients, grpcapi.Options{
		MaxRequestBytes:  b.opts.Topics.MaxMessageBytes + config.MessageOverhead,
		MaxInFlightBytes: b.opts.InFlightBytes(),
		IdleTimeout:      listeners.IdleTimeout(b.opts.RocketMQ.Idle),
		Logger:           b.log, Metrics: b.metrics,
	})
	b.serving.Store(f)
	b.run(func(ctx context.Context) { s.Leaders.Run(ctx, s.Moves.Lead) })
	return f, nil
}

// serviceOptions returns the options of the service layer.
func serviceOptions(o *config.Options) env.Options {
	r := env.DefaultOptions()
	r.ClusterName = o.Cluster.Name
	r.AutoCreate = !o.RocketMQ.NoAutoCreate
	r.DefaultQueues = o.Topics.Queues
	r.Topics, r.DefaultPartitions = o.TopicDefaults(), o.Topics.Partitions
	r.NoClusterAlias, r.MoveBytesPerSecond = o.RocketMQ.NoClusterAlias, o.Placement.MoveBytesPerSecond
	r.NoAutoCreateGroups, r.TraceOn = o.RocketMQ.NoAutoGroups, !o.RocketMQ.NoTraces
	r.TraceTopic = !o.RocketMQ.NoTraceTopic
	r.LockExpiry = o.RocketMQ.LockExpiry
	r.PullMessages = o.RocketMQ.PullMessages
	r.DelayLevels, _ = o.ParseDelayLevels() // already validated
	r.NoOrderRoutes, r.ColdReads = o.RocketMQ.NoOrderRoutes, o.RocketMQ.ColdReads
	t := o.RocketMQ.Transactions
	r.TransactionTimeout = t.Timeout
	r.TransactionInterval = t.Interval
	r.TransactionChecks = t.Checks
	r.RejectTransactions, r.MaxPopped = t.Reject, o.RocketMQ.PopPending
	r.Groups, r.KafkaTransactions = o.Kafka.Groups, o.Kafka.Transactions
	return r
}

// kafkaOptions returns the options of the Kafka front.
func (b *Broker) kafkaOptions() kafkacompat.Options {
	o := b.now()
	k := kafkacompat.Options{
		NoAutoCreate: o.Kafka.NoAutoCreate, NoDeleteTopics: o.Kafka.NoDeleteTopics, Partitions: o.Topics.Partitions,
		Share:             o.Kafka.Share,
		MaxOffsetMetadata: o.Kafka.MaxOffsetMetadata, FetchSessions: o.Kafka.FetchSessions,
		ReadLeaders: o.Kafka.ReadLeaders,
		SlowAfter:   o.Monitoring.SlowRequest, Logins: o.KafkaLogins(), Settings: b.settings, Placement: b.meta,
		Upgrades: b.meta,
	}
	k.FetchMemoryBytes, k.MaxFetchBytes = o.FetchLimits()
	k.RequestBytes = o.KafkaRequestBytes()
	k.SessionPartitions = o.SessionPartitions()
	for _, l := range b.opts.Listeners {
		if login, ok := k.Logins[l.Name]; ok {
			login.Tokens = b.logins.Tokens(b.opts.LoginsOf(l).Tokens)
			k.Logins[l.Name] = login
		}
	}
	return k
}

// mqttOptions returns the options of the MQTT front.
func (b *Broker) mqttOptions() mqttcompat.Options { return b.now().MQTTOptions(b.logins.Tokens) }

// configure applies the current settings.
func (f *fronts) configure(b *Broker) error {
	f.mqtt.Configure(b.mqttOptions())
	return errors.Join(f.service.Configure(serviceOptions(b.now())), f.kafka.Configure(b.kafkaOptions()))
}

// kafkaOrTools serves a connection to a Kafka listener. duolog's own tools can switch it to the RocketMQ protocol or
// the schema registry's, for requests that Kafka lacks. If the listener requires authentication, that happens first.
func (b *Broker) kafkaOrTools(c *wire.Conn) error {
	f := b.fronts
	if err := f.kafka.LogIn(c); err != nil {
		return err
	}
	f.service.Guard.CloseIfRevoked(c, c.Principal())
	isTool, err := c.TakeToolsPreface()
	isHTTP := false
	if isTool {
		isHTTP, err = c.SpeaksHTTP()
	}
	switch {
	case err != nil:
		return err
	case isHTTP:
		return b.serveRegistry(c, nil)
	case isTool:
		return f.remoting.Serve(c)
	}
	return f.kafka.Serve(c)
}

// close stops all background work. The listeners must already be closed.
func (f *fronts) close() {
	f.mqtt.Close()
	f.grpc.Close()
	f.kafka.Close()
	f.clients.Close()
	f.service.Close()
}

// handlerFor returns the front that serves the connections of a client listener.
func (b *Broker) handlerFor(l *config.Listener) wire.Handler {
	switch l.Protocol {
	case config.Kafka:
		return b.kafkaOrTools
	case config.GRPC:
		return func(c *wire.Conn) error { return b.grpcOrRegistry(c, l) }
	case config.Registry:
		return func(c *wire.Conn) error { return b.serveRegistry(c, l) }
	case config.MQTT:
		if l.WebSocket {
			return b.fronts.mqtt.ServeWebSocket
		}
		return b.fronts.mqtt.Serve
	}
	return b.fronts.remoting.Serve
}

// grpcOrRegistry serves a connection to a gRPC listener, whose default port is also that of Confluent's registry. gRPC
// clients use HTTP/2, and the registry's clients HTTP/1.
func (b *Broker) grpcOrRegistry(c *wire.Conn, l *config.Listener) error {
	isHTTP, err := c.SpeaksHTTP()
	switch {
	case err != nil:
		return err
	case isHTTP:
		return b.serveRegistry(c, l)
	}
	return b.fronts.grpc.Serve(c)
}

// serveRegistry serves the schema registry on a connection. l is nil for duolog's tools.
func (b *Broker) serveRegistry(c *wire.Conn, l *config.Listener) error {
	b.fronts.service.Guard.CloseIfRevoked(c, c.Principal())
	return b.http.ServeRegistry(c, l, b.fronts.registry)
}
