package isolation

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"github.com/duolog/duolog/admin/httpapi"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// Users. All but the first are restricted.
const (
	owner    = "owner"    // all operations on all resources, by ACLs
	blocked  = "blocked"  // all operations on all topics and groups, administration, and deny rules on the hidden ones
	observer = "observer" // all operations on the visible resources, and administration
	tenant   = "tenant"   // all operations on the visible resources

	password = "correct-horse"
)

// cluster is three nodes in this process, and the clients' connections to them.
type cluster struct {
	t       *testing.T // the running test
	cleanup func(func())
	nodes   []*broker.API

	targets, messages int // for unique names and ids

	kafkaConns    map[session]*kafkaConn
	remotingConns map[session]*remotingConn
	grpcConns     map[int]*grpc.ClientConn
	cookies       map[session]*http.Cookie
}

// session identifies a user's connection to a node.
type session struct {
	user string
	node int
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{
		t: t, cleanup: t.Cleanup, nodes: make([]*broker.API, 3), kafkaConns: map[session]*kafkaConn{},
		remotingConns: map[session]*remotingConn{}, grpcConns: map[int]*grpc.ClientConn{},
		cookies: map[session]*http.Cookie{},
	}
	peers, err := loopback.FreeAddresses(len(c.nodes))
	must.OK(t, err)
	key := filepath.Join(t.TempDir(), "key")
	must.OK(t, os.WriteFile(key, []byte("a key of at least sixteen bytes\n"), 0o600))
	errs := make([]error, len(c.nodes))
	var opening sync.WaitGroup
	for i := range c.nodes {
		o := nodeOptions(t, i, peers, key)
		opening.Go(func() {
			var b *broker.Broker
			b, errs[i] = broker.Open(t.Context(), o, func(a *broker.API) http.Handler {
				c.nodes[i] = a
				return httpapi.New(a)
			})
			if errs[i] == nil {
				t.Cleanup(func() { must.OK(t, b.Close()) })
			}
		})
	}
	opening.Wait()
	must.OK(t, errors.Join(errs...))
	bubble.Eventually(t, c.balanced)
	c.addUsers()
	c.populate()
	return c
}

func nodeOptions(t *testing.T, node int, peers []string, key string) config.Options {
	var given []config.GivenSetting
	for name, value := range map[string]string{
		"node.id":                  fmt.Sprint(node + 1),
		"controller.quorum.voters": fmt.Sprintf("1@%s,2@%s,3@%s", peers[0], peers[1], peers[2]),
		"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,ROCKETMQ://127.0.0.1:0,GRPC://127.0.0.1:0," +
			"HTTP://127.0.0.1:0,SASL_MQTT://127.0.0.1:0,CONTROLLER://" + peers[node],
		"mqtt.topic.rules":                   mqttRules,
		"authorizer.class.name":              "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                        "User:ANONYMOUS",
		"sasl.enabled.mechanisms":            "PLAIN,SCRAM-SHA-256",
		"rocketmq.password.key.file":         key,
		"shards.per.node":                    "1",
		"balancer.partitions.enable":         "false", // all topics stay on firstBroker
		"flush":                              "async",
		"auto.create.topics.enable":          "false",
		"rocketmq.auto.create.topics.enable": "false",
		"group.initial.rebalance.delay.ms":   "0",
		// Members and half messages stay as they are for the whole test.
		"group.consumer.session.timeout.ms":     "1800000",
		"group.consumer.max.session.timeout.ms": "1800000",
		"group.share.session.timeout.ms":        "1800000",
		"group.share.max.session.timeout.ms":    "1800000",
		"rocketmq.transaction.timeout.ms":       "1800000",
	} {
		given = append(given, config.GivenSetting{Name: name, Value: value, Source: "the test"})
	}
	o, err := config.MergeSettings(given)
	must.OK(t, err)
	o.DataDir, o.Storage.SegmentBytes = t.TempDir(), 12<<20
	o.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	o.RocketMQ.ShutdownForwarding = -1
	o.Storage.DiskWatermark, o.Storage.DiskCleaning, o.DrainTimeout = 100, 100, 1
	return o
}

// balanced reports whether each node leads one shard, as its preferred leader. Leadership does not move after that.
func (c *cluster) balanced() bool {
	for _, n := range c.nodes {
		for shard := range n.Image().Shards() {
			if shard.Leader != shard.Replicas[0].Node {
				return false
			}
		}
		led := 0
		for range n.Service().Router.LedShards(n.Image()) {
			led++
		}
		if led != 1 {
			return false
		}
	}
	return true
}

func (c *cluster) address(node int, listener string) string {
	all := c.nodes[node].Addresses()
	return all[slices.IndexFunc(all, func(a listeners.Address) bool { return a.Name == listener })].Bound
}

// sync waits until all nodes have the latest metadata.
func (c *cluster) sync() {
	for _, n := range c.nodes {
		must.OK(c.t, n.Service().Barrier(c.t.Context()))
		n.Changed()
	}
}

// leaderStore returns the store of a shard's leader.
func (c *cluster) leaderStore(shard image.ShardID) (store *rocketcore.Store) {
	bubble.Eventually(c.t, func() bool {
		return slices.ContainsFunc(c.nodes, func(n *broker.API) (ok bool) {
			store, ok = n.Service().Store(shard)
			return ok && store.Log().IsLeader()
		})
	})
	return store
}

func (c *cluster) addUsers() {
	var acls []image.ACL
	add := func(user string, p image.Permission, o image.Operation, t image.ResourceType, name string) {
		pattern := image.Pattern{Type: t, Match: image.Literal, Name: name}
		if prefix, ok := strings.CutSuffix(name, "*"); ok && prefix != "" {
			pattern.Match, pattern.Name = image.Prefixed, prefix
		}
		acls = append(acls, image.ACL{
			Pattern: pattern, Rule: image.Rule{Principal: "User:" + user, Host: "*", Operation: o, Permission: p},
		})
	}
	for t, names := range map[image.ResourceType][2]string{
		image.TopicResource: {visibleTopic, hiddenTopic}, image.GroupResource: {visibleGroup, hiddenGroup},
		image.TransactionalIDResource: {visibleTransaction, hiddenTransaction},
	} {
		add(owner, image.Allow, image.All, t, "*")
		add(blocked, image.Allow, image.All, t, "*")
		add(blocked, image.Deny, image.All, t, names[1]+"*")
		add(observer, image.Allow, image.All, t, names[0]+"*")
		add(tenant, image.Allow, image.All, t, names[0]+"*")
	}
	add(owner, image.Allow, image.All, image.ClusterResource, image.ClusterName)
	for _, o := range []image.Operation{image.Alter, image.AlterConfigs} { // they imply Describe and DescribeConfigs
		add(blocked, image.Allow, o, image.ClusterResource, image.ClusterName)
		add(observer, image.Allow, o, image.ClusterResource, image.ClusterName)
	}
	for _, user := range []string{owner, blocked, observer, tenant} {
		add(user, image.Allow, image.All, image.TopicResource, misspelledTopic)
		c.require(c.http("", 0, fmt.Sprintf(`POST /users {"user":%q,"password":%q,"rocketmq":true}`, user, password)))
	}
	_, err := controller.Propose(c.t.Context(), c.nodes[0].Service(), &controller.CreateACLs{ACLs: acls})
	must.OK(c.t, err)
	c.sync()
}

// require fails the test unless a request of the setup succeeded.
func (c *cluster) require(r reply) {
	c.t.Helper()
	if !r.ok {
		c.t.Fatalf("setup request %.300q failed: %s", r.sent, r.status)
	}
}
