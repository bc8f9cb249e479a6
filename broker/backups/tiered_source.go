package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/objectstore"
)

// TieredSource finds the tiered objects of existing backups.
type TieredSource struct {
	Store string // a bucket or a directory; by default the store that a backup records
	Check Check

	checkers map[string]*TieredChecker // by the store's location
}

var errUnknownStore = errors.New("the backup does not record where its tiered objects are; give the cluster's " +
	"remote.log.storage.url with --store")

// locate returns the checker for the store that has a backup's objects, and that store's location.
func (t *TieredSource) locate(
	ctx context.Context, r *Repository, c *Contents,
) (checker *TieredChecker, location string, err error) {
	if included := c.IncludedObjects(ctx); included != nil && t.Store == "" {
		return &TieredChecker{Store: included, Check: t.Check}, r.location, nil
	}
	location, config := strings.TrimPrefix(t.Store, "file://"), r.access.S3
	if location == "" && r.bucket != nil && c.History != "" {
		same, err := tiering.HasHistory(ctx, r.bucket.Store, []string{c.History})
		if IsOutage(err) {
			return nil, "", err
		}
		if same {
			location = r.location
		}
	}
	if location == "" && c.Store == nil {
		return nil, "", errUnknownStore
	}
	if location == "" {
		location = c.Store.URL
		if IsURL(r.location) { // the flags describe the bucket with the backups
			config.Endpoint = cmp.Or(c.Store.Endpoint, config.Endpoint)
			config.Region = c.Store.Region
		} else {
			config.Endpoint = cmp.Or(config.Endpoint, c.Store.Endpoint)
			config.Region = cmp.Or(config.Region, c.Store.Region)
		}
	}
	if t.checkers[location] == nil {
		var store objectstore.Store
		if store, err = r.access.OpenStore(location, config); err != nil {
			return nil, "", fmt.Errorf("cannot check the tiered objects in %s: %w", location, err)
		}
		if t.checkers == nil {
			t.checkers = map[string]*TieredChecker{}
		}
		t.checkers[location] = &TieredChecker{Store: store, Check: t.Check}
	}
	return t.checkers[location], location, nil
}

// holdWarning returns a warning if the cluster no longer protects a backup's tiered objects.
func holdWarning(c *Contents, report *TieredReport) string {
	if report.Included || c.Store == nil || c.Store.HeldUntil.IsZero() || c.Store.HeldUntil.After(time.Now()) {
		return ""
	}
	return "the hold on the tiered objects was due to expire at " + c.Store.HeldUntil.Local().Format(time.DateTime) +
		"; if the original cluster is running, it may delete those that it no longer needs"
}
