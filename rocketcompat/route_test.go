package rocketcompat

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/admin"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/route"
)

// twoNodes is a cluster of two nodes with a shard each; topic T has three queues on the first and one on the second.
func twoNodes(t *testing.T) *image.Image {
	t.Helper()
	listeners := func(host string) []image.Listener {
		return []image.Listener{
			{Name: "PLAINTEXT", Protocol: "PLAINTEXT", Host: host, Port: 9092},
			{Name: "ROCKETMQ", Protocol: "ROCKETMQ", Host: host, Port: 10911},
			{Name: "NAMESRV", Protocol: "NAMESRV", Host: host, Port: 9876},
			{Name: "OUT_ROCKETMQ", Protocol: "ROCKETMQ", Host: host + ".example", Port: 20911},
			{Name: "OUT_NAMESRV", Protocol: "NAMESRV", Host: host + ".example", Port: 29876},
			{Name: "THIRD", Protocol: "NAMESRV", Host: host + ".example", Port: 39876},
		}
	}
	img, err := new(image.Image).Apply(
		&image.Cluster{ID: "c", FeatureLevel: 1, Slots: 1},
		&image.Node{ID: 1, Directory: image.UUID{1}, Incarnation: image.UUID{1}, Listeners: listeners("10.0.0.1")},
		&image.Node{ID: 2, Directory: image.UUID{2}, Incarnation: image.UUID{2}, Listeners: listeners("10.0.0.2")},
		&image.Shard{
			ID: 0, UID: image.UUID{3}, Name: "b-0", Replicas: []image.Replica{{Node: 1, ID: 1}}, Founders: 1,
			NextReplica: 2, Leader: image.NoNode,
		},
		&image.Shard{
			ID: 1, UID: image.UUID{4}, Name: "b-1", Replicas: []image.Replica{{Node: 2, ID: 1}}, Founders: 1,
			NextReplica: 2, Leader: 2, Term: 1,
		},
		&image.Topic{
			ID: image.UUID{5}, Name: "T",
			Queues: []image.Placement{{Shard: 0}, {Shard: 1}, {Shard: 0, LocalID: 1}, {Shard: 0, LocalID: 2}},
		},
		&image.Topic{
			ID: image.UUID{6}, Name: "dotted.name", Alias: "dotted_name", Queues: []image.Placement{{Shard: 1}},
		},
	)
	must.OK(t, err)
	return img
}

// TestBrokerConfigNamesAnIPv6Address checks that host and port are split at the last colon.
func TestBrokerConfigNamesAnIPv6Address(t *testing.T) {
	node := &image.Node{ID: 1, Directory: image.UUID{1}, Incarnation: image.UUID{1},
		Listeners: []image.Listener{{Name: "ROCKETMQ", Protocol: "ROCKETMQ", Host: "2001:db8::1", Port: 10911}}}
	img, err := twoNodes(t).Apply(node)
	must.OK(t, err)
	r := testFront(t, img, nil).request(testEndpoint("ROCKETMQ"), remoting.NewRequest(remoting.GetBrokerConfig))
	config := string(admin.BrokerConfig(r).Body)
	if !strings.Contains(config, "brokerIP1=2001:db8::1\n") || !strings.Contains(config, "listenPort=10911\n") {
		t.Error(config)
	}
}

// A client gets the addresses of the listeners that correspond to the one it connected to.
func TestRouteAddressesFollowTheListener(t *testing.T) {
	f := testFront(t, twoNodes(t), nil)
	for listener, want := range map[string]string{
		"ROCKETMQ":     "10.0.0.1:10911 10.0.0.2:10911",
		"NAMESRV":      "10.0.0.1:10911 10.0.0.2:10911",
		"OUT_ROCKETMQ": "10.0.0.1.example:20911 10.0.0.2.example:20911",
		"OUT_NAMESRV":  "10.0.0.1.example:20911 10.0.0.2.example:20911",
		"THIRD":        "10.0.0.1.example:20911 10.0.0.2.example:20911", // the same host
		"unknown":      "10.0.0.1:10911 10.0.0.2:10911",                 // any
	} {
		found, err := f.Route(testEndpoint(listener), "T")
		must.OK(t, err)
		if got := found.Brokers[0].Addresses[0] + " " + found.Brokers[1].Addresses[0]; got != want {
			t.Errorf("%s: %s, want %s", listener, got, want)
		}
	}
}

