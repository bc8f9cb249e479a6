package differential

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

func recordScenarios() []scenario {
	return []scenario{
		{"a fetch session", [2]int16{7, 18}, fetchSession},
		{"a fetch session whose topic is deleted", [2]int16{7, 18}, sessionOfDeletedTopic},
		{"a fetch that may wait", [2]int16{4, 13}, fetchLongPoll},
		{"an idempotent producer", [2]int16{3, 13}, idempotentProducer},
		{"topic lifecycle", [2]int16{1, 13}, topicLifecycle},
		{"the groups' topic", [2]int16{13, 13}, groupsTopic}, // must be last: it deletes the topic
	}
}

// topic creates a topic for this client age and returns its name. The response is not compared.
func (s *scenarioRun) topic(name string, partitions int32, configs ...string) string {
	name = fmt.Sprintf("d-%s-v%d", name, s.age)
	configs = append(configs, "retention.ms", "-1") // its records are old
	req := kmsg.NewPtrCreateTopicsRequest()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	t.NumPartitions = partitions
	t.ReplicationFactor = 1
	for i := 0; i < len(configs); i += 2 {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: configs[i], Value: &configs[i+1]})
	}
	req.Topics, req.TimeoutMillis = append(req.Topics, t), 10000
	s.arrange(req)
	s.learn(name, partitions)
	return name
}

// arrange sends a request whose response is not compared.
func (s *scenarioRun) arrange(req kmsg.Request) kmsg.Response {
	if s.err != nil {
		return nil
	}
	req.SetVersion(s.common[req.Key()].max)
	resp, err := s.broker.request(s.ctx, req)
	if err != nil {
		s.err = err
		return nil
	}
	return resp
}

// learn waits until a topic's leaders respond, and records its id.
func (s *scenarioRun) learn(name string, partitions int32) {
	s.until("topic "+name+" is not ready", func() bool { return s.ready(name, partitions) })
}

// until waits for a change that brokers apply shortly after acknowledging it.
func (s *scenarioRun) until(otherwise string, done func() bool) {
	ctx, cancel := context.WithTimeout(s.ctx, responseTimeout)
	defer cancel()
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for s.err == nil && !done() {
		select {
		case <-again.C:
		case <-ctx.Done():
			s.err = fmt.Errorf("%s: %w; last response: %v", otherwise, ctx.Err(),
				s.responses[max(len(s.responses)-1, 0):])
		}
	}
}

// gone reports whether a deleted topic is unknown. Apache Kafka's brokers serve it for a short time after deletion.
func (s *scenarioRun) gone(name string) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	seen, _ := s.arrange(req).(*kmsg.MetadataResponse)
	list := kmsg.NewPtrListOffsetsRequest()
	list.ReplicaID = -1
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp, p.CurrentLeaderEpoch = -1, -1
	list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	listed, _ := s.arrange(list).(*kmsg.ListOffsetsResponse)
	return seen != nil && seen.Topics[0].ErrorCode != 0 && listed != nil &&
		listed.Topics[0].Partitions[0].ErrorCode != 0
}

// ready reports whether all partitions of a topic are readable. Apache Kafka lists them in metadata slightly earlier.
func (s *scenarioRun) ready(name string, partitions int32) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	seen, _ := s.arrange(req).(*kmsg.MetadataResponse)
	if seen == nil || seen.Topics[0].ErrorCode != 0 || len(seen.Topics[0].Partitions) != int(partitions) {
		return false
	}
	s.broker.topics[name] = seen.Topics[0].TopicID
	list := kmsg.NewPtrListOffsetsRequest()
	list.ReplicaID = -1
	t := kmsg.ListOffsetsRequestTopic{Topic: name}
	for i := range partitions {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = i
		p.Timestamp = -1
		p.CurrentLeaderEpoch = -1
		t.Partitions = append(t.Partitions, p)
	}
	list.Topics = append(list.Topics, t)
	listed, _ := s.arrange(list).(*kmsg.ListOffsetsResponse)
	if listed == nil {
		return false
	}
	for _, p := range listed.Topics[0].Partitions {
		if p.ErrorCode != 0 {
			return false
		}
	}
	return true
}

// write produces without comparing.
func (s *scenarioRun) write(topic string, partition int32, records int) {
	written, _ := s.arrange(produceTo(s.broker, topic, partition, sampleBatch(records))).(*kmsg.ProduceResponse)
	if written != nil && written.Topics[0].Partitions[0].ErrorCode != 0 {
		s.err = fmt.Errorf("produce to %s: %s", topic, errorName(written.Topics[0].Partitions[0].ErrorCode))
	}
}

