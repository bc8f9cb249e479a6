package isolation

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	extension "github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/message"
)

var kafkaFront = front{name: "kafka", entries: kafkaEntries, served: func(c *cluster) (names []string) {
	for _, api := range c.kafkaConn(owner, 0).apis {
		names = append(names, kmsg.NameForKey(api.ApiKey))
	}
	return names
}}

func kafkaEntries() []entry {
	const unknownMember = "UNKNOWN_MEMBER_ID|GROUP_ID_NOT_FOUND"
	entries := []entry{
		kafka(denied, topic, func(_ *target, r *kmsg.ProduceRequest) {
			r.Acks = -1
			r.Topics[0].Partitions[0].Records = message.Build([]message.Record{{Value: []byte("v"), Timestamp: -1}},
				message.BuildOptions{})
		}),
		kafka(deniedRead, topic, func(_ *target, r *kmsg.FetchRequest) {
			r.Topics[0].Partitions[0].PartitionMaxBytes = 1 << 20
		}),
		plain(kmsg.ListOffsets, denied, topic),
		plain(kmsg.OffsetForLeaderEpoch, denied, topic),
		plain(kmsg.DescribeProducers, denied, topic),
		plain(kmsg.DescribeTopicPartitions, deniedRead, topic),
		kafka(filtered, 0, func(_ *target, r *kmsg.DescribeTopicPartitionsRequest) { r.Topics = nil }),
		kafka(denied, topic, func(_ *target, r *kmsg.MetadataRequest) { r.Topics[0].TopicID = [16]byte{} }),
		kafka(deniedRead, topic, func(_ *target, r *kmsg.MetadataRequest) { r.Topics[0].Topic = nil }, 12),
		kafka(filtered, 0, func(_ *target, r *kmsg.MetadataRequest) { r.Topics = nil }),
		kafka(denied, topic, func(_ *target, r *kmsg.CreateTopicsRequest) {
			r.Topics[0].Topic += "-new"
			r.Topics[0].NumPartitions, r.Topics[0].ReplicationFactor = 1, -1
		}).changing().creating(),
		kafka(denied, topic, func(_ *target, r *kmsg.DeleteTopicsRequest) { r.Topics[0].TopicID = [16]byte{} }).
			changing(),
		kafka(deniedRead, topic, func(_ *target, r *kmsg.DeleteTopicsRequest) { r.Topics[0].Topic = nil }, 6).
			changing(),
		kafka(denied, topic, func(_ *target, r *kmsg.DeleteRecordsRequest) {
			r.Topics[0].Partitions[0].Offset = 1
		}).changing(),
		kafka(denied, topic, func(_ *target, r *kmsg.CreatePartitionsRequest) { r.Topics[0].Count = 2 }).changing(),

		plain(kmsg.FindCoordinator, denied, group),
		kafka(denied, transaction, func(t *target, r *kmsg.FindCoordinatorRequest) {
			r.CoordinatorType, r.CoordinatorKey, r.CoordinatorKeys = 1, t.txn, []string{t.txn}
		}, 1),
		kafka(denied, group, join).changing().accepting("MEMBER_ID_REQUIRED"),
		plain(kmsg.Heartbeat, denied, group).accepting(unknownMember),
		plain(kmsg.SyncGroup, denied, group).accepting(unknownMember),
		plain(kmsg.LeaveGroup, denied, group).accepting(unknownMember),
		kafka(denied, topic|group, func(_ *target, r *kmsg.OffsetCommitRequest) {
			r.Topics[0].Partitions[0].Offset = 1
		}).changing(),
		plain(kmsg.OffsetFetch, denied, topic|group),
		kafka(filtered, 0, func(_ *target, r *kmsg.OffsetFetchRequest) { r.Topics, r.Groups[0].Topics = nil, nil }, 2),
		groupReport(classicGroup), groupReport(consumerGroup), groupReport(shareGroup),
		plain(kmsg.OffsetDelete, denied, topic|group).changing(),
		plain(kmsg.DeleteGroups, denied, group).changing(),
		plain(kmsg.ListGroups, filtered, 0).exempt(),
		plain(kmsg.DescribeGroups, denied, group),
		plain(kmsg.DescribeGroups, filtered, 0),
		kafka(filtered, 0, func(_ *target, r *kmsg.DescribeGroupsRequest) { r.Groups[0] = classicGroup }),
		kafka(denied, topic|group, subscribe).changing(),
		plain(kmsg.ConsumerGroupDescribe, denied, group).accepting("GROUP_ID_NOT_FOUND"),
		kafka(deniedRead, 0, func(_ *target, r *kmsg.ConsumerGroupDescribeRequest) { r.Groups[0] = consumerGroup }),

		kafka(denied, topic|group, func(_ *target, r *kmsg.ShareGroupHeartbeatRequest) { r.MemberID = member }).
			changing(),
		plain(kmsg.ShareGroupDescribe, denied, group).accepting("GROUP_ID_NOT_FOUND"),
		kafka(deniedRead, 0, func(_ *target, r *kmsg.ShareGroupDescribeRequest) { r.GroupIDs[0] = shareGroup }),
		kafka(denied, topic|group, func(_ *target, r *kmsg.ShareFetchRequest) {
			r.MemberID, r.MaxRecords, r.BatchSize = new(member), 1, 1
		}).changing(),
		shareAcknowledge().changing(),
		plain(kmsg.DescribeShareGroupOffsets, denied, topic|group),
		kafka(filtered, 0, func(_ *target, r *kmsg.DescribeShareGroupOffsetsRequest) {
			// the second entry, with named topics, must not exempt the first from filtering
			r.Groups = slices.Insert(r.Groups, 0, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: visibleGroup})
		}),
		plain(kmsg.AlterShareGroupOffsets, denied, topic|group).changing(),
		plain(kmsg.DeleteShareGroupOffsets, denied, topic|group).changing().accepting("GROUP_ID_NOT_FOUND"),

		kafka(denied, transaction, func(_ *target, r *kmsg.InitProducerIDRequest) {
			r.TransactionTimeoutMillis = 60_000
		}).changing(),
		kafka(denied, topic|transaction, func(t *target, r *kmsg.AddPartitionsToTxnRequest) {
			r.ProducerID, r.ProducerEpoch = t.initProducer()
		}, 0, 3).changing(),
		kafka(denied, group|transaction, func(t *target, r *kmsg.AddOffsetsToTxnRequest) {
			r.ProducerID, r.ProducerEpoch = t.initProducer()
		}).changing(),
		kafka(denied, topic|group|transaction, func(t *target, r *kmsg.TxnOffsetCommitRequest) {
			r.ProducerID, r.ProducerEpoch = t.initProducer()
		}).changing(),
		kafka(denied, transaction, func(t *target, r *kmsg.EndTxnRequest) {
			r.ProducerID, r.ProducerEpoch = t.beginTransaction()
		}).changing(),
		plain(kmsg.DescribeTransactions, denied, transaction),
		plain(kmsg.DescribeTransactions, filtered, 0),
		plain(kmsg.ListTransactions, filtered, 0),

		kafka(denied, topic|group, func(t *target, r *kmsg.DescribeConfigsRequest) {
			r.Resources[0].ResourceType, r.Resources[0].ResourceName = t.configResource()
		}),
		kafka(filtered, 0, func(t *target, r *kmsg.DescribeConfigsRequest) {
			r.Resources[0].ResourceType, r.Resources[0].ResourceName = t.configResource()
			r.IncludeSynonyms = true
		}),
		kafka(denied, topic|group, func(t *target, r *kmsg.AlterConfigsRequest) {
			r.Resources[0].ResourceType, r.Resources[0].ResourceName = t.configResource()
		}).changing(),
		kafka(denied, topic|group, func(t *target, r *kmsg.IncrementalAlterConfigsRequest) {
			r.Resources[0].ResourceType, r.Resources[0].ResourceName = t.configResource()
		}).changing(),
		kafka(denied, topic, func(t *target, r *kmsg.AlterConfigsRequest) {
			r.Resources[0].ResourceType, r.Resources[0].ResourceName = kmsg.ConfigResourceTypeGroupConfig, t.group
			r.Resources[0].Configs = []kmsg.AlterConfigsRequestResourceConfig{
				{Name: controller.PopTopics, Value: &t.topic},
			}
		}).changing(),
		kafka(denied, topic, func(t *target, r *kmsg.IncrementalAlterConfigsRequest) {
			r.Resources[0].ResourceType, r.Resources[0].ResourceName = kmsg.ConfigResourceTypeGroupConfig, t.group
			r.Resources[0].Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: controller.DeadLetterTopic, Value: &t.topic},
			}
		}).changing(),
		kafka(filtered, 0, func(*target, *kmsg.ListConfigResourcesRequest) {}, 1).byCluster(),
		kafka(filtered, 0, func(_ *target, r *kmsg.DescribeLogDirsRequest) { r.Topics = nil }).byCluster(),
		// Both list only partitions that are moving or lack their preferred leader.
		kafka(unrelated, 0, func(_ *target, r *kmsg.ListPartitionReassignmentsRequest) { r.Topics = nil }),
		kafka(unrelated, 0, func(_ *target, r *kmsg.ElectLeadersRequest) { r.ElectionType, r.Topics = 1, nil }, 1),

		plain(kmsg.DescribeACLs, filtered, 0).exempt(),
		plain(kmsg.ElectLeaders, denied, topic).exempt().accepting("ELECTION_NOT_NEEDED|PREFERRED_LEADER"),
		plain(kmsg.AlterPartitionAssignments, denied, topic).exempt().accepting("NO_REASSIGNMENT_IN_PROGRESS"),
		plain(kmsg.AlterReplicaLogDirs, denied, topic).exempt().accepting("LOG_DIR_NOT_FOUND"),
		plain(kmsg.WriteTxnMarkers, denied, topic).exempt().changing(),
	}
	for _, key := range []kmsg.Key{
		kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeCluster, kmsg.DescribeQuorum,
		kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterBroker, kmsg.UpdateFeatures, kmsg.CreateACLs,
		kmsg.DeleteACLs, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeClientQuotas,
		kmsg.AlterClientQuotas, kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken,
		kmsg.DescribeDelegationToken,
	} {
		entries = append(entries, plain(key, unrelated, 0))
	}
	for _, copies := range topicsOfCopies {
		entries = append(entries, fetchCopies(copies))
	}
	return entries
}