// TestRoutesThroughProxyNode checks that a broker whose leader has no RocketMQ listener is routed through a node that
// has one, using that node's port for the broker if it exists. A broker whose leader is down is omitted.
func TestRoutesThroughProxyNode(t *testing.T) {
	img := twoNodes(t)
	first, _ := img.Node(1)
	doors := append(slices.Clone(first.Listeners),
		image.Listener{Name: image.ShardListener("ROCKETMQ", 1), Protocol: "ROCKETMQ", Host: "10.0.0.1", Port: 10912})
	apart := &image.Node{
		ID: 2, Directory: image.UUID{2}, Incarnation: image.UUID{2},
		Listeners: []image.Listener{{Name: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "b", Port: 1}},
	}
	img, err := img.Apply(&image.Node{ID: 1, Directory: image.UUID{1}, Incarnation: image.UUID{1}, Listeners: doors},
		apart)
	must.OK(t, err)
	found, err := testFront(t, img, nil).Route(testEndpoint("NAMESRV"), "T")
	if err != nil || len(found.Brokers) != 2 || found.Brokers[1].Name != "b-1" ||
		found.Brokers[1].Addresses[0] != "10.0.0.1:10912" {
		t.Errorf("%+v, %v", found.Brokers, err)
	}
	dead := *apart
	dead.Fenced = true
	if img, err = img.Apply(&dead); err != nil {
		t.Fatal(err)
	}
	if found, err = testFront(t, img, nil).Route(testEndpoint("NAMESRV"), "T"); err != nil || len(found.Brokers) != 1 {
		t.Errorf("with a dead leader: %+v, %v", found.Brokers, err)
	}
}

// TestRecordBatchesNeedFeatureLevel checks that tools send no record batch while an older node could become a leader.
func TestRecordBatchesNeedFeatureLevel(t *testing.T) {
	for level, want := range map[int32]bool{controller.RecordSendsLevel - 1: false, controller.RecordSendsLevel: true} {
		img, err := twoNodes(t).Apply(&image.Cluster{ID: "c", FeatureLevel: level, Slots: 1})
		must.OK(t, err)
		r := testFront(t, img, nil).request(testEndpoint("NAMESRV"), remoting.NewRequest(remoting.GetRouteInfoByTopic).
			Field("topic", "T").BoolField(remoting.PartitionsField, true))
		response := topicRoute(r).Await(t.Context())
		if got := response.Reader().OptionalBool(remoting.RecordBatchField, false); got != want {
			t.Errorf("level %d: record batches are offered: %t", level, got)
		}
	}
}

func TestRouteQueues(t *testing.T) {
	f := testFront(t, twoNodes(t), nil)
	found, err := f.Route(testEndpoint("NAMESRV"), "T")
	must.OK(t, err)
	want := []remoting.QueueData{
		{Broker: "b-0", ReadQueues: 3, WriteQueues: 3, Perm: 6},
		{Broker: "b-1", ReadQueues: 1, WriteQueues: 1, Perm: 6},
	}
	if len(found.Queues) != 2 || found.Queues[0] != want[0] || found.Queues[1] != want[1] {
		t.Errorf("queues are %+v", found.Queues)
	}
	found, err = f.Route(testEndpoint("NAMESRV"), "dotted_name")
	if err != nil || len(found.Queues) != 1 || found.Queues[0].Broker != "b-1" {
		t.Errorf("by alias: %+v, %v", found, err)
	}
	found, err = f.Route(testEndpoint("NAMESRV"), route.TemplateTopic)
	if err != nil || len(found.Queues) != 2 || found.Queues[0].Perm != 7 || found.Queues[0].WriteQueues != 8 {
		t.Errorf("template: %+v, %v", found, err)
	}
	if got := string(admin.TopicList(f.request(route.Endpoint{}, remoting.NewRequest(0))).Body); !strings.Contains(got,
		`["T","dotted_name"]`) {
		t.Errorf("topics are %q", got)
	}
	if got := f.brokers(t, testEndpoint("NAMESRV")); slices.Contains(got, "") {
		t.Errorf("brokers are %+v", got)
	}
}

