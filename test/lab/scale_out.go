package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

// kafkaTopics are the topics of package load that only Kafka clients use.
var kafkaTopics = []string{"idempotent", "plain", "appends"}

// scaleOut is a growing cluster under load.
type scaleOut struct {
	binary, dir string
	args        []string
	partitions  int // of all Kafka topics
	groups      []string

	nodes  []*node.Node
	voters string
	admin  *admin.Client
	kafka  *kadm.Client
	load   *load.Workload
}

// runScaleOut grows a cluster from one node to three and six under checked load, without manual steps. It fails unless
// partitions and coordinators spread evenly, the history is consistent, and no move pauses writes for a second.
//
//	go run ./test/lab scale-out -binary bin/duolog
func runScaleOut(ctx context.Context, args []string) (err error) {
	var s scaleOut
	f := flag.NewFlagSet("scale-out", flag.ExitOnError)
	f.StringVar(&s.binary, "binary", "bin/duolog", "the nodes' binary")
	perTopic := f.Int("partitions", 8, "partitions of each of the three Kafka topics and the three RocketMQ topics")
	groups := f.Int("groups", 300, "groups that commit offsets")
	pause := f.Duration("pause", 10*time.Millisecond, "delay between two records of a producer")
	interval := f.Duration("interval", 0, "balancer.interval.ms (default: the nodes' default)")
	_ = f.Parse(args) // exits on error
	if *interval > 0 {
		s.args = []string{fmt.Sprint("--balancer-interval-ms=", interval.Milliseconds())}
	}
	for i := range *groups {
		s.groups = append(s.groups, fmt.Sprint("group-", i))
	}
	s.partitions = *perTopic * len(kafkaTopics)
	if s.dir, err = os.MkdirTemp("", "duolog-scale-out-"); err != nil {
		return err
	}
	defer func() {
		for _, n := range s.nodes {
			n.Kill()
		}
		if err != nil {
			err = fmt.Errorf("%w\nthe logs and the history are in %s", err, s.dir)
		} else {
			err = os.RemoveAll(s.dir)
		}
	}()
	if err := s.grow(ctx, 1); err != nil {
		return err
	}
	first := s.nodes[0]
	if s.admin, err = admin.Dial(ctx, first.Kafka, "scale-out"); err != nil {
		return err
	}
	defer s.admin.Close()
	if s.kafka, err = kadm.NewOptClient(kgo.SeedBrokers(first.Kafka)); err != nil {
		return err
	}
	defer s.kafka.Close()
	if s.load, err = load.Start(ctx, load.Config{
		File: filepath.Join(s.dir, "history.log"), Kafka: []string{first.Kafka}, Partitions: int32(*perTopic),
		NameServers: []string{first.NameServer}, RocketMQ: []string{first.RocketMQ}, Pause: *pause,
	}); err != nil {
		return err
	}
	stopGroups := s.commitOffsets(ctx)
	for _, size := range []int{1, 3, 6} {
		if err = s.step(ctx, size); err != nil {
			break
		}
	}
	err = errors.Join(err, stopGroups(), s.checkPauses(ctx))
	finishing, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	report, finished := s.load.Finish(finishing)
	if report != nil {
		finished = errors.Join(finished, printReport(report))
	}
	return errors.Join(err, finished)
}

func (s *scaleOut) grow(ctx context.Context, size int) error {
	for id := len(s.nodes) + 1; id <= size; id++ {
		listeners, err := node.FreeListeners()
		controller, other := node.FreeAddresses(1)
		if err := errors.Join(err, other); err != nil {
			return err
		}
		if id == 1 {
			s.voters = "1@" + controller[0]
		}
		o := node.Options{
			Binary: s.binary, DataDir: filepath.Join(s.dir, fmt.Sprint("node-", id)),
			Listeners: listeners + ",CONTROLLER://" + controller[0],
			Args: append([]string{
				"--node-id", fmt.Sprint(id), "--controller-quorum-voters", s.voters,
				"--rocketmq-transaction-timeout-ms=500", "--rocketmq-transaction-check-interval-ms=1000",
				"--rocketmq-transaction-check-max=1000",
			}, s.args...),
		}
		if o.Log, err = openLog(&o); err != nil { // closed when the process exits
			return err
		}
		n, err := node.Start(ctx, o)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, n)
	}
	return nil
}

// step adds nodes, waits for the balancer, and prints and checks the distribution.
func (s *scaleOut) step(ctx context.Context, size int) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	if _, err := s.load.Await(ctx, s.load.Watch()); err != nil {
		return err
	}
	s.load.Note(fmt.Sprintf("growing to %d nodes", size))
	began, stopWatching := time.Now(), s.watchWrites(ctx)
	defer stopWatching()
	if err := s.grow(ctx, size); err != nil {
		return err
	}
	for tick := time.Tick(time.Second); ; {
		leaders, coordinators, waiting := s.distribution(ctx)
		if waiting == "" {
			fmt.Printf("%d nodes after %.0f s: Kafka partitions per node %v, groups per node %v; longest time until "+
				"every partition had acknowledged a new record: %d ms\n", size, time.Since(began).Seconds(), leaders,
				coordinators, stopWatching().Milliseconds())
			return errors.Join(checkShares("partitions", leaders, s.partitions, max(1, s.partitions/size/10)),
				checkShares("groups", coordinators, len(s.groups), max(3, len(s.groups)/size/3)))
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return fmt.Errorf("%d nodes are not balanced: %s", size, waiting)
		}
	}
}