// plain returns an entry for a request that needs only the fields that fill sets.
func plain(key kmsg.Key, want expectation, hide scope) entry {
	return entry{request: key.Name(), want: want, hide: hide, build: func(t *target) call {
		return t.kafkaCall(t.newKafka(key))
	}}
}

// kafka returns an entry for a request that edit completes. The lowest and the highest version are optional.
func kafka[T any, R interface {
	*T
	kmsg.Request
}](want expectation, hide scope, edit func(*target, R), versions ...int16) entry {
	key := kmsg.Key(R(new(T)).Key())
	return entry{request: key.Name(), want: want, hide: hide, build: func(t *target) call {
		r := t.newKafka(key).(R)
		edit(t, r)
		return t.kafkaCall(r, versions...)
	}}
}

func (t *target) newKafka(key kmsg.Key) kmsg.Request {
	r := key.Request()
	t.fill(reflect.ValueOf(r).Elem())
	if acls, ok := r.(*kmsg.DescribeACLsRequest); ok {
		acls.ResourceType, acls.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
		acls.Operation, acls.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	}
	return r
}

// fill makes a request, or a part of one, refer to partition 0 of the target's topic, its group and its transaction.
func (t *target) fill(part reflect.Value) {
	names := map[string]string{
		"Topic": t.topic, "TopicNames": t.topic, "SubscribedTopicNames": t.topic,
		"Group": t.group, "Groups": t.group, "GroupID": t.group, "GroupIDs": t.group, "CoordinatorKey": t.group,
		"CoordinatorKeys": t.group, "TransactionalID": t.txn, "TransactionalIDs": t.txn,
	}
	lists := []string{"Topics", "Partitions", "Groups", "Resources", "Markers", "Dirs"}
	for field, value := range part.Fields() {
		name, named := names[field.Name]
		switch {
		case field.Name == "TopicID":
			value.Set(reflect.ValueOf([16]byte(t.id)))
		case named && value.Kind() == reflect.String:
			value.SetString(name)
		case named && value.Kind() == reflect.Pointer:
			value.Set(reflect.ValueOf(&name))
		case named && field.Type == reflect.TypeFor[[]string]():
			value.Set(reflect.ValueOf([]string{name}))
		case slices.Contains(lists, field.Name):
			value.Set(reflect.MakeSlice(field.Type, 1, 1))
			if item, ok := value.Index(0).Addr().Interface().(interface{ Default() }); ok {
				item.Default()
				t.fill(value.Index(0))
			}
		}
	}
}

