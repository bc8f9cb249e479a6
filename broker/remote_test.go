package broker

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/testing/search"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	testEraseDelay = 20 * time.Second
	evictSoon      = "remote.storage.enable=true local.retention.ms=1000 retention.ms=-1"
)

// tieredCluster is a cluster with tiered storage, in virtual time.
type tieredCluster struct {
	*testing.T
	nodes   []*Broker
	options []config.Options
	log     logtext.Text
}

// tieredTest runs a cluster with one node for each store.
func tieredTest(t *testing.T, stores []*objectstore.Fault, change func(*config.Options), test func(*tieredCluster)) {
	bubble.Test(t, func(t *testing.T) {
		c, voters := &tieredCluster{T: t}, len(stores)
		if voters == 1 {
			voters = 0
		}
		c.nodes, _ = virtualNodes(t, len(stores), voters, func(o *config.Options) {
			o.Logger, o.Storage.EraseDelay = slog.New(slog.NewTextHandler(&c.log, nil)), testEraseDelay
			o.Storage.SegmentBytes, o.Topics.MaxMessageBytes, o.DrainTimeout = 256<<10, 64<<10, time.Second
			o.Remote = config.Remote{
				Enable: true, Store: stores[o.NodeID-1], Interval: 500 * time.Millisecond, DeleteDelay: time.Second,
				UploadWait: time.Second,
			}
			if change != nil {
				change(o)
			}
			c.options = append(c.options, *o)
		})
		test(c)
	})
}

func atLevel13(o *config.Options) { o.Cluster.InitialFeatureLevel = 13 }

func (c *tieredCluster) restart(i int, change func(*config.Options)) {
	must.OK(c, c.nodes[i].Close())
	change(&c.options[i])
	c.nodes[i] = open(c.T, c.options[i])
	bubble.Sleep(10 * time.Second)
}

func withStore(store objectstore.Store) func(*config.Options) {
	return func(o *config.Options) { o.Remote.Store = store }
}

func changeOf(name, configs string) controller.ConfigChange {
	change := controller.ConfigChange{Name: name}
	for config := range strings.FieldsSeq(configs) {
		key, value, _ := strings.Cut(config, "=")
		change.Ops = append(change.Ops, controller.ConfigOp{Name: key, Value: &value})
	}
	return change
}

func (c *tieredCluster) set(settings string) error {
	defer bubble.Sleep(2 * time.Second)
	return c.nodes[0].settings.AlterSettings(c.Context(), image.NoNode, changeOf("", settings), false)
}

// topic creates a topic with a partition for each node, or alters it.
func (c *tieredCluster) topic(name, configs string) *image.Topic {
	c.Helper()
	topic := ensure(c.T, c.nodes[0], name, int32(len(c.nodes)))
	result, err := controller.Propose(c.Context(), c.nodes[0].meta,
		&controller.AlterTopicConfigs{Topics: []controller.ConfigChange{changeOf(name, configs)}})
	must.OK(c, err)
	must.OK(c, result.Outcomes[0].Err)
	bubble.Sleep(100 * time.Millisecond)
	return topic
}

func (c *tieredCluster) delete(name string) {
	command := &controller.DeleteTopics{Topics: []controller.TopicRef{{Name: name}}}
	_, err := c.nodes[0].meta.Propose(c.Context(), command)
	must.OK(c, err)
}

func (c *tieredCluster) leader(topic *image.Topic, partition int) *rocketcore.Store {
	for _, b := range c.nodes {
		if store, ok := b.shards.Store(topic.Queues[partition].Shard); ok && store.Log().IsLeader() {
			return store
		}
	}
	c.Fatalf("partition %d has no leader", partition)
	return nil
}

// write appends a record to each partition.
func (c *tieredCluster) write(topic *image.Topic, value string) {
	for i := range topic.Queues {
		record := message.Record{Key: []byte(value), Value: []byte(value), Timestamp: time.Now().UnixMilli()}
		batch := message.Build([]message.Record{record}, message.BuildOptions{})
		_, err := c.leader(topic, i).Append(rocketcore.Append{Queue: queue(topic, i), Batch: batch}).Wait(c.Context())
		must.OK(c, err)
	}
}

