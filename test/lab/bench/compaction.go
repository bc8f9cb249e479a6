package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

// compaction is a comparison of how servers compact a topic.
type compaction struct {
	settings
	gib     float64 // total size of the written records
	keys    int64
	batch   int     // bytes of a producer's batch
	further float64 // GiB compacted under load

	kafkaSettings string // additional Apache Kafka properties
}

// versionsPerKey is the number of records per key, of which one survives compaction.
const versionsPerKey = 20

// Compaction measures Apache Kafka and then duolog compacting the same records, both idle and under load.
func Compaction(ctx context.Context, args []string) error {
	var c compaction
	f := c.flags("compaction")
	f.Float64Var(&c.gib, "gib", 1, "GiB to write to each server in turn; needs 1.5 times as much disk space")
	f.Int64Var(&c.keys, "keys", 0,
		"number of keys, each with 20 records; determines the record size (default: 500,000 per GiB)")
	f.IntVar(&c.batch, "batch", 64<<10, "maximum producer batch size in bytes")
	f.Float64Var(&c.further, "further-gib", 2,
		"GiB to compact during each workload run; the compaction must outlast the run")
	f.DurationVar(&c.duration, "time", 5*time.Second, "how long each load of producers lasts")
	f.IntVar(&c.rounds, "rounds", 3, "number of workload runs with and without compaction; 0 disables the workload")
	f.StringVar(&c.only, "only", "", "only one server: kafka or duolog")
	f.StringVar(&c.kafkaSettings, "kafka-settings", "",
		"additional Apache Kafka properties, one per line, such as log.cleaner.dedupe.buffer.size=402653184")
	f.StringVar(&c.profile, "profile", "", "directory for a CPU profile of duolog during compaction")
	_ = f.Parse(args) // exits on error
	c.keys = cmp.Or(c.keys, int64(c.gib*500_000))
	return c.run(ctx)
}

// compactionResult holds the measurements of one server.
type compactionResult struct {
	name       string
	took, cpu  time.Duration
	spaceAfter time.Duration // from the start of compaction until disk space was reclaimed
	idle, most int64         // resident bytes
	disk, left int64         // disk usage before compaction and after reclamation
	records    int64         // records read back
	produce    loadImpact
	consume    loadImpact
}

func (c *compaction) run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp(c.dir, "duolog-compaction-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	c.dir = dir
	began := time.Now()
	if c.recordBytes() < keyBytes+numberBytes+frameBytes {
		return fmt.Errorf("%d records are too many for %.1f GiB", c.records(), c.gib)
	}
	var all []compactionResult
	for _, s := range []struct {
		name  string
		start func(context.Context) (*compactor, error)
	}{{"kafka", c.kafka}, {"duolog", c.ours}} {
		if c.only != "" && c.only != s.name {
			continue
		}
		one, err := c.measure(ctx, s.start)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		all = append(all, one)
	}
	fmt.Printf("\nTaken on %s with %s, %s, Apache Kafka %s with 1 GiB of heap. %d records of %d bytes, %d keys, "+
		"batches of up to %d KiB.\n\n%s",
		began.Format("2006-01-02"), machine(), ownVersion(c.binary), clients.Version("kafka"), c.records(),
		c.recordBytes(), c.keys, c.batch>>10, compactedTable(all))
	return nil
}

func (c *compaction) records() int64 { return c.keys * versionsPerKey }

func (c *compaction) recordBytes() int { return int(c.gib * (1 << 30) / float64(c.records())) }

// measure fills a fresh server, runs compaction and removes the server's data.
func (c *compaction) measure(
	ctx context.Context, start func(context.Context) (*compactor, error),
) (out compactionResult, err error) {
	v, err := start(ctx)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, v.stop(), os.RemoveAll(v.dir)) }()
	t := &compactedTopic{
		server: v, batch: c.batch, value: c.recordBytes() - keyBytes - frameBytes, newest: make([]uint32, c.keys),
	}
	out.name = v.name
	if err := t.create(ctx); err != nil {
		return out, err
	}
	v.logf("gets %d records of %d bytes", c.records(), c.recordBytes())
	if err := t.fill(ctx, c.records()); err != nil {
		return out, err
	}
	if out.disk, err = v.diskUsage(); err != nil {
		return out, err
	}
	// Restart, so that memory used for producing is not counted and cached pages favor neither server.
	syscall.Sync()
	if err := v.restart(ctx); err != nil {
		return out, err
	}
	if err := errors.Join(v.awaitIdle(ctx), node.DropCaches(v.dir), node.ResetPeak(v.pids[0])); err != nil {
		return out, err
	}
	if err := c.compact(ctx, t, &out); err != nil {
		return out, err
	}
	if out.records, err = t.check(ctx); err != nil {
		return out, err
	}
	v.logf("%d records are left, each the newest of its key", out.records)
	return out, c.underLoad(ctx, t, &out)
}