func TestNoRoute(t *testing.T) {
	img := twoNodes(t)
	f := testFront(t, img, func(o *env.Options) { o.AutoCreate = false })
	for topic, want := range map[string]string{
		"dotted_nam":        `topic "dotted_nam" does not exist; did you mean "dotted.name"? auto-create is off (auto.create.topics.enable)`,
		"nothing":           `topic "nothing" does not exist; auto-create is off (auto.create.topics.enable)`,
		route.TemplateTopic: `topic "TBW102" has no route: topics are not created automatically (auto.create.topics.enable)`,
	} {
		_, err := f.Route(testEndpoint("NAMESRV"), topic)
		if code, remark := translate.Explain(err); code != remoting.TopicNotExist || remark != want {
			t.Errorf("%s: %v %q, want %q", topic, code, remark, want)
		}
	}
	fenced, err := img.Apply(&image.Node{ID: 2, Directory: image.UUID{2}, Incarnation: image.UUID{2}, Fenced: true})
	must.OK(t, err)
	f = testFront(t, fenced, nil)
	found, err := f.Route(testEndpoint("NAMESRV"), "T")
	if err != nil || len(found.Brokers) != 1 || found.Brokers[0].Name != "b-0" {
		t.Errorf("with one node fenced: %+v, %v", found, err)
	}
	if _, err := f.Route(testEndpoint("NAMESRV"), "dotted_name"); err == nil {
		t.Error("a topic without a reachable broker has a route")
	}
}

// A node that advertises an unspecified address returns the address to which the client connected.
func TestUnspecifiedHostResolvesToLocalAddress(t *testing.T) {
	img, err := twoNodes(t).Apply(&image.Node{ID: 1, Directory: image.UUID{1}, Incarnation: image.UUID{1},
		Listeners: []image.Listener{{Name: "ROCKETMQ", Protocol: "ROCKETMQ", Host: "0.0.0.0", Port: 10911}}})
	must.OK(t, err)
	f := testFront(t, img, nil)
	found, err := f.Route(testEndpoint("ROCKETMQ"), "T")
	if err != nil || found.Brokers[0].Addresses[0] != "192.0.2.1:10911" {
		t.Errorf("route is %+v, %v; want the local address", found, err)
	}
	if got := f.Router.StoreHost(f.Image(), testEndpoint("ROCKETMQ")).String(); got != "192.0.2.1:10911" {
		t.Errorf("store host is %s", got)
	}
}

// A store host is an IP address, even if the listener advertises a host name.
func TestStoreHostOfANamedListener(t *testing.T) {
	f := testFront(t, twoNodes(t), nil)
	for listener, want := range map[string]string{"ROCKETMQ": "10.0.0.1:10911", "OUT_NAMESRV": "192.0.2.1:20911"} {
		if got := f.Router.StoreHost(f.Image(), testEndpoint(listener)).String(); got != want {
			t.Errorf("%s: %s, want %s", listener, got, want)
		}
	}
}