func checkShares(what string, counts []int, total, tolerance int) error {
	if share := total / len(counts); slices.Min(counts) < share-tolerance || slices.Max(counts) > share+tolerance {
		return fmt.Errorf("%s per node: %v, want %d ± %d", what, counts, share, tolerance)
	}
	return nil
}

// distribution counts each node's partitions and groups as Kafka clients see them, or says what it is waiting for.
func (s *scaleOut) distribution(ctx context.Context) (leaders, coordinators []int, waiting string) {
	r, err := s.admin.Placement(ctx, false)
	switch {
	case err != nil:
		return nil, nil, err.Error()
	case r.Paused != "":
		return nil, nil, r.Paused
	case len(r.Shards) < len(s.nodes) || len(r.Moves)+len(r.SlotMoves)+len(r.Moving)+len(r.PartitionMoves) > 0:
		return nil, nil, fmt.Sprintf("%+v %+v %+v %+v", r.Moves, r.SlotMoves, r.Moving, r.PartitionMoves)
	}
	metadata, err := s.kafka.Metadata(ctx, kafkaTopics...)
	if err != nil {
		return nil, nil, err.Error()
	}
	leaders, coordinators = make([]int, len(s.nodes)), make([]int, len(s.nodes))
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Err != nil || p.Leader != p.Replicas[0] {
			waiting = fmt.Sprintf("partition %d of %s is not on its preferred leader", p.Partition, p.Topic)
			return
		}
		leaders[p.Leader-1]++
	})
	for _, c := range s.kafka.FindGroupCoordinators(ctx, s.groups...) {
		if c.Err != nil {
			return nil, nil, c.Err.Error()
		}
		coordinators[c.NodeID-1]++
	}
	return leaders, coordinators, waiting
}

// watchWrites measures write stalls as clients see them, whatever their cause, until stop returns the longest.
func (s *scaleOut) watchWrites(ctx context.Context) (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	var mu sync.Mutex
	var longest time.Duration
	var waves sync.WaitGroup
	waves.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			wave := s.load.Watch()
			waves.Go(func() {
				took, _ := s.load.Await(ctx, wave) // 0 for the waves that stop interrupts
				mu.Lock()
				defer mu.Unlock()
				longest = max(longest, took)
			})
		}
	})
	return sync.OnceValue(func() time.Duration {
		cancel()
		waves.Wait()
		return longest
	})
}

// commitOffsets makes each group commit increasing offsets, and checks that each read returns the last acknowledged
// commit or a later one.
func (s *scaleOut) commitOffsets(ctx context.Context) (stop func() error) {
	var stopped atomic.Bool
	var commits atomic.Int64
	var workers sync.WaitGroup
	problems := make([]error, len(s.groups))
	for i, group := range s.groups {
		workers.Go(func() {
			time.Sleep(time.Duration(i) * 2 * time.Second / time.Duration(len(s.groups)))
			for acknowledged, next := int64(-1), int64(1); ; next++ {
				last := stopped.Load()
				read, err := s.kafka.FetchOffsets(ctx, group)
				got, _ := read.Lookup(kafkaTopics[0], 0)
				if err = errors.Join(err, got.Err); err == nil && (got.At < acknowledged || got.At >= next) {
					problems[i] = fmt.Errorf("%s reads offset %d after committing %d", group, got.At, acknowledged)
				} else if last && (err != nil || acknowledged < 0) {
					problems[i] = fmt.Errorf("%s has no readable commit: %v", group, err)
				}
				if last || problems[i] != nil {
					return
				}
				var offsets kadm.Offsets
				offsets.AddOffset(kafkaTopics[0], 0, next, -1)
				if s.kafka.CommitAllOffsets(ctx, group, offsets) == nil {
					acknowledged = next
					commits.Add(1)
				}
				time.Sleep(2 * time.Second)
			}
		})
	}
	return func() error {
		stopped.Store(true)
		workers.Wait()
		fmt.Printf("%d groups made %d commits\n", len(s.groups), commits.Load())
		return errors.Join(problems...)
	}
}

var pauseBucket = regexp.MustCompile(`(?m)^duolog_partition_move_pause_seconds_bucket\{le="(.+)"\} (\d+)`)

// checkPauses prints how long the sources of the moves did not accept writes.
func (s *scaleOut) checkPauses(ctx context.Context) error {
	var bounds []float64
	counts, sum := map[float64]int{}, 0.0
	for _, n := range s.nodes {
		page, err := node.Get(ctx, n.HTTP, "/metrics")
		seconds, other := node.Metrics(ctx, n.HTTP, "duolog_partition_move_pause_seconds_sum")
		if err := errors.Join(err, other); err != nil {
			return err
		}
		sum, bounds = sum+seconds[0], nil
		for _, bucket := range pauseBucket.FindAllStringSubmatch(string(page), -1) {
			bound, _ := strconv.ParseFloat(bucket[1], 64) // the node writes numbers
			count, _ := strconv.Atoi(bucket[2])
			bounds, counts[bound] = append(bounds, bound), counts[bound]+count
		}
	}
	if len(bounds) == 0 || counts[bounds[len(bounds)-1]] == 0 {
		return errors.New("no partition has moved")
	}
	total := counts[bounds[len(bounds)-1]]
	longest := bounds[slices.IndexFunc(bounds, func(b float64) bool { return counts[b] == total })]
	fmt.Printf("%d handovers paused writes for %.0f ms on average, and none for more than %.0f ms\n", total,
		1000*sum/float64(total), 1000*longest)
	if longest > 1 {
		return errors.New("a handover paused writes for more than a second")
	}
	return nil
}
