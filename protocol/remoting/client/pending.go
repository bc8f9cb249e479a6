package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
)

// pendingMessage is a delayed or half message, which is not yet visible to consumers. Its offset is -1.
type pendingMessage struct {
	Message
	due   time.Time // zero for a half message
	group string    // producer group
}

// same reports whether w is m itself or a retry copy of m.
func (w *pendingMessage) same(m *Message) bool {
	return w.Broker == m.Broker && samePosition(w.OffsetID, m.OffsetID) || isCopy(&w.Message, m)
}

func (w *pendingMessage) step() Step {
	switch {
	case w.due.IsZero():
		return Step{Time: w.Stored, Event: StepPrepared, Group: w.group, Location: w.location()}
	case isCopyTopic(w.Topic):
		return Step{
			Time: w.due, Event: StepWaits, Group: strings.TrimPrefix(w.Topic, retryPrefix), Retries: w.Reconsumed,
		}
	}
	return Step{Time: w.due, Event: StepWaits, Location: w.location()}
}

// location returns the destination topic and partition.
func (w *pendingMessage) location() string { return fmt.Sprint(w.Topic, " ", w.Partition) }

// findPending returns the delayed and half messages that match a key. It scans them sequentially, earliest due time
// first, up to a limit. Only duolog nodes can list these messages.
func (c *Client) findPending(ctx context.Context, key string) ([]pendingMessage, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var all []pendingMessage
	for _, b := range brokers {
		for _, list := range []func(
			context.Context, Broker, string,
		) ([]pendingMessage, error){c.findDelayed, c.findPrepared} {
			found, err := list(ctx, b, key)
			if rejected := new(ResponseError); errors.As(err, &rejected) &&
				rejected.Code == remoting.RequestCodeNotSupported {
				continue // not a duolog broker
			}
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
	}
	return all, nil
}

func (c *Client) findDelayed(ctx context.Context, b Broker, key string) (all []pendingMessage, err error) {
	for next, seen := "", 0; seen < tracePendingLimit; {
		var page remoting.DelayedList
		if err := c.page(ctx, b, remoting.ListDelayed, next, &page); err != nil {
			return nil, err
		}
		for _, d := range page.Delayed {
			if !HasKey(key, d.UniqKey, d.Keys) {
				continue
			}
			w, err := c.readPending(ctx, b, d.CommitLogOffset, d.Partition)
			if err != nil {
				return nil, err
			}
			for i := range w {
				w[i].due = time.UnixMilli(d.Due).UTC()
			}
			all = append(all, w...)
		}
		seen += len(page.Delayed)
		next = page.Next
		if next == "" {
			break
		}
	}
	return all, nil
}

func (c *Client) findPrepared(ctx context.Context, b Broker, key string) (all []pendingMessage, err error) {
	for next, seen := "", 0; seen < tracePendingLimit; {
		var page remoting.PreparedList
		if err := c.page(ctx, b, remoting.ListHalfMessages, next, &page); err != nil {
			return nil, err
		}
		for _, p := range page.Messages {
			if !HasKey(key, p.UniqKey, p.Keys) {
				continue
			}
			w, err := c.readPending(ctx, b, p.CommitLogOffset, p.Partition)
			if err != nil {
				return nil, err
			}
			for i := range w {
				w[i].group = p.Group
			}
			all = append(all, w...)
		}
		seen += len(page.Messages)
		next = page.Next
		if next == "" {
			break
		}
	}
	return all, nil
}

// page requests one page of a list.
func (c *Client) page(ctx context.Context, b Broker, code remoting.RequestCode, after string, into any) error {
	response, err := c.CallBroker(ctx, b, remoting.NewRequest(code).Field("after", after))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(response.Body, into); err != nil {
		return errors.Join(ErrProtocol, err)
	}
	return nil
}

// HasKey reports whether key equals a message's unique id, its whole KEYS property, or one of its keys.
func HasKey(key, id, keys string) bool {
	return key == id || key == keys || slices.Contains(strings.Fields(keys), key)
}

// readPending reads a pending message by its position on a broker. The result is empty if the message has since been
// delivered or recalled.
func (c *Client) readPending(
	ctx context.Context, b Broker, position int64, partition *int32,
) ([]pendingMessage, error) {
	response, err := c.CallBroker(ctx, b, remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", position))
	if rejected := new(ResponseError); errors.As(err, &rejected) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list, err := messages(response, b.Name)
	if err != nil || len(list) != 1 || list[0].Offset >= 0 {
		return nil, err
	}
	if partition != nil {
		list[0].Partition, list[0].Queue = *partition, *partition
	}
	return []pendingMessage{{Message: list[0]}}, nil
}
