package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// HalfMessage is a message that waits at a broker.
type HalfMessage struct {
	Broker string `json:"broker"`
	remoting.PreparedMessage
	at client.Broker
}

// Place is the message's name among those of all brokers.
func (h *HalfMessage) Place() string { return h.Broker + "/" + h.Position }

// HalfMessages lists the oldest undecided messages of a producer group, or of all.
func HalfMessages(ctx context.Context, c *client.Client, group string, limit int) ([]HalfMessage, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	waiting := []HalfMessage{}
	for _, b := range brokers {
		listed := 0
		err := eachPrepared(ctx, c, b, group, func(h HalfMessage) bool {
			waiting = append(waiting, h)
			listed++
			return listed < limit
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(waiting, func(a, b HalfMessage) int { return cmp.Compare(a.Prepared, b.Prepared) })
	return waiting[:min(len(waiting), limit)], nil
}

// Resolve ends one message's transaction as its producer would.
func Resolve(ctx context.Context, c *client.Client, position string, commit bool) (topic string, err error) {
	found, err := findPrepared(ctx, c, position)
	if err != nil {
		return "", err
	}
	decision := int64(remoting.SysTransactionRollback)
	if commit {
		decision = int64(remoting.SysTransactionCommit)
	}
	_, err = c.AskBroker(ctx, found.at, remoting.NewRequest(remoting.EndTransaction).Field("producerGroup", found.Group).
		IntField("tranStateTableOffset", found.TranStateTableOffset).IntField("commitLogOffset", found.CommitLogOffset).
		IntField("commitOrRollback", decision))
	if err != nil {
		return "", err
	}
	return found.Topic, nil
}

// eachPrepared asks a broker for page after page until do returns false.
func eachPrepared(ctx context.Context, c *client.Client, b client.Broker, group string, do func(HalfMessage) bool) error {
	for next := ""; ; {
		answer, err := c.AskBroker(ctx, b, remoting.NewRequest(remoting.ListHalfMessages).Field("group", group).Field("after", next))
		if err != nil {
			return err
		}
		var page remoting.PreparedList
		if err := json.Unmarshal(answer.Body, &page); err != nil {
			return fmt.Errorf("the list of transactional messages: %w", err)
		}
		for _, h := range page.Messages {
			if !do(HalfMessage{b.Name, h, b}) {
				return nil
			}
		}
		if next = page.Next; next == "" {
			return nil
		}
	}
}

// findPrepared finds what waits at a position, whose broker need only be named where two have the same.
func findPrepared(ctx context.Context, c *client.Client, position string) (found HalfMessage, err error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return found, err
	}
	places := []string{}
	for _, b := range brokers {
		err := eachPrepared(ctx, c, b, "", func(h HalfMessage) bool {
			if h.Position == position || h.Place() == position {
				found, places = h, append(places, h.Place())
				return false
			}
			return true
		})
		if err != nil {
			return found, err
		}
	}
	switch len(places) {
	case 1:
		return found, nil
	case 0:
		return found, notFound("no transactional message waits at %q; duolog txn list shows those that do", position)
	}
	return found, fmt.Errorf("messages wait at %s; name one of them", strings.Join(places, " and "))
}