func (t *target) configResource() (kmsg.ConfigResourceType, string) {
	if t.hide == topic {
		return kmsg.ConfigResourceTypeTopic, t.topic
	}
	return kmsg.ConfigResourceTypeGroupConfig, t.group
}

// Visible groups whose Kafka members consume the hidden topic.
const (
	classicGroup  = visibleGroup + "-classic"
	consumerGroup = visibleGroup + "-consumer"
	shareGroup    = visibleGroup + "-share"
)

const member = "AAAAAAAAAAAAAAAAAAAAAQ"

func join(t *target, r *kmsg.JoinGroupRequest) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{t.topic}, UserData: []byte(t.topic)}
	r.ProtocolType, r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = "consumer", 1_800_000, 1_800_000
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}
}

func subscribe(_ *target, r *kmsg.ConsumerGroupHeartbeatRequest) {
	r.MemberID, r.RebalanceTimeoutMillis, r.Topics = member, 60_000, r.Topics[:0]
}

// groupReport asks for the description that duolog's tools use.
func groupReport(name string) entry {
	return kafka(filtered, 0, func(_ *target, r *kmsg.OffsetFetchRequest) {
		r.Groups[0].Group, r.Groups[0].Topics = name, nil
		_ = extension.SetExtension(&r.UnknownTags, extension.LagQuery{Describe: true, Lag: true}) // always encodes
	}, 8)
}

