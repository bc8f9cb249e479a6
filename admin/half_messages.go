package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// HalfMessage is a transactional message that is neither committed nor rolled back.
type HalfMessage struct {
	Broker string `json:"broker"`
	remoting.PreparedMessage
	at client.Broker
}

// Location identifies the message across all brokers.
func (h *HalfMessage) Location() string { return h.Broker + "/" + h.Position }

// HalfMessages lists the oldest half messages of a producer group, or of all groups.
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

// Resolve commits or rolls back a half message on behalf of its producer.
func Resolve(ctx context.Context, c *client.Client, position string, commit bool) (topic string, err error) {
	found, err := findPrepared(ctx, c, position)
	if err != nil {
		return "", err
	}
	decision := int64(rocketfmt.SysTransactionRollback)
	if commit {
		decision = int64(rocketfmt.SysTransactionCommit)
	}
	_, err = c.CallBroker(ctx, found.at,
		remoting.NewRequest(remoting.EndTransaction).Field("producerGroup", found.Group).
			IntField("tranStateTableOffset", found.TranStateTableOffset).
			IntField("commitLogOffset", found.CommitLogOffset).
			IntField("commitOrRollback", decision))
	if err != nil {
		return "", err
	}
	return found.Topic, nil
}

// eachPrepared pages through a broker's half messages until do returns false.
func eachPrepared(
	ctx context.Context, c *client.Client, b client.Broker, group string, do func(HalfMessage) bool,
) error {
	for next := ""; ; {
		response, err := c.CallBroker(ctx, b,
			remoting.NewRequest(remoting.ListHalfMessages).Field("group", group).Field("after", next))
		if err != nil {
			return err
		}
		var page remoting.PreparedList
		if err := json.Unmarshal(response.Body, &page); err != nil {
			return fmt.Errorf("decoding transactional message list: %w", err)
		}
		for _, h := range page.Messages {
			if !do(HalfMessage{b.Name, h, b}) {
				return nil
			}
		}
		next = page.Next
		if next == "" {
			return nil
		}
	}
}

// findPrepared finds the half message at a position. The broker name is needed only if the position is ambiguous.
func findPrepared(ctx context.Context, c *client.Client, position string) (found HalfMessage, err error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return found, err
	}
	locations := []string{}
	for _, b := range brokers {
		err := eachPrepared(ctx, c, b, "", func(h HalfMessage) bool {
			if h.Position == position || h.Location() == position {
				found, locations = h, append(locations, h.Location())
				return false
			}
			return true
		})
		if err != nil {
			return found, err
		}
	}
	switch len(locations) {
	case 1:
		return found, nil
	case 0:
		return found, notFound("no pending transactional message at %q; see duolog txn list", position)
	}
	return found, fmt.Errorf("ambiguous position: matches %s; specify one of them", strings.Join(locations, " and "))
}
