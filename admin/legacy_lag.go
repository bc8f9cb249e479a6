package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// deriveProgress sets a group's progress from standard requests, for brokers that do not report it; see
// queryGroup.
func (c *Client) deriveProgress(ctx context.Context, d *GroupDescription, reads map[string]bool, aged bool) error {
	name := d.Name
	committed, err := c.admin.FetchOffsets(ctx, name)
	err = cmp.Or(err, committed.Error())
	if d.Protocol == shareGroup && errors.Is(err, kerr.GroupIDNotFound) {
		// Apache Kafka stores share offsets separately
		committed, err = c.shareStartOffsets(ctx, name)
	}
	if err != nil {
		return err
	}
	for t := range committed {
		if _, read := reads[t]; !read {
			reads[t] = false
		}
	}
	var behind []backlog
	d.Offsets, behind, err = c.progress(ctx, committed, reads)
	if err == nil && aged {
		err = c.addAges(ctx, behind)
	}
	return err
}

// backlog is a partition with unconsumed records, starting at offset from.
type backlog struct {
	*Progress
	from int64
}

// progress returns a group's position in each partition of topics, sorted, and the partitions that have a backlog.
func (c *Client) progress(
	ctx context.Context, committed kadm.OffsetResponses, topics map[string]bool,
) (all []Progress, behind []backlog, err error) {
	all = []Progress{}
	if len(topics) == 0 {
		return all, nil, nil
	}
	names := slices.Sorted(maps.Keys(topics))
	starts, errStarts := c.admin.ListStartOffsets(ctx, names...)
	ends, errEnds := c.admin.ListEndOffsets(ctx, names...)
	var begins []int64 // start offset of each element of all
	for _, topic := range names {
		partitions := map[int32]bool{}
		for n := range committed[topic] {
			partitions[n] = true
		}
		for n := range ends[topic] {
			partitions[n] = true
		}
		for _, n := range slices.Sorted(maps.Keys(partitions)) {
			p := Progress{Topic: topic, Partition: n, Committed: -1, End: -1}
			if had, ok := committed.Lookup(topic, n); ok && had.At >= 0 {
				p.Committed, p.Metadata = had.At, had.Metadata
			}
			start := offsetIn(starts, topic, n)
			end := offsetIn(ends, topic, n)
			if start < 0 || end < 0 { // leaderless or deleted
				if p.Committed >= 0 {
					all, begins = append(all, p), append(begins, p.Committed)
				}
				continue
			}
			position := message.Offset(p.Committed)
			if position < 0 && topics[topic] {
				position = group.StartAtEndIfTrimmed
			}
			b := group.BacklogOf(position, message.Offset(start), message.Offset(end))
			p.End = end
			p.Lag = b.Lag
			p.Skipped = b.Skipped
			all, begins = append(all, p), append(begins, int64(b.Next))
		}
	}
	for i := range all {
		if all[i].Lag > 0 {
			behind = append(behind, backlog{&all[i], begins[i]})
		}
	}
	return all, behind, cmp.Or(errStarts, errEnds, retriable(starts), retriable(ends))
}

// offsetIn returns the listed offset, or -1 if the leader did not respond.
func offsetIn(listed kadm.ListedOffsets, topic string, partition int32) int64 {
	if o, ok := listed.Lookup(topic, partition); ok && o.Err == nil {
		return o.Offset
	}
	return -1
}

// retriable returns an error if a partition's leader is changing. Deleted partitions are ignored.
func retriable(listed kadm.ListedOffsets) (err error) {
	listed.Each(func(o kadm.ListedOffset) {
		if leaderless(o.Err) && !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			err = o.Err
		}
	})
	return err
}

// shareStartOffsets returns a share group's start offsets, below which all records are acknowledged.
func (c *Client) shareStartOffsets(ctx context.Context, name string) (kadm.OffsetResponses, error) {
	groups, err := c.admin.DescribeShareGroupOffsets(ctx, name)
	if err = cmp.Or(err, groups.Error()); err != nil {
		return nil, err
	}
	offsets := kadm.OffsetResponses{}
	groups[name].Offsets.Each(func(o kadm.ShareOffset) {
		if o.StartOffset >= 0 {
			offsets.Add(kadm.OffsetResponse{
				Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset, LeaderEpoch: -1},
			})
		}
	})
	return offsets, nil
}
