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

// searchedDelayed bounds the delayed messages of a broker among which a key is looked for: they are in no index.
const searchedDelayed = 10_000

// ListDelayed asks every broker, and puts together what falls due first. Topic and key may be empty.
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

// delayedAt asks a broker for page after page.
func delayedAt(ctx context.Context, c *client.Client, b client.Broker, topic, key string, limit int) (all remoting.DelayedList, err error) {
	for next, seen := "", 0; len(all.Delayed) < limit && seen < searchedDelayed; {
		wanted := limit - len(all.Delayed)
		if key != "" {
			wanted = searchedDelayed
		}
		answer, err := c.AskBroker(ctx, b, remoting.NewRequest(remoting.ListDelayed).Field("topic", topic).Field("after", next).
			IntField("limit", int64(wanted)))
		if err != nil {
			return all, err
		}
		var page remoting.DelayedList
		if err := json.Unmarshal(answer.Body, &page); err != nil {
			return all, fmt.Errorf("the list of delayed messages: %w", err)
		}
		if key != "" {
			seen += len(page.Delayed)
			page.Delayed = slices.DeleteFunc(page.Delayed, func(m remoting.DelayedMessage) bool { return !client.HasKey(key, m.UniqKey, m.Keys) })
		}
		all.Pending = page.Pending
		all.Delayed = append(all.Delayed, page.Delayed...)
		if next = page.Next; next == "" {
			break
		}
	}
	return all, nil
}

// PartitionOf is a queue's number in its topic; where a node of an earlier version does not tell it, that on its broker.
func PartitionOf(partition *int32, queue int32) int32 {
	if partition != nil {
		return *partition
	}
	return queue
}

// readHandle finds what a recall handle is about: its second word is the topic, the third the broker.
func readHandle(ctx context.Context, c *client.Client, handle string) (topic string, at client.Broker, err error) {
	plain, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(handle, "="))
	words := strings.Split(string(plain), " ")
	if err != nil || len(words) != 5 {
		return "", at, fmt.Errorf("%w: %.40q is no recall handle", ErrUsage, handle)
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
	return "", at, fmt.Errorf("the handle is of broker %q, which is not reached at the moment", words[2])
}

// DeliverNow has messages delivered: those of a topic at every broker, those that handles name where they wait.
func DeliverNow(ctx context.Context, c *client.Client, topic string, handles []string) (sum int64, err error) {
	ask := func(b client.Broker, topic, handle string) error {
		answer, err := c.AskBroker(ctx, b, remoting.NewRequest(remoting.DeliverDelayed).Field("topic", topic).Field("handle", handle))
		if err != nil {
			return err
		}
		r := answer.Reader()
		sum += r.Int64("delivered")
		return r.Err()
	}
	for _, handle := range handles {
		topic, broker, err := readHandle(ctx, c, handle)
		if err == nil {
			err = ask(broker, topic, handle)
		}
		if err != nil {
			return sum, err
		}
	}
	if topic == "" {
		return sum, nil
	}
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return sum, err
	}
	for _, b := range brokers {
		if err := ask(b, topic, ""); err != nil {
			return sum, err
		}
	}
	return sum, nil
}

// Recall takes a delayed message back.
func Recall(ctx context.Context, c *client.Client, handle string) (id, topic string, err error) {
	topic, broker, err := readHandle(ctx, c, handle)
	if err != nil {
		return "", "", err
	}
	answer, err := c.AskBroker(ctx, broker, remoting.NewRequest(remoting.RecallMessage).Field("producerGroup", "duolog").
		Field("topic", topic).Field("recallHandle", handle))
	if err != nil {
		return "", "", err
	}
	id, _ = answer.Fields.Get("msgId")
	return id, topic, nil
}
