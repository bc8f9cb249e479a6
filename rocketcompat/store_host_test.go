package rocketcompat

import (
	"net/netip"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/route"
)

// Node 1 shows a message of shard 1, which only node 2 has a port for.
func TestStoreHostIdentifiesShard(t *testing.T) {
	for name, test := range map[string]struct {
		host string
		port int
		want string
	}{
		"an IP address":                 {"10.0.0.2", 10912, "10.0.0.2:10912"},
		"the port of shard 0 elsewhere": {"10.0.0.3", 10911, "10.0.0.3:10911"},
		"a name":                        {"two.example", 10912, "0.0.0.2:0"},
	} {
		img, err := twoNodes(t).Apply(&image.Node{
			ID: 2, Directory: image.UUID{2}, Incarnation: image.UUID{2}, Listeners: []image.Listener{
				{Name: "ROCKETMQ", Protocol: "ROCKETMQ", Host: test.host, Port: test.port - 1},
				{Name: image.ShardListener("ROCKETMQ", 1), Protocol: "ROCKETMQ", Host: test.host, Port: test.port},
			},
		})
		must.OK(t, err)
		host := testFront(t, img, nil).Router.BrokerHost(img, testEndpoint("PLAINTEXT"), "b-1")
		shard, _, err := route.ShardOfID(img, rocketfmt.OffsetMessageID(host, 1<<20))
		if host.String() != test.want || err != nil || shard.ID != 1 {
			t.Errorf("%s: store host %s identifies shard %+v, %v; want %s", name, host, shard, err, test.want)
		}
	}
}

func TestAmbiguousOffsetIDFails(t *testing.T) {
	img, err := twoNodes(t).Apply(&image.Node{
		ID: 2, Directory: image.UUID{2}, Incarnation: image.UUID{2}, Listeners: []image.Listener{
			{Name: image.ShardListener("ROCKETMQ", 1), Protocol: "ROCKETMQ", Host: "two.example", Port: 20911},
		},
	})
	must.OK(t, err)
	for reason, host := range map[string]string{
		"two named listeners have the port": "192.0.2.1:20911",
		"a Kafka port":                      "10.0.0.1:9092",
		"an unknown node":                   "10.0.0.9:10911",
		"an unknown shard":                  "0.0.0.9:0",
		"no address":                        "0.0.0.0:0",
	} {
		id := rocketfmt.OffsetMessageID(netip.MustParseAddrPort(host), 1<<20)
		if shard, _, err := route.ShardOfID(img, id); err == nil {
			t.Errorf("%s: %s identifies shard %d", reason, host, shard.ID)
		}
	}
}
