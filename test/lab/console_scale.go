package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/test/harness/node"
)

// scale benchmarks the console's requests against a large node.
type scale struct {
	topics, groups, records int
	node                    *node.Node
	kafka                   *kgo.Client
	middle                  time.Time // when half of the records were written
}

// pageLimit is the maximum total duration of one page's requests.
const pageLimit = time.Second

// runConsoleScale times the requests of each console page on a large node, and measures their effect on produce
// latency.
func runConsoleScale(ctx context.Context, args []string) (err error) {
	s, f := &scale{}, flag.NewFlagSet("console", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "the node's binary")
	f.IntVar(&s.topics, "topics", 10_000, "number of topics, each with one record")
	f.IntVar(&s.groups, "groups", 5_000, "number of groups, each with lag in two topics")
	f.IntVar(&s.records, "records", 100_000_000, "records in one partition")
	turn := f.Duration("turn", 15*time.Second,
		"duration of each producer run; three runs with console requests and three without")
	hold := f.Duration("hold", 0, "how long to keep the node running afterwards, for use with a browser")
	_ = f.Parse(args) // exits on error
	dir, err := os.MkdirTemp("", "duolog-console-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if s.node, err = node.Start(ctx, node.Options{Binary: *binary, DataDir: dir, Listeners: anyPorts}); err != nil {
		return err
	}
	defer s.node.Kill()
	if s.kafka, err = kgo.NewClient(kgo.SeedBrokers(s.node.Kafka), kgo.ProducerLinger(0)); err != nil {
		return err
	}
	defer s.kafka.Close()
	for _, fill := range []func(context.Context) error{s.fillPartition, s.fillTopics, s.fillGroups} {
		if err := fill(ctx); err != nil {
			return err
		}
	}
	fmt.Printf("http://%s/ has %d topics, %d groups and a partition of %d records\n", s.node.HTTP, s.topics, s.groups,
		s.records)
	err = errors.Join(s.timePages(ctx), s.timeProducer(ctx, *turn))
	select {
	case <-time.After(*hold):
	case <-ctx.Done():
	}
	return err
}

// fillPartition writes the same batch repeatedly, with one keyed record in the middle of the partition.
func (s *scale) fillPartition(ctx context.Context) error {
	c, err := admin.Dial(ctx, s.node.Kafka, "lab")
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.CreateTopic(ctx, admin.NewTopic{Name: "large", Partitions: 1}); err != nil {
		return err
	}
	const each = 5000
	records := make([]message.Record, each)
	for i := range records {
		records[i] = message.Record{OffsetDelta: int32(i), Timestamp: time.Now().UnixMilli(), Value: []byte("12345678")}
	}
	plain := message.Build(records, message.BuildOptions{})
	records[0].Key = []byte("needle")
	for i := range s.records / each {
		batch := plain
		if i == s.records/each/2 {
			batch, s.middle = message.Build(records, message.BuildOptions{}), time.Now()
		}
		if err := c.Write(ctx, "large", 0, batch, time.Minute); err != nil {
			return err
		}
	}
	return nil
}

func (s *scale) fillTopics(ctx context.Context) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.node.Kafka)) // keeps the timed client's metadata small
	if err != nil {
		return err
	}
	defer c.Close()
	var names []string
	var records []*kgo.Record
	for i := range s.topics {
		names = append(names, fmt.Sprint("topic-", i))
		records = append(records, &kgo.Record{Topic: names[i], Key: []byte(names[i])})
	}
	for some := range slices.Chunk(names, 500) {
		made, err := kadm.NewClient(c).CreateTopics(ctx, 1, -1, nil, some...)
		if err = cmp.Or(err, made.Error()); err != nil {
			return err
		}
	}
	return c.ProduceSync(ctx, records...).FirstErr()
}

