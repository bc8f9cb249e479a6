package tiering

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

// A hold lists the objects that a backup refers to, wherever the backup is stored. The collector keeps them until the
// hold expires. The hold of a scheduled backup also names that backup, and lasts as long as the schedule keeps it.

const maxHoldBytes = 1 << 30

// HoldName returns a new name for a hold that expires at a time. scheduled is the time of the scheduled backup that the
// hold belongs to, or zero.
func HoldName(history string, until, scheduled time.Time) string {
	name := fmt.Sprintf("%s%016d-%s", holdPrefix(history), until.UnixMilli(), rand.Text()[:8])
	if !scheduled.IsZero() {
		name += fmt.Sprintf("-%d", scheduled.UnixMilli())
	}
	return name
}

// Hold protects objects from deletion.
func Hold(ctx context.Context, store objectstore.Store, name string, objects map[string]bool) error {
	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	for _, object := range slices.Sorted(maps.Keys(objects)) {
		_, _ = w.Write([]byte(object + "\n")) // a buffer cannot fail
	}
	_ = w.Close()
	return store.Put(ctx, name, data.Bytes())
}

// Release deletes the hold of a backup that has failed.
func Release(ctx context.Context, store objectstore.Store, history, name string) error {
	if _, ok := parseHold(objectstore.Object{Name: name}); !ok || name != holdPrefix(history)+path.Base(name) {
		return fmt.Errorf("%q is not a hold of this cluster", name)
	}
	return store.Delete(ctx, []string{name})
}

type hold struct {
	objectstore.Object
	expiry time.Time
	backup int64 // time of the scheduled backup in ms, or 0
}

// parseHold reports false for any other object, such as the temporary file of a write in progress.
func parseHold(o objectstore.Object) (h hold, ok bool) {
	fields := strings.Split(path.Base(o.Name), "-")
	ms, err := strconv.ParseInt(fields[0], 10, 64)
	if err != nil || strings.HasSuffix(o.Name, ".tmp") {
		return h, false
	}
	h = hold{Object: o, expiry: time.UnixMilli(ms)}
	if len(fields) == 3 {
		h.backup, _ = strconv.ParseInt(fields[2], 10, 64)
	}
	return h, true
}

// Schedule is the state of the scheduled backups, which decides when their holds expire.
type Schedule struct {
	// Enabled keeps a hold beyond its expiry time until the schedule has replaced and deleted its backup.
	Enabled bool
	// Backups returns the times of the backups of a history in the store, in ms.
	Backups func(ctx context.Context, history string) (map[int64]bool, error)
}

// listHolds divides the holds of a history into the valid ones, newest first, and the names of the expired ones.
func listHolds(
	ctx context.Context, store objectstore.Store, history string, schedule Schedule, now time.Time,
) (valid []objectstore.Object, expired []string, err error) {
	all, err := objectstore.All(ctx, store, holdPrefix(history))
	if err != nil {
		return nil, nil, err
	}
	var holds []hold
	latest := int64(0) // the only scheduled backup that may still be running
	for _, o := range slices.Backward(all) {
		if h, ok := parseHold(o); ok {
			holds = append(holds, h)
			latest = max(latest, h.backup)
		}
	}
	var backups map[int64]bool
	if latest != 0 { // listed after the holds, so that a backup before the latest one is either visible or failed
		if backups, err = schedule.Backups(ctx, history); err != nil {
			return nil, nil, err
		}
	}
	// The holds of version 0.2.0 name no backup. Until the schedule has taken another, the newest one stands for it.
	keepUnnamed := schedule.Enabled && !slices.ContainsFunc(holds, func(h hold) bool { return backups[h.backup] })
	for _, h := range holds {
		keep := h.expiry.After(now)
		if h.backup != 0 {
			keep = (keep || schedule.Enabled) && (backups[h.backup] || h.backup == latest)
		} else if keepUnnamed {
			keep, keepUnnamed = true, false
		}
		if keep {
			valid = append(valid, h.Object)
		} else {
			expired = append(expired, h.Name)
		}
	}
	return valid, expired, nil
}

// eachHeld visits the objects that a hold lists.
func eachHeld(ctx context.Context, store objectstore.Store, hold objectstore.Object, visit func(name string)) error {
	data, err := objectstore.Read(ctx, store, hold, maxHoldBytes)
	if err != nil {
		return err
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		lines := bufio.NewScanner(r)
		for lines.Scan() {
			visit(lines.Text())
		}
		err = lines.Err()
	}
	if err != nil {
		return fmt.Errorf("hold %s is corrupt; delete it to give up the tiered data of its backup: %w", hold.Name, err)
	}
	return nil
}

// IsData reports whether a name or a prefix belongs to the objects with tiered data.
func IsData(name string) bool {
	return strings.HasPrefix(name, "data/") && !strings.Contains(name, "..")
}
