package rocketsource

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/route"
)

const (
	// pullBytes and pullMessages are upper bounds. Apache RocketMQ returns at most 32 messages by default.
	pullBytes    = 256 << 10
	pullMessages = 512
	pullWaitMs   = 1000
	// maxBodyBytes limits a decompressed body, like the decompressed size of a batch.
	maxBodyBytes = 64 << 20
)

// lane reads one queue.
type lane struct {
	broker   broker
	verified bool
}

// Lanes implements source.Source.
func (s *Source) Lanes(ctx context.Context, cursors []*source.Cursor) (lanes []source.Lane, _ error) {
	brokers, err := s.brokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range cursors {
		i := slices.IndexFunc(brokers, func(b broker) bool { return b.Name == c.Queue.Broker })
		if i < 0 {
			c.Err = fmt.Errorf("broker %q is not registered with the name server", c.Queue.Broker)
			continue
		}
		l := &lane{broker: brokers[i]}
		lanes = append(lanes, source.Lane{Cursors: []*source.Cursor{c}, Bytes: pullBytes, Read: l.read})
	}
	return lanes, nil
}

// pull reads without committing an offset, in a group that every broker knows.
func (l *lane) pull(
	ctx context.Context, c *source.Cursor, offset int64, messages, waitMs int,
) (*remoting.Command, error) {
	flags := int64(remoting.PullSubscription)
	if waitMs > 0 {
		flags |= int64(remoting.PullSuspend)
	}
	return l.broker.call(ctx, remoting.NewRequest(remoting.PullMessage).
		Field("consumerGroup", route.ToolsGroup).Field("topic", c.Topic).IntField("queueId", int64(c.Queue.Number)).
		IntField("queueOffset", offset).IntField("maxMsgNums", int64(messages)).IntField("sysFlag", flags).
		IntField("commitOffset", 0).IntField("suspendTimeoutMillis", int64(waitMs)).IntField("subVersion", 0).
		Field("subscription", "*").Field("expressionType", "TAG"),
		remoting.PullNotFound, remoting.PullRetryImmediately, remoting.PullOffsetMoved)
}

// verify compares the last copied message with the source's. RocketMQ has neither topic ids nor epochs, so this is the
// only sign of a queue that was truncated or recreated and has grown again.
func (l *lane) verify(ctx context.Context, c *source.Cursor) error {
	if c.Timestamp == 0 {
		return nil
	}
	response, err := l.pull(ctx, c, c.Offset-1, 1, 0)
	if err != nil || len(response.Body) == 0 {
		return err
	}
	m, _, err := remoting.DecodeMessage(response.Body)
	if err == nil && m.QueueOffset == c.Offset-1 && m.BornTime != c.Timestamp {
		return source.Brokenf("the source was truncated or recreated: it has another message at the copied offset %d",
			m.QueueOffset)
	}
	return err
}