// shareAcknowledge acquires a record in a new share session before each request.
func shareAcknowledge() entry {
	return entry{request: kmsg.ShareAcknowledge.Name(), hide: topic | group, build: func(t *target) call {
		open, r := t.shareRequests(1)
		return func(user string, node int, yield func(reply) bool) {
			t.kafkaConn(user, node).request(open)
			got, _ := t.kafkaConn(user, node).request(r)
			yield(got)
		}
	}}
}

// shareRequests returns a fetch that opens a share session, and the acknowledgement of offset 0 in it.
func (t *target) shareRequests(acknowledgeType int8) (*kmsg.ShareFetchRequest, *kmsg.ShareAcknowledgeRequest) {
	open := t.newKafka(kmsg.ShareFetch).(*kmsg.ShareFetchRequest)
	open.Version, open.MemberID, open.MaxRecords, open.BatchSize = 1, new(member), 1, 1
	r := t.newKafka(kmsg.ShareAcknowledge).(*kmsg.ShareAcknowledgeRequest)
	r.Version, r.MemberID, r.ShareSessionEpoch = 1, new(member), 1
	r.Topics[0].Partitions[0].AcknowledgementBatches =
		[]kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{acknowledgeType}}}
	return open, r
}

func (t *target) joinKafkaGroups() {
	in := *t
	in.group = classicGroup
	j := in.newKafka(kmsg.JoinGroup).(*kmsg.JoinGroupRequest)
	join(t, j)
	joined := t.requireKafka(j, 3).(*kmsg.JoinGroupResponse)
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: t.topic}}}
	t.requireKafka(&kmsg.SyncGroupRequest{
		Group: in.group, Generation: joined.Generation, MemberID: joined.MemberID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: joined.MemberID, MemberAssignment: assignment.AppendTo(nil)},
		},
	}, 2)

	in.group = consumerGroup
	beat := in.newKafka(kmsg.ConsumerGroupHeartbeat).(*kmsg.ConsumerGroupHeartbeatRequest)
	subscribe(t, beat)
	t.requireKafka(beat, 1)
	t.requireKafka(&kmsg.ShareGroupHeartbeatRequest{
		GroupID: shareGroup, MemberID: member, SubscribedTopicNames: []string{t.topic},
	}, 1)
}

func (t *target) initProducer() (id int64, epoch int16) {
	r := t.newKafka(kmsg.InitProducerID).(*kmsg.InitProducerIDRequest)
	r.TransactionTimeoutMillis = 900_000
	resp := t.requireKafka(r, 4).(*kmsg.InitProducerIDResponse)
	return resp.ProducerID, resp.ProducerEpoch
}

func (t *target) beginTransaction() (id int64, epoch int16) {
	r := t.newKafka(kmsg.AddPartitionsToTxn).(*kmsg.AddPartitionsToTxnRequest)
	r.ProducerID, r.ProducerEpoch = t.initProducer()
	t.requireKafka(r, 3)
	return r.ProducerID, r.ProducerEpoch
}