// fetchSession covers the incremental fetch session of a consumer with many partitions (KIP-227).
func fetchSession(s *scenarioRun) {
	topic := s.topic("session", 3)
	s.write(topic, 0, 3)
	s.write(topic, 1, 2)
	session, epoch := int32(0), int32(0)
	fetch := func(description string, forget []int32, offsets map[int32]int64) {
		req := kmsg.NewPtrFetchRequest()
		req.MaxBytes = 1 << 20
		req.SessionID = session
		req.SessionEpoch = epoch
		t := kmsg.NewFetchRequestTopic()
		t.Topic, t.TopicID = topic, s.broker.id(topic)
		for partition := range int32(5) {
			if offset, partitionAt := offsets[partition]; partitionAt {
				p := kmsg.NewFetchRequestTopicPartition()
				p.Partition = partition
				p.PartitionMaxBytes = 1 << 20
				p.CurrentLeaderEpoch = -1
				p.FetchOffset = offset
				t.Partitions = append(t.Partitions, p)
			}
		}
		if t.Partitions != nil {
			req.Topics = append(req.Topics, t)
		}
		if forget != nil {
			f := kmsg.NewFetchRequestForgottenTopic()
			f.Topic = topic
			f.TopicID = s.broker.id(topic)
			f.Partitions = forget
			req.ForgottenTopics = append(req.ForgottenTopics, f)
		}
		if resp, ok := s.request(description, req).(*kmsg.FetchResponse); ok && session == 0 {
			session = resp.SessionID
		}
	}
	fetch("it begins", nil, map[int32]int64{0: 0, 1: 2, 2: 0})
	epoch = 1
	fetch("nothing is new", nil, map[int32]int64{0: 3})
	epoch = 2
	s.write(topic, 1, 4)
	fetch("one partition has new records", nil, nil)
	epoch = 3
	fetch("the new records are requested again", nil, nil)
	epoch = 4
	fetch("one is forgotten", []int32{1}, nil)
	epoch = 5
	fetch("one that is not there is added", nil, map[int32]int64{4: 0})
	epoch = 6
	fetch("it is still there", nil, nil)
	fetch("an epoch comes twice", nil, nil)
	epoch = 9
	fetch("an epoch is left out", nil, nil)
	epoch = 7
	fetch("one out of range is added", nil, map[int32]int64{2: 99})
	epoch = -1
	fetch("it ends", nil, map[int32]int64{0: 1})
	epoch = 8
	fetch("it goes on after its end", nil, nil)
}

// sessionOfDeletedTopic deletes one of two topics that a session reads, and recreates it with fewer partitions.
func sessionOfDeletedTopic(s *scenarioRun) {
	stays := s.topic("stays", 1)
	goes := s.topic("goes", 2)
	old := s.broker.id(goes)
	partition := func(number int32) kmsg.FetchRequestTopicPartition {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = number
		p.PartitionMaxBytes = 1 << 20
		p.CurrentLeaderEpoch = -1
		return p
	}
	session, epoch := int32(0), int32(0)
	fetch := func(description string, topics ...kmsg.FetchRequestTopic) {
		req := kmsg.NewPtrFetchRequest()
		req.MaxBytes = 1 << 20
		req.SessionID = session
		req.SessionEpoch = epoch
		req.Topics = topics
		if resp, ok := s.request(description, req).(*kmsg.FetchResponse); ok && session == 0 {
			session = resp.SessionID
		}
		epoch++
	}
	gone := kmsg.FetchRequestTopic{
		Topic: goes, TopicID: old, Partitions: []kmsg.FetchRequestTopicPartition{partition(0), partition(1)},
	}
	fetch("both are there", kmsg.FetchRequestTopic{Topic: stays, TopicID: s.broker.id(stays),
		Partitions: []kmsg.FetchRequestTopicPartition{partition(0)}}, gone)
	s.delete(goes)
	fetch("one was deleted")
	fetch("the deleted topic is requested again", gone)
	s.topic("goes", 1)
	fetch("it was made again")
	session, epoch = 0, 0
	fetch("a new session requests the old topic", gone)
}

