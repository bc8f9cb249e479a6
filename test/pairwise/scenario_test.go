package pairwise

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore"
)

const (
	copiesTopic    = "copies"
	neighbourTopic = "orders" // the topic under test without its namespace; no reader may receive its record
)

// scenario is a cluster with one topic under test, its clients, and the model of the topic.
type scenario struct {
	t        *testing.T
	ctx      context.Context
	random   *rand.Rand
	features []feature
	network  *network
	bucket   objectstore.Fault

	kafkaName, rocketName, grpcName string // each protocol's name for the topic
	namespace                       string // prefix of RocketMQ's topic and group names

	kafka    *kgo.Client
	admin    *kadm.Client
	remoting *client.Client
	grpc     v2.MessagingServiceClient
	copier   *kgo.Client
	queue    client.Queue // the topic's only queue
	writers  []writer

	records             map[string]*record
	open                []transaction
	moves               int   // of the topic's partition
	observed, copiesEnd int64 // next offsets of the topic and of copiesTopic
}

// writer is a producer of one protocol.
type writer interface {
	// write sends records. For a transaction, it returns the function that ends it.
	write(records []*record, transactional bool) (end func(commit bool))
}

// consumer is a group member of one protocol.
type consumer interface {
	// poll returns some of the records that are available now.
	poll() []delivery
	// restart restarts the member after its topic was recreated.
	restart()
}

func (s *scenario) has(f feature) bool { return slices.Contains(s.features, f) }

func (s *scenario) ok(err error) {
	s.t.Helper()
	must.OK(s.t, err)
}

var protocols = []config.Protocol{config.Kafka, config.NameServer, config.GRPC, config.RocketMQ, config.Controller}

func portOf(node int, p config.Protocol) int { return 1000*node + 10*slices.Index(protocols, p) }

// address returns a listener's address on a random node.
func (s *scenario) address(p config.Protocol) string {
	return tcpAddress(portOf(1+s.random.IntN(*nodes), p)).String()
}

func newScenario(t *testing.T, random *rand.Rand, with ...feature) *scenario {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	t.Cleanup(cancel)
	s := &scenario{
		t: t, ctx: ctx, random: random, features: with, network: &network{listeners: map[int]*listener{}},
		records: map[string]*record{}, kafkaName: "events", rocketName: "events",
	}
	if s.has(namespaces) {
		s.namespace = "shop%"
		s.rocketName = s.namespace + neighbourTopic
		s.kafkaName = image.DefaultAlias(s.rocketName)
	}
	if s.has(aliases) && !s.has(namespaces) { // Kafka's name for a topic in a namespace is already an alias
		s.kafkaName = "events.v1"
	}
	s.grpcName = s.rocketName
	if s.has(aliases) { // RocketMQ clients can use both names
		s.grpcName = s.kafkaName
	}
	s.bucketDoes(objectstore.Behavior{Delay: bucketLatency})
	s.startNodes()
	s.kafka = s.newKafkaClient()
	s.admin = kadm.NewClient(s.kafka)
	s.copier = s.kafka
	if s.has(transactions) {
		s.copier = s.newKafkaClient(kgo.TransactionalID("copier"))
	}
	s.dialRemoting()
	s.dialGRPC()
	for _, name := range []string{copiesTopic, neighbourTopic} {
		_, err := s.admin.CreateTopic(ctx, 1, -1, map[string]*string{"message.type": new("MIXED")}, name)
		s.ok(err)
	}
	s.ok(s.kafka.ProduceSync(ctx, &kgo.Record{Topic: neighbourTopic, Value: []byte("neighbour")}).FirstErr())
	s.createTopic()
	s.writers = []writer{&kafkaWriter{scenario: s}, remotingWriter{s}, grpcWriter{s}}
	return s
}

func (s *scenario) startNodes() {
	var voters []config.Voter
	for id := 1; id <= *nodes && *nodes > 1; id++ {
		voters = append(voters,
			config.Voter{NodeID: int32(id), Address: tcpAddress(portOf(id, config.Controller)).String()})
	}
	log := slog.New(slog.DiscardHandler)
	if testing.Verbose() {
		log = slog.New(slog.NewTextHandler(s.t.Output(), nil))
	}
	var starting errgroup.Group
	for id := 1; id <= *nodes; id++ {
		o := config.Options{
			FS: vfs.NewMemory(), Network: s.network, NodeID: int32(id), Logger: log,
			Remote:  config.Remote{Enable: s.has(tiering), Store: &s.bucket, Interval: 500 * time.Millisecond},
			Cluster: config.ClusterOptions{Voters: voters},
			Storage: config.StorageOptions{
				SegmentBytes: 1 << 20, Cleaner: rocketcore.CleanerOptions{Backoff: time.Second},
			},
			RocketMQ: config.RocketMQOptions{
				DelayLevels: "1s 2s 3s 4s 5s", Transactions: config.Transactions{Timeout: time.Hour},
			},
			Placement: config.PlacementOptions{KeepLeaders: true, NoBalancer: true},
		}
		if s.has(moves) {
			o.Remote.DeleteDelay = 2 * time.Second
		}
		if s.has(moves) && *nodes == 1 {
			o.Placement.ShardsPerNode = 2
		}
		for _, p := range protocols {
			if p != config.Controller || *nodes > 1 {
				o.Listeners = append(o.Listeners,
					config.Listener{Name: string(p), Protocol: p, Host: "127.0.0.1", Port: portOf(id, p)})
			}
		}
		starting.Go(func() error {
			node, err := broker.Open(s.ctx, o, nil)
			if err == nil {
				s.t.Cleanup(func() { s.ok(node.Close()) })
			}
			return err
		})
	}
	s.ok(starting.Wait())
}