// requireKafka sends a request of the setup to the node that serves it, once its coordinator has loaded.
func (c *cluster) requireKafka(r kmsg.Request, version int16) (response kmsg.Response) {
	r.SetVersion(version)
	node := 0
	bubble.Eventually(c.t, func() bool {
		var got reply
		node++
		got, response = c.kafkaConn(owner, node%len(c.nodes)).request(r)
		if !got.ok &&
			!slices.ContainsFunc(errorCodes(reflect.ValueOf(response)), func(code int16) bool {
				return kerr.IsRetriable(kerr.ErrorForCode(code))
			}) {
			c.require(got)
		}
		return got.ok
	})
	return response
}

// kafkaCall sends a request in all versions that the node serves, newest first.
func (c *cluster) kafkaCall(r kmsg.Request, versions ...int16) call {
	return func(user string, node int, yield func(reply) bool) {
		apis := c.kafkaConn(user, node).apis
		api := apis[slices.IndexFunc(apis, func(a kmsg.ApiVersionsResponseApiKey) bool { return a.ApiKey == r.Key() })]
		bounds := []int16{api.MinVersion, min(api.MaxVersion, r.MaxVersion())}
		copy(bounds, versions)
		for v := bounds[1]; v >= bounds[0]; v-- {
			r.SetVersion(v)
			conn := c.kafkaConn(user, node)
			got, response := conn.request(r)
			if key := kmsg.Key(r.Key()); response == nil || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate {
				_ = conn.Close() // closed by the node, or in the middle of authentication
				delete(c.kafkaConns, session{user, node})
				yield(got)
				return
			}
			if !yield(got) {
				return
			}
		}
	}
}

type kafkaConn struct {
	net.Conn
	apis []kmsg.ApiVersionsResponseApiKey
}

func (c *cluster) kafkaConn(user string, node int) *kafkaConn {
	if conn := c.kafkaConns[session{user, node}]; conn != nil {
		return conn
	}
	socket, err := net.Dial("tcp", c.address(node, "SASL_PLAINTEXT"))
	must.OK(c.t, err)
	c.cleanup(func() { _ = socket.Close() })
	conn := &kafkaConn{Conn: socket}
	for _, r := range []kmsg.Request{
		&kmsg.ApiVersionsRequest{}, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + password)},
	} {
		got, response := conn.request(r)
		c.require(got)
		if versions, ok := response.(*kmsg.ApiVersionsResponse); ok {
			conn.apis = versions.ApiKeys
		}
	}
	c.kafkaConns[session{user, node}] = conn
	return conn
}

// request returns a nil response if the node closes the connection.
func (k *kafkaConn) request(r kmsg.Request) (reply, kmsg.Response) {
	sent := kmsg.NewRequestFormatter(kmsg.FormatterClientID("isolation")).AppendRequest(nil, r, 1)
	frame := make([]byte, 4)
	_, err := k.Write(sent)
	if err == nil {
		_, err = io.ReadFull(k, frame)
	}
	if err == nil {
		frame = make([]byte, binary.BigEndian.Uint32(frame))
		_, err = io.ReadFull(k, frame)
	}
	got, response := reply{sent: string(sent), received: string(frame)}, r.ResponseKind()
	if err == nil {
		header := 4
		if r.IsFlexible() && kmsg.Key(r.Key()) != kmsg.ApiVersions {
			header++
		}
		err = response.ReadFrom(frame[header:])
	}
	got.status = fmt.Sprint("v", r.GetVersion())
	if err != nil {
		got.status += " " + err.Error()
		return got, nil
	}
	codes := errorCodes(reflect.ValueOf(response))
	got.ok = len(codes) == 0
	for _, code := range codes {
		e := kerr.TypedErrorForCode(code)
		got.status += " " + e.Message
		got.redirected = got.redirected || e == kerr.NotCoordinator
		got.denied = got.denied || slices.Contains([]*kerr.Error{
			kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
			kerr.TransactionalIDAuthorizationFailed,
		}, e)
	}
	return got, response
}

// errorCodes returns the nonzero error codes anywhere in a response.
func errorCodes(v reflect.Value) (codes []int16) {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
			codes = append(codes, int16(code.Int()))
		}
		for i := range v.NumField() {
			codes = append(codes, errorCodes(v.Field(i))...)
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() == reflect.Struct; i++ {
			codes = append(codes, errorCodes(v.Index(i))...)
		}
	}
	return codes
}
