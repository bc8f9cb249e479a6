package broker

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft"
)

const testBackupRetention = 6 * time.Second

// scheduleTest runs a node that takes a backup every two seconds, once it has evicted a record of the topic "private".
func scheduleTest(t *testing.T, test func(c *tieredCluster, store *objectstore.Fault)) {
	store := &objectstore.Fault{}
	change := func(o *config.Options) { o.Remote.BackupRetention = testBackupRetention }
	tieredTest(t, []*objectstore.Fault{store}, change, func(c *tieredCluster) {
		topic := c.topic("private", evictSoon)
		c.write(topic, "secret")
		bubble.Sleep(4 * time.Second)
		c.wantCounts(topic, 1, 1)
		must.OK(c, c.set("remote.backup.interval.ms=2000"))
		bubble.Sleep(2 * time.Second)
		test(c, store)
	})
}

func countObjects(store *objectstore.Fault, prefix string) (n int) {
	for name := range store.Objects() {
		if strings.HasPrefix(name, prefix) {
			n++
		}
	}
	return n
}

func (c *tieredCluster) listBackups(store *objectstore.Fault) []backups.Backup {
	all, err := (&backups.Bucket{Store: store}).List(c.Context())
	must.OK(c, err)
	return all
}

// verifyBackup returns the reasons why a backup cannot be restored.
func (c *tieredCluster) verifyBackup(store *objectstore.Fault, b backups.Backup) error {
	ctx, ignore := c.Context(), func(int64) {}
	contents, err := (&backups.Bucket{Store: store}).Open(ctx, b)
	must.OK(c, err)
	problems, err := contents.Verify(ctx, ignore)
	must.OK(c, err)
	plan, err := contents.Plan(ctx, &kraft.Restoration{})
	must.OK(c, err)
	report, err := (&backups.TieredChecker{Store: store, Check: backups.CheckContents}).Run(ctx, plan, ignore)
	return errors.Join(append(problems, err, report.Err())...)
}

// backUpByCommand does what duolog backup does.
func (c *tieredCluster) backUpByCommand(store *objectstore.Fault, hold time.Duration) {
	b := c.nodes[0]
	job := backups.Job{
		Target: &backups.Bucket{Store: store}, Origin: backups.FromCommand, Time: time.Now(), Check: backups.CheckAuto,
		Warn: func(message string) { c.Error(message) },
		Nodes: []backups.Node{{Offer: func(ctx context.Context) (*backups.Offer, backups.Connection, error) {
			return b.backups.LocalOffer(ctx, hold)
		}}},
	}
	_, err := job.Run(c.Context())
	must.OK(c, err)
}

func TestHoldsExpireWithScheduledBackups(t *testing.T) {
	for _, interval := range []string{"2000", "0"} {
		scheduleTest(t, func(c *tieredCluster, store *objectstore.Fault) {
			must.OK(c, c.set("remote.backup.interval.ms="+interval))
			c.delete("private")
			bubble.Sleep(2 * time.Second)
			all := c.listBackups(store)
			must.OK(c, c.verifyBackup(store, all[len(all)-1]))
			if countObjects(store, "data/") == 0 {
				c.Fatalf("interval %s: the backups did not keep the object", interval)
			}
			bubble.Sleep(2 * testBackupRetention)
			if n := countObjects(store, "data/"); n > 0 {
				c.Errorf("interval %s: %d objects of the deleted topic are left", interval, n)
			}
			all = c.listBackups(store)
			err := c.verifyBackup(store, all[0])
			if interval != "0" {
				must.OK(c, err)
			} else if len(all) != 1 || err == nil || !strings.Contains(err.Error(), "topic private, partition 0") {
				c.Errorf("without a schedule, %d backups are left: %v", len(all), err)
			}
		})
	}
}

func TestFailingScheduleKeepsLastBackupAndNoLeftovers(t *testing.T) {
	scheduleTest(t, func(c *tieredCluster, store *objectstore.Fault) {
		store.Inject(func(operation, name string) objectstore.Behavior {
			return objectstore.Behavior{Fail: operation == "put" && strings.HasPrefix(name, "backups/manifests/")}
		})
		c.delete("private")
		busy := c.topic("busy", "retention.ms=-1")
		for range 12 {
			c.write(busy, "v")
			bubble.Sleep(backups.RequestRetry + 3*time.Second)
		}
		c.wantRows("duolog_remote_failure", `task="backup"`)
		all := c.listBackups(store)
		if err := c.verifyBackup(store, all[0]); err != nil || len(all) != 1 || countObjects(store, "data/") == 0 {
			c.Errorf("%d backups and %d tiered objects are left: %v", len(all), countObjects(store, "data/"), err)
		}
		offer, err := c.nodes[0].backups.Copies.Offer(c.Context())
		must.OK(c, err)
		c.nodes[0].backups.Copies.Release(c.Context(), offer.Logs)
		last, err := (&backups.Bucket{Store: store}).Open(c.Context(), all[0])
		must.OK(c, err)
		limit := 5 // a lease, and the files that the latest attempt has replaced
		for i := range offer.Logs {
			limit += len(offer.Logs[i].Files) + len(last.Logs[i].Files)
		}
		parts, holds := countObjects(store, "backups/parts/"), countObjects(store, "holds/")
		if parts > limit || holds > 3 {
			c.Errorf("%d parts and %d holds are left, want at most %d and 3", parts, holds, limit)
		}
		store.Inject(nil)
		bubble.Sleep(3 * testBackupRetention)
		c.wantRows("duolog_remote_failure", "")
		for _, b := range c.listBackups(store) {
			must.OK(c, c.verifyBackup(store, b))
		}
	})
}

func TestScheduleKeepsBackupsOfCommand(t *testing.T) {
	scheduleTest(t, func(c *tieredCluster, store *objectstore.Fault) {
		bubble.Sleep(time.Second / 3)
		c.backUpByCommand(store, 5*testBackupRetention)
		all := c.listBackups(store)
		manual := all[len(all)-1]
		c.delete("private")
		bubble.Sleep(3 * testBackupRetention)
		all = c.listBackups(store)
		if all[0] != manual || time.Since(all[1].Time) > 2*testBackupRetention {
			c.Fatalf("backups: %v, want %s and the recent ones", all, manual.ID)
		}
		must.OK(c, c.verifyBackup(store, manual))
		bubble.Sleep(3 * testBackupRetention)
		if n := countObjects(store, "data/"); n > 0 {
			c.Errorf("%d objects are left after the hold has expired", n)
		}
	})
}
