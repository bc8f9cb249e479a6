package rocketcompat

import (
	"context"
	"strings"
	"time"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	// forgetCommand limits the records deleted by one command.
	forgetCommand = 500
	// oldestFailure is the age at which a record is deleted even if its group has not consumed past the message,
	// because the group is inactive.
	oldestFailure = 24 * time.Hour
	// unknownOffsetFactor multiplies the retention of a record if the offset of the failed message is unknown.
	unknownOffsetFactor = 10
)

// forgetFailures deletes the records of failures that cannot be reported again, because their groups have consumed past
// the failed messages.
func (f *Front) forgetFailures(ctx context.Context) {
	img := f.cluster.Image()
	for s := range img.Shards() {
		store, err := f.storeOf(img, s)
		if err != nil {
			continue
		}
		if err := f.forgetFailuresOf(ctx, store); err != nil && ctx.Err() == nil {
			f.log.Warn("failed to delete expired retry records; retrying", "broker", s.Name, "reason", err)
		}
	}
}

func (f *Front) forgetFailuresOf(ctx context.Context, store *rocketcore.Store) error {
	now, change, n := store.Now(), rocketcore.NewChange(0), 0
	flush := func() error {
		if n == 0 {
			return nil
		}
		err := store.Coordinate(ctx, change)
		change, n = rocketcore.NewChange(0), 0
		return err
	}
	err := store.States(failureRecords, func(key string, record []byte) error {
		group, _, _ := cutLastSlash(strings.TrimPrefix(key, failureRecords))
		if !f.failureExpired(group, record, now) {
			return nil
		}
		change.Delete(key)
		if n++; n < forgetCommand {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

func cutLastSlash(s string) (before, after string, found bool) {
	i := strings.LastIndexByte(s, '/')
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+1:], true
}

// failureExpired reports whether a failure's record can be deleted.
func (f *Front) failureExpired(group string, record []byte, now int64) bool {
	at, _, err := rocketcore.ReadOnce(record)
	failed, ok := readFailure(record)
	age := time.Duration(now-at.Time) * time.Millisecond
	switch {
	case err != nil || age > oldestFailure:
		return true
	case !ok || !failed.known:
		return age > unknownOffsetFactor*f.options().FailureMemory
	case age <= f.options().FailureMemory:
		return false
	}
	store, err := f.coordinator(group)
	if err != nil {
		return false
	}
	had, ok := store.CommittedOffset(group, failed.queue)
	return ok && had.Offset > message.Offset(failed.offset)
}
