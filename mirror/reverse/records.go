package reverse

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
)

// Limits of one step.
const (
	chunkBytes    = 1 << 20
	chunkRuns     = 256
	chunkMessages = 256 // for RocketMQ, which takes them one by one
)

// entry is a local record that is about to be copied.
type entry struct {
	offset  int64
	digest  uint64          // for RocketMQ
	delayed bool            // it was delivered here after a delay
	record  message.Record  // for Kafka
	message message.Message // for RocketMQ
}

// chunk holds the committed records from a ledger's Next to next.
type chunk struct {
	entries []entry
	next    int64
	bytes   int
	codec   message.Codec
}

func runsOf(entries []entry) (runs []run) {
	for i := range entries {
		offset := entries[i].offset
		if n := len(runs); n > 0 && runs[n-1].End == offset {
			runs[n-1].End++
		} else {
			runs = append(runs, run{offset, offset + 1})
		}
	}
	return runs
}

// eachBatch visits the committed batches that overlap a range, until visit returns false. It returns the offset at
// which it has stopped by itself. Offsets that retention has deleted are skipped.
func (l *lane) eachBatch(
	ctx context.Context, from, to int64, visit func(*rocketcore.Found) (bool, error),
) (next int64, _ error) {
	options := rocketcore.ReadOptions{MaxBytes: chunkBytes, MinOne: true, Isolation: rocketcore.ReadMessages}
	for from < to {
		got, err := l.store.Read(ctx, l.queue, message.Offset(from), options)
		if errors.Is(err, rocketcore.ErrOffsetOutOfRange) && from < int64(got.Start) {
			from = int64(got.Start)
			continue
		}
		more := int64(got.Next) > from
		for i := range got.Batches {
			if err != nil || !more || int64(got.Batches[i].BaseOffset) >= to {
				break
			}
			more, err = visit(&got.Batches[i])
		}
		got.Release()
		if err != nil || !more {
			return from, err
		}
		from = int64(got.Next)
	}
	return to, nil
}

// eachRecord visits the committed records of a range. They are valid only during the call.
func (l *lane) eachRecord(ctx context.Context, from, to int64, visit func(offset int64, r *message.Record)) error {
	_, err := l.eachBatch(ctx, from, to, func(f *rocketcore.Found) (bool, error) {
		return true, l.store.Decoder().EachRecord(ctx, f, message.Offset(from), func(r *message.Record, _ bool) bool {
			offset := int64(f.BaseOffset) + int64(r.OffsetDelta)
			if offset < to {
				visit(offset, r)
			}
			return offset < to
		})
	})
	return err
}

// readBatch reads the records of the next Kafka batch: at least one, and no more than fit into maxBytes.
func (l *lane) readBatch(ctx context.Context, from, to int64, maxBytes int) (*chunk, error) {
	c := &chunk{bytes: message.BatchHeaderBytes}
	runs := 0
	full := false
	next, err := l.eachBatch(ctx, from, to, func(f *rocketcore.Found) (bool, error) {
		records, err := delivery.KafkaBatch(l.Env, f).Iterate(message.Limits{})
		if err != nil {
			return false, fmt.Errorf("the batch at offset %d: %w", f.BaseOffset, err)
		}
		defer records.Close()
		for !full && records.Next() {
			r := records.Record()
			offset := int64(f.BaseOffset) + int64(r.OffsetDelta)
			if offset < from || offset >= to {
				continue
			}
			n := len(c.entries)
			if n == 0 || c.entries[n-1].offset != offset-1 {
				runs++
			}
			size := maxEncodedBytes(r)
			full = n > 0 && (c.bytes+size > maxBytes || runs > chunkRuns || n == message.MaxOrdinal)
			if full {
				c.next = offset
				break
			}
			if n == 0 {
				c.codec = f.Batch.Codec()
			}
			c.entries = append(c.entries, entry{offset: offset, record: r.Clone()})
			c.bytes += size
		}
		return !full, records.Err()
	})
	if !full {
		c.next = next
	}
	return c, err
}

