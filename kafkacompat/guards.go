package kafkacompat

import (
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// guards lists the authorization that each API requires. docs/security.md is derived from it.
var guards = map[kmsg.Key]guard{
	kmsg.ApiVersions:      nobody("none: sent before authentication"),
	kmsg.SASLHandshake:    nobody("none: starts authentication"),
	kmsg.SASLAuthenticate: nobody("none: performs authentication"),

	kmsg.Produce:                 {"Write on the topics; Write on the transactional id", guardProduce},
	kmsg.Fetch:                   nobody("Read on the topics"), // checked in fetch.go: the session's partitions are not in the request
	kmsg.ListOffsets:             onEach("Describe on the topics", "Topics", topicRefused, onTopic(image.DescribeOp)),
	kmsg.Metadata:                {"Describe on the topics; to auto-create topics, Create on the cluster or on those topics", guardMetadata},
	kmsg.CreateTopics:            {"Create on the cluster or on the topics; DescribeConfigs on the topics to see their configs", guardCreateTopics},
	kmsg.DeleteTopics:            {"Delete on the cluster or on the topics", guardDeleteTopics},
	kmsg.DeleteRecords:           onEach("Delete on the topics", "Topics", topicRefused, onTopic(image.Delete)),
	kmsg.CreatePartitions:        onEach("Alter on the topics", "Topics", topicRefused, onTopic(image.Alter)),
	kmsg.DescribeProducers:       onEach("Read on the topics", "Topics", topicRefused, onTopic(image.Read)),
	kmsg.OffsetForLeaderEpoch:    {"ClusterAction on the cluster, or Describe on the topics", guardLeaderEpochs},
	kmsg.DescribeTopicPartitions: {"Describe on the topics", guardTopicPartitions},

	kmsg.FindCoordinator:        {"Describe on the groups or transactional ids", guardFindCoordinator},
	kmsg.JoinGroup:              {"Read on the group", guardJoinGroup},
	kmsg.Heartbeat:              all("Read on the group", onGroup(image.Read, true)),
	kmsg.LeaveGroup:             all("Read on the group", onGroup(image.Read, true)),
	kmsg.SyncGroup:              all("Read on the group", onGroup(image.Read, true)),
	kmsg.OffsetCommit:           all("Read on the group and on the topics", onGroup(image.Read, false), inTopics(image.Read)),
	kmsg.OffsetFetch:            {"Describe on the groups and on the topics", guardOffsetFetch},
	kmsg.OffsetDelete:           all("Delete on the group, Read on the topics", onGroup(image.Delete, true), inTopics(image.Read)),
	kmsg.ListGroups:             {"Describe on the cluster, or on each listed group", guardListGroups},
	kmsg.DescribeGroups:         {"Describe on the groups", guardDescribeGroups},
	kmsg.DeleteGroups:           onEach("Delete on the groups", "Groups", groupRefused, named(image.Delete, image.GroupResource)),
	kmsg.ConsumerGroupHeartbeat: {"Read on the group, Describe on the topics subscribed to by name", guardConsumerHeartbeat},
	kmsg.ConsumerGroupDescribe:  {"Describe on the groups and on their topics", guardConsumerGroupDescribe},

	kmsg.ShareGroupHeartbeat:       {"Read on the group, Describe on the topics subscribed to by name", guardShareHeartbeat},
	kmsg.ShareGroupDescribe:        {"Describe on the groups and on their topics", guardShareGroupDescribe},
	kmsg.ShareFetch:                nobody("Read on the group and on the topics"), // checked in share_fetch.go: the session's partitions are not in the request
	kmsg.ShareAcknowledge:          nobody("Read on the group and on the topics"), // checked in share_acknowledge.go, which ShareFetch also uses
	kmsg.DescribeShareGroupOffsets: {"Describe on the groups and on the topics", guardShareOffsets},
	kmsg.AlterShareGroupOffsets:    all("Read on the group and on the topics", onGroup(image.Read, true), inTopics(image.Read)),
	kmsg.DeleteShareGroupOffsets:   all("Delete on the group, Read on the topics", onGroup(image.Delete, true), inTopics(image.Read)),

	kmsg.InitProducerID:     {"Write on the transactional id; without one IdempotentWrite on the cluster, or Write on any topic", guardInitProducerID},
	kmsg.AddPartitionsToTxn: {"Write on the transactional id and on the topics; since version 4, ClusterAction on the cluster", guardAddPartitions},
	kmsg.AddOffsetsToTxn:    all("Write on the transactional id, Read on the group", onTransactionalID(true), onGroup(image.Read, true)),
	kmsg.EndTxn:             all("Write on the transactional id", onTransactionalID(true)),
	kmsg.TxnOffsetCommit: all("Write on the transactional id, Read on the group and on the topics", onTransactionalID(false), onGroup(image.Read, false),
		inTopics(image.Read)),
	kmsg.WriteTxnMarkers:      onCluster(false, image.Alter, image.ClusterAction),
	kmsg.DescribeTransactions: {"Describe on the transactional ids and on each listed topic", guardDescribeTransactions},
	kmsg.ListTransactions:     {"Describe on each listed transactional id", guardListTransactions},

	kmsg.DescribeConfigs:         onResources("DescribeConfigs", image.DescribeConfigs),
	kmsg.AlterConfigs:            onResources("AlterConfigs", image.AlterConfigs),
	kmsg.IncrementalAlterConfigs: onResources("AlterConfigs", image.AlterConfigs),
	kmsg.ListConfigResources:     onCluster(true, image.DescribeConfigs),
	kmsg.DescribeClientQuotas:    onCluster(true, image.DescribeConfigs),
	kmsg.AlterClientQuotas:       onCluster(false, image.AlterConfigs),

	kmsg.DescribeACLs:                 onCluster(true, image.DescribeOp),
	kmsg.CreateACLs:                   onCluster(false, image.Alter),
	kmsg.DeleteACLs:                   onCluster(false, image.Alter),
	kmsg.DescribeUserSCRAMCredentials: onCluster(true, image.DescribeOp),
	kmsg.AlterUserSCRAMCredentials:    {"Alter on the cluster", guardAlterUsers},
	kmsg.CreateDelegationToken:        nobody("none: always rejected"),
	kmsg.RenewDelegationToken:         nobody("none: always rejected"),
	kmsg.ExpireDelegationToken:        nobody("none: always rejected"),
	kmsg.DescribeDelegationToken:      nobody("none: always rejected"),

	kmsg.DescribeCluster:            {"none; Describe on the cluster to see the authorized operations", guardDescribeCluster},
	kmsg.DescribeQuorum:             onCluster(true, image.DescribeOp),
	kmsg.DescribeLogDirs:            onCluster(true, image.DescribeOp),
	kmsg.AlterReplicaLogDirs:        {"Alter on the cluster", guardAlterLogDirs},
	kmsg.ElectLeaders:               onCluster(false, image.Alter),
	kmsg.AlterPartitionAssignments:  onCluster(false, image.Alter),
	kmsg.ListPartitionReassignments: onCluster(false, image.DescribeOp),
	kmsg.UpdateFeatures:             onCluster(true, image.Alter),
	kmsg.UnregisterBroker:           onCluster(true, image.Alter),
	kmsg.AddRaftVoter:               onCluster(true, image.Alter),
	kmsg.RemoveRaftVoter:            onCluster(true, image.Alter),
}

// guardStep is one authorization check of a guard.
type asker func(a *rights, r *kafka.Request) ruling

// all runs the steps in order, until one denies the whole request.
func all(needs string, asks ...asker) guard {
	return guard{needs, func(a *rights, r *kafka.Request) ruling {
		var amends []func(kafka.Response)
		for _, ask := range asks {
			next := ask(a, r)
			if next.closes != nil {
				return next
			}
			if next.answer != nil {
				for _, amend := range amends {
					amend(next.answer)
				}
				return next
			}
			if next.amends != nil {
				amends = append(amends, next.amends)
			}
		}
		if len(amends) == 0 {
			return ruling{}
		}
		return ruling{amends: func(answer kafka.Response) {
			for _, amend := range amends {
				amend(answer)
			}
		}}
	}}
}

// onCluster requires any one of the operations on the cluster. With top set, a denial has only a top-level error.
func onCluster(top bool, operations ...image.Operation) guard {
	var names []string
	for _, o := range operations {
		names = append(names, o.String())
	}
	return guard{strings.Join(names, " or ") + " on the cluster", func(a *rights, r *kafka.Request) ruling {
		last := len(operations) - 1
		for _, o := range operations[:last] {
			if a.seesCluster(o) {
				return ruling{}
			}
		}
		if a.cluster(operations[last]) {
			return ruling{}
		}
		return ruling{answer: refusal{code: clusterRefused, top: top}.answer(r.Body)}
	}}
}

// onGroup authorizes the single group of a request.
func onGroup(o image.Operation, top bool) asker {
	return func(a *rights, r *kafka.Request) ruling {
		name := reflect.ValueOf(r.Body).Elem().FieldByName("Group")
		if !name.IsValid() {
			name = reflect.ValueOf(r.Body).Elem().FieldByName("GroupID")
		}
		if a.may(o, image.GroupResource, name.String()) {
			return ruling{}
		}
		return ruling{answer: refusal{code: groupRefused, top: top}.answer(r.Body)}
	}
}

// onTransactionalID authorizes the single transactional id of a request.
func onTransactionalID(top bool) asker {
	return func(a *rights, r *kafka.Request) ruling {
		if a.may(image.Write, image.TransactionalIDResource, reflect.ValueOf(r.Body).Elem().FieldByName("TransactionalID").String()) {
			return ruling{}
		}
		return ruling{answer: refusal{code: transactionalIDRefused, top: top}.answer(r.Body)}
	}
}

// inTopics removes unauthorized topics from a request and adds their errors to the response.
func inTopics(o image.Operation) asker { return onEach("", "Topics", topicRefused, onTopic(o)).ask }

// onResources guards config requests. Topic and group configs are authorized on that resource, all others on the
// cluster.
func onResources(operation string, o image.Operation) guard {
	of := func(code Code, t image.ResourceType, kinds ...kmsg.ConfigResourceType) asker {
		return onEach("", "Resources", code, func(a *rights, e reflect.Value) bool {
			kind, name := e.FieldByName("ResourceType").Int(), e.FieldByName("ResourceName").String()
			for _, k := range kinds {
				if int64(k) != kind {
					continue
				}
				switch t {
				case image.TopicResource:
					return a.may(o, t, a.topic(name))
				case image.ClusterResource:
					return a.cluster(o)
				}
				return a.may(o, t, name)
			}
			return true // the handler rejects unknown types
		}).ask
	}
	return all(operation+" on the topics or groups, or on the cluster for broker configs",
		of(topicRefused, image.TopicResource, kmsg.ConfigResourceTypeTopic),
		of(groupRefused, image.GroupResource, kmsg.ConfigResourceTypeGroupConfig),
		of(clusterRefused, image.ClusterResource, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics))
}