// fetchLongPoll fetches an idle partition together with failing ones, to compare which errors cause an early response.
func fetchLongPoll(s *scenarioRun) {
	if s.age > 4 && s.age < 12 {
		return // same behavior as age 4
	}
	topic := s.topic("waits", 2)
	s.write(topic, 1, 3)
	session, epoch := int32(0), int32(-1)
	fetch := func(description string, topics ...kmsg.FetchRequestTopic) {
		req := kmsg.NewPtrFetchRequest()
		req.MaxWaitMillis = 1500
		req.MinBytes = 1
		req.MaxBytes = 1 << 20
		req.SessionID = session
		req.SessionEpoch = epoch
		req.Topics = topics
		if resp, ok := s.request(description, req).(*kmsg.FetchResponse); ok && epoch >= 0 {
			session, epoch = resp.SessionID, epoch+1
		}
	}
	partitionAt := func(name string, number int32, offset int64, epoch int32) kmsg.FetchRequestTopic {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = number
		p.PartitionMaxBytes = 1 << 20
		p.CurrentLeaderEpoch = epoch
		p.FetchOffset = offset
		return kmsg.FetchRequestTopic{
			Topic: name, TopicID: s.broker.id(name), Partitions: []kmsg.FetchRequestTopicPartition{p},
		}
	}
	quiet := partitionAt(topic, 0, 0, -1)
	unknown := partitionAt(missing, 0, 0, -1)
	fetch("nothing is there", quiet)
	fetch("a missing topic is there, too", quiet, unknown)
	fetch("a missing partition is there, too", quiet, partitionAt(topic, 9, 0, -1))
	fetch("an offset out of range is there, too", quiet, partitionAt(topic, 1, 99, -1))
	fetch("an epoch of the future is there, too", quiet, partitionAt(topic, 1, 3, 1000))
	fetch("there is nothing but a missing topic", unknown)
	if s.age < 12 {
		return
	}
	epoch = 0
	fetch("a session begins with a missing topic", unknown)
	fetch("the session continues", nil...)
	fetch("the session requests the topic again", unknown)
}

// delete deletes a topic and waits until it is unknown.
func (s *scenarioRun) delete(name string) {
	drop := kmsg.NewPtrDeleteTopicsRequest()
	drop.TopicNames, drop.TimeoutMillis = []string{name}, 10000
	drop.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	s.arrange(drop)
	s.until("topic "+name+" does not go", func() bool { return s.gone(name) })
}

// idempotentProducer produces in sequence, with duplicates, with gaps, and after being fenced.
func idempotentProducer(s *scenarioRun) {
	topic := s.topic("idempotent", 1)
	init := func(description string, id int64, epoch int16) *kmsg.InitProducerIDResponse {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.ProducerID = id
		req.ProducerEpoch = epoch
		req.TransactionTimeoutMillis = 1000
		resp, _ := s.request(description, req).(*kmsg.InitProducerIDResponse)
		if resp == nil {
			return kmsg.NewPtrInitProducerIDResponse()
		}
		return resp
	}
	given := init("it gets an id", -1, -1)
	produce := func(description string, epoch int16, sequence int32, records int) {
		batch := make([]message.Record, records)
		for i := range batch {
			batch[i] = message.Record{Timestamp: firstTime, Value: []byte("v")}
		}
		s.request(description, produceTo(s.broker, topic, 0, message.Build(batch, message.BuildOptions{
			Producer: &message.Producer{ID: given.ProducerID, Epoch: epoch, Sequence: sequence}})))
	}
	describe := func(description string) {
		req := kmsg.NewPtrDescribeProducersRequest()
		req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}}
		s.request(description, req)
	}
	produce("it begins", 0, 0, 2)
	produce("it sends the same again", 0, 0, 2)
	produce("it goes on", 0, 2, 3)
	produce("it sends what came before the last", 0, 0, 2)
	produce("it leaves some out", 0, 9, 1)
	produce("it sends a part again", 0, 1, 2)
	for i := range int32(6) {
		produce("it goes on by one", 0, 5+i, 1)
	}
	produce("an old duplicate", 0, 0, 2)
	describe("what is known of it")
	produce("it has a new epoch and goes on", 1, 11, 1)
	produce("it has a new epoch", 1, 0, 1)
	produce("its old epoch goes on", 0, 11, 1)
	describe("what is known of its new epoch")
	init("epoch bump", given.ProducerID, 1)
	produce("an unknown producer id", 0, 0, 1)
}

