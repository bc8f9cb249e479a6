package rocketcore

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Types of reads; see package internal/read.
type (
	// ReadOptions controls a Read.
	ReadOptions = read.Options
	// ReadResult holds consecutive batches of a queue, in offset order.
	ReadResult = read.Result
	// Found is one stored batch.
	Found = read.Found
	// Isolation is a reader's isolation level for Kafka transactions.
	Isolation = read.Isolation
	// Aborted is an aborted transaction that overlaps a read.
	Aborted = read.Aborted
	// Decoder decodes the batches that reads return.
	Decoder = read.Decoder
	// Search finds records by position, key, time and term.
	Search = read.Search
	// FindOptions limits a search by key.
	FindOptions = read.FindOptions
	// Match is a record that a search by key has found.
	Match = read.Match
)

// Isolation levels.
const (
	ReadUncommitted = read.ReadUncommitted
	ReadCommitted   = read.ReadCommitted
	ReadMessages    = read.ReadMessages
)

// NoWait is the ReadOptions.Loaded of a read that neither waits for a download nor retries.
var NoWait = read.NoWait

func (s *Store) newReader() *read.Reader {
	cfg := read.Config{
		Shard: s.machine, Decoder: s.decoder, Remote: read.RemoteConfig{Describe: s.cfg.Tier.Describe},
		MaxBytes: s.options.ReadBytes, ReadAheadBytes: s.options.ReadAheadBytes, Faults: s.cfg.InjectedFaults,
		Metrics: s.cfg.Metrics,
	}
	if tier := s.cfg.Tier.Tier; tier != nil {
		cfg.Remote.Cache = func() *tiered.Cache { return tier.Cache }
		cfg.Remote.Suspect = func(object string) { s.tiers.Suspect(object) }
	}
	return read.New(cfg)
}

// Read returns batches starting with the one that holds offset from, up to the last entry applied on this replica. It
// never waits for new records. If from is inside a batch, the whole batch is returned. If from equals the end offset,
// the result is empty.
//
// Errors: ErrUnknownQueue; ErrOffsetOutOfRange (the result's Start and End are set); ErrCorrupt; ErrRemote;
// ErrLoading (the bounds are set); ctx's error, if ctx is done and the read needs the disk. Corrupt bytes are never
// returned: this call returns the batches before an error, and the next call returns the error.
func (s *Store) Read(ctx context.Context, q message.Queue, from message.Offset, o ReadOptions) (ReadResult, error) {
	return s.reads.Read(ctx, q, from, o)
}

// ReadVerified is Read for consumers, which reset their position when an offset is out of range. This replica may be
// lagging, so it reports an offset beyond its end as out of range only after a barrier has confirmed that. It also
// returns the errors of Barrier.
func (s *Store) ReadVerified(
	ctx context.Context, q message.Queue, from message.Offset, o ReadOptions,
) (ReadResult, error) {
	got, err := s.Read(ctx, q, from, o)
	if !errors.Is(err, ErrOffsetOutOfRange) || from < got.Start {
		return got, err
	}
	if err := s.Barrier(ctx); err != nil {
		return ReadResult{Next: from}, fmt.Errorf("offset %d of queue %s, whose range on this replica is %d to %d: %w",
			from, q, got.Start, got.End, err)
	}
	return s.Read(ctx, q, from, o)
}

// Decoder returns the decoder of the batches that Read and Search return.
func (s *Store) Decoder() *Decoder { return s.decoder }

// Search returns the searches of the replica.
func (s *Store) Search() *Search { return s.search }

// Applied returns the position after the last entry visible to searches and reads, and its log time in ms.
func (s *Store) Applied() (message.Position, int64) {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return message.NewPosition(s.machine.state.Applied+1, 0), s.machine.state.Time
}
