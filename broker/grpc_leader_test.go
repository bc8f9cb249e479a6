package broker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// leader returns the index of the node that leads the consumer's broker.
func (p *pushConsumer) leader() int {
	shard, _ := node{p.nodes[0]}.Image().ShardByName(p.broker)
	return slices.IndexFunc(p.nodes, func(b *Broker) bool {
		store, open := b.shards.Store(shard.ID)
		return open && store.Log().IsLeader()
	})
}

// moveLeader starts a leadership transfer. Calls that follow immediately reach a node that no longer accepts them.
func (p *pushConsumer) moveLeader() {
	bubble.Sleep(time.Second)
	b := p.nodes[p.leader()]
	shard, _ := node{b}.Image().ShardByName(p.broker)
	store, _ := b.shards.Store(shard.ID)
	must.OK(p.t, store.Log().HandOver(p.t.Context()))
}

func (p *pushConsumer) send(node int, id string) {
	ctx, calls, hangUp := p.dial(node)
	defer hangUp()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	r, _ := calls.SendMessage(ctx, &v2.SendMessageRequest{Messages: []*v2.Message{{ // an error has no code
		Topic: p.resource(), Body: []byte(id),
		SystemProperties: &v2.SystemProperties{MessageId: id, MessageType: v2.MessageType_NORMAL},
	}}})
	p.want("send", r.GetStatus().GetCode(), v2.Code_OK)
}

func TestGRPCCallsFollowLeaderChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newSessionCluster(t).consumerOfJob("orders", "shop")
		p.ack(0, p.take(0, 0, 1))
		for round := range 6 {
			node := round % 3
			p.moveLeader()
			p.send(node, fmt.Sprint("m", round))
			p.moveLeader()
			handle := p.take(node, 0, 1)
			p.moveLeader()
			p.ack(node, handle)
		}

		// A long poll outlasts the leader's shutdown.
		stopped := p.leader()
		other, taken := (stopped+1)%3, make(chan string)
		go func() { taken <- p.take(other, time.Minute, 1) }()
		bubble.Sleep(time.Second)
		must.OK(t, p.nodes[stopped].Close())
		p.send(other, "last")
		p.ack(other, <-taken)
		p.take(other, 2*time.Minute, 0) // no message was stored twice
	})
}
