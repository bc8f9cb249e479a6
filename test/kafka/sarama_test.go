package kafka

import (
	"errors"
	"fmt"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

func saramaConfig() *sarama.Config {
	cfg := sarama.NewConfig()
	cfg.Producer.Return.Successes = true
	cfg.Consumer.Return.Errors = true
	cfg.Admin.Timeout, cfg.Producer.Timeout = time.Minute, time.Minute // a loaded machine is slow
	cfg.Net.ReadTimeout, cfg.Net.WriteTimeout = 2*time.Minute, 2*time.Minute
	return cfg
}

func TestSarama(t *testing.T) {
	n := embedded.Open(t, config.Options{Topics: config.TopicOptions{Partitions: 2}})
	for name, set := range map[string]func(*sarama.Config){
		"defaults":  func(*sarama.Config) {},
		"gzip":      func(c *sarama.Config) { c.Producer.Compression = sarama.CompressionGZIP },
		"snappy":    func(c *sarama.Config) { c.Producer.Compression = sarama.CompressionSnappy },
		"lz4":       func(c *sarama.Config) { c.Producer.Compression = sarama.CompressionLZ4 },
		"zstd":      func(c *sarama.Config) { c.Producer.Compression = sarama.CompressionZSTD },
		"acks_all":  func(c *sarama.Config) { c.Producer.RequiredAcks = sarama.WaitForAll },
		"acks_none": func(c *sarama.Config) { c.Producer.RequiredAcks = sarama.NoResponse },
		"version_1": func(c *sarama.Config) { c.Version = sarama.V1_0_0_0 },
		"version_4": func(c *sarama.Config) { c.Version = sarama.V4_0_0_0 },
		"idempotent": func(c *sarama.Config) {
			c.Producer.Idempotent, c.Net.MaxOpenRequests, c.Producer.RequiredAcks = true, 1, sarama.WaitForAll
		},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := saramaConfig()
			set(cfg)
			client, err := sarama.NewClient([]string{n.Kafka}, cfg)
			must.OK(t, err)
			defer client.Close()
			producer, err := sarama.NewSyncProducerFromClient(client)
			must.OK(t, err)
			topic := "sarama-" + name
			var want []string
			for i := range 100 {
				value := fmt.Sprintf("value %03d", i)
				want = append(want, value)
				_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic,
					Key:     sarama.StringEncoder(fmt.Sprint(i)),
					Value:   sarama.StringEncoder(value),
					Headers: []sarama.RecordHeader{{Key: []byte("h"), Value: []byte("v")}}})
				must.OK(t, err)
			}
			must.OK(t, producer.Close())
			got := readSarama(t, client, topic, len(want))
			sort.Strings(got)
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%d records of %d came back as they were", len(got), len(want))
			}
		})
	}
}

// readSarama reads n records of a topic with sarama's partition consumers.
func readSarama(t *testing.T, client sarama.Client, topic string, n int) (got []string) {
	t.Helper()
	consumer, err := sarama.NewConsumerFromClient(client)
	must.OK(t, err)
	defer consumer.Close()
	partitions, err := consumer.Partitions(topic)
	must.OK(t, err)
	messages := make(chan *sarama.ConsumerMessage)
	stop := make(chan struct{})
	defer close(stop)
	for _, p := range partitions {
		pc, err := consumer.ConsumePartition(topic, p, sarama.OffsetOldest)
		must.OK(t, err)
		defer pc.AsyncClose()
		go func() {
			for {
				select {
				case m := <-pc.Messages():
					select {
					case messages <- m:
					case <-stop:
						return
					}
				case <-stop:
					return
				}
			}
		}()
	}
	late := time.After(5 * time.Minute)
	for len(got) < n {
		select {
		case m := <-messages:
			got = append(got, string(m.Value))
		case <-late:
			t.Fatalf("%d of %d records came", len(got), n)
		}
	}
	return got
}

func TestSaramaAdmin(t *testing.T) {
	n := embedded.Open(t, config.Options{RocketMQ: config.RocketMQOptions{NoTraceTopic: true}})
	admin, err := sarama.NewClusterAdmin([]string{n.Kafka}, saramaConfig())
	must.OK(t, err)
	defer admin.Close()
	must.OK(t, admin.CreateTopic("orders", &sarama.TopicDetail{NumPartitions: 3, ReplicationFactor: 1}, false))
	var exists *sarama.TopicError
	if err := admin.CreateTopic("orders", &sarama.TopicDetail{NumPartitions: 3, ReplicationFactor: 1},
		false); !errors.As(err, &exists) ||
		exists.Err != sarama.ErrTopicAlreadyExists || !strings.Contains(*exists.ErrMsg, "orders") {
		t.Errorf("created again: %v", err)
	}
	described, err := admin.DescribeTopics([]string{"orders"})
	if err != nil || len(described) != 1 || len(described[0].Partitions) != 3 {
		t.Errorf("%v, %v", described, err)
	}
	if err := admin.DeleteTopic("orders"); err != nil {
		t.Error(err)
	}
	if err := admin.DeleteTopic("orders"); !errors.Is(err, sarama.ErrUnknownTopicOrPartition) {
		t.Errorf("deleted again: %v", err)
	}
}

