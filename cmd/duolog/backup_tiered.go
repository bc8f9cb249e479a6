package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/text"
)

// checkLevel is the flag --check-tiered.
type checkLevel backups.Check

func (c *checkLevel) String() string { return string(*c) }

func (c *checkLevel) Type() string { return "check" }

func (c *checkLevel) Set(value string) error {
	levels := []backups.Check{backups.CheckAuto, backups.CheckContents, backups.CheckSizes, backups.CheckNone}
	if !slices.Contains(levels, backups.Check(value)) {
		return errors.New("expected contents, sizes, auto or none")
	}
	*c = checkLevel(value)
	return nil
}

func (c *checkLevel) addFlag(cmd *cobra.Command, level backups.Check) {
	*c = checkLevel(level)
	cmd.Flags().Var(c, "check-tiered",
		"how to check the tiered objects: contents, sizes, auto (contents up to 1 GiB) or none")
}

// tieredFlags finds and checks the tiered objects of existing backups.
type tieredFlags struct {
	store    string
	level    checkLevel
	checkers map[string]*backups.TieredChecker // by the store's location
}

func (t *tieredFlags) addFlags(cmd *cobra.Command, level backups.Check) {
	t.level.addFlag(cmd, level)
	cmd.Flags().StringVar(&t.store, "store", "",
		"bucket or directory with the tiered objects (default: the remote.log.storage.url at the time of the backup)")
}

var errUnknownStore = errors.New("the backup does not record where its tiered objects are; give the cluster's " +
	"remote.log.storage.url with --store")

// locate returns the checker for the store that has a backup's objects, and that store's location.
func (t *tieredFlags) locate(
	ctx context.Context, p *backupPlace, c *backups.Contents,
) (checker *backups.TieredChecker, location string, err error) {
	level := backups.Check(t.level)
	if included := c.IncludedObjects(ctx); included != nil && t.store == "" {
		return &backups.TieredChecker{Store: included, Check: level}, p.location, nil
	}
	location, config := strings.TrimPrefix(t.store, "file://"), p.s3
	if location == "" && p.bucket != nil && c.History != "" {
		same, err := tiering.HasHistory(ctx, p.bucket.Store, []string{c.History})
		if backups.IsOutage(err) {
			return nil, "", err
		}
		if same {
			location = p.location
		}
	}
	if location == "" && c.Store == nil {
		return nil, "", errUnknownStore
	}
	if location == "" {
		location = c.Store.URL
		if isURL(p.location) { // the flags describe the bucket with the backups
			config.Endpoint = cmp.Or(c.Store.Endpoint, config.Endpoint)
			config.Region = c.Store.Region
		} else {
			config.Endpoint = cmp.Or(config.Endpoint, c.Store.Endpoint)
			config.Region = cmp.Or(config.Region, c.Store.Region)
		}
	}
	if t.checkers[location] == nil {
		var store objectstore.Store
		if store, err = p.openStore(location, config); err != nil {
			return nil, "", fmt.Errorf("cannot check the tiered objects in %s: %w", location, err)
		}
		if t.checkers == nil {
			t.checkers = map[string]*backups.TieredChecker{}
		}
		t.checkers[location] = &backups.TieredChecker{Store: store, Check: level}
	}
	return t.checkers[location], location, nil
}

// holdWarning returns a warning if the cluster no longer protects a backup's tiered objects.
func holdWarning(c *backups.Contents, report *backups.TieredReport) string {
	if report.Included || c.Store == nil || c.Store.HeldUntil.IsZero() || c.Store.HeldUntil.After(time.Now()) {
		return ""
	}
	return "the hold on the tiered objects was due to expire at " + c.Store.HeldUntil.Local().Format(time.DateTime) +
		"; if the original cluster is running, it may delete those that it no longer needs"
}

// describeTiered summarizes a check without problems.
func describeTiered(r *backups.TieredReport) string {
	objects := text.Count(r.Objects, "tiered object")
	switch {
	case r.Checked == backups.CheckNone:
		return objects + " not checked"
	case r.Included:
		return fmt.Sprintf("%s (%s) included and verified", objects, output.Size(r.Bytes))
	case r.Checked == backups.CheckSizes:
		return fmt.Sprintf("%s (%s) found, contents not read", objects, output.Size(r.Bytes))
	}
	return fmt.Sprintf("%s (%s) verified", objects, output.Size(r.Bytes))
}
