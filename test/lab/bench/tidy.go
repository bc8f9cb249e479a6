package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/node"
)

// kafkaPromptRemoval makes Apache Kafka remove a deleted topic's files immediately instead of during another server's
// run.
const kafkaPromptRemoval = "log.segment.delete.delay.ms=0"

const (
	// tidyBytes exceeds the size of a log without topics: duolog keeps the active segment, the previous one and two
	// spares. Each node has one log per node.
	tidyBytes = 1100 << 20
	// tidyRest is the period without deletions after which removal counts as complete.
	tidyRest     = 2 * time.Second
	tidyPatience = 2 * time.Minute
)

// tidy deletes a server's topics and waits until their files are removed. A run writes gigabytes. Keeping them would
// fill the disk, and later runs would write to new virtual disk blocks at a tenth of the speed.
func (v *server) tidy(ctx context.Context) (err error) {
	if v.stub {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, tidyPatience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(cmp.Or(v.open, v.kafka)))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return err
	}
	deleted, err := admin.DeleteTopics(ctx, topics.Names()...)
	if err = cmp.Or(err, deleted.Error()); err != nil {
		return fmt.Errorf("%s: deleting topics: %w", v.name, err)
	}
	if len(v.http) > 0 {
		// duolog only, and temporarily: during a run, retention would copy new records out of segments shared with
		// deleted ones
		if err := alter(ctx, admin,
			kadm.AlterConfig{Op: kadm.SetConfig, Name: retentionInterval, Value: new("100")}); err != nil {
			return err
		}
		defer func() {
			err = errors.Join(err, alter(ctx, admin,
				kadm.AlterConfig{Op: kadm.SetConfig, Name: retentionInterval, Value: new("3600000")}))
		}()
	}
	return v.awaitRemoval(ctx)
}

func (v *server) awaitRemoval(ctx context.Context) error {
	logs := int64(len(v.pids) * len(v.pids))
	for before, since := int64(0), time.Now(); ; {
		bytes, err := node.SizeOf(v.dir)
		if bytes != before {
			before, since = bytes, time.Now()
		}
		if err != nil || bytes <= tidyBytes || bytes <= logs*tidyBytes && time.Since(since) >= tidyRest {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("%s keeps %d MiB of deleted topics: %w", v.name, bytes>>20, ctx.Err())
		}
	}
}

const retentionInterval = "log.retention.check.interval.ms"

// alter changes a setting of all nodes.
func alter(ctx context.Context, admin *kadm.Client, change kadm.AlterConfig) error {
	responses, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
	for _, a := range responses {
		err = errors.Join(err, a.Err)
	}
	return err
}
