package broker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// leadership is this node's leadership of a shard in one term.
type leadership struct {
	*shards
	id    image.ShardID
	store *rocketcore.Store
	term  uint64
}

// leadOne does what a shard's leader has to do, whenever this node leads the shard, until ctx ends or the replica stops.
func (s *shards) leadOne(ctx context.Context, id image.ShardID, store *rocketcore.Store) {
	select {
	case <-s.ready:
	case <-ctx.Done():
		return
	}
	store.Lead(ctx, func(ctx context.Context, term uint64) {
		s.again.Notify() // the leader before may have left queues to be opened or deleted
		l := &leadership{s, id, store, term}
		tasks := []func(context.Context){l.report}
		if s.b.peers != nil {
			tasks = append(tasks, l.reconfigure, l.reportInSync, l.transfer)
		}
		var running sync.WaitGroup
		for _, task := range tasks {
			running.Go(func() { task(ctx) })
		}
		running.Wait()
	})
}

const (
	// reportTimeout bounds the wait for the metadata quorum, which may be without a leader itself.
	reportTimeout = 2 * time.Second
	// reportRetry is the time until a report that was refused is tried again.
	reportRetry = 50 * time.Millisecond
)

// report tells the quorum that this node leads the shard, whenever the image says otherwise.
func (l *leadership) report(ctx context.Context) {
	for ctx.Err() == nil {
		changed := l.b.meta.Changed(l.b.meta.Image().Version())
		var again <-chan time.Time
		if err := l.reportOnce(ctx); err != nil && ctx.Err() == nil {
			l.notReported("the leader of a shard could not be reported", l.id, err)
			again = time.After(reportRetry)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
}

func (l *leadership) reportOnce(ctx context.Context) error {
	known, ok := l.b.meta.Image().Shard(l.id)
	if !ok || known.Leader == l.b.id() && known.Term == int64(l.term) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return l.b.meta.ReportLeader(ctx, l.id, l.b.id(), int64(l.term))
}

// reportAll tells the quorum which shards this node leads as it starts. It waits for the quorum as long as that is out of reach.
func (s *shards) reportAll(ctx context.Context) error {
	for id, store := range *s.open.Load() {
		for store.Log().Serving() {
			term, _ := store.Leadership()
			err := (&leadership{s, id, store, term}).reportOnce(ctx)
			if err == nil {
				break
			}
			if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
				return err
			}
			s.b.log.Warn("the leader of a shard could not be reported; the start waits for the quorum", "shard", id, "err", err)
		}
	}
	return nil
}

// notReported logs what the quorum was not told. While it is out of reach that happens all the time, and watchQuorum has said why.
func (s *shards) notReported(what string, id image.ShardID, err error) {
	level := slog.LevelWarn
	if !s.b.meta.InTouch() {
		level = slog.LevelDebug
	}
	s.b.log.Log(s.b.ctx, level, what, "shard", id, "err", err)
}
