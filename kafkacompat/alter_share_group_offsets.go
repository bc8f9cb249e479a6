package kafkacompat

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// AlterShareGroupOffsets, v0 (KIP-932): sets the start offsets of an empty share group, regardless of earlier
// acknowledgements.

func (f *Front) alterShareGroupOffsets(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req, resp := r.Body.(*kmsg.AlterShareGroupOffsetsRequest), kmsg.NewPtrAlterShareGroupOffsetsResponse()
	host, _, err := f.emptyShareGroup(ctx, req.GroupID) // the commit creates an unknown group
	if err != nil {
		resp.ErrorCode = coordinatorCode(err)
		resp.ErrorMessage = errorMessage(err)
		return resp, ctx.Err()
	}
	img := f.svc.Image()
	var offsets []group.Progress
	for i := range req.Topics {
		t, out := &req.Topics[i], kmsg.NewAlterShareGroupOffsetsResponseTopic()
		out.Topic = t.Topic
		topic, err := f.topicNamed(img, t.Topic)
		if err == nil {
			out.TopicID = topic.ID
		}
		for _, p := range t.Partitions {
			done := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
			partitionErr := err
			switch {
			case err != nil:
			case !hasPartition(topic, p.Partition):
				partitionErr = noPartition(topic, p.Partition, unknownTopicOrPartition)
			case p.StartOffset < 0:
				partitionErr = faultf(invalidRequest, "offset %d is negative", p.StartOffset)
			default:
				offsets = append(offsets, group.Progress{
					Queue: message.Queue{Topic: topic.ID, Number: p.Partition}, Offset: message.Offset(p.StartOffset),
					LeaderEpoch: -1, Expires: group.Never,
				})
			}
			done.ErrorCode = codeOf(partitionErr)
			done.ErrorMessage = errorMessage(partitionErr)
			out.Partitions = append(out.Partitions, done)
		}
		resp.Topics = append(resp.Topics, out)
	}
	future := host.Commit(&group.Commit{Group: req.GroupID, Generation: -1}, offsets)
	err, ok := future.Wait(ctx, nil)
	if !ok {
		err = ctx.Err()
	}
	if err != nil {
		resp.ErrorCode = coordinatorCode(err)
		resp.ErrorMessage = errorMessage(err)
		resp.Topics = nil
	}
	return resp, nil
}

// Share group offset requests wait for a loading coordinator, because franz-go does not retry them.
const (
	loadingWait  = 5 * time.Second
	loadingCheck = 20 * time.Millisecond
)

// emptyShareGroup returns the coordinator of a group whose offsets an operator may change. Any empty group may become a
// share group. found is nil if the group does not exist yet.
func (f *Front) emptyShareGroup(
	ctx context.Context, name string,
) (host *group.Host, found *group.Described, err error) {
	if name == "" {
		return nil, nil, group.ErrInvalidGroup
	}
	if host, err = f.svc.Coordinators.GroupHost(name); err != nil {
		return nil, nil, err
	}
	d, err := describeLoaded(ctx, host, name)
	switch n := len(d.Members) + len(d.Consumers); {
	case errors.Is(err, group.ErrUnknownGroup):
		return host, nil, nil
	case err != nil:
	case len(d.Members) > 0 && !d.Share:
		err = faultf(groupIDNotFound, "Group %s is not a share group.", name)
	case n > 0:
		err = fmt.Errorf("%w: %d", group.ErrNonEmptyGroup, n)
	}
	return host, &d, err
}

func describeLoaded(ctx context.Context, host *group.Host, name string) (group.Described, error) {
	d, err := host.Describe(name)
	if !errors.Is(err, group.ErrLoading) {
		return d, err
	}
	ctx, cancel := context.WithTimeout(ctx, loadingWait)
	defer cancel()
	for range ticks.Every(ctx, loadingCheck) {
		if d, err = host.Describe(name); !errors.Is(err, group.ErrLoading) {
			break
		}
	}
	return d, err
}
