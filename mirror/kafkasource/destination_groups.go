package kafkasource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/mirror/source"
)

// Positions implements source.Destination.
func (d *Destination) Positions(ctx context.Context, groups []*source.GroupAt) error {
	share := map[string]bool{}
	for _, shard := range d.client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			return fmt.Errorf("list groups: %w", shard.Err)
		}
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			share[g.Group] = strings.EqualFold(g.GroupType, "share")
		}
	}
	var names []string
	byName := map[string]*source.GroupAt{}
	for _, g := range groups {
		if isShare, known := share[g.Name]; known {
			g.Share = isShare
		}
		g.Committed = map[source.Address]int64{}
		if g.Share {
			g.Err = d.sharePositions(ctx, g)
		} else {
			names = append(names, g.Name)
			byName[g.Name] = g
		}
	}
	for part := range slices.Chunk(names, groupsPerRequest) {
		for name, fetched := range d.admin.FetchManyOffsets(ctx, part...) {
			g := byName[name]
			if g == nil || errors.Is(fetched.Err, kerr.GroupIDNotFound) {
				continue
			}
			g.Err = fetched.Err
			for _, o := range fetched.Fetched.Sorted() {
				if o.Err == nil && o.At >= 0 {
					g.Committed[source.Address{Topic: o.Topic, Queue: source.Queue{Number: o.Partition}}] = o.At
				} else if kerr.IsRetriable(o.Err) {
					g.Err = o.Err
				}
			}
		}
	}
	for _, g := range groups {
		g.Err = needs(g.Err, fmt.Sprintf("Describe on group %q", g.Name))
	}
	return nil
}

func (d *Destination) sharePositions(ctx context.Context, g *source.GroupAt) error {
	r := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	r.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.Name}}
	response, err := r.RequestWith(ctx, d.client)
	if err != nil {
		return err
	}
	for _, described := range response.Groups {
		if err := kerr.ErrorForCode(described.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return err
		}
		for _, t := range described.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.StartOffset >= 0 {
					at := source.Address{Topic: t.Topic, Queue: source.Queue{Number: p.Partition}}
					g.Committed[at] = p.StartOffset
				}
			}
		}
	}
	return nil
}

// Commit implements source.Destination. The coordinator itself rejects the commit if the group has members.
func (d *Destination) Commit(ctx context.Context, g *source.GroupAt, offsets []source.Offset) error {
	wanted := kadm.Offsets{}
	for _, o := range offsets {
		wanted.Add(kadm.Offset{
			Topic: o.Topic, Partition: o.Queue.Number, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata,
		})
	}
	var err error
	if g.Share {
		err = d.commitShare(ctx, g.Name, wanted)
	} else {
		err = d.admin.CommitAllOffsets(ctx, g.Name, wanted)
	}
	if hasMembers(err) {
		return source.ErrGroupActive
	}
	return needs(err, fmt.Sprintf("Read on group %q or on one of its topics", g.Name))
}

// hasMembers reports whether a coordinator has rejected a commit from outside the group because the group is not empty.
func hasMembers(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup) ||
		errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration)
}

func (d *Destination) commitShare(ctx context.Context, group string, wanted kadm.Offsets) error {
	r := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	r.GroupID = group
	for name, partitions := range wanted {
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: name}
		for number, o := range partitions {
			t.Partitions = append(t.Partitions,
				kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: number, StartOffset: o.At})
		}
		r.Topics = append(r.Topics, t)
	}
	response, err := r.RequestWith(ctx, d.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
		}
	}
	return nil
}
