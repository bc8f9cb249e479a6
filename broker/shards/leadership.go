package shards

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/leader"
)

// leadership is this node's leadership of a shard in one term.
type leadership struct {
	*Set
	shard image.ShardID
	store *rocketcore.Store
	dir   *logdirs.Dir
	term  uint64
}

// lead is the Set's own task as the leader of a shard.
func (s *Set) lead(ctx context.Context, term leader.Term) {
	s.again.Notify() // the previous leader may have left queues to open or delete
	l := &leadership{s, term.Shard, term.Store, s.dirs.Of(term.Shard), term.Number}
	tasks := append(s.tiering.LeaderTasks(l.shard, l.store), l.report)
	if s.peers != nil {
		tasks = append(tasks, l.reconfigure, l.reportInSync, l.transfer)
	}
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() { task(ctx) })
	}
	running.Wait()
}

const (
	// reportTimeout limits the wait for the metadata quorum, which may itself have no leader.
	reportTimeout = 2 * time.Second
	// reportRetry is the delay before a failed report is retried.
	reportRetry = 50 * time.Millisecond
)

// report reports this node as the shard's leader whenever the image shows otherwise.
func (l *leadership) report(ctx context.Context) {
	for ctx.Err() == nil {
		changed := l.meta.Changed(l.meta.Image().Version())
		var again <-chan time.Time
		if err := l.reportOnce(ctx); err != nil && ctx.Err() == nil {
			l.logReportFailure("failed to report shard leader", l.shard, err)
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
	known, ok := l.meta.Image().Shard(l.shard)
	if !ok || known.Leader == l.id() && known.Term == int64(l.term) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return l.meta.ReportLeader(ctx, l.shard, l.id(), int64(l.term))
}

// reportAll reports the shards that this node leads at startup. It waits while the quorum is unreachable.
func (s *Set) reportAll(ctx context.Context) error {
	for id, store := range s.Stores() {
		for store.Log().Serving() {
			term, _ := store.Leadership()
			err := (&leadership{s, id, store, s.dirs.Of(id), term}).reportOnce(ctx)
			if err == nil {
				break
			}
			if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
				return err
			}
			s.log.Warn("failed to report shard leader; startup is waiting for the metadata quorum", "shard", id,
				"err", err)
		}
	}
	return nil
}

// logReportFailure logs a failed report. While the quorum is unreachable it logs at debug level, because every report
// fails and peers.Network.WatchQuorum has logged the cause.
func (s *Set) logReportFailure(msg string, id image.ShardID, err error) {
	level := slog.LevelWarn
	if !s.meta.QuorumReachable() {
		level = slog.LevelDebug
	}
	s.log.Log(s.ctx, level, msg, "shard", id, "err", err)
}
