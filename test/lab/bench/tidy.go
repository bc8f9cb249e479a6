package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Settings by which the servers remove the files of a deleted topic at once, and not in another server's turn.
const (
	ourPromptRemoval   = "--log-retention-check-interval-ms=1000"
	kafkaPromptRemoval = "log.segment.delete.delay.ms=0"
)

const (
	tidyBytes    = 1280 << 20 // a node without topics keeps less: ours has a segment, the one before, and two spare ones
	tidyPatience = 2 * time.Minute
)

// tidy deletes a server's topics, and waits until their files are gone. A run writes gigabytes. Were they kept, the disk would fill up, and later
// runs would get blocks that a virtual disk has never stored, at a tenth of the speed.
func (v *server) tidy(ctx context.Context) error {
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
	for {
		bytes, err := bytesBelow(v.dir)
		if err != nil || bytes <= int64(len(v.pids))*tidyBytes {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("%s keeps %d MiB of deleted topics: %w", v.name, bytes>>20, ctx.Err())
		}
	}
}

// bytesBelow sums up the files of a directory, while some of them go.
func bytesBelow(dir string) (sum int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = d.Info()
		}
		if err == nil {
			sum += info.Size()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return sum, err
}
