package backups

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// TakeOptions apply to a backup to a bucket.
type TakeOptions struct {
	Staging string        // a directory that also receives the backup
	Keep    time.Duration // how long the command's backups are kept; 0: forever
}

// Take runs a job with the repository as its target and, in a bucket, deletes the expired backups. See Job.Run for the
// results.
func (r *Repository) Take(ctx context.Context, job Job, o TakeOptions) (*Result, error) {
	job.Target = r.target
	if r.bucket == nil {
		return job.Run(ctx)
	}
	if o.Staging != "" {
		local := job
		local.Target = &Directory{Path: o.Staging}
		if result, err := local.Run(ctx); result == nil {
			return nil, err
		}
	}
	result, err := job.Run(ctx)
	if result != nil {
		err = errors.Join(err, r.prune(ctx, result.Manifest, o.Keep))
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", r.location, err)
	}
	return result, err
}

// prune deletes the backups that are older than keep, and the parts that no backup uses.
func (r *Repository) prune(ctx context.Context, newest *Manifest, keep time.Duration) (err error) {
	if keep > 0 {
		owner := Owner{Series: newest.Series(), Origin: FromCommand, Unmarked: true}
		_, err = r.bucket.Expire(ctx, owner, newest.Time.Add(-keep))
	}
	if err == nil {
		_, err = r.bucket.Sweep(ctx, newest.Series(), newest.Time)
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("the backup is complete, but unused data could not be deleted: %w", err)
	if keep == 0 { // the keys may lack the permission on purpose
		r.access.Warn(err.Error())
		return nil
	}
	return err
}

// RateLimit returns a Job.Throttle for a number of bytes per second, or for no limit if that is 0. A read has at most a
// quarter of that number, so that a low limit does not cause bursts. Idle time earns no credit.
func RateLimit(limit int64) func(ctx context.Context, wanted int64) (int64, error) {
	var next time.Time // when the bytes requested so far are paid off
	return func(ctx context.Context, wanted int64) (int64, error) {
		if limit == 0 {
			return wanted, context.Cause(ctx)
		}
		bytes := min(wanted, max(limit/4, 1))
		next = next.Add(time.Duration(bytes * int64(time.Second) / limit))
		if next.Before(time.Now()) {
			next = time.Now()
		}
		return bytes, pause(ctx, time.Until(next))
	}
}