// compact measures one compaction of everything.
func (c *compaction) compact(ctx context.Context, t *compactedTopic, out *compactionResult) error {
	v := t.server
	var err error
	if out.idle, _, err = node.MemoryOf(v.pids[0]); err != nil {
		return err
	}
	before, err := v.cpu()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := t.begin(ctx); err != nil {
		return err
	}
	profiled := c.keepProfile(ctx, v)
	if err := t.wait(ctx); err != nil {
		return err
	}
	out.took = time.Since(began)
	after, err := v.cpu()
	if err != nil {
		return err
	}
	out.cpu = after - before
	if _, out.most, err = node.MemoryOf(v.pids[0]); err != nil {
		return err
	}
	v.logf("compacted in %.1f s with %.1f s of CPU and %d MiB", out.took.Seconds(), out.cpu.Seconds(), out.most>>20)
	out.left, out.spaceAfter, err = v.settle(ctx, began)
	return errors.Join(err, profiled())
}

// loadImpact holds the rates of a workload in alternating runs with and without compaction.
type loadImpact struct {
	alone, beside []float64
	missed        int // runs in which compaction finished before the workload
}

func (m *loadImpact) add(alone, beside float64, going bool) {
	if !going {
		m.missed++
		return
	}
	m.alone, m.beside = append(m.alone, alone), append(m.beside, beside)
}

// String formats the median rates and the median per-run difference.
func (m *loadImpact) String() string {
	if len(m.alone) == 0 {
		if m.missed > 0 {
			return "compaction finished too early"
		}
		return "–"
	}
	change := make([]float64, len(m.alone))
	for i := range change {
		change[i] = 100 * (m.beside[i]/m.alone[i] - 1)
	}
	return fmt.Sprintf("%s/s → %s/s, %+.0f %%", short(median(m.alone)), short(median(m.beside)), median(change))
}

// underLoad runs producers and consumers on another topic, alternately with and without compaction.
func (c *compaction) underLoad(ctx context.Context, t *compactedTopic, out *compactionResult) error {
	v := t.server
	for turn := range c.rounds {
		if err := t.fill(ctx, int64(c.further*(1<<30))/int64(c.recordBytes())); err != nil {
			return err
		}
		topic := fmt.Sprint("load-", turn)
		load := func(description string, more ...string) (float64, error) {
			m, err := c.bench(ctx, &v.server, append([]string{description, "--topic", topic}, more...)...)
			return m.PerSecond, err
		}
		var rates [2][2]float64 // produce and consume rates, without and with compaction
		var going [2]bool
		for i := range rates {
			if i == 1 {
				if err := t.begin(ctx); err != nil {
					return err
				}
			}
			for j, args := range [][]string{{"produce", "--time", c.duration.String()}, {"consume"}} {
				var err error
				if rates[i][j], err = load(args[0], args[1:]...); err != nil {
					return err
				}
				done, err := t.done(ctx)
				if err != nil {
					return err
				}
				going[j] = !done
			}
		}
		out.produce.add(rates[0][0], rates[1][0], going[0])
		out.consume.add(rates[0][1], rates[1][1], going[1])
		v.logf("produce: %s   consume: %s", &out.produce, &out.consume)
		if err := errors.Join(t.wait(ctx), t.remove(ctx, topic)); err != nil {
			return err
		}
	}
	if c.rounds == 0 {
		return nil
	}
	_, err := t.check(ctx)
	return err
}

func compactedTable(all []compactionResult) string {
	var b strings.Builder
	line := func(description string, cell func(*compactionResult) string) {
		fmt.Fprintf(&b, "| %s |", description)
		for i := range all {
			fmt.Fprintf(&b, " %s |", cell(&all[i]))
		}
		b.WriteByte('\n')
	}
	line("", func(c *compactionResult) string { return c.name })
	line("---", func(*compactionResult) string { return "---" })
	line("time until all is compacted", func(c *compactionResult) string {
		return fmt.Sprintf("%.1f s", c.took.Seconds())
	})
	line("CPU of the server", func(c *compactionResult) string { return fmt.Sprintf("%.1f s", c.cpu.Seconds()) })
	line("resident memory, before and at most", func(c *compactionResult) string {
		return fmt.Sprintf("%d, %d MiB", c.idle>>20, c.most>>20)
	})
	line("bytes on the disk, before and after", func(c *compactionResult) string {
		return fmt.Sprintf("%d, %d MiB after %.0f s", c.disk>>20, c.left>>20, c.spaceAfter.Seconds())
	})
	line("records left", func(c *compactionResult) string { return fmt.Sprint(c.records) })
	line("produce 1000 B to another topic, without → with a compaction", func(c *compactionResult) string {
		return c.produce.String()
	})
	line("consume 1000 B from it", func(c *compactionResult) string { return c.consume.String() })
	return b.String()
}
