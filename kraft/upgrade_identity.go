package kraft

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
)

// A node keeps its part of an upgrade in its identity file, because the metadata log may hold nothing that the previous
// release cannot read. That release ignores the additional keys and drops them when it starts, so a rollback resets the
// time of the upgrade.

// ErrTooOld means that the cluster's feature level is higher than this version supports.
var ErrTooOld = errors.New("this version is too old for the cluster")

// upgradeState is the volatile state of a node's upgrade.
type upgradeState struct {
	ageAtStart atomic.Int64    // the time between the upgrade and this start
	finalizing atomic.Bool     // see upgrade.Report
	prepares   atomic.Uint64   // counts the prepare requests; changed only while holding registerLock
	requests   chan chan error // finalization requests, for runFinalizer
}

// checkLevel rejects a feature level whose stored forms this version cannot interpret.
func checkLevel(what string, level, supported int32) error {
	if level <= supported {
		return nil
	}
	return fmt.Errorf("%w: %s has feature level %d, but this version supports up to %d; a finalized upgrade cannot "+
		"be rolled back, so use a newer version", ErrTooOld, what, level, supported)
}

// CheckDirectoryLevel returns ErrTooOld if a newer release has finalized its upgrade in a data directory. A missing or
// unreadable identity file records no level, and passes.
func CheckDirectoryLevel(fs vfs.FS, dir string) error {
	id, _, err := readIdentity(fs, dir)
	if err != nil {
		return nil
	}
	return checkLevel(dir, id.FeatureLevel, controller.FeatureLevel)
}

// recordedLevel returns Identity.FeatureLevel for a cluster's feature level.
func recordedLevel(level int32) int32 {
	if level < controller.FinalizationLevel {
		return 0
	}
	return level
}

func (n *Node) wallClock() time.Time {
	if now := n.cfg.Options.Log.Now; now != nil {
		return now()
	}
	return time.Now()
}

// upgradeAge returns the time since this node was upgraded. Only the time before this start comes from the wall clock.
func (n *Node) upgradeAge() time.Duration {
	return time.Duration(n.upgrade.ageAtStart.Load()) + n.uptime()
}

// beginUpgrade returns the identity of a new start, with the cluster's feature level and the time of the upgrade.
func (n *Node) beginUpgrade(id Identity) Identity {
	level := n.Image().FeatureLevel()
	now := n.wallClock()
	id.FeatureLevel = max(id.FeatureLevel, recordedLevel(level))
	if id.UpgradeLevel != n.cfg.maxLevel {
		id.UpgradeLevel, id.UpgradeTime = 0, 0
	}
	if level == n.cfg.maxLevel {
		return id
	}
	if id.UpgradeLevel == 0 {
		id.UpgradeLevel, id.UpgradeTime = n.cfg.maxLevel, now.UnixMilli()
	}
	age := min(max(now.Sub(time.UnixMilli(id.UpgradeTime)), 0), maxUpgradeAge)
	n.upgrade.ageAtStart.Store(int64(age - n.uptime()))
	n.cfg.Logger.Info("upgrade is not finalized and can be rolled back; see duolog upgrade status",
		"feature_level", level, "supported", n.cfg.maxLevel)
	return id
}

const (
	// maxUpgradeAge prevents an overflow if the clock is far off.
	maxUpgradeAge = 100 * 365 * 24 * time.Hour
	// maxClockStep is the largest step of the wall clock for which the time of the upgrade is not corrected.
	maxClockStep = time.Minute
	// observationPeriod is how long a node must serve clients at a new feature level before the balancer resumes. It
	// covers several heartbeats, route refreshes and long polls of a RocketMQ client, which take up to 30 s each.
	observationPeriod = 2 * time.Minute
)

// followUpgrade maintains the identity file until the upgrade is finalized and the observation period has passed.
func (n *Node) followUpgrade() {
	observing := time.Now() // since when the node has served clients at the new level
	for range ticks.Every(n.ctx, finalizeInterval) {
		id, presence := n.registrationState()
		if id.UpgradeLevel == 0 {
			return
		}
		level := n.Image().FeatureLevel()
		if level < id.UpgradeLevel || presence != shown {
			observing = time.Now()
		}
		var err error
		switch upgraded := n.wallClock().Add(-n.upgradeAge()); {
		case id.FeatureLevel > level:
			err = n.releaseLevel(n.ctx)
		case id.FeatureLevel < recordedLevel(level): // the node was admitted during finalization
			err = n.updateIdentity(n.ctx, func(id *Identity) { id.FeatureLevel = max(id.FeatureLevel, level) })
		case time.Since(observing) >= observationPeriod:
			err = n.updateIdentity(n.ctx, func(id *Identity) { id.UpgradeLevel, id.UpgradeTime = 0, 0 })
		case level < id.UpgradeLevel && upgraded.Sub(time.UnixMilli(id.UpgradeTime)).Abs() > maxClockStep:
			// Otherwise the next start would count the step as time since the upgrade.
			err = n.updateIdentity(n.ctx, func(id *Identity) { id.UpgradeTime = upgraded.UnixMilli() })
		}
		if err != nil {
			n.cfg.Logger.Debug("failed to update the upgrade state; retrying", "err", err)
		}
	}
}

// observingClients reports whether the feature level was raised so recently that running clients may not have sent a
// request since. The metadata then lacks what the new level records about them, such as the protocols that use a topic.
func (n *Node) observingClients() bool {
	level := n.Identity().UpgradeLevel
	return level > 0 && n.Image().FeatureLevel() >= level
}

// updateIdentity changes the identity of a registered node, and writes it if it differs.
func (n *Node) updateIdentity(ctx context.Context, change func(*Identity)) error {
	_, done, err := n.lockRegistration(ctx)
	if err != nil {
		return err
	}
	defer done()
	id, presence := n.registrationState()
	if presence == unregistered {
		return ErrNotRegistered
	}
	before := formatIdentity(id)
	change(&id)
	if formatIdentity(id) == before {
		return nil
	}
	if err := writeIdentity(n.cfg.FS, n.cfg.Dir, id); err != nil {
		return err
	}
	n.setIdentity(id)
	return nil
}
