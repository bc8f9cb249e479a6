package admin

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// searchedDelayed limits the delayed messages scanned per broker in a search by key, since they are not indexed.
const searchedDelayed = 10_000

// ListDelayed queries all brokers and returns the messages that are due first. Topic and key may be empty.
func ListDelayed(ctx context.Context, c *client.Client, topic, key string, limit int) (*remoting.DelayedList, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	all := &remoting.DelayedList{Delayed: []remoting.DelayedMessage{}}
	for _, b := range brokers {
		list, err := delayedAt(ctx, c, b, topic, key, limit)
		if err != nil {
			return nil, err
		}
		all.Pending += list.Pending
		all.Delayed = append(all.Delayed, list.Delayed...)
	}
	slices.SortStableFunc(all.Delayed, func(a, b remoting.DelayedMessage) int { return cmp.Compare(a.Due, b.Due) })
	all.Delayed = all.Delayed[:min(len(all.Delayed), limit)]
	return all, nil
}

// delayedAt pages through the delayed messages of one broker.
func delayedAt(
	ctx context.Context, c *client.Client, b client.Broker, topic, key string, limit int,
) (all remoting.DelayedList, err error) {
	for next, seen := "", 0; len(all.Delayed) < limit && seen < searchedDelayed; {
		wanted := limit - len(all.Delayed)
		if key != "" {
			wanted = searchedDelayed
		}
		response, err := c.CallBroker(ctx, b,
			remoting.NewRequest(remoting.ListDelayed).Field("topic", topic).Field("after", next).
				IntField("limit", int64(wanted)))
		if err != nil {
			return all, err
		}
		var page remoting.DelayedList
		if err := json.Unmarshal(response.Body, &page); err != nil {
			return all, fmt.Errorf("decoding delayed message list: %w", err)
		}
		if key != "" {
			seen += len(page.Delayed)
			page.Delayed = slices.DeleteFunc(page.Delayed, func(m remoting.DelayedMessage) bool {
				return !client.HasKey(key, m.UniqKey, m.Keys)
			})
		}
		all.Pending = page.Pending
		all.Delayed = append(all.Delayed, page.Delayed...)
		next = page.Next
		if next == "" {
			break
		}
	}
	return all, nil
}

// PartitionOf returns the partition number, or the broker-local queue id if an older node did not report one.
func PartitionOf(partition *int32, queue int32) int32 {
	if partition != nil {
		return *partition
	}
	return queue
}

// readHandle parses a recall handle: its second field is the topic and its third the broker.
func readHandle(ctx context.Context, c *client.Client, handle string) (topic string, at client.Broker, err error) {
	plain, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(handle, "="))
	words := strings.Split(string(plain), " ")
	if err != nil || len(words) != 5 {
		return "", at, fmt.Errorf("%w: invalid recall handle %.40q", ErrUsage, handle)
	}
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return "", at, err
	}
	for _, b := range brokers {
		if b.Name == words[2] {
			return words[1], b, nil
		}
	}
	return "", at, fmt.Errorf("broker %q of the recall handle is currently unavailable", words[2])
}

// DeliverNow delivers delayed messages immediately: those named by handles, and all of topic if it is not empty.
func DeliverNow(ctx context.Context, c *client.Client, topic string, handles []string) (sum int64, err error) {
	deliver := func(b client.Broker, topic, handle string) error {
		response, err := c.CallBroker(ctx, b,
			remoting.NewRequest(remoting.DeliverDelayed).Field("topic", topic).Field("handle", handle))
		if err != nil {
			return err
		}
		r := response.Reader()
		sum += r.Int64("delivered")
		return r.Err()
	}
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return sum, err
	}
	for _, handle := range handles {
		topic, broker, err := readHandle(ctx, c, handle)
		if err != nil {
			return sum, err
		}
		// The message's partition may have moved to another shard.
		others := slices.DeleteFunc(slices.Clone(brokers), func(b client.Broker) bool { return b.Name == broker.Name })
		before := sum
		for _, b := range slices.Insert(others, 0, broker) {
			if err := deliver(b, topic, handle); err != nil {
				return sum, err
			}
			if sum > before {
				break
			}
		}
	}
	if topic == "" {
		return sum, nil
	}
	for _, b := range brokers {
		if err := deliver(b, topic, ""); err != nil {
			return sum, err
		}
	}
	return sum, nil
}

// Recall cancels a delayed message.
func Recall(ctx context.Context, c *client.Client, handle string) (id, topic string, err error) {
	topic, broker, err := readHandle(ctx, c, handle)
	if err != nil {
		return "", "", err
	}
	response, err := c.CallBroker(ctx, broker,
		remoting.NewRequest(remoting.RecallMessage).Field("producerGroup", "duolog").
			Field("topic", topic).Field("recallHandle", handle))
	if err != nil {
		return "", "", err
	}
	id, _ = response.Fields.Get("msgId")
	return id, topic, nil
}
