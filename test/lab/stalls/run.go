package stalls

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

const (
	nodeCount = 3
	// patience limits each wait for the cluster or the clients. It exceeds the longest timer that recovers a message,
	// POP's invisible time of a minute, so that a late message is not reported as lost.
	patience = 150 * time.Second
	// steadyTime is how long all clients must have handled every message before the measurement begins.
	steadyTime = 10 * time.Second
)

// run is a cluster with Java clients.
type run struct {
	binary, cache, only string
	limit               time.Duration
	keep                bool

	dir     string
	logs    []*os.File
	nodes   []*node.Node
	kafka   *kadm.Client
	jvms    []*jvm
	history *history
}

func (r *run) flags(name string) *flag.FlagSet {
	f := flag.NewFlagSet(name, flag.ExitOnError)
	f.StringVar(&r.binary, "binary", "bin/duolog", "the nodes' binary")
	f.StringVar(&r.cache, "cache", ".cache/conformance", "installation directory of third-party clients")
	f.StringVar(&r.only, "only", "", "comma-separated `names` of the Java programs to run, such as rocketmq4,grpc")
	f.DurationVar(&r.limit, "limit", 5*time.Second, "the longest acceptable wait of a message")
	f.BoolVar(&r.keep, "keep", false, "keep the logs after a successful run")
	return f
}

// measure runs an operation under the chosen clients, and judges the messages that were sent meanwhile.
func (r *run) measure(
	ctx context.Context, choose func(*clients.Installation) []*jvm, operate func(context.Context) error,
) (err error) {
	home, err := clients.Install(ctx, clients.Java, r.cache, os.Stdout)
	if err != nil {
		return err
	}
	r.jvms = slices.DeleteFunc(choose(home), func(j *jvm) bool {
		return r.only != "" && !slices.Contains(strings.Split(r.only, ","), j.name)
	})
	if len(r.jvms) == 0 {
		return fmt.Errorf("-only %s names no Java program", r.only)
	}
	var all []client
	for _, j := range r.jvms {
		all = append(all, j.clients()...)
	}
	r.history = newHistory(all)
	if r.dir, err = os.MkdirTemp("", "duolog-stalls-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close(err != nil || r.keep)) }()
	if err := r.startCluster(ctx); err != nil {
		return err
	}
	if err := r.startClients(ctx); err != nil {
		return err
	}

	measured := window{from: time.Now()}
	if err := operate(ctx); err != nil {
		return err
	}
	measured.to = time.Now()
	caughtUp := r.await(ctx, "all messages", func() error { return incomplete(r.history.results(measured)) })
	results := r.history.results(measured)
	if err := printResults(os.Stdout, results); err != nil {
		return err
	}
	if err := verdict(results, r.limit); err != nil {
		return errors.Join(err, r.history.err())
	}
	return caughtUp
}

func (r *run) close(keepLogs bool) error {
	for _, j := range r.jvms {
		j.stop()
	}
	if r.kafka != nil {
		r.kafka.Close()
	}
	for _, n := range r.nodes {
		n.Kill()
	}
	var errs []error
	for _, log := range r.logs {
		errs = append(errs, log.Close())
	}
	if keepLogs {
		logf("the logs are in %s", r.dir)
	} else {
		errs = append(errs, os.RemoveAll(r.dir))
	}
	return errors.Join(errs...)
}

// startCluster starts the nodes and creates the topics and groups.
func (r *run) startCluster(ctx context.Context) error {
	controllers, err := node.FreeAddresses(nodeCount)
	if err != nil {
		return err
	}
	members, err := node.Members(node.Options{Binary: r.binary, DataDir: r.dir, MQTT: true}, controllers)
	if err != nil {
		return err
	}
	for i := range members {
		log, err := os.Create(members[i].DataDir + ".log")
		if err != nil {
			return err
		}
		r.logs = append(r.logs, log)
		members[i].Log = log
	}
	if r.nodes, err = node.StartAll(ctx, members); err != nil {
		return err
	}
	var seeds []string
	for _, n := range r.nodes {
		seeds = append(seeds, n.Kafka)
	}
	r.kafka, err = kadm.NewOptClient(kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	count := strconv.Itoa(partitions)
	if err := r.command(ctx, "topic", "create", kafkaTopic, "--partitions", count); err != nil {
		return err
	}
	err = r.command(ctx, "topic", "create", rocketMQTopic, "--partitions", count, "--config", "message.type=MIXED")
	if err != nil {
		return err
	}
	for _, c := range r.history.clients {
		if config, ok := groupConfigs[c.name]; ok {
			if err := r.command(ctx, "group", "alter", c.id, "--config", config); err != nil {
				return err
			}
		}
	}
	return r.awaitBalance(ctx)
}

// groupConfigs holds the group config that some kinds of consumers need.
var groupConfigs = map[string]string{
	"pop":  "consume.pop.topics=" + rocketMQTopic,
	"fifo": "consume.orderly.enable=true",
}

// startClients returns when the groups have settled and every consumer receives every message.
func (r *run) startClients(ctx context.Context) error {
	for _, j := range r.jvms {
		if err := j.compile(ctx, filepath.Join(r.dir, j.name)); err != nil {
			return err
		}
	}
	for _, j := range r.jvms {
		if err := j.start(ctx, filepath.Join(r.dir, j.name), r.nodes, r.history); err != nil {
			return err
		}
	}
	logf("started %d clients in %d JVMs", len(r.history.clients), len(r.jvms))
	began := time.Now()
	return r.await(ctx, "steady clients", func() error {
		to := time.Now().Add(-time.Second)
		recent := window{to.Add(-steadyTime), to}
		if recent.from.Before(began) {
			return errors.New("the clients have just started")
		}
		return verdict(r.history.results(recent), r.limit/2)
	})
}

// awaitBalance waits until every node is ready and leads partitions.
func (r *run) awaitBalance(ctx context.Context) error {
	return r.await(ctx, "a balanced cluster", func() error {
		leaders, err := r.leaders(ctx)
		if err != nil {
			return err
		}
		for i, n := range r.nodes {
			if _, err := node.Get(ctx, n.HTTP, "/readyz"); err != nil {
				return err
			}
			if !slices.Contains(leaders, i+1) {
				return fmt.Errorf("node %d leads no partition; the leaders are %v", i+1, leaders)
			}
		}
		return nil
	})
}

// leaders returns the leader of each partition of the RocketMQ clients' topic.
func (r *run) leaders(ctx context.Context) ([]int, error) {
	metadata, err := r.kafka.Metadata(ctx, rocketMQTopic)
	if err != nil {
		return nil, err
	}
	var leaders []int
	for _, p := range metadata.Topics[rocketMQTopic].Partitions.Sorted() {
		leaders = append(leaders, int(p.Leader))
	}
	if len(leaders) != partitions {
		return nil, fmt.Errorf("topic %s has %d partitions", rocketMQTopic, len(leaders))
	}
	return leaders, nil
}

// command runs duolog's command line against the cluster.
func (r *run) command(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, r.binary, append(args, "--bootstrap", r.nodes[0].Kafka)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("duolog %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// await repeats a check until it passes.
func (r *run) await(ctx context.Context, subject string, check func() error) error {
	deadline := time.Now().Add(patience)
	for {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("timed out waiting for %s: %w", subject, err)
		}
		if err := r.sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
}

// sleep returns an error if the run was interrupted or a Java program has ended.
func (r *run) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return r.history.err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func logf(format string, args ...any) {
	fmt.Println(time.Now().Format(clockFormat), fmt.Sprintf(format, args...))
}
