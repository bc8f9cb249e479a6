package schemasync

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
)

// Target returns the writer of the registry, of which current is a snapshot.
func (c *Client) Target(current *Snapshot) Target {
	if current.writable {
		return syncTarget{c}
	}
	return modeTarget{c, current}
}

// syncTarget uses duolog's route /sync.
type syncTarget struct{ *Client }

func (t syncTarget) Apply(ctx context.Context, change *Change) error {
	return t.do(ctx, http.MethodPost, "/sync", change, nil)
}

// modeTarget uses Confluent's API, which accepts ids only in mode IMPORT, and no change in a read-only mode.
type modeTarget struct {
	*Client
	current *Snapshot
}

// Apply puts the subject into mode IMPORT for one change, and then restores its mode.
func (t modeTarget) Apply(ctx context.Context, change *Change) (err error) {
	if IsRegistryScope(change.Subject) {
		return t.configure(ctx, change)
	}
	path := scoped("/mode", change.Subject)
	var before Settings
	if err := unlessNotFound(t.get(ctx, path, &before)); err != nil {
		return err
	}
	if err := t.do(ctx, http.MethodPut, path+"?force=true", Settings{Mode: "IMPORT"}, nil); err != nil {
		return fmt.Errorf("setting mode IMPORT: %w", err)
	}
	defer func() { // also after an interrupt
		method, body := http.MethodDelete, any(nil)
		if mode := cmp.Or(change.Settings[Mode], before[Mode]); mode != "" {
			method, body = http.MethodPut, Settings{Mode: mode}
		}
		err = cmp.Or(err, t.do(context.WithoutCancel(ctx), method, path+"?force=true", body, nil))
	}()
	switch {
	case change.Put != nil:
		return t.put(ctx, *change.Put)
	case change.Delete > 0:
		return unlessNotFound(t.do(ctx, http.MethodDelete, versionPath(change.Subject, change.Delete), nil, nil))
	}
	return t.configure(ctx, change)
}

func (t modeTarget) put(ctx context.Context, v Version) error {
	v.Deleted, v.Origin = false, ""
	var stored struct {
		ID      int32
		Deleted bool
	}
	if err := t.do(ctx, http.MethodPost, versionsPath(v.Subject), v, &stored); err != nil {
		return err
	}
	if stored.ID != v.ID || stored.Deleted {
		return &Error{http.StatusConflict, fmt.Sprintf("the registry has kept its own version, with id %d", stored.ID)}
	}
	return nil
}

// configure sends each setting separately, because a registry may lack some.
func (t modeTarget) configure(ctx context.Context, change *Change) (rejected error) {
	for _, name := range slices.Sorted(maps.Keys(change.Settings)) {
		if name == Mode || change.Settings[name] == t.current.settings[change.Subject][name] {
			continue
		}
		body := map[string]json.RawMessage{name: change.Settings.JSON(name)}
		if err := t.do(ctx, http.MethodPut, scoped("/config", change.Subject), body, nil); isRejection(err) {
			rejected = errors.Join(rejected, fmt.Errorf("%s: %w", name, err))
		} else if err != nil {
			return err
		}
	}
	return rejected
}
