package kafkacompat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// apis is the table: what a Kafka client can ask here, in which versions, and who answers. ApiVersions answers, the
// dispatch and docs/compatibility.md follow from it; nothing is served or advertised that does not stand here.
//
// The minimums are those that old clients look for by exact number: librdkafka up to 2.11 and kafka-python 2.0 switch
// features off when one particular version lies outside of the range.
func (f *Front) apis() []kafka.API {
	return append(f.apisWithoutFeature(), []kafka.API{
		{Key: kmsg.Produce, Min: 0, Max: 13, Handle: f.produce, ReuseRequest: true,
			Note: "record batches v2 in all five codecs; message sets of format 0 and 1 (before version 3) become such " +
				"batches; idempotent, and of transactions"},
		{Key: kmsg.Fetch, Min: 0, Max: 18, Handle: f.fetch,
			Note: "fetch sessions. Before version 4 batches become message sets, without headers; what is compressed in zstd can't"},
		{Key: kmsg.ListOffsets, Min: 0, Max: 11, Handle: f.listOffsets,
			Note: "by time, to the record; latest, earliest, max timestamp; nothing is tiered"},
		{Key: kmsg.Metadata, Min: 0, Max: 13, Handle: f.metadata,
			Note: "creates topics where both the broker and the request allow it, and answers when they are ready"},
		{Key: kmsg.OffsetCommit, Min: 0, Max: 10, Handle: f.offsetCommit,
			Note: "answered when it is stored; RocketMQ's consumers of the same group see it. Version 0 goes where the others go"},
		{Key: kmsg.OffsetFetch, Min: 0, Max: 10, Handle: f.offsetFetch,
			Note: "also what RocketMQ's consumers of the same group have committed; always what is stable"},
		{Key: kmsg.FindCoordinator, Min: 0, Max: 6, Handle: f.findCoordinator,
			Note: "groups and transactional ids"},
		{Key: kmsg.JoinGroup, Min: 0, Max: 9, Handle: f.joinGroup,
			Note: "the classic protocol, of any protocol type; static members. A group's metadata may take 8 MiB"},
		{Key: kmsg.Heartbeat, Min: 0, Max: 4, Handle: f.heartbeat},
		{Key: kmsg.LeaveGroup, Min: 0, Max: 5, Handle: f.leaveGroup},
		{Key: kmsg.SyncGroup, Min: 0, Max: 5, Handle: f.syncGroup},
		{Key: kmsg.DescribeGroups, Min: 0, Max: 6, Handle: f.describeGroups,
			Note: "RocketMQ's consumers are members too, without metadata and assignment"},
		{Key: kmsg.ListGroups, Min: 0, Max: 5, Handle: f.listGroups,
			Note: "RocketMQ's groups too, once they have committed offsets or have members; these are of type classic"},
		{Key: kmsg.ConsumerGroupHeartbeat, Min: 0, Max: 1, Handle: f.consumerGroupHeartbeat,
			Note: "the consumer protocol (KIP-848): assignors uniform and range, regular expressions, static members; members of the classic protocol may be " +
				"in the same group"},
		{Key: kmsg.ConsumerGroupDescribe, Min: 0, Max: 1, Handle: f.consumerGroupDescribe,
			Note: "RocketMQ's consumers are members too, without partitions"},
		{Key: kmsg.ShareGroupHeartbeat, Min: 1, Max: 1, Handle: f.shareGroupHeartbeat,
			Note: "share groups (KIP-932). A group without members may become one, and goes on where it was"},
		{Key: kmsg.ShareGroupDescribe, Min: 1, Max: 1, Handle: f.shareGroupDescribe,
			Note: "RocketMQ's consumers are members too, without partitions"},
		{Key: kmsg.ShareFetch, Min: 1, Max: 2, Handle: f.shareFetch,
			Note: "MinBytes above 1 counts as 1"},
		{Key: kmsg.ShareAcknowledge, Min: 1, Max: 2, Handle: f.shareAcknowledge,
			Note: "a late acknowledgement counts as long as nobody else has got the record"},
		{Key: kmsg.DescribeShareGroupOffsets, Min: 0, Max: 1, Handle: f.describeShareGroupOffsets},
		{Key: kmsg.AlterShareGroupOffsets, Min: 0, Max: 0, Handle: f.alterShareGroupOffsets},
		{Key: kmsg.DeleteShareGroupOffsets, Min: 0, Max: 0, Handle: f.deleteShareGroupOffsets},
		{Key: kmsg.ApiVersions, Min: 0, Max: 5, Handle: f.apiVersions,
			Note: "metadata.version is finalized at 7 (3.3-IV3), transaction.version at 2, group.version at 1, share.version at 1, no other feature is"},
		{Key: kmsg.CreateTopics, Min: 2, Max: 7, Handle: f.createTopics,
			Note: "partitions may be assigned by hand where a shard has just those replicas"},
		{Key: kmsg.DeleteTopics, Min: 1, Max: 6, Handle: f.deleteTopics,
			Note: "by name and by id"},
		{Key: kmsg.DeleteRecords, Min: 0, Max: 2, Handle: f.deleteRecords},
		{Key: kmsg.DescribeConfigs, Min: 0, Max: 4, Handle: f.describeConfigs,
			Note: "topics, groups and the node that is asked, each config with its default; broker loggers and client metrics " +
				"are refused"},
		{Key: kmsg.AlterConfigs, Min: 0, Max: 2, Handle: f.alterConfigs,
			Note: "topics, groups, and the settings of nodes that act at once"},
		{Key: kmsg.DescribeLogDirs, Min: 0, Max: 5, Handle: f.describeLogDirs,
			Note: "one directory; a partition's size is what its kept records take in its shard's log"},
		{Key: kmsg.CreatePartitions, Min: 0, Max: 3, Handle: f.createPartitions,
			Note: "partitions may be assigned by hand where a shard has just those replicas"},
		{Key: kmsg.IncrementalAlterConfigs, Min: 0, Max: 1, Handle: f.incrementalAlterConfigs,
			Note: "topics, groups, and the settings of nodes that act at once"},
		{Key: kmsg.DescribeCluster, Min: 0, Max: 2, Handle: f.describeCluster,
			Note: "every node takes admin requests, so the controller is the node that is asked"},
		{Key: kmsg.ElectLeaders, Min: 0, Max: 2, Handle: f.electLeaders,
			Note: "a shard's replicas elect by themselves and at once, so none is ever needed"},
		{Key: kmsg.AlterPartitionAssignments, Min: 0, Max: 1, Handle: f.alterPartitionReassignments,
			Note: "a partition has the replicas of its shard, and all partitions of a shard move together"},
		{Key: kmsg.ListPartitionReassignments, Min: 0, Max: 0, Handle: f.listPartitionReassignments,
			Note: "until the shard does without its old replicas"},
		{Key: kmsg.DescribeQuorum, Min: 0, Max: 2, Handle: f.describeQuorum},
		{Key: kmsg.AddRaftVoter, Min: 0, Max: 1, Handle: f.addRaftVoter,
			Note: "of nodes that follow the quorum; answered before they have caught up"},
		{Key: kmsg.RemoveRaftVoter, Min: 0, Max: 0, Handle: f.removeRaftVoter,
			Note: "the node follows from then on"},
		{Key: kmsg.UnregisterBroker, Min: 0, Max: 0, Handle: f.unregisterBroker,
			Note: "of nodes that have stopped; their replicas go to others"},
		{Key: kmsg.UpdateFeatures, Min: 0, Max: 2, Handle: f.updateFeatures,
			Note: "each feature has one level that is served; to ask for another is refused"},
		{Key: kmsg.WriteTxnMarkers, Min: 1, Max: 2, Handle: f.writeTxnMarkers,
			Note: "for tools that end transactions which hang"},
		{Key: kmsg.DescribeProducers, Min: 0, Max: 0, Handle: f.describeProducers},
		{Key: kmsg.ListConfigResources, Min: 0, Max: 1, Handle: f.listConfigResources},
		{Key: kmsg.DescribeTopicPartitions, Min: 0, Max: 0, Handle: f.describeTopicPartitions,
			Note: "in pages of at most 2000 partitions"},
		{Key: kmsg.InitProducerID, Min: 0, Max: 5, Handle: f.initProducerID,
			Note: "idempotent and transactional producers; two-phase commit (KIP-939) is not served"},
		{Key: kmsg.AddPartitionsToTxn, Min: 0, Max: 5, Handle: f.addPartitionsToTxn},
		{Key: kmsg.AddOffsetsToTxn, Min: 0, Max: 4, Handle: f.addOffsetsToTxn},
		{Key: kmsg.EndTxn, Min: 0, Max: 5, Handle: f.endTxn,
			Note: "answered when the decision is stored; partitions and groups hear of it then"},
		{Key: kmsg.TxnOffsetCommit, Min: 0, Max: 6, Handle: f.txnOffsetCommit},
		{Key: kmsg.DescribeTransactions, Min: 0, Max: 0, Handle: f.describeTransactions,
			Note: "groups are shown as their partitions of __consumer_offsets"},
		{Key: kmsg.ListTransactions, Min: 0, Max: 2, Handle: f.listTransactions},
		{Key: kmsg.DeleteGroups, Min: 0, Max: 3, Handle: f.deleteGroups,
			Note: "RocketMQ's consumers keep a group from being deleted, too"},
		{Key: kmsg.OffsetDelete, Min: 0, Max: 0, Handle: f.offsetDelete},
		{Key: kmsg.DescribeUserSCRAMCredentials, Min: 0, Max: 0, Handle: f.describeUserSCRAMCredentials},
		{Key: kmsg.AlterUserSCRAMCredentials, Min: 0, Max: 0, Handle: f.alterUserSCRAMCredentials,
			Note: "one change for each user in a request, as with Apache Kafka"},
		{Key: kmsg.OffsetForLeaderEpoch, Min: 0, Max: 4, Handle: f.offsetForLeaderEpoch,
			Note: "a partition's leader epoch is its shard's term plus a base; it never falls for a topic's name"},
	}...)
}