// counts returns the number of a topic's records that can be read, and of those that are evicted.
func (c *tieredCluster) counts(topic *image.Topic) (readable, evicted int) {
	for i := range topic.Queues {
		store, q := c.leader(topic, i), queue(topic, i)
		bounds, _ := store.Bounds(q)
		for offset := bounds.Start; offset < bounds.End; offset++ {
			if _, err := store.Read(c.Context(), q, offset, rocketcore.ReadOptions{MinOne: true}); err == nil {
				readable++
			}
		}
		tiers, _ := store.Tiers().Extent(q)
		evicted += int(tiers.LocalStart - bounds.Start)
	}
	return readable, evicted
}

func (c *tieredCluster) wantCounts(topic *image.Topic, readable, evicted int) {
	c.Helper()
	if r, e := c.counts(topic); r != readable || e != evicted {
		c.Fatalf("%d records are readable and %d evicted, want %d and %d; failures: %s", r, e, readable, evicted,
			c.rows("duolog_remote_failure"))
	}
}

// rows returns a metric's series on all nodes.
func (c *tieredCluster) rows(name string) string {
	var all []string
	for _, b := range c.nodes {
		all = append(all, rowsOf(b, name)...)
	}
	return strings.Join(all, "\n")
}

func (c *tieredCluster) wantRows(name, text string) {
	c.Helper()
	if got := c.rows(name); !strings.Contains(got, text) || text == "" && got != "" {
		c.Fatalf("%s: got %q, want %q", name, got, text)
	}
}

func (c *tieredCluster) copyObjects(from, to *objectstore.Fault, prefix string) {
	for name, data := range from.Objects() {
		if strings.HasPrefix(name, prefix) {
			must.OK(c, to.Put(c.Context(), name, data))
		}
	}
}

func objectsWith(store *objectstore.Fault, text string) (names []string) {
	for name, data := range store.Objects() {
		if bytes.Contains(data, []byte(text)) {
			names = append(names, name)
		}
	}
	return names
}

func TestNewClusterBindsToStoreOfMajority(t *testing.T) {
	for wrong := range 3 {
		var shared, other objectstore.Fault
		stores := []*objectstore.Fault{&shared, &shared, &shared}
		stores[wrong] = &other
		tieredTest(t, stores, nil, func(c *tieredCluster) {
			topic := c.topic("t", evictSoon)
			c.write(topic, "v")
			bubble.Sleep(5 * time.Second)
			c.wantCounts(topic, 3, 2)
			if up := metric(c.nodes[wrong], "duolog_remote_up"); up != "0" || len(other.Objects()) > 0 {
				c.Errorf("node %d: up is %s, and its store has %d objects", wrong+1, up, len(other.Objects()))
			}
			c.wantRows("duolog_remote_failure", tiering.ErrForeignStore.Error())
		})
	}
}

func TestClusterWithoutMajorityStaysUnbound(t *testing.T) {
	tieredTest(t, []*objectstore.Fault{{}, {}, {}}, nil, func(c *tieredCluster) {
		topic := c.topic("t", evictSoon)
		c.write(topic, "v")
		bubble.Sleep(5 * time.Second)
		c.wantCounts(topic, 3, 0)
		c.wantRows("duolog_remote_failure", "a majority of the brokers [1 2 3]")
	})
}

func TestEmptyMountGetsNoObject(t *testing.T) {
	for _, change := range []func(*config.Options){nil, atLevel13} {
		var shared, empty objectstore.Fault
		tieredTest(t, []*objectstore.Fault{&shared}, change, func(c *tieredCluster) {
			topic := c.topic("t", evictSoon)
			c.write(topic, "v")
			bubble.Sleep(5 * time.Second)
			c.restart(0, withStore(&empty))
			must.OK(c, c.nodes[0].FinalizeUpgrade(c.Context()))
			c.write(topic, "v")
			bubble.Sleep(5 * time.Second)
			c.wantCounts(topic, 1, 1)
			c.wantRows("duolog_remote_failure", tiering.ErrForeignStore.Error())
			c.wantRows("duolog_remote_lost_offsets", "")
			if len(empty.Objects()) > 0 {
				c.Errorf("the empty mount has %d objects", len(empty.Objects()))
			}
			c.restart(0, withStore(&shared))
			c.wantCounts(topic, 2, 2)
		})
	}
}

