package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
)

// Server serves backups on a node, for duolog backup and for the schedule. A backup refers to tiered objects: the
// server protects them with a hold, and lets the backup read them.
type Server struct {
	Copies  *Copies
	Tier    Tier
	Options *config.Options        // at startup
	Current func() *config.Options // with the dynamic settings

	scheduled atomic.Pointer[tiering.ScheduleStatus] // while this node runs the schedule
}

// Tier is a node's connection to the object store of tiered storage.
type Tier interface {
	tiering.Cluster
	// Store returns nil if tiered storage is disabled.
	Store() objectstore.Store
	// Bucket returns nil unless the store is a bucket.
	Bucket() *s3.Store
	// History returns the cluster's history, or "" if it has none yet.
	History() string
	// Shared reports whether the store is known to be the cluster's.
	Shared() bool
	// AwaitHistory waits until the store is shared, and reports whether ctx is still not done.
	AwaitHistory(ctx context.Context) bool
}

// OfferBackup creates copies of all logs and returns their description as JSON. The cluster keeps their tiered data
// for at least hold.
func (s *Server) OfferBackup(ctx context.Context, hold time.Duration) ([]byte, error) {
	offer, err := s.offerHeld(ctx, hold, time.Time{})
	if err != nil {
		return nil, err
	}
	return json.Marshal(offer)
}

// ReadBackup reads part of a file of a copy; a short response marks the end of the file. An empty file name releases
// the copy. A length of 0 reports that the file failed verification, which starts the replica's own check and repair.
func (s *Server) ReadBackup(ctx context.Context, log, id, file string, off int64, bytes int) ([]byte, error) {
	if id == "" {
		return nil, errors.New("backup request has no copy id")
	}
	r := &request{Log: log, Copy: id, File: file, Offset: off, Bytes: bytes}
	if log == GetObject || log == ListObjects || log == ReleaseHold {
		return s.serveStore(ctx, r)
	}
	return s.Copies.serve(ctx, r)
}

// LocalOffer is OfferBackup for a Job that runs on this node.
func (s *Server) LocalOffer(ctx context.Context, hold time.Duration) (*Offer, Connection, error) {
	offer, err := s.offerHeld(ctx, hold, time.Time{})
	return offer, localConnection{s}, err
}

// holdPatience is how long an offer waits for what its hold needs: a node that has just started has not checked its
// store yet, and a moving partition interrupts the listing of objects.
const holdPatience = 3 * time.Second

var errUncheckedStore = errors.New("this node's object store is not known to be the cluster's; see duolog doctor")

// offerHeld creates the copies of a backup, and keeps the tiered data that they refer to for hold, or for the backup
// retention if that is longer. scheduled is the time of a scheduled backup, or zero. If only the hold fails, the offer
// has a warning, because a backup to a directory must work without the store.
func (s *Server) offerHeld(ctx context.Context, hold time.Duration, scheduled time.Time) (*Offer, error) {
	history := s.Tier.History()
	store := s.Tier.Store()
	if history == "" || store == nil {
		offer, err := s.Copies.Offer(ctx)
		if err == nil && history != "" {
			offer.Warning = "the backup's tiered data is not protected from deletion: this node has no object store"
		}
		return offer, err
	}
	// A copy may name an object that is released just after it, or recorded just before it.
	named := map[string]bool{}
	holdErr := s.addNamed(ctx, named)
	offer, err := s.Copies.Offer(ctx)
	if err != nil {
		return nil, err
	}
	if holdErr == nil {
		holdErr = s.addNamed(ctx, named)
	}
	until := time.UnixMilli(max(offer.Logs[0].Time, s.Options.Now().UnixMilli()))
	until = until.Add(max(hold, s.Current().Remote.BackupRetention))
	// A scheduled backup's hold is written even if it is empty, because it supersedes the holds of version 0.2.0.
	if holdErr == nil && (len(named) > 0 || !scheduled.IsZero()) {
		offer.Hold = tiering.HoldName(history, until, scheduled)
		holdErr = tiering.Hold(ctx, store, offer.Hold, named)
	}
	offer.History, offer.Store = history, s.describeStore()
	if holdErr != nil {
		offer.Warning = fmt.Sprintf("the backup's tiered data is not protected from deletion: %v", holdErr)
	} else if len(named) > 0 {
		offer.Store.HeldUntil = until.UTC()
	}
	return offer, nil
}

// addNamed adds the objects that the cluster needs to a set.
func (s *Server) addNamed(ctx context.Context, set map[string]bool) error {
	for deadline := time.Now().Add(holdPatience); ; {
		named, err := tiering.Named(ctx, s.Tier)
		if len(named) > 0 && !s.Tier.Shared() {
			err = errUncheckedStore
		}
		if err == nil {
			maps.Copy(set, named)
			return nil
		}
		if time.Now().After(deadline) || pause(ctx, holdPatience/10) != nil {
			return err
		}
	}
}

// describeStore tells a restore where to find the tiered objects.
func (s *Server) describeStore() *Store {
	store := &Store{URL: s.Options.RemoteLocation()}
	if bucket := s.Tier.Bucket(); bucket != nil {
		store.Endpoint = bucket.Endpoint()
		store.Region = bucket.Region()
	} else if s.Options.Remote.Store == nil {
		store.URL = absolutePath(store.URL)
		relative, err := filepath.Rel(absolutePath(s.Options.DataDir), store.URL)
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

// serveStore serves a backup's operations on the store.
func (s *Server) serveStore(ctx context.Context, r *request) ([]byte, error) {
	store := s.Tier.Store()
	switch {
	case store == nil:
		return nil, errors.New("this node has no object store")
	case r.Log == ReleaseHold:
		return nil, tiering.Release(ctx, store, s.Tier.History(), r.Copy)
	case r.Log == ListObjects && tiering.IsData(r.Copy):
		page, err := store.List(ctx, r.Copy, r.File)
		if err != nil {
			return nil, err
		}
		return json.Marshal(page)
	case r.Log != GetObject || !tiering.IsData(r.File):
		return nil, errors.New("a backup can list and read only the objects with tiered data")
	case r.Offset < 0 || r.Bytes <= 0 || r.Bytes > maxReadBytes:
		return nil, fmt.Errorf("invalid read of %d bytes at %d: must be 1 to %d bytes", r.Bytes, r.Offset,
			maxReadBytes)
	}
	return store.Get(ctx, r.File, r.Offset, r.Bytes)
}

// localConnection is the Connection of a Job that runs on the node.
type localConnection struct{ server *Server }

func (l localConnection) ReadBackup(
	ctx context.Context, log, id, file string, offset int64, bytes int,
) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, OfferTimeout)
	defer cancel()
	return l.server.ReadBackup(ctx, log, id, file, offset, bytes)
}

func (localConnection) Close() error { return nil }
