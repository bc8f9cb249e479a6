package differential

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// unknownID is a topic id that does not exist.
var unknownID = [16]byte{0xde, 0xad, 1}

// probes returns all requests, with those that modify state last.
func probes() []probe {
	return slices.Concat(metadataProbes(), readProbes(), groupProbes(), describeProbes(), featureProbes(),
		writeProbes(), adminProbes())
}

// rawProbes returns malformed frames, each with its length prefix.
func rawProbes() []rawProbe {
	header := func(key, version int16, rest ...byte) []byte {
		b := []byte{0, 0, 0, 0, byte(key >> 8), byte(key), byte(version >> 8), byte(version), 0, 0, 0, 7, 0xff, 0xff}
		b = append(b, rest...)
		b[3] = byte(len(b) - 4)
		return b
	}
	return []rawProbe{
		{"unknown key 999", header(999, 0)},
		{"a negative key", header(-1, 0)},
		{"ApiVersions of version 99", header(18, 99, 0, 2, 'x', 2, '1', 0)},
		{"ApiVersions of version -1", header(18, -1)},
		{"Metadata of version 99", header(3, 99)},
		{"Metadata cut short", header(3, 1, 0, 0, 0, 5)},
		{"a list of 2^31-1 topics", header(3, 1, 0x7f, 0xff, 0xff, 0xff)},
		{"a frame of negative length", []byte{0xff, 0xff, 0xff, 0xff}},
		{"a frame of no length", []byte{0, 0, 0, 0}},
		{"a frame of 1 GiB", []byte{0x40, 0, 0, 0, 0, 3, 0, 1}},
		{"text", []byte("GET / HTTP/1.1\r\nHost: kafka\r\n\r\n")},
	}
}

func metadataProbes() []probe {
	metadata := func(name string, min int16, change func(b *broker, req *kmsg.MetadataRequest, version int16)) probe {
		return probe{name, func(b *broker, version int16) kmsg.Request {
			req := kmsg.NewPtrMetadataRequest()
			req.AllowAutoTopicCreation = version < 4 // these versions cannot disable auto-creation
			change(b, req, version)
			return req
		}, min}
	}
	topics := func(names ...string) func(*broker, *kmsg.MetadataRequest, int16) {
		return func(_ *broker, req *kmsg.MetadataRequest, _ int16) {
			req.Topics = []kmsg.MetadataRequestTopic{}
			for _, n := range names {
				t := kmsg.NewMetadataRequestTopic()
				t.Topic = kmsg.StringPtr(n)
				req.Topics = append(req.Topics, t)
			}
		}
	}
	byID := func(id func(b *broker) [16]byte) func(*broker, *kmsg.MetadataRequest, int16) {
		return func(b *broker, req *kmsg.MetadataRequest, _ int16) {
			t := kmsg.NewMetadataRequestTopic()
			t.TopicID = id(b)
			req.Topics = []kmsg.MetadataRequestTopic{t}
		}
	}
	versions := func(name, software string) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrApiVersionsRequest()
			req.ClientSoftwareName, req.ClientSoftwareVersion = software, "1.0"
			return req
		}, 0}
	}
	return []probe{
		versions("a client", "client"),
		versions("a client with a bad name", "-bad name-"),
		metadata("three topics", 0, topics(orders, empty, small)),
		metadata("no topics", 1, topics()),
		metadata("a missing topic", 4, topics(missing)),
		metadata("a bad name", 0, topics("bad name")),
		metadata("an empty name", 4, topics("")),
		metadata("the same topic twice", 0, topics(empty, empty)),
		metadata("with authorised operations", 8, func(b *broker, req *kmsg.MetadataRequest, v int16) {
			topics(empty)(b, req, v)
			req.IncludeClusterAuthorizedOperations, req.IncludeTopicAuthorizedOperations = true, true
		}),
		metadata("by id", 12, byID(func(b *broker) [16]byte { return b.topics[empty] })),
		metadata("by an unknown id", 12, byID(func(*broker) [16]byte { return unknownID })),
		metadata("by id 0", 12, byID(func(*broker) [16]byte { return [16]byte{} })),
	}
}

// produceTo is a Produce request with one batch.
func produceTo(b *broker, topic string, partition int32, batch []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 5000
	t := kmsg.NewProduceRequestTopic()
	t.Topic, t.TopicID = topic, b.id(topic)
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition, p.Records = partition, batch
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}

// id returns a topic's id, or unknownID if the topic does not exist.
func (b *broker) id(topic string) [16]byte {
	if id, ok := b.topics[topic]; ok {
		return id
	}
	return unknownID
}

