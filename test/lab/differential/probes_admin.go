package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func adminProbes() []probe {
	list := append(createProbes(), changeProbes()...)
	return append(append(list, configProbes()...), deleteProbes()...)
}

func createProbes() []probe {
	create := func(name string, change func(*kmsg.CreateTopicsRequest, *kmsg.CreateTopicsRequestTopic)) probe {
		return probe{name, func(_ *broker, version int16) kmsg.Request {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.TimeoutMillis = 5000
			t := kmsg.NewCreateTopicsRequestTopic()
			t.Topic = versioned("d-new", version)
			t.NumPartitions = 2
			t.ReplicationFactor = 1
			change(req, &t)
			req.Topics = append(req.Topics, t)
			return req
		}, 0}
	}
	type request = kmsg.CreateTopicsRequest
	type topic = kmsg.CreateTopicsRequestTopic
	set := func(t *topic, name string, value *string) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: value})
	}
	assign := func(t *topic, replicas ...[]int32) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		for i, r := range replicas {
			t.ReplicaAssignment = append(t.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: r})
		}
	}
	return []probe{
		create("a topic", func(*request, *topic) {}),
		create("a topic that is there", func(_ *request, t *topic) { t.Topic = orders }),
		create("validate only", func(r *request, t *topic) { r.ValidateOnly, t.Topic = true, "d-tried" }),
		create("with the broker's defaults", func(_ *request, t *topic) {
			t.Topic += "-defaults"
			t.NumPartitions, t.ReplicationFactor = -1, -1
		}),
		create("a bad name", func(_ *request, t *topic) { t.Topic = "bad name" }),
		create("an empty name", func(_ *request, t *topic) { t.Topic = "" }),
		create("a name of dots", func(_ *request, t *topic) { t.Topic = ".." }),
		create("a long name", func(_ *request, t *topic) { t.Topic = strings.Repeat("x", 250) }),
		create("a name that collides", func(_ *request, t *topic) { t.Topic = "d.orders" }),
		create("no partitions", func(_ *request, t *topic) { t.NumPartitions = 0 }),
		create("a negative number of partitions", func(_ *request, t *topic) { t.NumPartitions = -5 }),
		create("no replicas", func(_ *request, t *topic) { t.ReplicationFactor = 0 }),
		create("nine replicas", func(_ *request, t *topic) { t.ReplicationFactor = 9 }),
		create("an unknown config", func(_ *request, t *topic) { set(t, "no.such", kmsg.StringPtr("1")) }),
		create("a config without a value", func(_ *request, t *topic) { set(t, "retention.ms", nil) }),
		create("a bad config", func(_ *request, t *topic) { set(t, "retention.ms", kmsg.StringPtr("soon")) }),
		create("an assignment", func(_ *request, t *topic) {
			t.Topic += "-assigned"
			assign(t, []int32{1}, []int32{1})
		}),
		create("an assignment to an unknown broker", func(_ *request, t *topic) { assign(t, []int32{99}) }),
		create("an assignment twice to one broker", func(_ *request, t *topic) { assign(t, []int32{1, 1}) }),
		create("an assignment and a number", func(_ *request, t *topic) { assign(t, []int32{1}); t.NumPartitions = 2 }),
		create("one name twice", func(r *request, t *topic) { t.Topic += "-twice"; r.Topics = append(r.Topics, *t) }),
	}
}