// TestWrongNodeReportsLeader checks that a request to the wrong node returns the leader and tells the client to refresh
// its routes.
func TestWrongNodeReportsLeader(t *testing.T) {
	img := twoNodes(t)
	f := testFront(t, img, nil)
	shard, _ := img.Shard(1)
	_, err := f.Router.StoreOf(img, shard)
	code, remark := translate.Explain(err)
	if want := `broker "b-1" is led by node 2; refresh routes (epoch `; code != remoting.ServiceNotAvailable ||
		!strings.HasPrefix(remark, want) {
		t.Errorf("%v %q, want %q", code, remark, want)
	}
}

// TestLeaderlessBroker checks that a broker without a leader is in no route, but that tools that contact all brokers
// get a node with a replica.
func TestLeaderlessBroker(t *testing.T) {
	img := twoNodes(t)
	node, _ := img.Node(2)
	gone, shard := *node, &image.Shard{ID: 1, UID: image.UUID{4}, Name: "b-1", Founders: 2, NextReplica: 3, Leader: 2,
		Term:     1,
		Replicas: []image.Replica{{Node: 2, ID: 1}, {Node: 1, ID: 2}}}
	gone.Fenced = true
	img, err := img.Apply(&gone, shard)
	must.OK(t, err)
	f := testFront(t, img, nil)
	found, err := f.Route(testEndpoint("ROCKETMQ"), "T")
	if err != nil || len(found.Brokers) != 1 {
		t.Errorf("the route is %+v, %v", found, err)
	}
	if info := f.brokers(t, testEndpoint("ROCKETMQ")); info[1] != "10.0.0.1:10911" {
		t.Errorf("the brokers are %+v", info)
	}
}

// fakeCluster serves a fixed metadata image, without logs.
type fakeCluster struct {
	env.Node
	img *image.Image
}

func (c fakeCluster) ID() image.NodeID                              { return 1 }
func (c fakeCluster) Changed(uint64) <-chan struct{}                { return nil }
func (c fakeCluster) Image() *image.Image                           { return c.img }
func (c fakeCluster) Store(image.ShardID) (*rocketcore.Store, bool) { return nil, false }

// metadataFront serves the requests that need only metadata.
type metadataFront struct{ *handler.Node }

func testFront(t *testing.T, img *image.Image, change func(o *env.Options)) metadataFront {
	t.Helper()
	o := env.DefaultOptions()
	if change != nil {
		change(&o)
	}
	s, err := service.New(service.Config{
		Config: env.Config{Node: fakeCluster{img: img}, Log: slog.New(slog.DiscardHandler)},
		Access: access.Config{Quotas: new(quota.Limits)}, Options: o,
	})
	must.OK(t, err)
	t.Cleanup(s.Close)
	return metadataFront{&handler.Node{Service: s, Clients: clients.New(s, nil)}}
}

func (f metadataFront) request(e route.Endpoint, c *remoting.Command) *handler.Request {
	return &handler.Request{Request: &remoting.Request{Command: c}, Node: f.Node, Caller: route.Caller{Endpoint: e}}
}

func (f metadataFront) Route(e route.Endpoint, topic string) (found remoting.TopicRoute, err error) {
	r := f.request(e, remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", topic))
	response := topicRoute(r).Await(context.Background())
	if codeOf(response) != remoting.Success {
		return found, translate.Error(response)
	}
	return found, json.Unmarshal(response.Body, &found)
}

// brokers returns the address of each broker that tools are given.
func (f metadataFront) brokers(t *testing.T, e route.Endpoint) (addresses []string) {
	for _, name := range []string{"b-0", "b-1"} {
		var got remoting.BrokerMemberGroup
		r := remoting.NewRequest(remoting.GetBrokerMemberGroup).Field("clusterName", "duolog").Field("brokerName", name)
		must.OK(t, remoting.DecodeBody(admin.BrokerMembers(f.request(e, r)).Body, &got))
		addresses = append(addresses, got.Members.Addresses[0])
	}
	return addresses
}

func testEndpoint(listener string) route.Endpoint {
	return route.Endpoint{Listener: listener, Local: netip.MustParseAddrPort("192.0.2.1:1"), Shard: image.NoShard}
}
