package bench

import (
	"context"
	"errors"
	"os"

	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// A contender describes a server to be started and benchmarked.
type contender struct {
	name  string
	start starter
}

// A starter runs a server with its files in settings.dir.
type starter func(context.Context, settings) (*server, error)

// startContender starts a contender in its own directory.
func (s settings) startContender(ctx context.Context, c contender) (v *server, err error) {
	if s.dir, err = os.MkdirTemp(s.dir, "server-"); err != nil {
		return nil, err
	}
	if v, err = c.start(ctx, s); err != nil {
		return nil, err
	}
	v.name, v.dir = c.name, s.dir
	return v, nil
}

// ourNodes starts a duolog node or cluster with the given `duolog start` flags.
func ourNodes(count int, flags ...string) starter {
	return func(ctx context.Context, s settings) (_ *server, err error) {
		o := s.node(s.dir)
		o.Args = append(o.Args, flags...)
		nodes := make([]*node.Node, 1)
		if count > 1 {
			nodes, err = node.StartCluster(ctx, o, count)
		} else {
			nodes[0], err = node.Start(ctx, o)
		}
		if err != nil {
			return nil, err
		}
		return serverOf(nodes...), nil
	}
}

func kafkaNodes(count int, properties ...string) starter {
	return func(ctx context.Context, s settings) (*server, error) {
		nodes, err := peers.StartKafkaCluster(ctx, s.installed, s.dir, count, append(properties, kafkaPromptRemoval)...)
		if err != nil {
			return nil, err
		}
		v := &server{kafka: nodes[0].Address, jvm: true, stop: func() error { return peers.StopAll(nodes) }}
		for _, n := range nodes {
			v.pids = append(v.pids, n.PID())
		}
		return v, nil
	}
}

func rocketMQ(flush string) starter {
	return func(ctx context.Context, s settings) (*server, error) {
		p, err := peers.StartRocketMQ(ctx, s.installed, s.dir, 0, "flushDiskType="+flush)
		if err != nil {
			return nil, err
		}
		return &server{nameServer: p.NameServer.Address, jvm: true, busyWhenIdle: true, pids: []int{p.Broker.PID()},
			stop: p.Stop}, nil
	}
}

func rocketMQWithProxy(ctx context.Context, s settings) (*server, error) {
	p, err := peers.StartRocketMQ(ctx, s.installed, s.dir, 0)
	if err != nil {
		return nil, err
	}
	proxy, err := peers.StartProxy(ctx, s.installed, s.dir, p)
	if err != nil {
		return nil, errors.Join(err, p.Stop())
	}
	return &server{
		nameServer: p.NameServer.Address, grpc: proxy.Address, jvm: true, pids: []int{p.Broker.PID(), proxy.PID()},
		stop: func() error { return errors.Join(proxy.Stop(), p.Stop()) },
	}, nil
}
