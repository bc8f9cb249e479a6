package client

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/protocol/remoting"
)

// Member is a pull consumer in a group, with its subscription. Its requests go to the broker of the given queues.
type Member struct {
	Group, ID string
	Tag, SQL  string // as in PullOptions
}

// Heartbeat registers a member and returns the ids of the group's members, sorted.
func (c *Client) Heartbeat(ctx context.Context, q Queue, m *Member) ([]string, error) {
	subscription := remoting.SubscriptionData{Topic: q.Topic, Expression: cmp.Or(m.Tag, "*"), ExpressionType: "TAG"}
	if m.SQL != "" {
		subscription.Expression, subscription.ExpressionType = m.SQL, "SQL92"
	}
	b, r := Broker{Name: q.Broker, address: q.address}, remoting.NewRequest(remoting.HeartBeat)
	r.Body = remoting.EncodeBody(remoting.Heartbeat{ClientID: m.ID, Consumers: []remoting.ConsumerData{{
		Group: m.Group, Type: remoting.ConsumeActively, Model: remoting.Clustering, From: "CONSUME_FROM_FIRST_OFFSET",
		Subscriptions: []remoting.SubscriptionData{subscription},
	}}})
	if _, err := c.CallBroker(ctx, b, r); err != nil {
		return nil, err
	}
	response, err := c.CallBroker(ctx, b,
		remoting.NewRequest(remoting.GetConsumerListByGroup).Field("consumerGroup", m.Group))
	if err != nil {
		return nil, err
	}
	var list remoting.ConsumerList
	if err := remoting.DecodeBody(response.Body, &list); err != nil {
		return nil, errors.Join(ErrProtocol, err)
	}
	slices.Sort(list.IDs)
	return list.IDs, nil
}

// Leave unregisters a member.
func (c *Client) Leave(ctx context.Context, q Queue, m *Member) error {
	_, err := c.CallBroker(ctx, Broker{Name: q.Broker, address: q.address},
		remoting.NewRequest(remoting.UnregisterClient).Field("clientID", m.ID).Field("consumerGroup", m.Group))
	return err
}

// Lock acquires or renews a member's lock on a queue. It returns false if another member holds the lock.
func (c *Client) Lock(ctx context.Context, q Queue, m *Member) (bool, error) {
	response, err := c.callAddress(ctx, q.address, lockRequest(remoting.LockBatchMQ, q, m))
	if err != nil {
		return false, err
	}
	var locked remoting.LockedQueues
	if err := remoting.DecodeBody(response.Body, &locked); err != nil {
		return false, errors.Join(ErrProtocol, err)
	}
	return len(locked.Queues) > 0, nil
}

// Unlock releases a member's lock on a queue.
func (c *Client) Unlock(ctx context.Context, q Queue, m *Member) error {
	_, err := c.callAddress(ctx, q.address, lockRequest(remoting.UnlockBatchMQ, q, m))
	return err
}

func lockRequest(code remoting.RequestCode, q Queue, m *Member) *remoting.Command {
	r := remoting.NewRequest(code).Field("bname", q.Broker)
	r.Body = remoting.EncodeBody(remoting.QueueLocks{
		ClientID: m.ID, Group: m.Group,
		Queues: []remoting.MessageQueue{{Broker: q.Broker, QueueID: q.Number, Topic: q.Topic}},
	})
	return r
}

// Committed returns a group's committed offset in a queue, or -1 if it has none.
func (c *Client) Committed(ctx context.Context, q Queue, group string) (int64, error) {
	response, err := c.callAddress(ctx, q.address, q.request(remoting.QueryConsumerOffset).
		Field("consumerGroup", group).BoolField("setZeroIfNotFound", false), remoting.QueryNotFound)
	if err != nil || remoting.ResponseCode(response.Code) == remoting.QueryNotFound {
		return -1, err
	}
	return number(response, "offset")
}

// Commit stores a group's offset in a queue.
func (c *Client) Commit(ctx context.Context, q Queue, group string, offset int64) error {
	_, err := c.callAddress(ctx, q.address,
		q.request(remoting.UpdateConsumerOffset).Field("consumerGroup", group).IntField("commitOffset", offset))
	return err
}