func changeProbes() []probe {
	grow := func(name, topic string, count int32, try bool) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrCreatePartitionsRequest()
			req.TimeoutMillis, req.ValidateOnly = 5000, try
			req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: topic, Count: count})
			return req
		}, 0}
	}
	trim := func(name string, offset int64, places ...topicPartition) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDeleteRecordsRequest()
			req.TimeoutMillis = 5000
			for _, pl := range places {
				req.Topics = append(req.Topics, kmsg.DeleteRecordsRequestTopic{Topic: pl.topic,
					Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: pl.partition, Offset: offset}}})
			}
			return req
		}, 0}
	}
	elect := func(name string, min int16, kind int8, places ...topicPartition) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrElectLeadersRequest()
			req.ElectionType, req.TimeoutMillis = kind, 5000
			for _, pl := range places {
				req.Topics = append(req.Topics,
					kmsg.ElectLeadersRequestTopic{Topic: pl.topic, Partitions: []int32{pl.partition}})
			}
			return req
		}, min}
	}
	producerID := func(name string, change func(*kmsg.InitProducerIDRequest)) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionTimeoutMillis = 1000
			change(req)
			return req
		}, 0}
	}
	feature := func(name string, min, level int16, kind int8, names ...string) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			req.TimeoutMillis = 5000
			for _, f := range names {
				req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{
					Feature: f, MaxVersionLevel: level, UpgradeType: kind, AllowDowngrade: kind > 1})
			}
			return req
		}, min}
	}
	reassign := func(name string, min int16, replicas []int32, places ...topicPartition) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			req.TimeoutMillis = 5000
			for _, pl := range places {
				req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: pl.topic,
					Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
						{Partition: pl.partition, Replicas: replicas},
					}})
			}
			return req
		}, min}
	}
	return []probe{
		feature("one that is not there", 0, 1, 1, "no.such"),
		feature("one that is not there to off", 0, 0, 2, "no.such"),
		feature("a level that is not there", 0, 99, 1, "metadata.version"),
		feature("one twice", 0, 99, 1, "metadata.version", "metadata.version"),
		feature("an unknown kind of change", 1, 7, 9, "metadata.version"),
		feature("none", 0, 7, 1),
		reassign("to where it is", 0, []int32{1}, topicPartition{orders, 0}),
		reassign("to an unknown broker", 0, []int32{99}, topicPartition{orders, 0}),
		reassign("to no broker", 0, []int32{}, topicPartition{orders, 0}),
		reassign("to one broker twice", 0, []int32{1, 1}, topicPartition{orders, 0}),
		reassign("of missing topics and partitions", 0, []int32{1}, topicPartition{missing, 0},
			topicPartition{orders, 99}),
		reassign("cancellation without a reassignment", 0, nil, topicPartition{orders, 0}),
		{"all", func(*broker, int16) kmsg.Request { return kmsg.NewPtrListConfigResourcesRequest() }, 0},
		{"those of topics", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrListConfigResourcesRequest()
			req.ResourceTypes = []int8{2, 99}
			return req
		}, 1},
		grow("more, validate only", orders, 5, true),
		grow("as many", orders, 3, false),
		grow("fewer", orders, 1, false),
		grow("none", orders, 0, false),
		grow("too many", orders, 100_000, true),
		grow("of a missing topic", missing, 5, false),
		trim("missing topics and partitions", 1, topicPartition{missing, 0}, topicPartition{orders, 99}),
		trim("beyond the end", 1000, topicPartition{orders, 0}),
		trim("up to a negative offset", -5, topicPartition{orders, 0}),
		trim("some", 3, topicPartition{orders, 0}),
		trim("some again", 2, topicPartition{orders, 0}),
		trim("all", -1, topicPartition{orders, 0}),
		elect("the preferred leader", 0, 0, topicPartition{orders, 0}),
		elect("of missing topics and partitions", 0, 0, topicPartition{missing, 0}, topicPartition{orders, 99}),
		elect("an unknown kind", 1, 7, topicPartition{orders, 0}),
		producerID("no transaction", func(*kmsg.InitProducerIDRequest) {}),
		producerID("an id without an epoch", func(r *kmsg.InitProducerIDRequest) { r.ProducerID = 5 }),
		producerID("an empty transactional id", func(r *kmsg.InitProducerIDRequest) {
			r.TransactionalID = kmsg.StringPtr("")
		}),
	}
}