// TestSaramaAdminAltersTopic: sarama's admin client adds partitions, alters configs and deletes records, from its
// oldest to its newest version setting.
func TestSaramaAdminAltersTopic(t *testing.T) {
	for _, version := range []sarama.KafkaVersion{sarama.V1_1_0_0, sarama.V2_8_0_0, sarama.MaxVersion} {
		t.Run(version.String(), func(t *testing.T) {
			n := embedded.Open(t, config.Options{RocketMQ: config.RocketMQOptions{NoTraceTopic: true}})
			cfg := saramaConfig()
			cfg.Version = version
			adm, err := sarama.NewClusterAdmin([]string{n.Kafka}, cfg)
			must.OK(t, err)
			defer func() { _ = adm.Close() }()
			check := func(description string, err error) {
				t.Helper()
				if err != nil {
					t.Errorf("%s: %v", description, err)
				}
			}
			check("create",
				adm.CreateTopic("orders", &sarama.TopicDetail{NumPartitions: 2, ReplicationFactor: 1}, false))
			check("grow, dry", adm.CreatePartitions("orders", 3, nil, true))
			check("grow", adm.CreatePartitions("orders", 4, nil, false))
			value := "100000"
			check("alter",
				adm.AlterConfig(sarama.TopicResource, "orders", map[string]*string{"retention.ms": &value}, false))
			if version.IsAtLeast(sarama.V2_3_0_0) {
				check("alter more", adm.IncrementalAlterConfig(sarama.TopicResource, "orders",
					map[string]sarama.IncrementalAlterConfigsEntry{
						"retention.bytes": {Operation: sarama.IncrementalAlterConfigsOperationSet, Value: &value},
					}, false))
			}
			described, err := adm.DescribeConfigs([]*sarama.ConfigResource{
				{Type: sarama.TopicResource, Name: "orders", ConfigNames: []string{"retention.ms"}},
			},
				sarama.DescribeConfigsOptions{})
			if err != nil || len(described) != 1 || len(described[0].Configs) != 1 ||
				described[0].Configs[0].Value != value || described[0].Configs[0].Default {
				t.Errorf("%+v, %v", described, err)
			}
			producer, err := sarama.NewSyncProducer([]string{n.Kafka}, cfg)
			must.OK(t, err)
			defer func() { _ = producer.Close() }()
			partition, _, err := producer.SendMessage(&sarama.ProducerMessage{
				Topic: "orders", Value: sarama.StringEncoder("v"),
			})
			check("send", err)
			check("delete records", adm.DeleteRecords("orders", map[int32]int64{partition: 1}))
			topics, err := adm.ListTopics()
			if err != nil || topics["orders"].NumPartitions != 4 ||
				*topics["orders"].ConfigEntries["retention.ms"] != value {
				t.Errorf("%+v, %v", topics, err)
			}
			brokers, controller, err := adm.DescribeCluster()
			if err != nil || len(brokers) != 1 || controller != 1 {
				t.Errorf("brokers %v, controller %d, %v", brokers, controller, err)
			}
			dirs, err := adm.DescribeLogDirs([]int32{1})
			if err != nil || len(dirs[1]) != 1 || len(dirs[1][0].Topics) != 1 ||
				len(dirs[1][0].Topics[0].Partitions) != 4 {
				t.Errorf("%+v, %v", dirs, err)
			}
			check("delete", adm.DeleteTopic("orders"))
		})
	}
}

// TestSaramaAdminDescribesCluster: sarama's admin client queries leaders and replicas.
func TestSaramaAdminDescribesCluster(t *testing.T) {
	n := embedded.Open(t, config.Options{RocketMQ: config.RocketMQOptions{NoTraceTopic: true}})
	cfg := saramaConfig()
	cfg.Version = sarama.V2_8_0_0
	adm, err := sarama.NewClusterAdmin([]string{n.Kafka}, cfg)
	must.OK(t, err)
	defer func() { _ = adm.Close() }()
	create(t, n, "orders", 2)
	elected, err := adm.ElectLeaders(sarama.PreferredElection, map[string][]int32{"orders": {0, 1}})
	if err != nil || elected["orders"][1].ErrorCode != sarama.ErrElectionNotNeeded {
		t.Errorf("%+v, %v", elected, err)
	}
	if err := adm.AlterPartitionReassignments("orders", [][]int32{{1}, {1}}); err != nil {
		t.Error(err)
	}
	if err := adm.AlterPartitionReassignments("orders", [][]int32{{5}, {1}}); err == nil {
		t.Error("a node that does not exist is taken")
	}
	if moving, err := adm.ListPartitionReassignments("orders", []int32{0, 1}); err != nil || len(moving) != 0 {
		t.Errorf("%+v, %v", moving, err)
	}
}

// TestSaramaWithAuthorizationDisabled: sarama's admin client requests ACLs while authorization is disabled.
func TestSaramaWithAuthorizationDisabled(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	admin, err := sarama.NewClusterAdmin([]string{n.Kafka}, saramaConfig())
	must.OK(t, err)
	defer admin.Close()
	if _, err := admin.ListAcls(sarama.AclFilter{ResourceType: sarama.AclResourceAny, Operation: sarama.AclOperationAny,
		PermissionType: sarama.AclPermissionAny}); err != nil && !errors.Is(err, sarama.ErrSecurityDisabled) {
		t.Errorf("%v", err)
	}
}
