package read

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// FindOptions limits a search by key.
type FindOptions struct {
	// Begin and End are the inclusive range of store times, in ms of log time. An End of 0 means unbounded.
	Begin, End int64
	// Max is the maximum number of records, at most 1024. The default is 64, RocketMQ's maxMsgsNumBatch.
	Max int
	// MaxBytes limits the total size of keys, values and headers, but one record is always allowed. The default is 16
	// MiB.
	MaxBytes int
}

const (
	defaultFindMax   = 64
	findMaxLimit     = 1024
	defaultFindBytes = 16 << 20
	// findBatches limits the batches that one search reads, so that false index hits cannot make it endless.
	findBatches = 4096
)

func (o FindOptions) withDefaults() FindOptions {
	if o.Max <= 0 {
		o.Max = defaultFindMax
	}
	o.Max = min(o.Max, findMaxLimit)
	if o.MaxBytes <= 0 {
		o.MaxBytes = defaultFindBytes
	}
	if o.End == math.MaxInt64 { // clients send this for "unbounded"
		o.End = 0
	}
	return o
}

// Match is a record that was found.
type Match struct {
	// Batch describes the record's batch, without the batch's bytes.
	Batch  Found
	Offset message.Offset
	Record message.Record
}

// Position returns the record's position.
func (m *Match) Position() message.Position {
	return m.Batch.Position + message.Position(m.Record.OffsetDelta)
}

// FindByKey finds records of a topic by key, newest first. It matches the whole record key, its space-separated parts,
// the parts of the KEYS header, and the UNIQ_KEY header, so it finds records of both protocols. It covers every entry
// applied on this replica at the time of the call, and waits until their keys are indexed or ctx is done.
//
// Errors: ctx's error, ErrClosed, ErrFailed, and ErrCorrupt or ErrRemote if a candidate is unreadable.
func (s *Search) FindByKey(ctx context.Context, topic message.TopicID, key string, o FindOptions) ([]Match, error) {
	return s.find(ctx, topic, key, false, o)
}

// FindByUniqueID is FindByKey restricted to the message IDs that RocketMQ clients assign (UNIQ_KEY).
func (s *Search) FindByUniqueID(ctx context.Context, topic message.TopicID, id string, o FindOptions) ([]Match, error) {
	return s.find(ctx, topic, id, true, o)
}

func (s *Search) find(
	ctx context.Context, topic message.TopicID, key string, unique bool, o FindOptions,
) ([]Match, error) {
	rd := s.rd
	rd.counters.finds.Inc()
	for {
		began := rd.shard.Progress()
		if err := s.keys.CatchUp(ctx, began.Applied); err != nil {
			return nil, fmt.Errorf("the latest keys are not indexed yet, %s: %w", s.keys.Progress(), s.logError(err))
		}
		f := finder{
			rd: rd, keys: s.keys, ctx: ctx, topic: topic, key: key, unique: unique, options: o.withDefaults(),
			applied: began.Applied, views: map[int32]*View{},
		}
		var err error
		for _, t := range slices.Backward(rd.tiers[:]) {
			if err = t.find(&f); err != nil {
				break
			}
		}
		if rd.shard.Progress().Incarnation != began.Incarnation {
			continue // a snapshot replaced the log meanwhile
		}
		if err == nil && !f.foundUnique() {
			err = f.corruption
		}
		if err != nil {
			return nil, err
		}
		return f.found, nil
	}
}

// finder is the state of one search.
type finder struct {
	rd      *Reader
	keys    *keyindex.Index
	ctx     context.Context
	topic   message.TopicID
	key     string
	unique  bool
	options FindOptions
	applied uint64

	views      map[int32]*View // nil: there is no such queue
	found      []Match
	bytes      int
	batches    int
	corruption error // first error of a skipped batch
}

// full reports whether the search has found as many records as it may return.
func (f *finder) full() bool { return len(f.found) == f.options.Max }

// foundUnique reports whether a search by message ID has found the message, so that unreadable data does not matter.
func (f *finder) foundUnique() bool { return f.unique && len(f.found) > 0 }

// has reports whether the search has already found records of the batch at a position.
func (f *finder) has(p message.Position) bool {
	return slices.ContainsFunc(f.found, func(m Match) bool { return m.Batch.Position == p })
}

// pass records the error of a skipped batch.
func (f *finder) pass(err error) {
	f.corruption = cmp.Or(f.corruption, err)
}

func (f *finder) view(number int32) (*View, error) {
	if v, ok := f.views[number]; ok {
		return v, nil
	}
	v, err := f.rd.shard.View(message.Queue{Topic: f.topic, Number: number})
	switch {
	case errors.Is(err, state.ErrUnknownQueue):
		f.views[number] = nil
		return nil, nil
	case err != nil:
		return nil, err
	}
	f.views[number] = &v
	return &v, nil
}

// batch collects the matching records of a batch, newest first, up to the limits.
func (f *finder) batch(v *View, b *Found) (more bool, err error) {
	if b.Time < f.options.Begin {
		return false, nil // all others are older
	}
	if f.options.End > 0 && b.Time > f.options.End {
		return true, nil
	}
	if committed, err := f.rd.committed(v, b); err != nil || !committed {
		return err == nil, err
	}
	var own []Match
	around := *b
	around.Batch, around.Attributes = nil, bytes.Clone(b.Attributes)
	err = f.rd.decoder.EachRecord(f.ctx, b, v.Start, func(r *message.Record, lasting bool) bool {
		if !r.HasKey(f.key, f.unique) {
			return true
		}
		if len(own) == f.options.Max { // keep the newest
			own = append(own[:0], own[1:]...)
		}
		kept := *r
		if !lasting {
			kept = r.Clone()
		}
		own = append(own, Match{Batch: around, Offset: b.OffsetOf(r), Record: kept})
		return true
	})
	if err != nil && !errors.Is(err, ErrUndecodableBatch) {
		return false, err
	}
	for i := range slices.Backward(own) {
		f.bytes += recordBytes(&own[i].Record)
		if f.full() || len(f.found) > 0 && f.bytes > f.options.MaxBytes {
			return false, nil
		}
		f.found = append(f.found, own[i])
	}
	return len(f.found) < f.options.Max, nil
}

func recordBytes(r *message.Record) int {
	n := len(r.Key) + len(r.Value)
	for i := range r.Headers {
		n += len(r.Headers[i].Key) + len(r.Headers[i].Value)
	}
	return n
}

// hasKey reports whether a record of a batch has an indexable key. An undecodable batch has none.
func hasKey(b message.Batch, key string) (has bool) {
	_ = b.EachKey(message.Limits{}, func(k []byte, _ int) { has = has || string(k) == key })
	return has
}