func (s *scenario) createTopic() {
	configs := map[string]*string{"message.type": new("MIXED")}
	if s.has(compaction) {
		configs["cleanup.policy"], configs["segment.ms"] = new("compact"), new("1000")
		configs["min.cleanable.dirty.ratio"] = new("0")
		configs["min.compaction.lag.ms"] = new(strconv.FormatInt(compactionLag.Milliseconds(), 10))
	}
	if s.tiered() {
		configs["remote.storage.enable"], configs["local.retention.ms"] = new("true"), new("1")
	}
	if s.has(namespaces) {
		_, err := s.call(s.queuesOf(copiesTopic)[0], remoting.NewRequest(remoting.UpdateAndCreateTopic).
			Field("topic", s.rocketName).Field("defaultTopic", "TBW102").IntField("readQueueNums", 1).
			IntField("writeQueueNums", 1).IntField("perm", 6).Field("topicFilterType", "SINGLE_TAG"))
		s.ok(err)
		s.alter(kmsg.ConfigResourceTypeTopic, s.kafkaName, configs)
	} else {
		if s.has(aliases) {
			configs["rocketmq.alias"] = &s.rocketName
		}
		_, err := s.admin.CreateTopic(s.ctx, 1, -1, configs, s.kafkaName)
		s.ok(err)
	}
	bubble.Sleep(time.Second) // all nodes learn of the topic
	s.queue, s.observed = s.queuesOf(s.rocketName)[0], 0
}

func (s *scenario) deleteTopic() {
	_, err := s.admin.DeleteTopic(s.ctx, s.kafkaName)
	s.ok(err)
	s.kafka.PurgeTopicsFromClient(s.kafkaName)
}

func (s *scenario) alter(kind kmsg.ConfigResourceType, name string, configs map[string]*string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for name, value := range configs {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value})
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(s.ctx, s.kafka)
	s.ok(err)
	if r := resp.Resources[0]; r.ErrorCode != 0 {
		s.t.Fatalf("alter %s: %v: %s", name, kerr.ErrorForCode(r.ErrorCode), *r.ErrorMessage)
	}
}

// newReaders starts a new group for each protocol.
func (s *scenario) newReaders(name string) (readers []*reader) {
	for _, protocol := range []string{"kafka", "remoting", "grpc"} {
		r := &reader{
			group: fmt.Sprint(s.namespace, protocol, "-", name), leased: s.has(leases), filtered: s.has(filters),
			deliveries: map[*record]int{}, settled: map[*record]bool{},
		}
		switch protocol {
		case "kafka":
			r.consumer = s.newKafkaConsumer(r)
		case "remoting":
			r.consumer = &remotingConsumer{scenario: s, reader: r, sql: s.random.IntN(2) == 0}
		case "grpc":
			r.leased = true
			r.consumer = &grpcConsumer{scenario: s, reader: r, sql: s.random.IntN(2) == 0}
		}
		r.consumer.restart()
		readers = append(readers, r)
	}
	return readers
}

// startGroup creates a RocketMQ group that starts at the beginning of the topic.
func (s *scenario) startGroup(group string) {
	s.alter(kmsg.ConfigResourceTypeGroupConfig, group,
		map[string]*string{"retry.max": new(strconv.Itoa(deliveryLimit - 1))})
	_, err := s.call(s.queue, remoting.NewRequest(remoting.UpdateConsumerOffset).Field("consumerGroup", group).
		Field("topic", s.rocketName).IntField("queueId", 0).IntField("commitOffset", 0))
	s.ok(err)
}

// filterOf returns the type and the expression of a reader's filter.
func filterOf(r *reader, sql bool) (kind, expression string) {
	switch {
	case !r.filtered:
		return "TAG", "*"
	case sql:
		return "SQL92", sqlFilter
	}
	return "TAG", tagFilter
}