func TestUpgradedClusterReportsSplitData(t *testing.T) {
	var shared, other objectstore.Fault
	tieredTest(t, []*objectstore.Fault{&shared, &shared, &shared}, atLevel13, func(c *tieredCluster) {
		if err := c.set(config.ReadOnlyStore + "=true"); !errors.Is(err, controller.ErrFeatureLevel) {
			c.Errorf("a new setting before the upgrade is finalized: %v", err)
		}
		c.copyObjects(&shared, &other, "users/") // an earlier release wrote its heartbeat to any store
		c.restart(2, withStore(&other))
		topic := c.topic("t", evictSoon)
		bubble.Eventually(c, c.leadersAreSpread)
		c.write(topic, "v")
		bubble.Sleep(5 * time.Second)
		c.wantRows("duolog_remote_failure", "the data is split between stores")
		for name := range shared.Objects() {
			if !strings.HasPrefix(name, "data/") && !strings.HasPrefix(name, "users/") {
				c.Errorf("object %s was written before the upgrade was finalized", name)
			}
		}

		must.OK(c, c.nodes[0].FinalizeUpgrade(c.Context()))
		bubble.Sleep(10 * time.Second)
		c.wantRows("duolog_remote_failure", "the data is split between stores")
		if up := c.rows("duolog_remote_up"); up != "1\n1\n0" {
			c.Errorf("up: %q", up)
		}
		c.copyObjects(&other, &shared, "data/")
		c.restart(2, withStore(&shared))
		c.wantCounts(topic, 3, 3)
		c.wantRows("duolog_remote_failure", "")
	})
}

func (c *tieredCluster) leadersAreSpread() bool {
	var leaders []image.NodeID
	for shard := range c.nodes[0].meta.Image().Shards() {
		leaders = append(leaders, shard.Leader)
	}
	slices.Sort(leaders)
	return slices.Equal(leaders, []image.NodeID{1, 2, 3})
}

// The steps are those of "Change the store" in docs/tiered-storage.md.
func TestStoreIsChanged(t *testing.T) {
	var old, next objectstore.Fault
	tieredTest(t, []*objectstore.Fault{&old, &old, &old}, nil, func(c *tieredCluster) {
		topic := c.topic("t", evictSoon)
		c.write(topic, "before")
		bubble.Sleep(5 * time.Second)
		must.OK(c, c.set(config.ReadOnlyStore+"=true"))
		c.wantRows("duolog_remote_uploads_stopped", config.ReadOnlyStore)
		c.copyObjects(&old, &next, "")
		c.write(topic, "during")
		puts := old.Requests("put")
		c.restart(0, withStore(&next))
		c.restart(1, withStore(&next))
		c.wantCounts(topic, 6, 3)

		// The third node is forgotten.
		must.OK(c, c.set(config.ReadOnlyStore+"=false "+config.ReplaceStore+"="+c.nodes[0].remote.Identity()))
		bubble.Sleep(5 * time.Second)
		if up := c.rows("duolog_remote_up"); up != "1\n1\n0" || len(objectsWith(&old, "during")) > 0 ||
			old.Requests("put") > puts+1 {
			c.Errorf("up: %q; the old store got %d uploads", up, old.Requests("put")-puts)
		}
		c.restart(2, withStore(&next))
		c.wantCounts(topic, 6, 6)
		c.wantRows("duolog_remote_failure", "")
	})
}

func TestReplacementNeedsCurrentIdentity(t *testing.T) {
	var store objectstore.Fault
	tieredTest(t, []*objectstore.Fault{&store}, nil, func(c *tieredCluster) {
		bubble.Sleep(5 * time.Second)
		remote := c.nodes[0].remote
		first := remote.Identity()
		must.OK(c, c.set(config.ReadOnlyStore+"=true"))
		err := c.set(config.ReadOnlyStore + "=false " + config.ReplaceStore + "=typo")
		if !errors.Is(err, controller.ErrInvalidConfig) || !c.nodes[0].now().Remote.ReadOnly {
			c.Errorf("a wrong identity did not reject the whole change: %v", err)
		}

		// A read-only store cannot get its new identity.
		must.OK(c, c.set(config.ReplaceStore+"="+first))
		bubble.Sleep(5 * time.Second)
		c.wantRows("duolog_remote_failure", config.ReadOnlyStore)
		must.OK(c, c.set(config.ReadOnlyStore+"=false"))
		second := remote.Identity()
		must.OK(c, c.set(config.ReplaceStore+"="+first))
		if second == first || remote.Identity() != second {
			c.Errorf("identities: %s, %s, and %s after a repeated request", first, second, remote.Identity())
		}
		c.wantRows("duolog_remote_failure", "")
	})
}

