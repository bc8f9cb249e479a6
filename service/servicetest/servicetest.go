// Package servicetest runs the service layer for the tests of its packages, on one node with real stores in memory and
// the real metadata controller. It has no listeners, so it also runs in virtual time. It imports all services, so the
// tests that use it belong to a _test package.
//
//	s := servicetest.New(t, servicetest.Options{})
//	orders := s.CreateTopic("orders", 2, "max.message.bytes", "1000")
//	s.Write(orders, 0, "a", "b")
package servicetest

import (
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/route"
)

const (
	// Listener is the name of the only listener in the node's registration. No socket is open.
	Listener = "ROCKETMQ"
	// Admin is the super user.
	Admin = "admin"
)

// Options configure a Fixture. The zero value gives one shard, the default options and no authorization.
type Options struct {
	Shards    int
	Authorize bool               // users other than Admin need ACLs
	Configure func(*env.Options) // changes the default options
}

// Fixture is a started service. Its helpers fail the test on an error.
type Fixture struct {
	*service.Service
	t testing.TB
}

// New starts a service, which stops when the test ends.
func New(t testing.TB, o Options) *Fixture {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	options := env.DefaultOptions()
	if o.Configure != nil {
		o.Configure(&options)
	}
	acls := authorizer.New(authorizer.Options{Logger: log})
	acls.Configure(authorizer.Settings{On: o.Authorize, SuperUsers: []string{"User:" + Admin}})
	s, err := service.New(service.Config{
		Config:  env.Config{Node: openNode(t, o, log), Log: log},
		Access:  access.Config{Authorizer: acls},
		Options: options,
	})
	must.OK(t, err)
	t.Cleanup(s.Close)
	s.Start()
	return &Fixture{Service: s, t: t}
}

// Broker returns the name of the ith shard: broker-a, broker-b and so on.
func Broker(i int) string { return "broker-" + string(rune('a'+i)) }

// Caller returns a client that has authenticated as a user.
func Caller(user string) *route.Caller {
	return &route.Caller{
		Principal: "User:" + user, ClientID: "test", Remote: netip.MustParseAddrPort("127.0.0.1:50000"),
		Endpoint: route.Endpoint{
			Listener: Listener, Local: netip.MustParseAddrPort("127.0.0.1:10911"), Shard: image.NoShard,
		},
	}
}

// Resolve finds a topic in the current image.
func (f *Fixture) Resolve(topic string) route.Resource { return f.Router.Resolve(f.Image(), topic) }

// Ref returns Admin's reference to a queue of a topic on the first broker.
func (f *Fixture) Ref(topic string, queueID int32) route.QueueRef {
	target := route.Target{Caller: *Caller(Admin), Broker: Broker(0)}
	return route.QueueRef{Target: target, Topic: f.Resolve(topic), QueueID: queueID}
}

// CreateTopic creates a topic. configs holds pairs of a name and a value.
func (f *Fixture) CreateTopic(name string, partitions int32, configs ...string) *image.Topic {
	f.t.Helper()
	topic := controller.NewTopic{Name: name, Queues: partitions, Replicas: -1, Internal: image.GroupTopic(name)}
	for i := 0; i < len(configs); i += 2 {
		topic.Configs = append(topic.Configs, controller.Config{Name: configs[i], Value: &configs[i+1]})
	}
	origin := image.ByKafka
	if topic.Internal {
		origin = image.ByRocketMQ
	}
	t, err := controller.EnsureTopic(f.t.Context(), f.Node, topic, origin)
	must.OK(f.t, err)
	return t
}

// ConfigureGroup sets a group's configs, which are pairs of a name and a value.
func (f *Fixture) ConfigureGroup(group string, configs ...string) {
	f.t.Helper()
	change := controller.ConfigChange{Name: group}
	for i := 0; i < len(configs); i += 2 {
		change.Ops = append(change.Ops, controller.ConfigOp{Name: configs[i], Value: &configs[i+1]})
	}
	must.OK(f.t, controller.AlterGroup(f.t.Context(), f.Node, change))
}

// Allow adds an ACL that allows a user an operation.
func (f *Fixture) Allow(user string, o image.Operation, kind image.ResourceType, name string) {
	f.t.Helper()
	f.addACL(image.Allow, user, access.Requirement{Operation: o, Resource: kind, Name: name})
}

// Deny adds an ACL that denies a user an operation.
func (f *Fixture) Deny(user string, o image.Operation, kind image.ResourceType, name string) {
	f.t.Helper()
	f.addACL(image.Deny, user, access.Requirement{Operation: o, Resource: kind, Name: name})
}

func (f *Fixture) addACL(p image.Permission, user string, n access.Requirement) {
	f.t.Helper()
	acl := image.ACL{
		Pattern: image.Pattern{Type: n.Resource, Match: image.Literal, Name: n.Name},
		Rule:    image.Rule{Principal: "User:" + user, Host: "*", Operation: n.Operation, Permission: p},
	}
	result, err := controller.Propose(f.t.Context(), f.Node, &controller.CreateACLs{ACLs: []image.ACL{acl}})
	must.OK(f.t, err)
	must.OK(f.t, result.Outcomes[0].Err)
}

// Queue locates a partition, with its store.
func (f *Fixture) Queue(t *image.Topic, partition int32) route.Queue {
	f.t.Helper()
	at, err := f.Router.QueueByID(f.Image(), message.Queue{Topic: t.ID, Number: partition})
	must.OK(f.t, err)
	return at
}

// Write stores one record for each value, without applying the rules of the topic.
func (f *Fixture) Write(t *image.Topic, partition int32, values ...string) {
	f.t.Helper()
	for _, value := range values {
		f.WriteRecord(t, partition, message.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(value)})
	}
}

// WriteRecord stores a record without applying the rules of the topic.
func (f *Fixture) WriteRecord(t *image.Topic, partition int32, r message.Record) rocketcore.Appended {
	f.t.Helper()
	at := f.Queue(t, partition)
	batch := message.Build([]message.Record{r}, message.BuildOptions{})
	stored, err := at.Store.Append(rocketcore.Append{Queue: at.Queue, Batch: batch}).Wait(f.t.Context())
	must.OK(f.t, err)
	return stored
}

// End returns the offset of a partition's next record.
func (f *Fixture) End(t *image.Topic, partition int32) int64 {
	f.t.Helper()
	at := f.Queue(t, partition)
	bounds, err := at.Store.Bounds(at.Queue)
	must.OK(f.t, err)
	return int64(bounds.End)
}