func (l *lane) read(ctx context.Context, cursors []*source.Cursor, maxBytes int) ([]source.Chunk, error) {
	c, waitMs := cursors[0], pullWaitMs
	if !l.verified {
		if err := l.verify(ctx, c); err != nil {
			return nil, err
		}
		l.verified, waitMs = true, 0
	}
	response, err := l.pull(ctx, c, c.Offset, max(pullMessages*maxBytes/pullBytes, 1), waitMs)
	if r, ok := errors.AsType[*client.ResponseError](err); ok && r.Code == remoting.NoPermission {
		return nil, fmt.Errorf("%w: %w", source.ErrDenied, err)
	}
	if err != nil {
		return nil, err
	}
	fields := response.Reader()
	chunk := source.Chunk{Cursor: c, Start: fields.Int64("minOffset"), End: fields.Int64("maxOffset")}
	next := fields.Int64("nextBeginOffset")
	switch err := fields.Err(); {
	case err != nil:
		return nil, err
	case chunk.Start > c.Offset:
		return []source.Chunk{chunk}, nil
	case chunk.End < c.Offset: // also reported as 0 by a broker that is starting, or that throttles the pull
		end, err := l.broker.offset(ctx, remoting.GetMaxOffset, c.Topic, c.Queue.Number)
		if err == nil && end < c.Offset {
			return nil, source.Truncated(c, end)
		}
		return nil, fmt.Errorf("broker %q does not serve offset %d: %s", l.broker.Name, c.Offset, response.Remark)
	}
	if reason, withheld := response.Fields.Get(remoting.WithheldReasonField); withheld {
		return nil, source.Brokenf("the source withholds a message at or after offset %d: %s", c.Offset, reason)
	}
	for rest := response.Body; len(rest) > 0; {
		var m remoting.Message
		if m, rest, err = remoting.DecodeMessage(rest); err != nil {
			return nil, fmt.Errorf("a message at or after offset %d: %w", c.Offset, err)
		}
		b, err := convert(&m)
		if err != nil {
			return nil, source.Brokenf("the message at offset %d cannot be stored: %v", m.QueueOffset, err)
		}
		chunk.Batches = append(chunk.Batches, b)
		if !isReleased(&m) {
			chunk.Produced = m.QueueOffset + 1
		}
		if isOversized(b.Batch) {
			chunk.Oversized = append(chunk.Oversized, m.QueueOffset)
		}
	}
	response.Memory.Release()
	chunk.Next = min(next, chunk.End)
	return []source.Chunk{chunk}, nil
}

// checkedAfterMs is the least age at which a broker checks a half message (transactionTimeOut), less a margin.
const checkedAfterMs = 5000

// isReleased reports whether a broker has held a message back: for a delay, a retry or the check of a transaction. Such
// messages keep arriving after all clients have stopped, and so do those that a reversed mirror sends.
func isReleased(m *remoting.Message) bool {
	if m.ReconsumeTimes > 0 {
		return true
	}
	if m.SysFlag&rocketfmt.SysTransactional != 0 {
		return m.StoreTime-m.BornTime > checkedAfterMs
	}
	for name := range rocketfmt.Properties(m.Properties) {
		delayed := name == delivery.RealTopic || name == delivery.TimerOut || message.Delays(name)
		if delayed || name == source.OriginProperty {
			return true
		}
	}
	return false
}

// isOversized reports whether a converted message is too large for RocketMQ consumers. The source may deliver it
// because it keeps the body compressed.
func isOversized(b message.Batch) bool {
	if len(b) <= consume.MaxBodyBytes {
		return false
	}
	records, err := b.Records(message.Limits{})
	return err != nil || len(records[0].Value) > consume.MaxBodyBytes
}

// deliveryProperties describe the cluster that delivers a message, so this cluster adds its own.
var deliveryProperties = map[string]bool{"CLUSTER": true, "MSG_REGION": true, "TRACE_ON": true}

// convert returns a message as a batch with its own memory.
func convert(from *remoting.Message) (rocketcore.MirrorBatch, error) {
	m := message.Message{Body: from.Body, Attributes: message.Attributes{
		Flag: from.Flag, SysFlag: from.SysFlag &^ (rocketfmt.SysBornHostV6 | rocketfmt.SysStoreHostV6),
		BornTime: from.BornTime, BornHost: from.BornHost, StoreHost: from.StoreHost,
		ReconsumeTimes: from.ReconsumeTimes,
	}}
	for name, value := range rocketfmt.Properties(from.Properties) {
		if !deliveryProperties[name] {
			m.Properties = append(m.Properties, message.Property{Name: name, Value: value})
		}
	}
	if err := m.Expand(maxBodyBytes); err != nil {
		return rocketcore.MirrorBatch{}, err
	}
	record, attributes, err := message.ToRecord(m)
	if err != nil {
		return rocketcore.MirrorBatch{}, err
	}
	return rocketcore.MirrorBatch{
		Base: message.Offset(from.QueueOffset), Batch: message.Build([]message.Record{record}, message.BuildOptions{}),
		Attributes: message.EncodeAttributes([]message.Attributes{attributes}),
		TagHash:    message.TagHash(m.Tag()), HasTagHash: true, Time: from.StoreTime, Epoch: -1,
	}, nil
}
