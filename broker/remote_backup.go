package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/tiering"
)

// A backup refers to tiered objects. The node that serves it protects them with a hold, and lets the backup read them.

// holdPatience is how long an offer waits for what its hold needs: a node that has just started has not checked its
// store yet, and a moving partition interrupts the listing of objects.
const holdPatience = 3 * time.Second

var errUncheckedStore = errors.New("this node's object store is not known to be the cluster's; see duolog doctor")

// offerHeld creates the copies of a backup, and keeps the tiered data that they refer to for hold, or for the backup
// retention if that is longer. scheduled is the time of a scheduled backup, or zero. If only the hold fails, the offer
// has a warning, because a backup to a directory must work without the store.
func (r *remote) offerHeld(ctx context.Context, hold time.Duration, scheduled time.Time) (*backups.Offer, error) {
	history := r.history()
	if history == "" || r.store == nil {
		offer, err := r.b.offer(ctx)
		if err == nil && history != "" {
			offer.Warning = "the backup's tiered data is not protected from deletion: this node has no object store"
		}
		return offer, err
	}
	// A copy may name an object that is released just after it, or recorded just before it.
	named := map[string]bool{}
	holdErr := r.addNamed(ctx, named)
	offer, err := r.b.offer(ctx)
	if err != nil {
		return nil, err
	}
	if holdErr == nil {
		holdErr = r.addNamed(ctx, named)
	}
	until := time.UnixMilli(max(offer.Logs[0].Time, r.b.opts.Now().UnixMilli()))
	until = until.Add(max(hold, r.b.now().Remote.BackupRetention))
	// A scheduled backup's hold is written even if it is empty, because it supersedes the holds of version 0.2.0.
	if holdErr == nil && (len(named) > 0 || !scheduled.IsZero()) {
		offer.Hold = tiering.HoldName(history, until, scheduled)
		holdErr = tiering.Hold(ctx, r.store, offer.Hold, named)
	}
	offer.History, offer.Store = history, r.describeStore()
	if holdErr != nil {
		offer.Warning = fmt.Sprintf("the backup's tiered data is not protected from deletion: %v", holdErr)
	} else if len(named) > 0 {
		offer.Store.HeldUntil = until.UTC()
	}
	return offer, nil
}

// addNamed adds the objects that the cluster needs to a set.
func (r *remote) addNamed(ctx context.Context, set map[string]bool) error {
	for deadline := time.Now().Add(holdPatience); ; {
		named, err := r.b.TieredObjects(ctx)
		if len(named) > 0 && !r.shared.Load() {
			err = errUncheckedStore
		}
		if err == nil {
			maps.Copy(set, named)
			return nil
		}
		if time.Now().After(deadline) || !sleep(ctx, holdPatience/10) {
			return err
		}
	}
}

// describeStore tells a restore where to find the tiered objects.
func (r *remote) describeStore() *backups.Store {
	store := &backups.Store{URL: r.b.opts.RemoteLocation()}
	if r.bucket != nil {
		store.Endpoint = r.bucket.Endpoint()
		store.Region = r.bucket.Region()
	} else if r.b.opts.Remote.Store == nil {
		store.URL = absolutePath(store.URL)
		relative, err := filepath.Rel(absolutePath(r.b.opts.DataDir), store.URL)
		store.InDataDir = err == nil && filepath.IsLocal(relative)
	}
	return store
}

// absolutePath returns its argument if the working directory is unknown.
func absolutePath(name string) string {
	if absolute, err := filepath.Abs(name); err == nil {
		return absolute
	}
	return name
}

// serveBackup serves a backup's operations on the store.
func (r *remote) serveBackup(ctx context.Context, request *backupRequest) ([]byte, error) {
	switch {
	case r.store == nil:
		return nil, errors.New("this node has no object store")
	case request.Log == backups.ReleaseHold:
		return nil, tiering.Release(ctx, r.store, r.history(), request.Copy)
	case request.Log == backups.ListObjects && tiering.IsData(request.Copy):
		page, err := r.store.List(ctx, request.Copy, request.File)
		if err != nil {
			return nil, err
		}
		return json.Marshal(page)
	case request.Log != backups.GetObject || !tiering.IsData(request.File):
		return nil, errors.New("a backup can list and read only the objects with tiered data")
	case request.Offset < 0 || request.Bytes <= 0 || request.Bytes > maxFilePart:
		return nil, fmt.Errorf("invalid read of %d bytes at %d: must be 1 to %d bytes", request.Bytes, request.Offset,
			maxFilePart)
	}
	return r.store.Get(ctx, request.File, request.Offset, request.Bytes)
}
