package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/rocketcore"
)

const (
	// schedulePoll is how often the schedule is checked, because its interval can change.
	schedulePoll = time.Second
	// backupRetry is the longest delay after a failed backup.
	backupRetry = time.Minute
	// backupRequestRetry is how long a backup repeats a failed request to the store.
	backupRequestRetry = 10 * time.Second
)

// backupStatus is the state of the scheduled backups.
type backupStatus struct {
	last time.Time // of the newest backup; zero if there is none
	err  error     // of the last attempt
}

// scheduler takes and deletes the scheduled backups. The time of the last one comes from the store, so restarts and
// leader changes do not affect the schedule.
type scheduler struct {
	*remote
	target *backups.Bucket

	last    time.Time
	listed  bool // last is known
	retryAt time.Time
	pruneAt time.Time
	swept   bool // no unused parts are known
}

// schedule runs the scheduler until ctx is done. clock provides the cluster's time.
func (r *remote) schedule(ctx context.Context, clock *rocketcore.Store) {
	defer r.lastBackup.Store(nil)
	store := objectstore.Retry(r.store, backupRequestRetry, func(err error) {
		r.b.log.Debug("request of a scheduled backup failed, will retry", "err", err)
	})
	s := &scheduler{remote: r, target: &backups.Bucket{Store: store}}
	for r.awaitHistory(ctx) && sleep(ctx, schedulePoll) {
		if !r.b.now().Remote.ReadOnly {
			s.step(ctx, time.UnixMilli(clock.Now()))
		}
	}
}

// step takes a backup if one is due, and deletes the expired ones, also while the schedule is disabled.
func (s *scheduler) step(ctx context.Context, now time.Time) {
	o := s.b.now().Remote
	enabled := o.BackupInterval > 0
	owner := backups.Owner{Series: s.history(), Origin: backups.FromSchedule, Unmarked: enabled}
	due := enabled && !time.Now().Before(s.retryAt) && (!s.listed || now.Sub(s.last) >= o.BackupInterval)
	var err error
	if due {
		if err = s.backUpIfDue(ctx, owner, now, o.BackupInterval); err != nil && ctx.Err() == nil {
			s.b.log.Warn("scheduled backup failed, will retry", "err", err)
			s.retryAt = time.Now().Add(min(o.BackupInterval, backupRetry))
		}
		s.lastBackup.Store(&backupStatus{s.last, err})
		s.swept = false
	}
	if !enabled {
		s.lastBackup.Store(nil)
		s.listed = false
	}
	if !due && time.Now().Before(s.pruneAt) {
		return
	}
	s.pruneAt = time.Now().Add(o.DeleteDelay)
	resumeAfter := now
	if enabled {
		resumeAfter = s.last
	}
	if pruneErr := s.prune(ctx, owner, now.Add(-o.BackupRetention), resumeAfter); pruneErr != nil && ctx.Err() == nil {
		s.b.log.Warn("cannot delete expired backups, will retry", "err", pruneErr)
		if due {
			s.lastBackup.Store(&backupStatus{s.last, cmp.Or(err, pruneErr)})
		}
	}
}

func (s *scheduler) backUpIfDue(ctx context.Context, owner backups.Owner, now time.Time, interval time.Duration) error {
	newest, err := s.target.Newest(ctx, owner)
	if err != nil {
		return err
	}
	s.last, s.listed = newest.Time, true
	if now.Sub(s.last) < interval {
		return nil
	}
	node := backups.Node{
		Name: fmt.Sprintf("node %d", s.b.opts.NodeID),
		Offer: func(ctx context.Context) (*backups.Offer, backups.Connection, error) {
			offer, err := s.offerHeld(ctx, 0, now)
			if err == nil && offer.Warning != "" {
				s.b.endCopies(ctx, offer.Logs)
				err = errors.New(offer.Warning)
			}
			return offer, localBackups{s.b}, err
		},
	}
	job := backups.Job{
		Nodes: []backups.Node{node}, Target: s.target, Origin: backups.FromSchedule, Time: now.UTC(),
		Check: backups.CheckSizes, // the scrub verifies the contents
		Warn:  func(message string) { s.b.log.Warn("problem during a scheduled backup", "problem", message) },
	}
	result, err := job.Run(ctx)
	if result != nil {
		s.last = now
		s.b.log.Info("backup complete", "backup", result.Name, "bytes", result.Manifest.Bytes(),
			"uploaded", result.Copied)
	}
	return err
}

func (s *scheduler) prune(ctx context.Context, owner backups.Owner, before, resumeAfter time.Time) error {
	deleted, err := s.target.Expire(ctx, owner, before)
	if deleted > 0 {
		s.swept = false
	}
	if err != nil || s.swept {
		return err
	}
	pending, err := s.target.Sweep(ctx, owner.Series, resumeAfter)
	s.swept = !pending
	return err
}

// localBackups is the backups.Connection of the schedule.
type localBackups struct{ b *Broker }

func (l localBackups) ReadBackup(ctx context.Context, log, id, file string, offset int64, bytes int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, backups.OfferTimeout)
	defer cancel()
	return l.b.ReadBackup(ctx, log, id, file, offset, bytes)
}

func (localBackups) Close() error { return nil }

// scheduleState tells the collector which scheduled backups exist.
func (r *remote) scheduleState() tiering.Schedule {
	return tiering.Schedule{
		Enabled: r.b.now().Remote.BackupInterval > 0,
		Backups: func(ctx context.Context, history string) (map[int64]bool, error) {
			all, err := (&backups.Bucket{Store: r.store}).ListSeries(ctx, history)
			times := map[int64]bool{}
			for _, backup := range all {
				times[backup.Time.UnixMilli()] = true
			}
			return times, err
		},
	}
}