// topicLifecycle creates a topic, deletes records, adds partitions, alters configs and deletes the topic.
func topicLifecycle(s *scenarioRun) {
	name := fmt.Sprintf("d-life-v%d", s.age)
	create := kmsg.NewPtrCreateTopicsRequest()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	t.NumPartitions = 1
	t.ReplicationFactor = 1
	t.Configs = append(t.Configs,
		kmsg.CreateTopicsRequestTopicConfig{Name: "retention.ms", Value: kmsg.StringPtr("86400000000")})
	create.Topics, create.TimeoutMillis = append(create.Topics, t), 10000
	s.request("it is created", create)
	s.learn(name, 1)
	metadata := func(description string) {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
		s.request(description, req)
	}
	offsets := func(description string) {
		for _, at := range []int64{-1, -2, firstTime + 4000} {
			req := kmsg.NewPtrListOffsetsRequest()
			req.ReplicaID = -1
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Timestamp, p.CurrentLeaderEpoch = at, -1
			req.Topics = []kmsg.ListOffsetsRequestTopic{
				{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}},
			}
			s.request(description, req)
		}
	}
	fetch := func(description string, offset int64) {
		req := kmsg.NewPtrFetchRequest()
		req.MaxBytes, req.SessionEpoch = 1<<20, -1
		t := kmsg.NewFetchRequestTopic()
		t.Topic, t.TopicID = name, s.broker.id(name)
		p := kmsg.NewFetchRequestTopicPartition()
		p.PartitionMaxBytes = 1 << 20
		p.CurrentLeaderEpoch = -1
		p.FetchOffset = offset
		t.Partitions = append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
		s.request(description, req)
	}
	metadata("when it is new")
	s.write(name, 0, 10)
	offsets("with records")
	trim := kmsg.NewPtrDeleteRecordsRequest()
	trim.TimeoutMillis = 5000
	trim.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 4}}},
	}
	s.request("some records are deleted", trim)
	offsets("when some records are gone")
	fetch("from below the start", 2)
	fetch("from the start, which lies in a batch", 4)
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.TimeoutMillis = 10000
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 3}}
	s.request("it grows", grow)
	s.learn(name, 3)
	metadata("when it has grown")
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for _, c := range []struct{ name, value string }{{"max.message.bytes", "1000"}, {"cleanup.policy", "delete"}} {
		alter.Resources = append(alter.Resources,
			kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.name, Value: &c.value}}})
	}
	s.request("its configs change, in two entries of one request", alter)
	alter.Resources = alter.Resources[:1]
	s.request("its configs change", alter)
	describe := kmsg.NewPtrDescribeConfigsRequest()
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType = kmsg.ConfigResourceTypeTopic
	r.ResourceName = name
	r.ConfigNames = []string{"max.message.bytes", "retention.ms", "cleanup.policy"}
	describe.Resources, describe.IncludeSynonyms = append(describe.Resources, r), true
	s.until("the configs of "+name+" do not change", func() bool {
		seen, _ := s.arrange(describe).(*kmsg.DescribeConfigsResponse)
		return seen != nil && len(seen.Resources[0].Configs) == 3 && slices.ContainsFunc(seen.Resources[0].Configs,
			func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Value != nil && *c.Value == "1000" })
	})
	s.request("its configs", describe)
	drop := kmsg.NewPtrDeleteTopicsRequest()
	drop.TopicNames, drop.TimeoutMillis = []string{name}, 10000
	d := kmsg.NewDeleteTopicsRequestTopic()
	d.Topic = &name
	drop.Topics = append(drop.Topics, d)
	s.request("it is deleted", drop)
	s.until("topic "+name+" does not go", func() bool { return s.gone(name) })
	if s.version(int16(kmsg.Metadata)) >= 4 { // older versions auto-create the topic
		metadata("when it is gone")
	}
	fetch("when it is gone", 0)
	offsets("when it is gone")
	s.request("it is created again", create)
	s.learn(name, 1)
	offsets("when it was created again")
}

// groupsTopic covers client operations on __consumer_offsets.
func groupsTopic(s *scenarioRun) {
	const name = "__consumer_offsets"
	s.learn(name, 1)
	s.request("it is written to", produceTo(s.broker, name, 0, sampleBatch(1)))
	create := kmsg.NewPtrCreateTopicsRequest()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	t.NumPartitions = 1
	t.ReplicationFactor = 1
	create.Topics, create.TimeoutMillis = append(create.Topics, t), 10000
	s.request("it is created", create)
	drop := kmsg.NewPtrDeleteTopicsRequest()
	drop.TimeoutMillis = 10000
	d := kmsg.NewDeleteTopicsRequestTopic()
	d.Topic = kmsg.StringPtr(name)
	drop.Topics = append(drop.Topics, d)
	s.request("it is deleted", drop)
}
