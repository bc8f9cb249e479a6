package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// store implements admin.MessageStore on the service layer, for one caller.
type store struct {
	service *service.Service
	caller  route.Caller
	// throttled is called before a read waits for a quota.
	throttled func()
}

func (c *call) store() *store { return &store{c.node.Service(), c.caller, c.release} }

func (s *store) resolve(topic string) route.Resource {
	return s.service.Router.Resolve(s.service.Image(), topic)
}

func (s *store) ref(q client.Queue) route.QueueRef {
	return route.QueueRef{
		Target: route.Target{Caller: s.caller, Broker: q.Broker}, Topic: s.resolve(q.Topic), QueueID: q.Number,
	}
}

func (s *store) Queues(ctx context.Context, topic string) (queues []client.Queue, err error) {
	found, err := s.service.RouteOf(ctx, &s.caller, s.resolve(topic))
	img, offline := s.service.Image(), 0
	t := s.service.Router.Resolve(img, topic).Topic
	if err != nil || t == nil {
		return nil, err
	}
	for shard := range img.Shards() {
		partitions := t.OnBroker(shard.ID)
		i := slices.IndexFunc(found.Brokers, func(b route.Broker) bool { return b.Name == shard.Name })
		if i < 0 {
			offline += len(partitions)
			continue
		}
		for id, number := range partitions[:min(found.Brokers[i].Read, len(partitions))] {
			queues = append(queues,
				client.Queue{Topic: topic, Broker: shard.Name, Number: int32(id), Partition: number})
		}
	}
	for i := range queues {
		queues[i].Offline = offline
	}
	return queues, nil
}

// QueuesFor creates a missing topic before any send starts, because sends that create it are not pipelined.
func (s *store) QueuesFor(ctx context.Context, topic string) ([]client.Queue, error) {
	if res := s.resolve(topic); res.Topic == nil {
		var err error
		s.service.Guard.Meter(&s.caller).Run(ctx, func(ctx context.Context) {
			err = s.service.EnsureTopic(ctx, &s.caller, res)
		})
		if err != nil {
			return nil, err
		}
	}
	return s.Queues(ctx, topic)
}

func (s *store) Bounds(ctx context.Context, q client.Queue) (first, end int64, err error) {
	if first, err = s.service.Seek.Do(ctx, &consume.Seek{QueueRef: s.ref(q), Boundary: consume.Start}); err == nil {
		end, err = s.service.Seek.Do(ctx, &consume.Seek{QueueRef: s.ref(q), Boundary: consume.End})
	}
	return first, end, err
}

func (s *store) OffsetAt(ctx context.Context, q client.Queue, at time.Time) (int64, error) {
	return s.service.Seek.Do(ctx, &consume.Seek{QueueRef: s.ref(q), Boundary: consume.AtOrAfter, Time: at.UnixMilli()})
}

func (s *store) Pull(ctx context.Context, q client.Queue, o client.PullOptions) (client.Page, error) {
	read := consume.Read{
		QueueRef: s.ref(q), Poll: route.Poll{Suspend: o.Wait}, Group: route.ToolsGroup, MaxMessages: o.Max,
		WithRecord: true, NoDelay: true, Subscription: cmp.Or(o.SQL, o.Tag, "*"), SubscriptionType: "TAG",
	}
	if o.SQL != "" {
		read.SubscriptionType = "SQL92"
	}
	pulled, err := s.service.Pull.Do(ctx, &consume.Pull{Read: read, Offset: o.Offset})
	for err == nil && pulled.Status == consume.QuotaExceeded && o.Wait <= 0 {
		if err = s.awaitQuota(ctx, pulled.Throttle, o.ThrottleDeadline); err == nil {
			pulled, err = s.service.Pull.Do(ctx, &consume.Pull{Read: read, Offset: pulled.Next})
		}
	}
	page := client.Page{Messages: s.convert(q.Broker, pulled.Copies...), Next: pulled.Next}
	client.Locate(page.Messages, q)
	return page, err
}

