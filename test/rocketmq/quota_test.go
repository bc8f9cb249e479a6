package rocketmq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
)

const (
	quotaRate   = 10_000 // bytes per second
	quotaPeriod = 30 * time.Second
	quotaRecord = 4000 // bytes
)

func (c *virtualCluster) setQuota(limit string, value float64) {
	altered, err := c.admin.AlterClientQuotas(c.t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: []kadm.AlterClientQuotaOp{{Key: limit, Value: value}},
	}})
	must.OK(c.t, err)
	must.OK(c.t, altered[0].Err)
}

// A quotaClient transfers records of the topic "backlog" as fast as it can until ctx is done, and counts them.
type quotaClient func(ctx context.Context, c *virtualCluster, queues []client.Queue, records *atomic.Int64)

// fetching replaces its Kafka client after each lifetime.
func fetching(lifetime time.Duration, options ...kgo.Opt) quotaClient {
	return func(ctx context.Context, c *virtualCluster, _ []client.Queue, records *atomic.Int64) {
		for ctx.Err() == nil {
			k := c.kafka(append(options, kgo.ConsumeTopics("backlog"))...)
			life, cancel := context.WithTimeout(ctx, lifetime)
			for life.Err() == nil {
				records.Add(int64(k.PollFetches(life).NumRecords()))
			}
			cancel()
			k.Close()
		}
	}
}

// producing sends each record on a new connection, or all on one.
func producing(reconnects bool) quotaClient {
	return func(ctx context.Context, c *virtualCluster, _ []client.Queue, records *atomic.Int64) {
		for ctx.Err() == nil {
			k := c.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
			for more := true; more; more = !reconnects && ctx.Err() == nil {
				r := &kgo.Record{Topic: "backlog", Value: make([]byte, quotaRecord)}
				if k.ProduceSync(ctx, r).FirstErr() == nil {
					records.Add(1)
				}
			}
			k.Close()
		}
	}
}

