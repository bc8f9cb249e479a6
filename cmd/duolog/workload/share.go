package workload

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (b *kafkaBroker) newGroup(ctx context.Context, group string, topics []string) (int64, error) {
	first, end, err := b.bounds(ctx, topics)
	if err != nil {
		return 0, err
	}
	records := int64(0)
	end.Each(func(e kadm.ListedOffset) { records += e.Offset - first[e.Topic][e.Partition].Offset })
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
		},
	}}
	response, err := r.RequestWith(ctx, b.client)
	if err != nil {
		return 0, err
	}
	for _, resource := range response.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return 0, fmt.Errorf("share group %s: %w", group, err)
		}
	}
	return records, nil
}

// lease runs a share group member that accepts each poll's records and waits for the confirmation, like Java's
// commitSync.
func (b *kafkaBroker) lease(ctx context.Context, group string, topics []string, acked func(records, bytes int)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := &failures{stop: cancel}
	client, err := kgo.NewClient(b.options.kafka(kgo.ShareGroup(group), kgo.ConsumeTopics(topics...),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { f.note(results.Error()) }))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches, bytes := client.PollFetches(ctx), 0
		fetches.EachRecord(func(r *kgo.Record) { bytes += len(r.Value) })
		client.MarkAcks(kgo.AckAccept)
		f.note(cmp.Or(fetches.Err(), client.FlushAcks(ctx)))
		if ctx.Err() != nil {
			return failed(ctx)
		}
		if n := fetches.NumRecords(); n > 0 {
			acked(n, bytes)
		}
	}
}
