package rocketmq

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/grpc/metadata"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

const messageGroups = 24

// sendGroups sends one message of each message group to the topic orders.
func (c *virtualCluster) sendGroups(node int) {
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(c.t.Context(), "x-mq-client-id", "producer"))
	defer cancel()
	g := c.grpc(ctx, node)
	for group := range messageGroups {
		name := fmt.Sprint("order-", group)
		response, err := g.SendMessage(ctx, &v2.SendMessageRequest{Messages: []*v2.Message{{
			Topic: &v2.Resource{Name: "orders"}, Body: []byte(name),
			SystemProperties: &v2.SystemProperties{MessageId: name, MessageGroup: &name, MessageType: v2.MessageType_FIFO},
		}}})
		if err != nil || response.GetStatus().GetCode() != v2.Code_OK {
			c.t.Fatalf("sending %s: %v, %v", name, response, err)
		}
	}
}

func (c *virtualCluster) createFIFO(partitions int32) {
	configs := map[string]*string{"message.type": new("FIFO")}
	_, err := c.admin.CreateTopic(c.t.Context(), partitions, -1, configs, "orders")
	must.OK(c.t, err)
	bubble.Sleep(time.Second)
}

func (c *virtualCluster) setPartitions(partitions int) error {
	grown, err := c.admin.UpdatePartitions(c.t.Context(), partitions, "orders")
	bubble.Sleep(time.Second)
	if r := grown["orders"]; r.Err != nil {
		return fmt.Errorf("%w: %s", r.Err, r.ErrMessage)
	}
	return err
}

// A message group stays in its partition once the topic has messages, also if a tool replaces all configs.
func TestMessageGroupsStayInTheirPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := openVirtual(t, 3)
		c.createFIFO(1)
		must.OK(t, c.setPartitions(4))
		c.sendGroups(0)
		must.OK(t, c.setPartitions(9))
		c.sendGroups(1)
		configs := []kadm.AlterConfig{{Name: "message.type", Value: new("FIFO")}}
		replaced, err := c.admin.AlterTopicConfigsState(t.Context(), configs, "orders")
		must.OK(t, errors.Join(err, replaced[0].Err))
		must.OK(t, c.setPartitions(12))
		c.sendGroups(2)

		k := c.kafka(kgo.ConsumeTopics("orders"))
		defer k.Close()
		partitions, used := map[string]int32{}, map[int32]bool{}
		for read := 0; read < 3*messageGroups; {
			for _, r := range k.PollFetches(t.Context()).Records() {
				if before, seen := partitions[string(r.Value)]; seen && before != r.Partition {
					t.Errorf("%s is in partitions %d and %d", r.Value, before, r.Partition)
				}
				partitions[string(r.Value)], used[r.Partition] = r.Partition, true
				read++
			}
		}
		if len(used) != 4 {
			t.Errorf("the groups use the partitions %v, want the four that existed before the first message", used)
		}
	})
}
