package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// Reset specifies an offset reset. Out-of-range offsets are clamped to the partition's bounds.
type Reset struct {
	To     string    `json:"to"` // earliest, latest, offset, shift or time
	Offset *int64    `json:"offset,omitempty"`
	Shift  *int64    `json:"shift,omitempty"`
	Time   time.Time `json:"time,omitzero"`
	Stored bool      `json:"stored,omitempty"` // Time is the store time, not the record timestamp
	// Topics lists partitions by topic; an empty list means all partitions. If Topics is empty, all committed offsets
	// of the group are reset.
	Topics map[string][]int32 `json:"topics,omitempty"`
	DryRun bool               `json:"dryRun,omitempty"`

	rocket  *client.Client // used with Stored; the Kafka protocol has no store time
	running bool           // set by plan: the group has members that must be redirected
	absent  bool           // set by plan: it may have some that are not members at present
}

// ResetGroup resets the offsets of a group. It is rejected while the group has members that would overwrite them.
func (c *Client) ResetGroup(ctx context.Context, rocket RocketDialer, group string, r Reset) (moves []Move, err error) {
	switch {
	case r.To == "earliest", r.To == "latest", r.To == "shift" && r.Shift != nil:
	case r.To == "offset" && r.Offset != nil && *r.Offset >= 0, r.To == "time" && r.Time.UnixMilli() >= 0:
	default:
		return nil, fmt.Errorf("%w: to must be earliest, latest, offset (with an offset >= 0), time (with a time "+
			"since 1970) or shift (with a shift)", ErrUsage)
	}
	if r.Stored {
		if r.rocket, err = rocket(ctx); err != nil {
			return nil, err
		}
		defer func() { _ = r.rocket.Close() }() // read-only
	}
	switch moves, err = r.plan(ctx, c, group); {
	case err != nil, r.DryRun:
	case r.running:
		err = resetRunning(ctx, rocket, group, moves)
	default:
		err = c.CommitOffsets(ctx, group, targets(moves))
		if err == nil && r.absent {
			redirectAbsent(ctx, rocket, group, moves)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", group, err)
	}
	return moves, nil
}

// redirectAbsent protects a stored reset from RocketMQ consumers that have lost their membership, for instance in a
// long pause, and would return with their old offsets. Errors are expected: the group may belong to Kafka clients that
// assign partitions themselves, on a topic or a broker that RocketMQ clients cannot read.
func redirectAbsent(ctx context.Context, dial RocketDialer, group string, moves []Move) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	_ = resetRunning(ctx, dial, group, moves)
}

// resetRunning resets offsets at the queues' brokers, which redirect the group's RocketMQ consumers. The consumers
// would overwrite a plain commit.
func resetRunning(ctx context.Context, dial RocketDialer, group string, moves []Move) error {
	rocket, err := dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = rocket.Close() }() // all responses have been read
	// Find all queues first, so that a missing one changes nothing.
	queues, byTopic := make([]client.Queue, len(moves)), map[string][]client.Queue{}
	for i, m := range moves {
		if byTopic[m.Topic] == nil {
			if byTopic[m.Topic], err = rocket.Queues(ctx, m.Topic); err != nil {
				return fmt.Errorf("topic %q: %w", m.Topic, err)
			}
		}
		at := slices.IndexFunc(byTopic[m.Topic], func(q client.Queue) bool { return q.Partition == m.Partition })
		if at < 0 {
			return conflict("RocketMQ consumers cannot read partition %d of topic %q; stop them, or omit it (--topic)",
				m.Partition, m.Topic)
		}
		queues[i] = byTopic[m.Topic][at]
	}
	for i, m := range moves {
		if err := rocket.ResetOffset(ctx, queues[i], group, m.To); err != nil {
			return fmt.Errorf("partition %d of topic %q (%s already reset): %w", m.Partition, m.Topic,
				text.Count(i, "partition"), err)
		}
	}
	return nil
}

