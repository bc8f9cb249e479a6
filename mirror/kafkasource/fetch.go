package kafkasource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	fetchBytes     = 8 << 20
	partitionBytes = 1 << 20 // at least, so that a batch of the usual maximum size fits
	fetchWaitMs    = 500
)

// lane reads the partitions that one broker leads. Its requests carry their leader epochs, so it fails after any leader
// change, and the next lane checks for truncation.
type lane struct {
	source   *Source
	broker   *kgo.Broker
	epochs   map[*source.Cursor]int32
	ids      map[string]image.UUID
	verified bool
	turn     int // rotates the partitions, because a broker fills its response in their order
}

// Lanes implements source.Source.
func (s *Source) Lanes(ctx context.Context, cursors []*source.Cursor) (lanes []source.Lane, _ error) {
	topics, ids := map[string]*kmsg.MetadataResponseTopic{}, map[string]image.UUID{}
	for _, c := range cursors {
		topics[c.Topic] = nil
	}
	known, err := s.metadata(ctx, slices.Sorted(maps.Keys(topics))...)
	if err != nil {
		return nil, err
	}
	partitions := map[partition]*kmsg.MetadataResponseTopicPartition{}
	for i := range known.Topics {
		t := &known.Topics[i]
		topics[*t.Topic], ids[*t.Topic] = t, t.TopicID
		for j := range t.Partitions {
			partitions[partition{*t.Topic, t.Partitions[j].Partition}] = &t.Partitions[j]
		}
	}
	byLeader, epochs := map[int32][]*source.Cursor{}, map[*source.Cursor]int32{}
	for _, c := range cursors {
		switch t, p := topics[c.Topic], partitions[partition{c.Topic, c.Queue.Number}]; {
		case t == nil, t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			c.Err = errors.New("the topic does not exist at the source")
		case t.ErrorCode != 0:
			c.Err = kerr.ErrorForCode(t.ErrorCode)
		case c.TopicID != (image.UUID{}) && c.TopicID != t.TopicID:
			c.Err = source.ErrRecreated
		case p == nil || p.Leader < 0:
			c.Err = errors.New("the partition has no leader at the source")
		default:
			byLeader[p.Leader] = append(byLeader[p.Leader], c)
			epochs[c] = p.LeaderEpoch
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		l := &lane{source: s, broker: s.client.Broker(int(leader)), epochs: epochs, ids: ids}
		lanes = append(lanes, source.Lane{Cursors: byLeader[leader], Bytes: fetchBytes, Read: l.read})
	}
	return lanes, nil
}

func byPartition(cursors []*source.Cursor) map[partition]*source.Cursor {
	index := make(map[partition]*source.Cursor, len(cursors))
	for _, c := range cursors {
		index[partition{c.Topic, c.Queue.Number}] = c
	}
	return index
}

// verify returns a failed chunk for each cursor whose last epoch may not reach its offset at the source (KIP-320).
func (l *lane) verify(ctx context.Context, cursors []*source.Cursor) (failed []source.Chunk, _ error) {
	r := kmsg.NewPtrOffsetForLeaderEpochRequest()
	for _, c := range cursors {
		if c.Epoch < 0 || l.epochs[c] < 0 {
			continue
		}
		if n := len(r.Topics); n == 0 || r.Topics[n-1].Topic != c.Topic {
			r.Topics = append(r.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: c.Topic})
		}
		t := &r.Topics[len(r.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
			Partition: c.Queue.Number, CurrentLeaderEpoch: l.epochs[c], LeaderEpoch: c.Epoch,
		})
	}
	if len(r.Topics) == 0 {
		return nil, nil
	}
	r.ReplicaID = -1
	response, err := r.RequestWith(ctx, l.broker)
	if err != nil {
		return nil, err
	}
	index := byPartition(cursors)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			switch c := index[partition{t.Topic, p.Partition}]; {
			case c == nil:
			case p.ErrorCode != 0:
				failed = append(failed, source.Chunk{Cursor: c, Err: kerr.ErrorForCode(p.ErrorCode)})
			case p.EndOffset >= 0 && p.EndOffset < c.Offset:
				failed = append(failed, source.Chunk{Cursor: c, Err: source.Truncated(c, p.EndOffset)})
			case l.epochs[c] < c.Epoch: // the leader has confirmed its epoch
				failed = append(failed, source.Chunk{Cursor: c, Err: source.Brokenf(
					"the source was restored or recreated: its leader epoch fell from %d to %d", c.Epoch, l.epochs[c])})
			}
		}
	}
	return failed, nil
}