func configProbes() []probe {
	alter := func(name string, kind kmsg.ConfigResourceType, resource, config string, value *string) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrAlterConfigsRequest()
			req.Resources = append(req.Resources, kmsg.AlterConfigsRequestResource{ResourceType: kind,
				ResourceName: resource,
				Configs:      []kmsg.AlterConfigsRequestResourceConfig{{Name: config, Value: value}}})
			return req
		}, 0}
	}
	change := func(
		name string, kind kmsg.ConfigResourceType, resource, config string, op kmsg.IncrementalAlterConfigOp,
		value *string, more ...string,
	) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: resource}
			for _, c := range append([]string{config}, more...) {
				r.Configs = append(r.Configs,
					kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c, Op: op, Value: value})
			}
			req.Resources = append(req.Resources, r)
			return req
		}, 0}
	}
	const topic, broker = kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker
	const set, del, add = kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete,
		kmsg.IncrementalAlterConfigOpAppend
	v := kmsg.StringPtr
	return []probe{
		alter("a topic's", topic, empty, "retention.ms", v("60000")),
		alter("an unknown one", topic, empty, "no.such", v("1")),
		alter("a bad value", topic, empty, "retention.ms", v("soon")),
		alter("no value", topic, empty, "retention.ms", nil),
		alter("a missing topic's", topic, missing, "retention.ms", v("1")),
		alter("another broker's", broker, "99", "log.retention.ms", v("1")),
		alter("of an unknown kind", 99, "x", "y", v("1")),
		change("a topic's", topic, empty, "retention.ms", set, v("60000")),
		change("deleted", topic, empty, "retention.ms", del, nil),
		change("one deleted that is not set", topic, empty, "segment.ms", del, nil),
		change("an unknown one", topic, empty, "no.such", set, v("1")),
		change("a bad value", topic, empty, "retention.ms", set, v("soon")),
		change("no value", topic, empty, "retention.ms", set, nil),
		change("added to a list that has it", topic, empty, "cleanup.policy", add, v("delete")),
		change("taken from a list", topic, empty, "cleanup.policy", 3, v("compact")),
		change("added to an empty list", topic, empty, "leader.replication.throttled.replicas", add, v("")),
		change("a group's", 32, group, "no.such", set, v("1")),
		change("no name", topic, "", "retention.ms", set, v("1")),
		change("appended to a non-list config", topic, empty, "retention.ms", add, v("1")),
		change("an unknown operation", topic, empty, "retention.ms", 9, v("1")),
		change("one twice", topic, empty, "retention.ms", set, v("60000"), "retention.ms"),
		change("a missing topic's", topic, missing, "retention.ms", set, v("1")),
		change("of an unknown kind", 99, "x", "y", set, v("1")),
	}
}

func deleteProbes() []probe {
	topics := func(name string, min int16, ids bool, of func(b *broker, version int16) []string) probe {
		return probe{name, func(b *broker, version int16) kmsg.Request {
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.TimeoutMillis, req.TopicNames = 5000, of(b, version)
			for _, n := range req.TopicNames {
				t := kmsg.NewDeleteTopicsRequestTopic()
				t.Topic = kmsg.StringPtr(n)
				if ids {
					t.Topic, t.TopicID = nil, b.id(n)
				}
				req.Topics = append(req.Topics, t)
			}
			return req
		}, min}
	}
	groups := func(name string, of ...string) probe {
		return probe{name, func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrDeleteGroupsRequest()
			req.Groups = of
			return req
		}, 0}
	}
	return []probe{
		topics("a topic", 0, false, func(_ *broker, v int16) []string {
			return []string{versioned("d-new", min(v, 7))}
		}),
		topics("a missing topic", 0, false, func(*broker, int16) []string { return []string{missing, "bad name", ""} }),
		topics("by an unknown id", 6, true, func(*broker, int16) []string { return []string{missing} }),
		topics("one topic twice", 0, false, func(*broker, int16) []string { return []string{missing, missing} }),
		{"offsets", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrOffsetDeleteRequest()
			req.Group = group
			for _, name := range []string{orders, missing} {
				req.Topics = append(req.Topics, kmsg.OffsetDeleteRequestTopic{Topic: name,
					Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}, {Partition: 99}}})
			}
			return req
		}, 0},
		{"offsets of a missing group", func(*broker, int16) kmsg.Request {
			req := kmsg.NewPtrOffsetDeleteRequest()
			req.Group = missing
			return req
		}, 0},
		groups("missing groups", missing, ""),
	}
}
