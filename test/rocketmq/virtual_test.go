package rocketmq

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/duolog/duolog/admin/httpapi"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// virtualCluster runs nodes on an in-memory network, for tests in virtual time.
type virtualCluster struct {
	*memnet.Network
	t     *testing.T
	nodes int
	admin *kadm.Client
}

var virtualPorts = map[config.Protocol]int{
	config.Kafka: 1000, config.RocketMQ: 2000, config.GRPC: 3000, config.HTTP: 4000, config.Controller: 5000,
}

func openVirtual(t *testing.T, nodes int, changes ...func(*config.Options)) *virtualCluster {
	c := &virtualCluster{Network: new(memnet.Network), t: t, nodes: nodes}
	var starting errgroup.Group
	for node := range nodes {
		o := config.Options{
			FS: vfs.NewMemory(), Network: c.Network, DataDir: "data", NodeID: int32(node + 1),
			MemoryBytes: 64 << 20, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)).With("node", node+1),
			Storage: config.StorageOptions{SegmentBytes: 3 << 20},
			Topics:  config.TopicOptions{MaxMessageBytes: 64 << 10},
		}
		for _, p := range slices.Sorted(maps.Keys(virtualPorts)) {
			if p != config.Controller || nodes > 1 {
				o.Listeners = append(o.Listeners,
					config.Listener{Name: string(p), Protocol: p, Host: "127.0.0.1", Port: virtualPorts[p] + 100*node})
			}
		}
		for i := 0; i < nodes && nodes > 1; i++ {
			o.Cluster.Voters = append(o.Cluster.Voters,
				config.Voter{NodeID: int32(i + 1), Address: c.address(config.Controller, i)})
		}
		for _, change := range changes {
			change(&o)
		}
		starting.Go(func() error {
			b, err := broker.Open(t.Context(), o, httpapi.New)
			if err == nil {
				t.Cleanup(func() { must.OK(t, b.Close()) })
			}
			return err
		})
	}
	must.OK(t, starting.Wait())
	<-time.After(5 * time.Second) // shards elect their leaders
	k := c.kafka()
	t.Cleanup(k.Close)
	c.admin = kadm.NewClient(k)
	return c
}

// address returns a listener's address. Node numbers wrap around.
func (c *virtualCluster) address(p config.Protocol, node int) string {
	return fmt.Sprint("127.0.0.1:", virtualPorts[p]+100*(node%c.nodes))
}

// kafka returns a client that the caller must close.
func (c *virtualCluster) kafka(options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.address(config.Kafka, 0)), kgo.Dialer(c.DialContext))...)
	must.OK(c.t, err)
	return k
}

// remoting returns a client that is closed when ctx is done.
func (c *virtualCluster) remoting(ctx context.Context, node int) *client.Client {
	r, err := client.DialBy(ctx, c.Dial, c.address(config.RocketMQ, node))
	must.OK(c.t, err)
	context.AfterFunc(ctx, func() { _ = r.Close() }) // closing a pipe cannot fail
	return r
}

// grpc returns a client that is closed when ctx is done.
func (c *virtualCluster) grpc(ctx context.Context, node int) v2.MessagingServiceClient {
	conn, err := grpc.NewClient("passthrough:///"+c.address(config.GRPC, node), grpc.WithContextDialer(c.Dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	must.OK(c.t, err)
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // closing a pipe cannot fail
	return v2.NewMessagingServiceClient(conn)
}

func (c *virtualCluster) createTopic(name string, partitions int) {
	_, err := c.admin.CreateTopic(c.t.Context(), int32(partitions), -1, nil, name)
	must.OK(c.t, err)
	<-time.After(time.Second) // all nodes learn of it
}
