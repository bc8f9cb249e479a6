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
type waiting struct {
	Message
	due   time.Time // zero for a half message
	group string    // producer group
}

// same reports whether w is m itself or a retry copy of m.
func (w *waiting) same(m *Message) bool {
	return w.Broker == m.Broker && samePlace(w.OffsetID, m.OffsetID) || isCopy(&w.Message, m)
}

func (w *waiting) step() Step {
	switch {
	case w.due.IsZero():
		return Step{Time: w.Stored, What: StepPrepared, Group: w.group, Place: w.place()}
	case isCopyTopic(w.Topic):
		return Step{Time: w.due, What: StepWaits, Group: strings.TrimPrefix(w.Topic, retryPrefix), Retries: w.Reconsumed}
	}
	return Step{Time: w.due, What: StepWaits, Place: w.place()}
}

// location returns the destination topic and partition.
func (w *waiting) place() string { return fmt.Sprint(w.Topic, " ", w.Partition) }

// findPending returns the delayed and half messages that match a key. It scans them sequentially, earliest due time
// first, up to a limit. Only duolog nodes can list these messages.
func (c *Client) waitingWith(ctx context.Context, key string) ([]waiting, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var all []waiting
	for _, b := range brokers {
		for _, list := range []func(context.Context, Broker, string) ([]waiting, error){c.delayedWith, c.preparedWith} {
			found, err := list(ctx, b, key)
			if refused := new(Refused); errors.As(err, &refused) && refused.Code == remoting.RequestCodeNotSupported {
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

func (c *Client) delayedWith(ctx context.Context, b Broker, key string) (all []waiting, err error) {
	for next, seen := "", 0; seen < storyWaiting; {
		var page remoting.DelayedList
		if err := c.page(ctx, b, remoting.ListDelayed, next, &page); err != nil {
			return nil, err
		}
		for _, d := range page.Delayed {
			if !HasKey(key, d.UniqKey, d.Keys) {
				continue
			}
			w, err := c.waitingAt(ctx, b, d.CommitLogOffset, d.Partition)
			if err != nil {
				return nil, err
			}
			for i := range w {
				w[i].due = time.UnixMilli(d.Due).UTC()
			}
			all = append(all, w...)
		}
		seen += len(page.Delayed)
		if next = page.Next; next == "" {
			break
		}
	}
	return all, nil
}

func (c *Client) preparedWith(ctx context.Context, b Broker, key string) (all []waiting, err error) {
	for next, seen := "", 0; seen < storyWaiting; {
		var page remoting.PreparedList
		if err := c.page(ctx, b, remoting.ListHalfMessages, next, &page); err != nil {
			return nil, err
		}
		for _, p := range page.Messages {
			if !HasKey(key, p.UniqKey, p.Keys) {
				continue
			}
			w, err := c.waitingAt(ctx, b, p.CommitLogOffset, p.Partition)
			if err != nil {
				return nil, err
			}
			for i := range w {
				w[i].group = p.Group
			}
			all = append(all, w...)
		}
		seen += len(page.Messages)
		if next = page.Next; next == "" {
			break
		}
	}
	return all, nil
}

// page requests one page of a list.
func (c *Client) page(ctx context.Context, b Broker, code remoting.RequestCode, after string, into any) error {
	answer, err := c.AskBroker(ctx, b, remoting.NewRequest(code).Field("after", after))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(answer.Body, into); err != nil {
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
func (c *Client) waitingAt(ctx context.Context, b Broker, position int64, partition *int32) ([]waiting, error) {
	answer, err := c.AskBroker(ctx, b, remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", position))
	if refused := new(Refused); errors.As(err, &refused) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list, err := messages(answer.Body, b.Name)
	if err != nil || len(list) != 1 || list[0].Offset >= 0 {
		return nil, err
	}
	if partition != nil {
		list[0].Partition, list[0].Queue = *partition, *partition
	}
	return []waiting{{Message: list[0]}}, nil
}