func (s *scale) fillGroups(ctx context.Context) error {
	var all errgroup.Group
	all.SetLimit(32)
	for i := range s.groups {
		all.Go(func() error {
			var at kadm.Offsets
			at.AddOffset(fmt.Sprint("topic-", i%s.topics), 0, 0, -1)
			at.AddOffset("large", 0, int64(s.records/s.groups*i), -1)
			return kadm.NewClient(s.kafka).CommitAllOffsets(ctx, fmt.Sprint("group-", i), at)
		})
	}
	return all.Wait()
}

// pages returns the space-separated requests of each page.
func (s *scale) pages() []string {
	const messages = "topics/large/messages"
	return []string{
		"session overview", "topics?sort=bytes&desc=true", "topics?search=9&offset=3000",
		"topics/large topics/large/configs groups?topic=large",
		messages, fmt.Sprint(messages, "?partition=0&offset=", s.records/3),
		messages + "?time=" + s.middle.UTC().Format(time.RFC3339),
		messages + "?key=needle", messages + "?contains=nowhere", messages + "?filter=a%3D1",
		"groups?sort=lag&desc=true", "group?group=group-0 group/configs?group=group-0", "delayed delayed/due", "dlq",
		"transactions",
		"trace?key=needle&topic=large", "trace?key=topic-0", "clients", "cluster", "settings", "users quotas",
	}
}

func (s *scale) load(ctx context.Context, page string) error {
	for path := range strings.FieldsSeq(page) {
		if _, err := node.Get(ctx, s.node.HTTP, "/api/v1/"+path); err != nil {
			return err
		}
	}
	return nil
}

// timePages loads each page once. It makes a change before each load to invalidate the node's cached statistics.
func (s *scale) timePages(ctx context.Context) (slow error) {
	for _, page := range s.pages() {
		changed, err := http.Post("http://"+s.node.HTTP+"/api/v1/group/resume?group=group-0", "", nil)
		if err != nil {
			return err
		}
		_ = changed.Body.Close()  // it is empty
		before, _ := s.node.CPU() // 0 on unsupported platforms
		began := time.Now()
		if err := s.load(ctx, page); err != nil {
			return err
		}
		took := time.Since(began)
		after, _ := s.node.CPU()
		fmt.Printf("%6d ms %5d ms of the node's CPU  %s\n", took.Milliseconds(), (after - before).Milliseconds(),
			page)
		if took > pageLimit {
			slow = errors.Join(slow, fmt.Errorf("%s took more than %v", page, pageLimit))
		}
	}
	return slow
}

// timeProducer sends 200 records per second. In every other run, it also loads one console page per second.
func (s *scale) timeProducer(ctx context.Context, turn time.Duration) error {
	var took [2][]time.Duration
	pages, next := s.pages(), 0
	for i := range 6 {
		during, stop := context.WithTimeout(ctx, turn)
		var browser errgroup.Group
		if i%2 == 1 {
			browser.Go(func() (err error) {
				for range ticks.Every(during, time.Second) {
					err = cmp.Or(err, s.load(ctx, pages[next%len(pages)]))
					next++
				}
				return err
			})
		}
		var err error
		for range ticks.Every(during, 5*time.Millisecond) {
			began := time.Now()
			err = cmp.Or(err,
				s.kafka.ProduceSync(ctx, &kgo.Record{Topic: "large", Value: make([]byte, 100)}).FirstErr())
			took[i%2] = append(took[i%2], time.Since(began).Round(time.Microsecond))
		}
		stop()
		if err := errors.Join(err, browser.Wait(), ctx.Err()); err != nil {
			return err
		}
	}
	for i, name := range []string{"without the console", "with a page a second"} {
		if all := slices.Sorted(slices.Values(took[i])); len(all) > 0 {
			fmt.Printf("produce %-21s p50 %v  p90 %v  p99 %v  (%d records)\n", name, all[len(all)/2],
				all[len(all)*9/10], all[len(all)*99/100], len(all))
		}
	}
	return nil
}