// awaitQuota waits for a throttle time, unless that would pass the deadline or leave the request no time to finish.
func (s *store) awaitQuota(ctx context.Context, wait time.Duration, deadline time.Time) error {
	if end, ok := ctx.Deadline(); ok && deadline.IsZero() {
		deadline = end.Add(-writeTimeout)
	}
	if !deadline.IsZero() && time.Until(deadline) < wait {
		return fmt.Errorf("%w; retry later or request fewer messages", client.ErrThrottled)
	}
	s.throttled() // a throttled caller must not block the reads of others
	access.Sleep(ctx, wait, nil)
	return ctx.Err()
}

func (s *store) Find(ctx context.Context, topic string, q client.Query) ([]client.Message, error) {
	queues, err := s.Queues(ctx, topic)
	if err != nil {
		return nil, err
	}
	return q.Run(queues, func(at client.Queue, begin, end int64) ([]client.Message, error) {
		found, err := s.service.Query.Do(ctx, &consume.Query{
			QueueRef: s.ref(at), Key: q.Key, Unique: q.Unique, Max: q.Max, Begin: begin, End: end, WithRecord: true,
		})
		if fault.KindOf(err) == fault.NotFound {
			return nil, nil
		}
		return s.convert(at.Broker, found.Messages...), err
	})
}

// View returns the message with an offset message id. A message that the caller cannot read is not found.
func (s *store) View(ctx context.Context, id string) (client.Message, error) {
	shard, at, err := route.ShardOfID(s.service.Image(), id)
	if err != nil {
		return client.Message{}, fmt.Errorf("%w: %s", admin.ErrNotFound, err)
	}
	d, err := s.service.View.Do(ctx, &consume.View{QueueRef: s.ref(client.Queue{Broker: shard.Name}), Position: at})
	switch kind := fault.KindOf(err); {
	case kind == fault.Throttled, kind == fault.Busy, kind == fault.Unavailable, kind == fault.NotLeader:
		return client.Message{}, err
	case err != nil:
		return client.Message{}, admin.ErrNotFound
	}
	m := s.convert(shard.Name, d)[0]
	m.Broker = s.service.HomeOf(&d, shard.Name)
	m.Partition, m.Queue = d.Partition, d.Partition
	return m, nil
}

func (s *store) Send(ctx context.Context, q client.Queue, m *client.Outgoing) (int64, error) {
	sent, err := s.service.Send.Do(ctx, s.newSend(q, m, time.Now()))
	return sent.QueueOffset, err
}

// newSend returns the request that stores one message.
func (s *store) newSend(q client.Queue, m *client.Outgoing, now time.Time) *produce.Send {
	return &produce.Send{
		QueueRef: s.ref(q), ProducerGroup: client.ProducerGroup, BornTime: cmp.Or(m.Born, now).UnixMilli(),
		FromKafka: m.FromKafka, MaxReconsumeTimes: -1,
		Items: []produce.Item{{Flag: m.Flag, Body: m.Body, Properties: m.EncodedProperties()}},
	}
}

// convert returns messages with the same fields as a remoting client reports, and with their records.
func (s *store) convert(broker string, found ...delivery.Message) []client.Message {
	out := make([]client.Message, len(found))
	host := s.service.Router.BrokerHost(s.service.Image(), s.caller.Endpoint, broker)
	for i := range found {
		d := &found[i]
		out[i] = client.NewMessage(&remoting.Message{
			Topic: d.Topic, QueueID: d.QueueID, QueueOffset: int64(d.Offset), PhysicalOffset: int64(d.Position),
			Flag: d.Flag, BornTime: d.BornTime, BornHost: d.BornHost, StoreTime: d.StoreTime,
			StoreHost: cmp.Or(d.HolderHost, host), ReconsumeTimes: d.ReconsumeTimes, Body: d.Body,
			Properties: string(d.Table) + s.service.Options().DeliveryProperties(d.Batched),
		}, broker)
		out[i].Record = d.Record
	}
	return out
}

// window is a store that has only the messages stored in a period.
type window struct {
	*store
	period
}

func (w window) Bounds(ctx context.Context, q client.Queue) (first, end int64, err error) {
	first, end, err = w.store.Bounds(ctx, q)
	var at int64
	if err == nil && !w.Since.IsZero() {
		at, err = w.OffsetAt(ctx, q, w.Since)
		first = min(max(first, at), end)
	}
	if err == nil && !w.Until.IsZero() {
		at, err = w.OffsetAt(ctx, q, w.Until)
		end = min(max(first, at), end)
	}
	return first, end, err
}
