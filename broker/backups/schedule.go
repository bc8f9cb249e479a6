package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/rocketcore"
)

const (
	// schedulePoll is how often the schedule is checked, because its interval can change.
	schedulePoll = time.Second
	// backupRetry is the longest delay after a failed backup.
	backupRetry = time.Minute
	// RequestRetry is how long a scheduled backup repeats a failed request to the store.
	RequestRetry = 10 * time.Second
)

// ScheduleStatus returns nil unless this node takes the scheduled backups.
func (s *Server) ScheduleStatus() *tiering.ScheduleStatus { return s.scheduled.Load() }

// scheduler takes and deletes the scheduled backups. The time of the last one comes from the store, so restarts and
// leader changes do not affect the schedule.
type scheduler struct {
	server *Server
	log    *slog.Logger
	target *Bucket

	last    time.Time
	listed  bool // last is known
	retryAt time.Time
	pruneAt time.Time
	swept   bool // no unused parts are known
}

// RunSchedule takes the scheduled backups until ctx is done. One node of a cluster runs it at a time. clock provides
// the cluster's time.
func (s *Server) RunSchedule(ctx context.Context, clock *rocketcore.Store) {
	defer s.scheduled.Store(nil)
	log := s.Options.Logger
	store := objectstore.Retry(s.Tier.Store(), RequestRetry, func(err error) {
		log.Debug("request of a scheduled backup failed, will retry", "err", err)
	})
	schedule := &scheduler{server: s, log: log, target: &Bucket{Store: store}}
	for s.Tier.AwaitHistory(ctx) && pause(ctx, schedulePoll) == nil {
		if !s.Current().Remote.ReadOnly {
			schedule.step(ctx, time.UnixMilli(clock.Now()))
		}
	}
}

// step takes a backup if one is due, and deletes the expired ones, also while the schedule is disabled.
func (s *scheduler) step(ctx context.Context, now time.Time) {
	o := s.server.Current().Remote
	enabled := o.BackupInterval > 0
	owner := Owner{Series: s.server.Tier.History(), Origin: FromSchedule, Unmarked: enabled}
	mayBeOld := !s.listed || now.Sub(s.last) >= o.BackupInterval
	due := enabled && mayBeOld && !time.Now().Before(s.retryAt)
	var err error
	if due {
		if err = s.backUpIfDue(ctx, owner, now, o.BackupInterval); err != nil && ctx.Err() == nil {
			s.log.Warn("scheduled backup failed, will retry", "err", err)
			s.retryAt = time.Now().Add(min(o.BackupInterval, backupRetry))
		}
		s.server.scheduled.Store(&tiering.ScheduleStatus{Last: s.last, Err: err})
		s.swept = false
	}
	if !enabled {
		s.server.scheduled.Store(nil)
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
		s.log.Warn("cannot delete expired backups, will retry", "err", pruneErr)
		if due {
			s.server.scheduled.Store(&tiering.ScheduleStatus{Last: s.last, Err: cmp.Or(err, pruneErr)})
		}
	}
}

func (s *scheduler) backUpIfDue(ctx context.Context, owner Owner, now time.Time, interval time.Duration) error {
	newest, err := s.target.Newest(ctx, owner)
	if err != nil {
		return err
	}
	s.last, s.listed = newest.Time, true
	if now.Sub(s.last) < interval {
		return nil
	}
	node := Node{
		Name: fmt.Sprintf("node %d", s.server.Copies.Node),
		Offer: func(ctx context.Context) (*Offer, Connection, error) {
			offer, err := s.server.offerHeld(ctx, 0, now)
			if err == nil && offer.Warning != "" {
				s.server.Copies.Release(ctx, offer.Logs)
				err = errors.New(offer.Warning)
			}
			return offer, localConnection{s.server}, err
		},
	}
	job := Job{
		Nodes: []Node{node}, Target: s.target, Origin: FromSchedule, Time: now.UTC(),
		Check: CheckSizes, // the scrub verifies the contents
		Warn:  func(message string) { s.log.Warn("problem during a scheduled backup", "problem", message) },
	}
	result, err := job.Run(ctx)
	if result != nil {
		s.last = now
		s.log.Info("backup complete", "backup", result.Name, "bytes", result.Manifest.Bytes(),
			"uploaded", result.Copied)
	}
	return err
}

func (s *scheduler) prune(ctx context.Context, owner Owner, before, resumeAfter time.Time) error {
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

// Schedule tells the collector which scheduled backups exist.
func (s *Server) Schedule() tiering.Schedule {
	return tiering.Schedule{
		Enabled: s.Current().Remote.BackupInterval > 0,
		Backups: func(ctx context.Context, history string) (map[int64]bool, error) {
			all, err := (&Bucket{Store: s.Tier.Store()}).ListSeries(ctx, history)
			times := map[int64]bool{}
			for _, backup := range all {
				times[backup.Time.UnixMilli()] = true
			}
			return times, err
		},
	}
}
