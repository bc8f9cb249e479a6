package kafkasource

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore/message"
)

// batchAt returns a batch of two records.
func batchAt(offset uint64) message.Batch {
	b := message.Build([]message.Record{{Value: []byte("a")}, {OffsetDelta: 1}}, message.BuildOptions{})
	binary.BigEndian.PutUint64(b, offset) // the checksum does not cover it
	return b
}

func fetched(err *kerr.Error, records []byte) handler {
	return always(&kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{
		Topic: "orders", TopicID: ordersID,
		Partitions: []kmsg.FetchResponseTopicPartition{
			{ErrorCode: codeOf(err), LogStartOffset: 3, HighWatermark: 10, RecordBatches: records},
		},
	}}})
}

func TestLanesLeaveOutUnreadablePartitions(t *testing.T) {
	serve(t, nil, func(t *testing.T, d *Destination) {
		cases := map[string]*source.Cursor{
			"":                           {Topic: "orders", TopicID: ordersID},
			"deleted and recreated":      {Topic: "orders", TopicID: image.UUID{2}},
			"has no leader":              {Topic: "orders", Queue: source.Queue{Number: 1}},
			"does not exist":             {Topic: "absent"},
			"TOPIC_AUTHORIZATION_FAILED": {Topic: "secret"},
		}
		lanes, err := d.Lanes(t.Context(), slices.Collect(maps.Values(cases)))
		must.OK(t, err)
		for want, cursor := range cases {
			checkError(t, cursor.Err, want)
		}
		if len(lanes) != 1 || !slices.Equal(lanes[0].Cursors, []*source.Cursor{cases[""]}) {
			t.Errorf("the lanes are %+v", lanes)
		}
	})
}

func TestLaneDetectsTruncation(t *testing.T) {
	for _, c := range []struct {
		name             string
		offset, epochEnd int64
		epoch            int32
		fetch            *kerr.Error
		batches          int
		err              string
		broken           bool
	}{
		{name: "first read", offset: 6, epoch: -1, batches: 1},
		{name: "epoch reaches the offset", offset: 6, epoch: 4, epochEnd: 6, batches: 1},
		{name: "epoch ends earlier", offset: 6, epoch: 4, epochEnd: 4, err: "offsets 4 to 5", broken: true},
		{name: "epoch has fallen", offset: 6, epoch: 9, epochEnd: -1, err: "from 9 to 5", broken: true},
		{name: "beyond the end", offset: 12, epoch: -1, fetch: kerr.OffsetOutOfRange, err: "10 to 11", broken: true},
		{name: "before the start", offset: 1, epoch: -1, fetch: kerr.OffsetOutOfRange},
		{name: "in range again", offset: 6, epoch: -1, fetch: kerr.OffsetOutOfRange, err: "OFFSET_OUT_OF_RANGE"},
		{name: "denied", offset: 6, epoch: -1, fetch: kerr.TopicAuthorizationFailed, err: source.ErrDenied.Error()},
	} {
		t.Run(c.name, func(t *testing.T) {
			ends := []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: c.epochEnd}}
			serve(t, script{
				kmsg.Fetch: fetched(c.fetch, batchAt(6)),
				kmsg.OffsetForLeaderEpoch: always(&kmsg.OffsetForLeaderEpochResponse{
					Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "orders", Partitions: ends}},
				}),
			}, func(t *testing.T, d *Destination) {
				cursors := []*source.Cursor{{Topic: "orders", Offset: c.offset, Epoch: c.epoch}}
				lanes, err := d.Lanes(t.Context(), cursors)
				must.OK(t, err)
				chunks, err := lanes[0].Read(t.Context(), cursors, fetchBytes)
				must.OK(t, err)
				got := chunks[0]
				checkError(t, got.Err, c.err)
				if _, broken := errors.AsType[*source.BrokenError](got.Err); broken != c.broken {
					t.Errorf("%v is permanent: %v", got.Err, broken)
				}
				if len(got.Batches) != c.batches || (got.Err == nil && got.Start != 3) {
					t.Errorf("got %+v", got)
				}
			})
		})
	}
}

func TestChunkKeepsIntactBatches(t *testing.T) {
	first, second, corrupt := batchAt(0), batchAt(2), batchAt(2)
	corrupt[len(corrupt)-1]++
	for name, c := range map[string]struct {
		records []byte
		batches int
		err     string
	}{
		"whole":          {slices.Concat(first, second), 2, ""},
		"last cut off":   {slices.Concat(first, second[:20]), 1, ""},
		"only a part":    {first[:20], 0, ""},
		"second corrupt": {slices.Concat(first, corrupt), 1, ""},
		"first corrupt":  {slices.Concat(corrupt, second), 0, "the batch at offset 0"},
	} {
		t.Run(name, func(t *testing.T) {
			got := chunkOf(&source.Cursor{}, &kmsg.FetchResponseTopicPartition{RecordBatches: c.records})
			checkError(t, got.Err, c.err)
			if len(got.Batches) != c.batches {
				t.Errorf("got %d batches, want %d", len(got.Batches), c.batches)
			}
		})
	}
}