func describeProbes() []probe {
	configs := func(name string, kind kmsg.ConfigResourceType, resource string, keys ...string) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeConfigsRequest()
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType = kind
			r.ResourceName = resource
			r.ConfigNames = keys
			req.Resources, req.IncludeSynonyms = append(req.Resources, r), true
			return req
		}, 0}
	}
	dirs := func(name string, topics ...string) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeLogDirsRequest()
			req.Topics = []kmsg.DescribeLogDirsRequestTopic{}
			for _, topic := range topics {
				t := kmsg.NewDescribeLogDirsRequestTopic()
				t.Topic, t.Partitions = topic, []int32{0, 99}
				req.Topics = append(req.Topics, t)
			}
			return req
		}, 0}
	}
	cluster := func(name string, kind int8, operations bool) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeClusterRequest()
			req.IncludeClusterAuthorizedOperations, req.EndpointType = operations, kind
			return req
		}, 0}
	}
	return []probe{
		configs("a topic's", kmsg.ConfigResourceTypeTopic, orders),
		configs("a topic's that are set", kmsg.ConfigResourceTypeTopic, small, "max.message.bytes", "retention.ms",
			"no.such"),
		configs("a missing topic's", kmsg.ConfigResourceTypeTopic, missing),
		configs("those of a topic with a bad name", kmsg.ConfigResourceTypeTopic, "bad name"),
		configs("the broker's", kmsg.ConfigResourceTypeBroker, "1", "message.max.bytes", "num.partitions",
			"log.retention.ms", "no.such"),
		configs("all brokers'", kmsg.ConfigResourceTypeBroker, ""),
		configs("another broker's", kmsg.ConfigResourceTypeBroker, "99"),
		configs("those of a broker that is no number", kmsg.ConfigResourceTypeBroker, "x"),
		configs("those of an unknown kind", 99, "x"),
		dirs("of topics", orders, missing),
		cluster("the brokers", 1, false),
		cluster("the brokers with operations", 1, true),
		cluster("the controllers", 2, false),
		cluster("an unknown kind", 7, false),
		{"all", func(*broker, int16) kmsg.Request { return kmsg.NewPtrListGroupsRequest() }, 0},
		{"of states", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrListGroupsRequest()
			req.StatesFilter = []string{"Stable", "nonsense"}
			return req
		}, 4},
		{"of types", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrListGroupsRequest()
			req.TypesFilter = []string{"consumer"}
			return req
		}, 5},
		{"groups", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeGroupsRequest()
			req.Groups = []string{group, missing, ""}
			return req
		}, 0},
		{"groups with operations", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeGroupsRequest()
			req.Groups, req.IncludeAuthorizedOperations = []string{group}, true
			return req
		}, 3},
		{"topics", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeTopicPartitionsRequest()
			for _, name := range []string{orders, missing, "bad name"} {
				t := kmsg.NewDescribeTopicPartitionsRequestTopic()
				t.Topic = name
				req.Topics = append(req.Topics, t)
			}
			return req
		}, 0},
		{"topics from a cursor", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeTopicPartitionsRequest()
			for _, name := range []string{orders, empty} {
				req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
			}
			cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
			cursor.Topic, cursor.Partition = orders, 1
			req.Cursor, req.ResponsePartitionLimit = &cursor, 10
			return req
		}, 0},
		{"topics from a cursor beyond all", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeTopicPartitionsRequest()
			req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: orders}}
			cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
			cursor.Topic, cursor.Partition = orders, 99
			req.Cursor, req.ResponsePartitionLimit = &cursor, 10
			return req
		}, 0},
		{"topics, two partitions at a time", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeTopicPartitionsRequest()
			t := kmsg.NewDescribeTopicPartitionsRequestTopic()
			t.Topic = orders
			req.Topics, req.ResponsePartitionLimit = append(req.Topics, t), 2
			return req
		}, 0},
		{"producers", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeProducersRequest()
			for _, name := range []string{orders, missing} {
				t := kmsg.NewDescribeProducersRequestTopic()
				t.Topic, t.Partitions = name, []int32{0, 99}
				req.Topics = append(req.Topics, t)
			}
			return req
		}, 0},
		{"reassignments", func(*broker, int16) kmsg.Request {
			return kmsg.NewPtrListPartitionReassignmentsRequest()
		}, 0},
		{"the quorum of another topic", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeQuorumRequest()
			t := kmsg.NewDescribeQuorumRequestTopic()
			t.Topic = orders
			t.Partitions = append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
			req.Topics = append(req.Topics, t)
			return req
		}, 0},
		{"the quorum", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDescribeQuorumRequest()
			t := kmsg.NewDescribeQuorumRequestTopic()
			t.Topic = "__cluster_metadata"
			t.Partitions = append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
			req.Topics = append(req.Topics, t)
			return req
		}, 0},
	}
}

// versioned returns a name that is unique to a version.
func versioned(name string, version int16) string { return fmt.Sprintf("%s-v%d", name, version) }