// Move is the offset change of one partition in a reset.
type Move struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"` // -1 if no offset was committed
	To        int64  `json:"to"`
}

// plan computes the group's new offsets.
func (r *Reset) plan(ctx context.Context, c *Client, group string) ([]Move, error) {
	g, err := c.DescribeGroup(ctx, group)
	switch {
	case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
		return nil, err
	case slices.ContainsFunc(g.Members, func(m Member) bool { return m.blocksReset }):
		return nil, conflict("the group has %s, which would overwrite the offsets; stop them first",
			text.Count(len(g.Members), "member"))
	}
	r.running = slices.ContainsFunc(g.Members, func(m Member) bool { return m.needsRedirect })
	r.absent = g.traits.RedirectAbsent && len(g.Offsets) > 0
	wanted := map[string][]int32{}
	maps.Copy(wanted, r.Topics)
	committed := map[string]map[int32]int64{}
	for _, p := range g.Offsets {
		if p.Committed < 0 {
			continue
		}
		if committed[p.Topic] == nil {
			committed[p.Topic] = map[int32]int64{}
		}
		committed[p.Topic][p.Partition] = p.Committed
		if len(r.Topics) == 0 && p.End >= 0 {
			wanted[p.Topic] = append(wanted[p.Topic], p.Partition)
		}
	}
	if len(wanted) == 0 {
		return nil, errors.New("no committed offsets to reset; specify topics (--topic)")
	}
	moves := []Move{}
	for topic, numbers := range wanted {
		more, err := r.moves(ctx, c, topic, numbers, committed[topic])
		if err != nil {
			return nil, fmt.Errorf("topic %q: %w", topic, err)
		}
		moves = append(moves, more...)
	}
	slices.SortFunc(moves, func(a, b Move) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return moves, nil
}

// moves computes the new offsets in one topic, for all partitions if numbers is empty.
func (r *Reset) moves(
	ctx context.Context, c *Client, topic string, numbers []int32, committed map[int32]int64,
) ([]Move, error) {
	starts, err := c.OffsetsAt(ctx, topic, Earliest)
	if err != nil {
		return nil, err
	}
	ends, err := c.OffsetsAt(ctx, topic, Latest)
	if err != nil {
		return nil, err
	}
	times := ends
	if r.To == "time" {
		if r.Stored {
			times, err = r.rocket.StoredFrom(ctx, topic, r.Time)
		} else {
			times, err = c.OffsetsAt(ctx, topic, r.Time.UnixMilli())
		}
		if err != nil {
			return nil, err
		}
	}
	if len(numbers) == 0 {
		numbers = slices.Collect(maps.Keys(starts))
	}
	slices.Sort(numbers)
	var moves []Move
	for _, number := range slices.Compact(numbers) {
		start, ok := starts[number]
		if !ok {
			return nil, fmt.Errorf("partition %d does not exist or has no leader", number)
		}
		m := Move{Topic: topic, Partition: number, From: -1}
		if from, ok := committed[number]; ok {
			m.From = from
		}
		if _, known := times[number]; !known {
			return nil,
				fmt.Errorf("store times of partition %d are unavailable because RocketMQ clients cannot read it; "+
					"omit --stored", number)
		}
		m.To = min(max(r.target(m.From, start, ends[number], times[number]), start), ends[number])
		moves = append(moves, m)
	}
	return moves, nil
}

// target returns a partition's new offset before clamping.
func (r *Reset) target(from, start, end, atTime int64) int64 {
	switch r.To {
	case "earliest":
		return start
	case "latest":
		return end
	case "time":
		return atTime
	case "shift":
		return max(from, start) + min(*r.Shift, end-start)
	default:
		return *r.Offset
	}
}

func targets(moves []Move) map[string]map[int32]int64 {
	offsets := map[string]map[int32]int64{}
	for _, m := range moves {
		if offsets[m.Topic] == nil {
			offsets[m.Topic] = map[int32]int64{}
		}
		offsets[m.Topic][m.Partition] = m.To
	}
	return offsets
}