func TestSweepRepairsOrReportsMissingObjects(t *testing.T) {
	var store objectstore.Fault
	tieredTest(t, []*objectstore.Fault{&store}, nil, func(c *tieredCluster) {
		local, evicted := c.topic("local", "remote.storage.enable=true"), c.topic("a|b", evictSoon)
		for _, value := range []string{"first", "second"} {
			c.write(local, value)
			c.write(evicted, value)
			bubble.Sleep(5 * time.Second)
		}
		for _, name := range objectsWith(&store, "first") {
			store.Lose(name)
		}
		bubble.Sleep(3 * time.Second)
		c.wantRows("duolog_remote_lost_offsets", `end="1",first="0"`)
		c.wantRows("duolog_remote_lost_offsets", `partition="0",topic="a|b"`)
		c.wantRows("duolog_remote_damaged_offsets", "")
		if !strings.Contains(c.log.String(), "duolog topic trim --offset 1 -p 0 'a|b'") {
			c.Errorf("the log has no remedy:\n%s", c.log.String())
		}
		c.topic("local", evictSoon)
		_, err := c.leader(evicted, 0).Queues().Trim(c.Context(), queue(evicted, 0), 1)
		must.OK(c, err)
		c.wantRows("duolog_remote_lost_offsets", "")
		bubble.Sleep(3 * time.Second)
		c.wantCounts(local, 2, 2)
		c.wantCounts(evicted, 1, 1)
	})
}

func TestDeletedTopicLeavesDisksAndStore(t *testing.T) {
	for name, configs := range map[string]string{
		"local": "retention.ms=-1", "evicted": evictSoon, "in both tiers": "remote.storage.enable=true retention.ms=-1",
		"compacted": "cleanup.policy=compact segment.ms=1 min.cleanable.dirty.ratio=0",
	} {
		t.Run(name, func(t *testing.T) {
			var store objectstore.Fault
			quickCleaner := func(o *config.Options) { o.Storage.Cleaner.Backoff = time.Second }
			tieredTest(t, []*objectstore.Fault{&store, &store, &store}, quickCleaner, func(c *tieredCluster) {
				private, audit, plain := c.topic("private", configs), c.topic("audit", configs), c.topic("plain", "")
				for i := range 3 {
					c.write(private, fmt.Sprint("secret", i))
					c.write(audit, fmt.Sprint("kept", i))
					c.write(plain, "kept")
					bubble.Sleep(10 * time.Millisecond)
				}
				bubble.Sleep(3 * time.Second)
				find := func() []string {
					found := objectsWith(&store, "secret")
					for _, o := range c.options {
						found = append(found, search.Files(c, o.FS, o.DataDir, "secret")...)
					}
					return found
				}
				if len(find()) == 0 {
					c.Fatal("the search does not find the topic")
				}
				c.delete("private")
				bubble.Sleep(2 * time.Second)
				if strings.Contains(configs, "remote") {
					if pending := c.rows("duolog_erasure_pending_bytes"); strings.Contains(pending, `"shared"} 0`) {
						c.Errorf("after the deletion: %s", pending)
					}
				}
				bubble.Sleep(testEraseDelay - 2*time.Second)
				if found := find(); len(found) > 0 {
					c.Errorf("the topic is still in %v", found)
				}
				for row := range strings.SplitSeq(c.rows("duolog_erasure_pending_bytes"), "\n") {
					if !strings.HasSuffix(row, " 0") {
						c.Errorf("pending bytes: %s", row)
					}
				}
				for _, topic := range []*image.Topic{audit, plain} {
					if readable, _ := c.counts(topic); readable != 9 {
						c.Errorf("topic %s has %d records", topic.Name, readable)
					}
				}
			})
		})
	}
}