// maxEncodedBytes is an upper bound of a record's size in a batch.
func maxEncodedBytes(r *message.Record) int {
	const recordOverhead, headerOverhead = 36, 10
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// readMessages reads the next RocketMQ messages.
func (l *lane) readMessages(ctx context.Context, from, to int64) (*chunk, error) {
	c, full := &chunk{}, false
	next, err := l.eachBatch(ctx, from, to, func(f *rocketcore.Found) (bool, error) {
		err := l.store.Decoder().EachMessage(ctx, f, message.Offset(from),
			func(r *message.Record, a *message.Attributes) bool {
				offset := int64(f.BaseOffset) + int64(r.OffsetDelta)
				full = offset >= to || len(c.entries) == chunkMessages || c.bytes >= chunkBytes
				if full {
					c.next = offset
					return false
				}
				own := r.Clone()
				m := delivery.Convert(l.Env, l.at.Topic, l.at.Queue.Number, f, &own, a).Message
				prepare(&m, l.queue, offset)
				c.entries = append(c.entries,
					entry{offset: offset, digest: digest(r, true), delayed: f.Due != 0, message: m})
				c.bytes += len(m.Body)
				return true
			})
		return !full, err
	})
	if !full {
		c.next = next
	}
	return c, err
}

// originPrefix begins the value of source.OriginProperty. The retry count keeps a retry of the message from counting as
// a copy.
func originPrefix(q message.Queue, reconsumeTimes int32) string {
	h := fnv.New64a()
	h.Write(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(q.Topic[:], uint32(q.Number)),
		uint32(reconsumeTimes)))
	return fmt.Sprintf("%016x/", h.Sum64())
}

// Origin returns the local offset of a message of a RocketMQ source, or false if it was not copied back from the queue.
func Origin(q message.Queue, b *rocketcore.MirrorBatch) (offset int64, ok bool) {
	records, err := b.Batch.Records(message.Limits{})
	if err != nil || len(records) != 1 {
		return 0, false
	}
	attributes, err := message.DecodeAttributes(b.Attributes)
	if err != nil || len(attributes) != 1 {
		return 0, false
	}
	for _, h := range slices.Backward(records[0].Headers) {
		if h.Key == source.OriginProperty {
			number, ok := strings.CutPrefix(string(h.Value), originPrefix(q, attributes[0].ReconsumeTimes))
			offset, err := strconv.ParseInt(number, 10, 64)
			valid := err == nil && offset >= 0 && offset < math.MaxInt64
			return offset, ok && valid
		}
	}
	return 0, false
}

// prepare turns a delivered message into one that a broker stores at once, in the given queue.
func prepare(m *message.Message, q message.Queue, offset int64) {
	properties := make([]message.Property, 0, len(m.Properties)+1)
	for _, p := range m.Properties {
		switch {
		case message.Delays(p.Name), p.Name == delivery.Prepared, p.Name == delivery.Priority:
			value := p.Value
			if message.IsElapsed(value) {
				value = strings.TrimPrefix(value, message.MarkElapsed(""))
			}
			properties = append(properties, message.Property{Name: delivery.OriginalPrefix + p.Name, Value: value})
		case p.Name == source.OriginProperty, p.Name == delivery.RealTopic, p.Name == delivery.RealQueue:
		default:
			properties = append(properties, p)
		}
	}
	origin := originPrefix(q, m.ReconsumeTimes) + strconv.FormatInt(offset, 10)
	m.Properties = append(properties, message.Property{Name: source.OriginProperty, Value: origin})
	m.SysFlag &^= delivery.ServerFlags | rocketfmt.SysCompressed | rocketfmt.SysCompression
}

// digest identifies a record on both sides. Other headers are left out, because a copy may present them differently.
func digest(r *message.Record, withTimestamp bool) uint64 {
	h := fnv.New64a()
	var head [16]byte
	binary.BigEndian.PutUint64(head[:], uint64(len(r.Key)))
	if withTimestamp {
		binary.BigEndian.PutUint64(head[8:], uint64(r.Timestamp))
	}
	h.Write(head[:])
	h.Write(r.Key)
	h.Write(r.Value)
	for _, header := range r.Headers {
		if header.Key == message.PropertyUniqKey {
			h.Write(header.Value)
		}
	}
	return h.Sum64()
}

// settings returns those of the lane's topic.
func (l *lane) settings() image.Settings {
	if topic, ok := l.Image().TopicByID(image.UUID(l.queue.Topic)); ok {
		return l.Router.SettingsOf(topic)
	}
	return image.Settings{}
}