func (l *lane) read(ctx context.Context, cursors []*source.Cursor, maxBytes int) (chunks []source.Chunk, _ error) {
	if !l.verified {
		failed, err := l.verify(ctx, cursors)
		l.verified = true
		if err != nil || len(failed) > 0 {
			return failed, err
		}
	}
	l.turn %= len(cursors)
	response, err := l.request(slices.Concat(cursors[l.turn:], cursors[:l.turn]), maxBytes).RequestWith(ctx, l.broker)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	index, names := byPartition(cursors), map[image.UUID]string{}
	for name, id := range l.ids {
		names[id] = name
	}
	var outside []*source.Cursor
	for _, t := range response.Topics {
		if t.Topic == "" {
			t.Topic = names[t.TopicID]
		}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			c := index[partition{t.Topic, p.Partition}]
			delete(index, partition{t.Topic, p.Partition})
			switch {
			case c == nil:
			case p.ErrorCode == kerr.OffsetOutOfRange.Code:
				outside = append(outside, c)
			default:
				chunks = append(chunks, chunkOf(c, p))
				if len(p.RecordBatches) > 0 {
					l.turn++
				}
			}
		}
	}
	return append(chunks, l.source.locate(ctx, outside)...), nil
}

func (l *lane) request(cursors []*source.Cursor, maxBytes int) *kmsg.FetchRequest {
	r := kmsg.NewPtrFetchRequest()
	r.ReplicaID = -1
	r.MaxWaitMillis = fetchWaitMs
	r.MinBytes = 1
	r.MaxBytes = int32(maxBytes)
	r.SessionEpoch = -1
	each := int32(min(max(maxBytes/len(cursors), partitionBytes), maxBytes))
	for _, c := range cursors {
		if n := len(r.Topics); n == 0 || r.Topics[n-1].Topic != c.Topic {
			r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: c.Topic, TopicID: l.ids[c.Topic]})
		}
		p, t := kmsg.NewFetchRequestTopicPartition(), &r.Topics[len(r.Topics)-1]
		p.Partition = c.Queue.Number
		p.CurrentLeaderEpoch = l.epochs[c]
		p.FetchOffset = c.Offset
		p.PartitionMaxBytes = each
		t.Partitions = append(t.Partitions, p)
	}
	return r
}

// locate finds out on which side of their partitions some cursors are.
func (s *Source) locate(ctx context.Context, cursors []*source.Cursor) (chunks []source.Chunk) {
	if len(cursors) == 0 {
		return nil
	}
	wanted := map[string][]int32{}
	for _, c := range cursors {
		wanted[c.Topic] = append(wanted[c.Topic], c.Queue.Number)
	}
	starts := s.listOffsets(ctx, wanted, earliest)
	ends := s.listOffsets(ctx, wanted, latest)
	for _, c := range cursors {
		at := partition{c.Topic, c.Queue.Number}
		end, known := ends[at]
		chunk := source.Chunk{Cursor: c, Start: starts[at], End: end}
		switch {
		case known && end < c.Offset:
			chunk.Err = source.Truncated(c, end)
		case !known || chunk.Start <= c.Offset: // the next lane checks the leader epoch
			chunk.Err = fmt.Errorf("offset %d: %w", c.Offset, kerr.OffsetOutOfRange)
		}
		chunks = append(chunks, chunk)
	}
	return chunks
}

// limits leaves the size of a batch to the engine.
var limits = message.Limits{MaxBatchBytes: 1 << 30}

// chunkOf validates the batches of a partition. They keep the response's memory.
func chunkOf(c *source.Cursor, p *kmsg.FetchResponseTopicPartition) source.Chunk {
	chunk := source.Chunk{Cursor: c, Start: p.LogStartOffset, End: p.HighWatermark, Err: readError(p.ErrorCode)}
	framed, err := message.Split(p.RecordBatches) // the last batch may be cut off
	if chunk.Err != nil || len(framed) == 0 {
		if chunk.Err == nil && len(p.RecordBatches) > partitionBytes {
			chunk.Err = fmt.Errorf("the batch at offset %d: %w", c.Offset, err)
		}
		return chunk
	}
	for _, b := range framed {
		batches := []message.Batch{b}
		if message.IsOldFormat(b) {
			batches, err = message.ConvertFetched(b, limits)
		} else {
			_, err = message.CheckFetched(b, limits)
		}
		if err != nil {
			if len(chunk.Batches) == 0 { // otherwise the next read reports it
				chunk.Err = fmt.Errorf("the batch at offset %d: %w", c.Offset, err)
			}
			break
		}
		for _, b := range batches {
			chunk.Batches = append(chunk.Batches,
				rocketcore.MirrorBatch{Base: b.BaseOffset(), Batch: b, Time: b.MaxTimestamp(), Epoch: b.LeaderEpoch()})
		}
	}
	return chunk
}