// The results are in docs/erasure.md.
func TestRewriteShare(t *testing.T) {
	const topics, rounds = 8, 60
	for _, test := range []struct {
		name    string
		configs func(topic int) string
		delete  bool
		atMost  float64
	}{
		{name: "expiry by time", configs: func(i int) string { return fmt.Sprint("retention.ms=", 20_000+i%4*5000) }},
		{name: "expiry by size", atMost: 0.6,
			configs: func(i int) string { return fmt.Sprint("retention.ms=-1 retention.bytes=", (10+i%4*10)<<12) }},
		{name: "one topic deleted", delete: true, atMost: 0.9, configs: func(int) string { return "retention.ms=-1" }},
	} {
		t.Run(test.name, func(t *testing.T) {
			var store objectstore.Fault
			quickRetention := func(o *config.Options) { o.Storage.RetentionInterval = time.Second }
			tieredTest(t, []*objectstore.Fault{&store}, quickRetention, func(c *tieredCluster) {
				var all []*image.Topic
				for i := range topics {
					all = append(all, c.topic(fmt.Sprint("t", i),
						"remote.storage.enable=true local.retention.ms=1000 "+test.configs(i)))
				}
				for range rounds {
					for _, topic := range all {
						c.write(topic, strings.Repeat("v", 2000))
					}
					bubble.Sleep(time.Second)
				}
				if test.delete {
					c.delete("t0")
				}
				bubble.Sleep(2 * testEraseDelay)
				rewritten, _ := strconv.ParseFloat(metric(c.nodes[0], "duolog_remote_rewritten_bytes_total"), 64)
				total, _ := strconv.ParseFloat(metric(c.nodes[0], `duolog_remote_bytes_total{operation="put"}`), 64)
				share := rewritten / (total - rewritten)
				c.Logf("rewriting added %.0f %% to %.0f uploaded bytes", 100*share, total-rewritten)
				if total < topics*rounds*2000 || share > test.atMost || test.delete && share == 0 {
					c.Errorf("the share is %.2f, want at most %.2f", share, test.atMost)
				}
			})
		})
	}
}

func TestStoppedUploadsAreReported(t *testing.T) {
	for _, test := range []struct {
		configs string
		node    func(*config.Options)
		want    string
	}{
		{"", func(o *config.Options) { o.Topics.Compact = true }, "log.cleanup.policy=compact"},
		{"cleanup.policy=delete", func(o *config.Options) { o.Topics.Compact = true }, ""},
		{"remote.log.copy.disable=true", func(o *config.Options) { o.Remote.LocalMs = 1000 }, "copy.disable=true"},
		{"remote.log.copy.disable=true", func(o *config.Options) { o.Remote.LocalBytes = 1000 }, "copy.disable=true"},
		{"remote.log.copy.disable=true", func(*config.Options) {}, ""},
		{"remote.copy.lag.ms=-1", func(*config.Options) {}, "remote.copy.lag.ms"},
		{"remote.copy.lag.ms=-1", func(o *config.Options) { o.Remote.LocalMs = 1000 }, ""},
		{"remote.copy.lag.ms=7200000", func(o *config.Options) { o.Topics.RetentionTime = time.Hour },
			"remote.copy.lag.ms"},
		{"remote.copy.lag.ms=-1 remote.copy.lag.bytes=1000", func(*config.Options) {}, ""},
		{"remote.copy.lag.ms=-1 remote.copy.lag.bytes=1000", func(o *config.Options) { o.Topics.RetentionBytes = 500 },
			"remote.copy.lag.ms"},
		{"", func(o *config.Options) { o.Remote.Enable = false }, "system.enable=false"},
	} {
		tieredTest(t, []*objectstore.Fault{{}}, nil, func(c *tieredCluster) {
			c.topic("t", "remote.storage.enable=true "+test.configs)
			c.restart(0, test.node)
			c.wantRows("duolog_remote_uploads_stopped", test.want)
			if !strings.Contains(c.log.String(), test.want) {
				c.Errorf("%s: the log does not mention %s", test.configs, test.want)
			}
		})
	}
}