// apisWithoutFeature are requests about what is not there. They are answered as Apache Kafka does where the feature is not set up, because
// clients and tools know those answers, while a closed connection looks to them like a broken network.
func (f *Front) apisWithoutFeature() []kafka.API {
	const (
		noACLs   = "where permissions are off: SECURITY_DISABLED"
		noTokens = "there are no delegation tokens: DELEGATION_TOKEN_AUTH_DISABLED, and DELEGATION_TOKEN_REQUEST_NOT_ALLOWED for anonymous clients"
	)
	return []kafka.API{
		{Key: kmsg.SASLHandshake, Min: 0, Max: 1, Handle: f.saslHandshake, Note: "at listeners without SASL: ILLEGAL_SASL_STATE"},
		{Key: kmsg.SASLAuthenticate, Min: 0, Max: 2, Handle: f.saslAuthenticate, Note: "at listeners without SASL: ILLEGAL_SASL_STATE"},
		{Key: kmsg.DescribeACLs, Min: 0, Max: 3, Handle: f.describeACLs, Note: noACLs},
		{Key: kmsg.CreateACLs, Min: 0, Max: 3, Handle: f.createACLs, Note: noACLs},
		{Key: kmsg.DeleteACLs, Min: 0, Max: 3, Handle: f.deleteACLs, Note: noACLs},
		{Key: kmsg.AlterReplicaLogDirs, Min: 0, Max: 2, Handle: f.alterReplicaLogDirs, Note: "a node has one directory, and finds no other"},
		{Key: kmsg.CreateDelegationToken, Min: 0, Max: 3, Handle: f.createDelegationToken, Note: noTokens},
		{Key: kmsg.RenewDelegationToken, Min: 0, Max: 2, Handle: f.renewDelegationToken, Note: noTokens},
		{Key: kmsg.ExpireDelegationToken, Min: 0, Max: 2, Handle: f.expireDelegationToken, Note: noTokens},
		{Key: kmsg.DescribeDelegationToken, Min: 0, Max: 3, Handle: f.describeDelegationToken, Note: noTokens},
		{Key: kmsg.DescribeClientQuotas, Min: 0, Max: 1, Handle: f.describeClientQuotas, Note: ""},
		{Key: kmsg.AlterClientQuotas, Min: 0, Max: 1, Handle: f.alterClientQuotas, Note: "each node counts for itself"},
	}
}
