package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// A compactor is a server that compacts a topic.
type compactor struct {
	server
	http  string // duolog only
	start func(context.Context) error
	// until is the offset below which partition 0 of a topic is compacted.
	until func(ctx context.Context, client *kgo.Client, topic string) (int64, error)
}

// Both servers check for work and reclaim space at short intervals, so that the results exclude waiting time. Each
// compacts with its default of one thread.
const (
	cleanerBackoffMs  = "100"
	retentionPeriodMs = "1000"
)

func (c *compaction) ours(ctx context.Context) (*compactor, error) {
	dir, err := os.MkdirTemp(c.dir, "node-")
	if err != nil {
		return nil, err
	}
	o := c.node(dir)
	o.Args = append(o.Args, "--log-cleaner-backoff-ms", cleanerBackoffMs, "--log-retention-check-interval-ms",
		retentionPeriodMs)
	v := &compactor{server: server{name: ours, dir: dir}, until: byLogDirs}
	v.start = func(ctx context.Context) error {
		n, err := start(ctx, o)
		if err == nil {
			o = n.Again()
			v.kafka = n.Kafka
			v.http = n.HTTP
			v.pids = []int{n.PID()}
			v.stop = n.Stop
		}
		return err
	}
	return v, v.start(ctx)
}

// byLogDirs queries duolog's compaction progress with DescribeLogDirs.
func byLogDirs(ctx context.Context, client *kgo.Client, topic string) (int64, error) {
	request := kmsg.NewPtrDescribeLogDirsRequest()
	request.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return 0, err
	}
	for _, dir := range response.Dirs {
		for _, t := range dir.Topics {
			for i := range t.Partitions {
				if c := kafka.CompactionIn(&t.Partitions[i].UnknownTags); c != nil {
					if c.Failed != "" {
						return 0, errors.New(c.Failed)
					}
					return c.Until, nil
				}
			}
		}
	}
	return 0, fmt.Errorf("the node reported no compaction progress for topic %s", topic)
}

func (c *compaction) kafka(ctx context.Context) (*compactor, error) {
	home, err := clients.Install(ctx, clients.Servers, c.cache, progress{})
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(c.dir, "kafka-")
	if err != nil {
		return nil, err
	}
	p, err := peers.StartKafka(ctx, home, dir, 0, "log.cleaner.backoff.ms="+cleanerBackoffMs,
		"log.retention.check.interval.ms="+retentionPeriodMs, "log.segment.delete.delay.ms="+
			retentionPeriodMs, c.kafkaSettings)
	if err != nil {
		return nil, err
	}
	v := &compactor{
		server: server{name: "Apache Kafka", dir: dir, kafka: p.Address, pids: []int{p.PID()}, stop: p.Stop},
	}
	v.start = func(ctx context.Context) error {
		again, err := p.Again(ctx)
		if err == nil {
			p = again
			v.pids = []int{again.PID()}
			v.stop = again.Stop
		}
		return err
	}
	data := filepath.Join(filepath.Dir(p.Log), "data")
	v.until = func(_ context.Context, _ *kgo.Client, topic string) (int64, error) { return byCheckpoint(data, topic) }
	return v, nil
}

// byCheckpoint reads the progress of Apache Kafka's log cleaner from its checkpoint file.
func byCheckpoint(data, topic string) (int64, error) {
	text, err := os.ReadFile(filepath.Join(data, "cleaner-offset-checkpoint"))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	for line := range strings.Lines(string(text)) {
		if offset, ok := strings.CutPrefix(strings.TrimSpace(line), topic+" 0 "); ok {
			return strconv.ParseInt(offset, 10, 64)
		}
	}
	return 0, err
}

// restart replaces the server's process with a fresh one.
func (v *compactor) restart(ctx context.Context) error {
	if err := v.stop(); err != nil {
		return err
	}
	v.stop = func() error { return nil }
	return v.start(ctx)
}

func (v *compactor) logf(format string, args ...any) {
	fmt.Printf("%s   %-14s %s\n", time.Now().Format("15:04:05"), v.name, fmt.Sprintf(format, args...))
}

// diskUsage returns the disk space allocated to the server's files. Some files are longer than their written data.
func (v *compactor) diskUsage() (sum int64, err error) {
	err = filepath.WalkDir(v.dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return ignoreMissing(err)
		}
		info, err := entry.Info()
		if err != nil {
			return ignoreMissing(err)
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			sum += stat.Blocks * 512
		}
		return nil
	})
	return sum, err
}

// ignoreMissing ignores errors for files that the running server has removed.
func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// awaitIdle waits until the server has finished its background work after startup, such as building the key index.
func (v *compactor) awaitIdle(ctx context.Context) error {
	const period, idle, most = 2 * time.Second, 40 * time.Millisecond, 2 * time.Minute
	again := time.NewTicker(period)
	defer again.Stop()
	before, err := v.cpu()
	for began := time.Now(); err == nil && time.Since(began) < most; {
		select {
		case <-again.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		var now time.Duration
		if now, err = v.cpu(); now-before <= idle {
			break
		}
		before = now
	}
	return err
}

const (
	settled    = 10 * time.Second // without a change
	settlePoll = 200 * time.Millisecond
	change     = 1 << 20
)

// settle waits until disk usage stops shrinking. It returns the final usage and the time at which it was first reached.
func (v *compactor) settle(ctx context.Context, since time.Time) (left int64, after time.Duration, err error) {
	again := time.NewTicker(settlePoll)
	defer again.Stop()
	for {
		now, err := v.diskUsage()
		if err != nil {
			return 0, 0, err
		}
		if passed := time.Since(since); after == 0 || max(now-left, left-now) > change {
			left, after = now, passed
		} else if passed-after > settled {
			return left, after, nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return 0, 0, ctx.Err()
		}
	}
}

// keepProfile saves a CPU profile of duolog if profiling is enabled. The returned function waits for it.
func (c *compaction) keepProfile(ctx context.Context, v *compactor) (done func() error) {
	if c.profile == "" || v.http == "" {
		return func() error { return nil }
	}
	result := make(chan error, 1)
	go func() { result <- c.saveProfile(ctx, &node.Node{HTTP: v.http}, "compaction") }()
	return func() error { return <-result }
}
