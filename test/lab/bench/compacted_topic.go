package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// compactedTopic is a topic that is filled, compacted and verified. Its single partition receives records numbered 0,
// 1, 2 and so on. The key is a pseudorandom function of the number.
type compactedTopic struct {
	server *compactor
	batch  int      // maximum batch size in bytes
	value  int      // bytes
	newest []uint32 // by key: the number of its newest record, plus 1
	next   uint32   // number of the next record
	closed int64    // all offsets below this must be compacted
}

const compactedName = "compacted"

// Sizes of the key, the number in the value, and the per-record overhead in a large batch.
const (
	keyBytes    = 12
	numberBytes = 4
	frameBytes  = 11
)

// keyOf derives the key of a record from its number (SplitMix64).
func (t *compactedTopic) keyOf(number uint32) int {
	x := (uint64(number) + 1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return int((x ^ x>>31) % uint64(len(t.newest)))
}

// markKey is the key of the marker records that force a segment roll. The newest marker is never compacted, so the
// previous one also remains.
const markKey = "mark"

func (t *compactedTopic) client(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(t.server.kafka), kgo.ClientID("duolog-lab"))...)
}

// admin calls f with an admin client for the server.
func (t *compactedTopic) admin(f func(*kadm.Client) error) error {
	client, err := t.client()
	if err != nil {
		return err
	}
	defer client.Close()
	return f(kadm.NewClient(client))
}

// set changes settings of the topic.
func (t *compactedTopic) set(ctx context.Context, pairs ...string) error {
	var changes []kadm.AlterConfig
	for i := 0; i < len(pairs); i += 2 {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: pairs[i], Value: &pairs[i+1]})
	}
	return t.admin(func(a *kadm.Client) error {
		responses, err := a.AlterTopicConfigs(ctx, changes, compactedName)
		if err != nil {
			return err
		}
		return responses[0].Err
	})
}

// A dirty ratio of 1 disables compaction, and 0 compacts everything.
const (
	dirtyRatio = "min.cleanable.dirty.ratio"
	never      = "1"
	always     = "0"
)

func (t *compactedTopic) create(ctx context.Context) error {
	policy, ratio := "compact", never
	return t.admin(func(a *kadm.Client) error {
		_, err := a.CreateTopic(ctx, 1, 1, map[string]*string{"cleanup.policy": &policy, dirtyRatio: &ratio},
			compactedName)
		return err
	})
}

// maxInFlight is the producer's limit on in-flight records.
const maxInFlight = 50_000

// fill writes the next records.
func (t *compactedTopic) fill(ctx context.Context, count int64) error {
	if int64(t.next)+count >= math.MaxUint32 {
		return fmt.Errorf("%d records are too many", count)
	}
	if err := t.set(ctx, dirtyRatio, never, segmentMs, strconv.FormatInt(aWeek.Milliseconds(), 10)); err != nil {
		return err
	}
	client, err := t.client(kgo.DefaultProduceTopic(compactedName), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(int32(t.batch)), kgo.MaxBufferedRecords(maxInFlight))
	if err != nil {
		return err
	}
	defer client.Close()
	type record struct {
		kgo.Record
		memory []byte
	}
	free := sync.Pool{New: func() any { return &record{memory: make([]byte, keyBytes+t.value)} }}
	var failed atomic.Pointer[error]
	for range count {
		if err := failed.Load(); err != nil {
			return *err
		}
		r := free.Get().(*record)
		key, value := r.memory[:keyBytes], r.memory[keyBytes:]
		k := t.keyOf(t.next)
		strconv.AppendInt(key[:0], 1e11+int64(k), 10)
		binary.BigEndian.PutUint32(value, t.next)
		r.Record = kgo.Record{Key: key, Value: value}
		t.next++
		t.newest[k] = t.next
		client.Produce(ctx, &r.Record, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.CompareAndSwap(nil, &err)
			}
			free.Put(r)
		})
	}
	if err := client.Flush(ctx); err != nil {
		return err
	}
	if err := failed.Load(); err != nil {
		return *err
	}
	return t.endSegment(ctx, client)
}

// segment.ms is a week, and is lowered briefly to force a segment roll.
const (
	segmentMs = "segment.ms"
	aWeek     = 7 * 24 * time.Hour
	aMoment   = 100 * time.Millisecond
)

// endSegment writes a marker to a new segment, because neither server compacts the active segment.
func (t *compactedTopic) endSegment(ctx context.Context, client *kgo.Client) error {
	if err := t.set(ctx, segmentMs, strconv.FormatInt(aMoment.Milliseconds(), 10)); err != nil {
		return err
	}
	time.Sleep(2 * aMoment)
	mark, err := client.ProduceSync(ctx, &kgo.Record{Key: []byte(markKey), Value: []byte(markKey)}).First()
	if err != nil {
		return err
	}
	t.closed = mark.Offset
	return nil
}

// begin starts compaction.
func (t *compactedTopic) begin(ctx context.Context) error { return t.set(ctx, dirtyRatio, always) }

// done reports whether compaction is complete.
func (t *compactedTopic) done(ctx context.Context) (done bool, err error) {
	client, err := t.client()
	if err != nil {
		return false, err
	}
	defer client.Close()
	until, err := t.server.until(ctx, client, compactedName)
	return until >= t.closed, err
}

// wait returns when everything is compacted.
func (t *compactedTopic) wait(ctx context.Context) error {
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for {
		if done, err := t.done(ctx); done || err != nil {
			return err
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// check reads the topic back. It must contain the newest record of each key and, apart from the newest marker, nothing
// else.
func (t *compactedTopic) check(ctx context.Context) (records int64, err error) {
	client, err := t.client(
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{compactedName: {0: kgo.NewOffset().AtStart()}}))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	wanted := int64(0)
	for _, number := range t.newest {
		if number != 0 {
			wanted++
		}
	}
	for marks, ended := 0, false; !ended; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, err
		}
		fetches.EachRecord(func(r *kgo.Record) {
			switch {
			case string(r.Key) == markKey:
				ended = r.Offset == t.closed
				marks++
				if marks > 2 {
					err = errors.New("old markers were not compacted")
				}
			case len(r.Value) != t.value:
				err = fmt.Errorf("offset %d has a value of %d bytes", r.Offset, len(r.Value))
			default:
				number := binary.BigEndian.Uint32(r.Value)
				if k := t.keyOf(number); t.newest[k] != number+1 {
					err = fmt.Errorf("offset %d has record %d of a key whose newest is %d", r.Offset, number,
						int64(t.newest[k])-1)
				}
				records++
			}
		})
		if err != nil {
			return 0, err
		}
	}
	if records != wanted {
		return 0, fmt.Errorf("%d records are left of %d keys", records, wanted)
	}
	return records, nil
}

// remove deletes a workload topic.
func (t *compactedTopic) remove(ctx context.Context, topic string) error {
	return t.admin(func(a *kadm.Client) error {
		_, err := a.DeleteTopic(ctx, topic)
		return err
	})
}
