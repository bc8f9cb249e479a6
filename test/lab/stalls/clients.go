package stalls

import (
	"bufio"
	"context"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

//go:embed programs
var programs embed.FS

// Each system has a topic with as many partitions as a producer has keys.
const (
	kafkaTopic    = "kafka"
	rocketMQTopic = "rocketmq"
	mqttTopic     = "devices"
	partitions    = 6
)

// kind is a kind of client that a Java program implements.
type kind struct {
	name     string
	produces bool
	ordered  bool // a producer keeps each key in one partition; a consumer receives a partition in order
}

var (
	kafkaKinds = []kind{
		{name: "producer", produces: true, ordered: true}, {name: "transactional", produces: true, ordered: true},
		{name: "classic", ordered: true}, {name: "read-committed", ordered: true}, {name: "kip-848", ordered: true},
		{name: "share"},
	}
	mqttKinds = []kind{
		{name: "publisher-3", produces: true, ordered: true}, {name: "publisher-5", produces: true, ordered: true},
		{name: "subscriber-3", ordered: true}, {name: "subscriber-5", ordered: true}, {name: "shared"},
	}
	remoting4Kinds = []kind{
		{name: "producer", produces: true}, {name: "keyed-producer", produces: true, ordered: true},
		{name: "push"}, {name: "orderly", ordered: true}, {name: "broadcast", ordered: true},
		{name: "lite-pull", ordered: true}, {name: "assign", ordered: true},
	}
	remoting5Kinds = append(slices.Clone(remoting4Kinds), kind{name: "pop"})
	grpcKinds      = []kind{
		{name: "keyed-producer", produces: true, ordered: true},
		{name: "push"}, {name: "fifo", ordered: true}, {name: "simple"},
	}
)

// client is a producer or a consumer group.
type client struct {
	kind
	id, topic string
	paused    bool // exempt from the limit on waits
}

// jvm is a Java program that runs one client of each of its kinds.
type jvm struct {
	name, class, jars, topic string
	address                  func(*node.Node) string
	kinds                    []kind
	paused                   bool

	process *exec.Cmd
}

func kafkaJVM(home *clients.Installation) *jvm {
	return &jvm{name: "kafka", class: "KafkaClients", jars: home.Kafka, topic: kafkaTopic, kinds: kafkaKinds,
		address: func(n *node.Node) string { return n.Kafka }}
}

func mqttJVM(home *clients.Installation) *jvm {
	return &jvm{name: "mqtt", class: "MqttClients", jars: home.HiveMQ, topic: mqttTopic, kinds: mqttKinds,
		address: func(n *node.Node) string { return n.MQTT }}
}

func rocketMQJVMs(home *clients.Installation) []*jvm {
	nameServer := func(n *node.Node) string { return n.NameServer }
	return []*jvm{
		{name: "rocketmq4", class: "RemotingClients", jars: home.RocketMQ4, topic: rocketMQTopic,
			kinds: remoting4Kinds, address: nameServer},
		{name: "rocketmq5", class: "RemotingClients", jars: home.RocketMQ5, topic: rocketMQTopic,
			kinds: remoting5Kinds, address: nameServer},
		{name: "grpc", class: "GrpcClients", jars: home.RocketMQGRPC, topic: rocketMQTopic,
			kinds: grpcKinds, address: func(n *node.Node) string { return n.GRPC }},
	}
}

// pausedCopy returns a program with the same kinds of consumers, in groups of their own.
func (j jvm) pausedCopy() *jvm {
	j.name, j.paused = "paused-"+j.name, true
	j.kinds = slices.DeleteFunc(slices.Clone(j.kinds), func(k kind) bool { return k.produces })
	return &j
}

func (j *jvm) clients() []client {
	var all []client
	for _, k := range j.kinds {
		all = append(all, client{kind: k, id: j.name + "-" + k.name, topic: j.topic, paused: j.paused})
	}
	return all
}

// compile compiles the program into dir.
func (j *jvm) compile(ctx context.Context, dir string) error {
	sources, err := fs.Sub(programs, "programs")
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, sources); err != nil {
		return err
	}
	javac := exec.CommandContext(ctx, "javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none", "-cp",
		j.jars+"/*", "Driver.java", j.class+".java")
	javac.Dir = dir
	if out, err := javac.CombinedOutput(); err != nil {
		return fmt.Errorf("compile %s: %w: %s", j.class, err, out)
	}
	return nil
}

// start runs the compiled program in dir, which also receives its logs, and adds its events to the history. It
// returns when all its clients have started, because JVMs that start together can exceed their clients' timeouts.
func (j *jvm) start(ctx context.Context, dir string, nodes []*node.Node, h *history) error {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, j.address(n))
	}
	args := []string{
		"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-Duser.home=" + dir, "-cp", j.jars + "/*:" + dir,
		j.class, strings.Join(addresses, ","), j.topic,
	}
	for _, c := range j.clients() {
		args = append(args, c.id+"="+c.name)
	}
	log, err := os.Create(filepath.Join(dir, "output.log"))
	if err != nil {
		return err
	}
	process := exec.Command("java", args...)
	process.Stderr, process.SysProcAttr = log, node.DieWithParent()
	output, err := process.StdoutPipe()
	if err == nil {
		err = process.Start()
	}
	if err != nil {
		_ = log.Close() // nothing was written
		return err
	}
	j.process = process
	started, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		defer func() { _ = log.Close() }() // only for diagnosis
		for lines := bufio.NewScanner(output); lines.Scan(); {
			fmt.Fprintln(log, lines.Text())
			if lines.Text() == "started" {
				close(started)
			}
			h.add(lines.Text())
		}
		h.abort(fmt.Errorf("%s ended; see %s", j.name, log.Name()))
	}()
	select {
	case <-started:
		return nil
	case <-ended:
		return h.err()
	case <-time.After(patience):
		return fmt.Errorf("%s did not start; see %s", j.name, log.Name())
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (j *jvm) stop() {
	if j.process != nil {
		_ = j.process.Process.Kill() // it may have ended
		_ = j.process.Wait()         // reports the kill
	}
}
