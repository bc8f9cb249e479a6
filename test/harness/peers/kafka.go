package peers

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

// kafkaProperties configures a combined broker and controller. The message size limit matches duolog's default; the
// other settings let a small cluster serve groups and transactions.
const kafkaProperties = `process.roles=broker,controller
node.id=%[1]d
controller.quorum.bootstrap.servers=%[2]s
listeners=PLAINTEXT://%[3]s,CONTROLLER://%[4]s
advertised.listeners=PLAINTEXT://%[3]s,CONTROLLER://%[4]s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
log.dirs=%[5]s
default.replication.factor=%[6]d
message.max.bytes=4194304
group.initial.rebalance.delay.ms=0
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
`

// quiet makes a Java server log only warnings and errors, to standard output.
const quiet = `status=ERROR
appender.out.type=Console
appender.out.name=out
appender.out.layout.type=PatternLayout
appender.out.layout.pattern=[%d] %p %m (%c)%n%throwable
rootLogger.level=WARN
rootLogger.appenderRef.out.ref=out
`

// StartKafka formats a data directory below dir and runs Apache Kafka on it. Port 0 selects a free port. Settings are
// additional configuration lines that take precedence; {broker} and {controller} expand to the listener addresses, and
// {second} to a free address for another listener.
func StartKafka(
	ctx context.Context, home *clients.Installation, dir string, wanted int, settings ...string,
) (*Process, error) {
	nodes, err := startKafkas(ctx, home, filepath.Join(dir, "kafka"), 1, wanted, settings...)
	if err != nil {
		return nil, err
	}
	return nodes[0], nil
}

// StartKafkaCluster runs an Apache Kafka cluster that replicates to every node. Settings are as in StartKafka.
func StartKafkaCluster(
	ctx context.Context, home *clients.Installation, dir string, count int, settings ...string,
) ([]*Process, error) {
	return startKafkas(ctx, home, filepath.Join(dir, "kafka-cluster"), count, 0, settings...)
}

// kafkaID returns an id in Kafka's format: 16 bytes in base64.
func kafkaID(description string, number int) string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "duolog-%4s-%04d", description, number))
}

func startKafkas(
	ctx context.Context, home *clients.Installation, dir string, count, wanted int, settings ...string,
) (_ []*Process, err error) {
	addresses, err := node.FreeAddresses(3 * count)
	if err != nil {
		return nil, err
	}
	if wanted != 0 {
		addresses[0] = fmt.Sprint("127.0.0.1:", wanted)
	}
	brokers := addresses[:count]
	controllers := addresses[count : 2*count]
	second := addresses[2*count:]
	var voters []string
	for i, address := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s:%s", i+1, address, kafkaID("dirs", i+1)))
	}
	logging := filepath.Join(dir, "log4j2.properties")
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(logging, []byte(quiet), 0o644)); err != nil {
		return nil, err
	}
	flags := []string{"-Dlog4j2.configurationFile=" + logging, "-cp", home.Kafka + "/*"}
	nodes, errs := make([]*Process, count), make([]error, count)
	var starting sync.WaitGroup
	for i := range count {
		starting.Go(func() {
			home := filepath.Join(dir, fmt.Sprint("node-", i+1))
			conf := filepath.Join(home, "server.properties")
			properties := fmt.Appendf(nil, kafkaProperties, i+1, strings.Join(controllers, ","), brokers[i],
				controllers[i], filepath.Join(home, "data"), count)
			expand := strings.NewReplacer("{broker}", brokers[i], "{controller}", controllers[i], "{second}", second[i])
			properties = append(properties, expand.Replace(strings.Join(settings, "\n"))...)
			errs[i] = errors.Join(os.MkdirAll(home, 0o755), os.WriteFile(conf, properties, 0o644))
			if errs[i] != nil {
				return
			}
			format := slices.Concat(flags, []string{
				"kafka.tools.StorageTool", "format", "-t", kafkaID("peer", 1), "-c", conf, "--initial-controllers",
				strings.Join(voters, ","),
			})
			if out, err := exec.CommandContext(ctx, "java", format...).CombinedOutput(); err != nil {
				errs[i] = fmt.Errorf("format Kafka's data directory: %w: %s", err, out)
				return
			}
			args := slices.Concat([]string{"-Xms512m", "-Xmx1g", "-XX:+UseG1GC"}, flags, []string{"kafka.Kafka", conf})
			nodes[i], errs[i] = start(ctx, "kafka", brokers[i], home, nil, args)
			if errs[i] == nil {
				nodes[i].Second = second[i]
			}
		})
	}
	starting.Wait()
	if err = errors.Join(errs...); err == nil {
		err = warmUp(ctx, brokers[0])
	}
	if err != nil {
		return nil, errors.Join(err, StopAll(nodes))
	}
	return nodes, nil
}

// warmUp retries an offset commit until it succeeds. The first group makes Kafka create its offsets topic, and some
// clients time out before that completes.
func warmUp(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 1, -1, nil, "warm-up"); err != nil {
		return fmt.Errorf("warm Kafka up: %w", err)
	}
	offsets := make(kadm.Offsets)
	offsets.AddOffset("warm-up", 0, 0, -1)
	again := time.NewTicker(200 * time.Millisecond)
	defer again.Stop()
	for {
		err := admin.CommitAllOffsets(ctx, "warm-up", offsets)
		if err == nil {
			_, groupErr := admin.DeleteGroups(ctx, "warm-up")
			_, topicErr := admin.DeleteTopics(ctx, "warm-up")
			return errors.Join(groupErr, topicErr)
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return fmt.Errorf("warm Kafka up: %w", err)
		}
	}
}
