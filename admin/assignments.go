package admin

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// assignmentTimeout limits the wait for RocketMQ consumers, some of which never respond.
const assignmentTimeout = 2 * time.Second

// messageQueue is RocketMQ's class MessageQueue.
type messageQueue struct {
	Topic  string `json:"topic"`
	Broker string `json:"brokerName"`
	ID     int32  `json:"queueId"`
}

// AddClientAssignments asks the RocketMQ consumers of a group for their partitions, which they assign on the client
// side. A member that does not respond is left unchanged.
func (d *GroupDescription) AddClientAssignments(ctx context.Context, rocket RocketDialer) {
	if !d.ClientAssigned() || len(d.Members) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, assignmentTimeout)
	defer cancel()
	c, err := rocket(ctx)
	if err != nil {
		return
	}
	defer func() { _ = c.Close() }() // read-only
	brokers, _ := c.Brokers(ctx)     // without brokers, no member responds
	partitions := map[messageQueue]int32{}
	topics := map[string]bool{}
	for _, p := range d.Offsets {
		if !topics[p.Topic] {
			topics[p.Topic] = true
			queues, _ := c.Queues(ctx, p.Topic) // the topic may have no RocketMQ name
			for _, q := range queues {
				partitions[messageQueue{p.Topic, q.Broker, q.Number}] = q.Partition
			}
		}
	}
	var calls sync.WaitGroup
	for i := range d.Members {
		m := &d.Members[i]
		calls.Go(func() {
			for _, q := range queuesOfMember(ctx, c, brokers, d.Name, m.ID) {
				if p, ok := partitions[q]; ok && !slices.Contains(m.Assigned[q.Topic], p) {
					if m.Assigned == nil {
						m.Assigned = map[string][]int32{}
					}
					m.Assigned[q.Topic] = append(m.Assigned[q.Topic], p)
					slices.Sort(m.Assigned[q.Topic])
				}
			}
		})
	}
	calls.Wait()
}

// queuesOfMember reads the queues in a consumer's running info, through any broker that the consumer is connected to.
func queuesOfMember(ctx context.Context, c *client.Client, brokers []client.Broker, group, id string) []messageQueue {
	for _, b := range brokers {
		response, err := c.CallBroker(ctx, b, remoting.NewRequest(remoting.GetConsumerRunningInfo).
			Field("consumerGroup", group).Field("clientId", id).BoolField("jstackEnable", false))
		var info struct {
			Queues map[string]json.RawMessage `json:"mqTable"` // each key is the text of an object
		}
		if err != nil || remoting.DecodeBody(response.Body, &info) != nil {
			continue
		}
		var queues []messageQueue
		for key := range info.Queues {
			var q messageQueue
			if remoting.DecodeBody([]byte(key), &q) == nil {
				queues = append(queues, q)
			}
		}
		return queues
	}
	return nil
}