// flooding keeps far more than two seconds' worth of records in flight. A sender returns a function that sends one.
func flooding(sender func(context.Context, *virtualCluster, client.Queue) func() error) quotaClient {
	return func(ctx context.Context, c *virtualCluster, queues []client.Queue, records *atomic.Int64) {
		var all sync.WaitGroup
		send := sender(ctx, c, queues[0])
		for range 32 {
			all.Go(func() {
				for deadline, _ := ctx.Deadline(); time.Until(deadline) > time.Second; {
					if err := send(); err == nil {
						records.Add(1)
					} else if time.Until(deadline) > 0 && !strings.Contains(err.Error(), "producer_byte_rate") {
						c.t.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
	}
}

func sendingRemoting(ctx context.Context, c *virtualCluster, q client.Queue) func() error {
	r := c.remoting(ctx, 0)
	return func() error {
		_, err := r.Send(ctx, q, &client.Outgoing{Body: make([]byte, quotaRecord)})
		return err
	}
}

func sendingGRPC(ctx context.Context, c *virtualCluster, q client.Queue) func() error {
	g := c.grpc(ctx, 0)
	return func() error {
		r, err := g.SendMessage(metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", "producer"),
			&v2.SendMessageRequest{Messages: []*v2.Message{{
				Topic: &v2.Resource{Name: q.Topic}, SystemProperties: &v2.SystemProperties{MessageId: "id"},
				Body: make([]byte, quotaRecord),
			}}})
		if s := r.GetStatus(); err == nil && s.GetCode() != v2.Code_OK {
			err = errors.New(s.String())
		}
		return err
	}
}

// concurrently runs a reader for each queue at each node. A reader returns a function that makes one request.
func concurrently(reader func(context.Context, *virtualCluster, int, client.Queue) func() (int, error)) quotaClient {
	return func(ctx context.Context, c *virtualCluster, queues []client.Queue, records *atomic.Int64) {
		var all sync.WaitGroup
		for i := range c.nodes * len(queues) {
			read := reader(ctx, c, i/len(queues), queues[i%len(queues)])
			all.Go(func() {
				// Close to its deadline, a gRPC call does not wait, and virtual time would stop.
				for deadline, _ := ctx.Deadline(); time.Until(deadline) > 500*time.Millisecond; {
					n, err := read()
					if err != nil {
						if time.Until(deadline) > time.Second {
							c.t.Error(err)
						}
						return
					}
					records.Add(int64(n))
				}
			})
		}
		all.Wait()
	}
}

func pulling(wait time.Duration) quotaClient {
	return concurrently(func(ctx context.Context, c *virtualCluster, node int, q client.Queue) func() (int, error) {
		r, next := c.remoting(ctx, node), int64(0)
		return func() (int, error) {
			page, err := r.Pull(ctx, q, client.PullOptions{Offset: next, Max: 32, Wait: wait})
			next = page.Next
			if err == nil && wait == 0 && len(page.Messages) == 0 {
				err = errors.New("a throttled pull looks like the end of the queue")
			}
			return len(page.Messages), err
		}
	})
}

func popping(ctx context.Context, c *virtualCluster, node int, q client.Queue) func() (int, error) {
	r := c.remoting(ctx, node)
	return func() (n int, err error) {
		err = r.Pop(ctx, q, client.PopOptions{Group: "pop", Max: 32, Invisible: time.Hour, Wait: 5 * time.Second},
			func(rocketfmt.PopHandle, []byte) { n++ })
		return n, err
	}
}

// receiveOnce makes one gRPC receive call.
func receiveOnce(
	ctx context.Context, g v2.MessagingServiceClient, id, group string, q client.Queue,
) (got []*v2.Message, err error) {
	stream, err := g.ReceiveMessage(metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", id),
		&v2.ReceiveMessageRequest{
			Group: &v2.Resource{Name: group}, BatchSize: 32,
			MessageQueue:      &v2.MessageQueue{Topic: &v2.Resource{Name: q.Topic}, Broker: &v2.Broker{Name: q.Broker}},
			InvisibleDuration: durationpb.New(time.Hour), LongPollingTimeout: durationpb.New(5 * time.Second),
		})
	for err == nil {
		var r *v2.ReceiveMessageResponse
		r, err = stream.Recv()
		if s := r.GetStatus(); s != nil && s.GetCode() != v2.Code_OK && s.GetCode() != v2.Code_MESSAGE_NOT_FOUND {
			err = fmt.Errorf("%v: %s", s.GetCode(), s.GetMessage())
		}
		if m := r.GetMessage(); m != nil {
			got = append(got, m)
		}
	}
	if err == io.EOF {
		err = nil
	}
	return got, err
}

func receiving(ctx context.Context, c *virtualCluster, node int, q client.Queue) func() (int, error) {
	must.OK(c.t, c.remoting(ctx, node).StartGroup(ctx, q, "grpc", 0))
	g := c.grpc(ctx, node)
	return func() (int, error) {
		got, err := receiveOnce(ctx, g, fmt.Sprint("client-", node, "-", q.Partition), "grpc", q)
		return len(got), err
	}
}

func (c *virtualCluster) get(ctx context.Context, node int, path string, out any) (status int, err error) {
	r, err := http.NewRequestWithContext(ctx, "GET", "http://"+c.address(config.HTTP, node)+"/api/v1"+path, nil)
	must.OK(c.t, err)
	response, err := (&http.Transport{DialContext: c.DialContext, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return 0, err
	}
	return response.StatusCode, errors.Join(json.NewDecoder(response.Body).Decode(out), response.Body.Close())
}

func paging(ctx context.Context, c *virtualCluster, node int, q client.Queue) func() (int, error) {
	cursor := fmt.Sprint(q.Partition, "-0")
	return func() (int, error) {
		var page struct {
			Messages []struct{}
			Next     string
			More     bool
		}
		status, err := c.get(ctx, node, fmt.Sprintf("/topics/backlog/messages?partition=%d&after=%s&maxBodyBytes=1",
			q.Partition, cursor), &page)
		cursor = page.Next
		if err == nil && (status != http.StatusOK || !page.More) {
			err = fmt.Errorf("status %d, more: %v", status, page.More)
		}
		return len(page.Messages), err
	}
}

func searching(ctx context.Context, c *virtualCluster, node int, _ client.Queue) func() (int, error) {
	return func() (int, error) {
		var page struct{ Messages []struct{} }
		status, err := c.get(ctx, node, "/topics/backlog/messages?key=key-7&maxBodyBytes=1", &page)
		if err == nil && status != http.StatusOK && status != http.StatusTooManyRequests {
			err = fmt.Errorf("status %d", status)
		}
		return len(page.Messages), err
	}
}

// Clients that are faster than their quota stay within 20 % of it. With three nodes, most reads are forwarded.
func TestByteRatesMatchQuotas(t *testing.T) {
	type workload struct {
		name string
		run  quotaClient
	}
	forwarded := []workload{
		{"gRPC", concurrently(receiving)}, {"HTTP", concurrently(paging)},
		{"remoting sends", flooding(sendingRemoting)}, {"gRPC sends", flooding(sendingGRPC)},
	}
	for _, test := range []struct {
		nodes, partitions int
		workloads         []workload
	}{
		{3, 1, forwarded},
		{1, 4, append([]workload{
			{"fetch", fetching(time.Hour)},
			{"fetch with reconnects", fetching(time.Second)},
			{"fetch v0", fetching(time.Hour, kgo.MaxVersions(kversion.V0_8_2()))},
			{"fetch v3", fetching(time.Hour, kgo.MaxVersions(kversion.V0_10_2()))},
			{"share fetch", fetching(time.Hour, kgo.ShareGroup("share"))},
			{"pull", pulling(0)}, {"long poll", pulling(15 * time.Second)}, {"POP", concurrently(popping)},
			{"search", concurrently(searching)},
			{"produce", producing(false)}, {"produce with reconnects", producing(true)},
		}, forwarded...)},
	} {
		bubble.Test(t, func(t *testing.T) {
			c := openVirtual(t, test.nodes)
			queues := c.fillBacklog(test.partitions)
			c.setQuota("consumer_byte_rate", quotaRate)
			c.setQuota("producer_byte_rate", quotaRate)
			for _, w := range test.workloads {
				bubble.Sleep(5 * time.Second) // the previous debt is paid
				ctx, cancel := context.WithTimeout(t.Context(), quotaPeriod)
				var records atomic.Int64
				w.run(ctx, c, queues, &records)
				cancel()
				rate := float64(records.Load()) * quotaRecord / quotaPeriod.Seconds()
				t.Logf("%s: %.0f bytes/s", w.name, rate)
				if math.Abs(rate/quotaRate-1) > 0.2 {
					t.Errorf("%s on %d nodes: %.0f bytes/s with a quota of %d", w.name, test.nodes, rate, quotaRate)
				}
			}
		})
	}
}

func (c *virtualCluster) fillBacklog(partitions int) []client.Queue {
	ctx := c.t.Context()
	c.createTopic("backlog", partitions)
	k := c.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2*quotaRecord+500),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.DefaultProduceTopic("backlog"))
	defer k.Close()
	records := make([]*kgo.Record, 400)
	for i := range records {
		records[i] = &kgo.Record{Key: fmt.Append(nil, "key-", i), Value: make([]byte, quotaRecord)}
	}
	must.OK(c.t, k.ProduceSync(ctx, records...).FirstErr())
	r := c.remoting(ctx, 0)
	queues, err := r.Queues(ctx, "backlog")
	must.OK(c.t, err)
	for _, q := range queues {
		must.OK(c.t, r.StartGroup(ctx, q, "share", 0))
	}
	return queues
}

// The quota is one partition per second, with a burst of ten. Each step starts with a full bucket.
func TestOnlyMutationsAreCharged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, ctx := openVirtual(t, 1), t.Context()
		c.createTopic("orders.v1", 12)
		c.createTopic("grown", 1)
		c.setQuota("controller_mutation_rate", 1)
		resize := func(queues int) func(*kadm.Client) { // by the RocketMQ name
			return func(*kadm.Client) { must.OK(t, c.remoting(ctx, 0).CreateTopic(ctx, "orders_v1", queues)) }
		}
		for i, step := range []struct {
			name    string
			do      func(a *kadm.Client)
			charged bool
		}{
			{"existing topic", func(a *kadm.Client) { _, _ = a.CreateTopic(ctx, 12, -1, nil, "orders.v1") }, false},
			{"invalid name", func(a *kadm.Client) { _, _ = a.CreateTopic(ctx, 12, -1, nil, "a b") }, false},
			{"validation", func(a *kadm.Client) { _, _ = a.ValidateCreateTopics(ctx, 12, -1, nil, "new") }, false},
			{"growth of a missing topic", func(a *kadm.Client) { _, _ = a.UpdatePartitions(ctx, 50, "none") }, false},
			{"rejected alias", func(a *kadm.Client) { _, _ = a.UpdatePartitions(ctx, 50, "orders_v1") }, false},
			{"unchanged topic", resize(12), false},
			{"growth", func(a *kadm.Client) { _, _ = a.UpdatePartitions(ctx, 13, "grown") }, true},
			{"growth by alias", resize(27), true},
			{"creation", func(a *kadm.Client) { _, _ = a.CreateTopic(ctx, 12, -1, nil, "new") }, true},
			{"deletion", func(a *kadm.Client) { _, _ = a.DeleteTopic(ctx, "new") }, true},
			{"auto-creation", func(a *kadm.Client) {
				k := c.kafka(kgo.AllowAutoTopicCreation())
				defer k.Close()
				var records []*kgo.Record
				for _, topic := range strings.Split("abcdefghijkl", "") {
					records = append(records, &kgo.Record{Topic: topic})
				}
				must.OK(t, k.ProduceSync(ctx, records...).FirstErr())
			}, true},
		} {
			bubble.Sleep(20 * time.Second)
			k := c.kafka(kgo.RequestRetries(0))
			step.do(kadm.NewClient(k))
			_, err := kadm.NewClient(k).CreateTopic(ctx, 1, -1, nil, fmt.Sprint("probe-", i))
			k.Close()
			if errors.Is(err, kerr.ThrottlingQuotaExceeded) != step.charged || !step.charged && err != nil {
				t.Errorf("after %s: %v, want throttled: %v", step.name, err, step.charged)
			}
		}
	})
}

// A fetch can find its quota used up by another consumer after it has read its batches.
func TestConsumersSharingQuotaSkipNoRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := openVirtual(t, 1)
		c.fillBacklog(4)
		c.setQuota("consumer_byte_rate", quotaRate)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var consumers sync.WaitGroup
		var records atomic.Int64
		for range 4 {
			consumers.Go(func() {
				k, next := c.kafka(kgo.ConsumeTopics("backlog")), map[int32]int64{}
				defer k.Close()
				for ctx.Err() == nil {
					k.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
						if r.Offset != next[r.Partition] {
							t.Errorf("partition %d: offset %d, want %d", r.Partition, r.Offset, next[r.Partition])
						}
						next[r.Partition] = r.Offset + 1
						records.Add(1)
					})
				}
			})
		}
		consumers.Wait()
		if records.Load() < 200 {
			t.Errorf("the consumers received only %d records", records.Load())
		}
	})
}
