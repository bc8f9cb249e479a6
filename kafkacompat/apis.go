package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// apis returns the API table: the supported requests, their versions and their handlers. ApiVersions responses,
// dispatch and docs/compatibility.md are derived from it; an API that is not listed is neither served nor advertised.
//
// The minimum versions are those that old clients test for exactly: librdkafka up to 2.11 and kafka-python 2.0 disable
// features when one particular version is outside the range.
func (f *Front) apis() []kafka.API {
	return append(f.optionalAPIs(), []kafka.API{
		{Key: kmsg.Produce, Min: 0, Max: 13, Handle: f.produce, ReuseRequest: true,
			Note: "record batches v2 in all five codecs; message sets of format 0 and 1 (before version 3) are " +
				"converted to batches; idempotent and transactional producers"},
		{Key: kmsg.Fetch, Min: 0, Max: 18, Handle: f.fetch,
			Note: "fetch sessions. Before version 4, batches are down-converted to message sets without headers; " +
				"zstd batches cannot be converted"},
		{Key: kmsg.ListOffsets, Min: 0, Max: 11, Handle: deferred(f.listOffsets),
			Note: "by timestamp, exact to the record; latest, earliest, max timestamp, and the offsets of tiers"},
		{Key: kmsg.Metadata, Min: 0, Max: 13, Handle: deferred(f.metadata),
			Note: "auto-creates topics if both the broker and the request allow it, and responds when they are ready"},
		{Key: kmsg.OffsetCommit, Min: 0, Max: 10, Handle: f.offsetCommit,
			Note: "responds after the offset is stored; RocketMQ consumers of the same group share it. Version 0 " +
				"uses the same store as later versions"},
		{Key: kmsg.OffsetFetch, Min: 0, Max: 10, Handle: f.offsetFetch,
			Note: "includes offsets committed by RocketMQ consumers of the same group; always returns stable offsets"},
		{Key: kmsg.FindCoordinator, Min: 0, Max: 6, Handle: deferred(f.findCoordinator),
			Note: "groups, transactional ids and share partitions"},
		{Key: kmsg.JoinGroup, Min: 0, Max: 9, Handle: f.joinGroup,
			Note: "classic protocol with any protocol type; static members. Group metadata is limited to 8 MiB"},
		{Key: kmsg.Heartbeat, Min: 0, Max: 4, Handle: f.heartbeat},
		{Key: kmsg.LeaveGroup, Min: 0, Max: 5, Handle: f.leaveGroup},
		{Key: kmsg.SyncGroup, Min: 0, Max: 5, Handle: f.syncGroup},
		{Key: kmsg.DescribeGroups, Min: 0, Max: 6, Handle: f.describeGroups,
			Note: "includes RocketMQ consumers as members, without metadata and assignment"},
		{Key: kmsg.ListGroups, Min: 0, Max: 5, Handle: f.listGroups,
			Note: "includes RocketMQ groups that have committed offsets or members, with type classic"},
		{Key: kmsg.ConsumerGroupHeartbeat, Min: 0, Max: 1, Handle: f.consumerGroupHeartbeat,
			Note: "consumer protocol (KIP-848): uniform and range assignors, regular expressions, static members; " +
				"classic members may join the same group"},
		{Key: kmsg.ConsumerGroupDescribe, Min: 0, Max: 1, Handle: f.consumerGroupDescribe,
			Note: "includes RocketMQ consumers as members, without partitions"},
		{Key: kmsg.ShareGroupHeartbeat, Min: 1, Max: 1, Handle: f.shareGroupHeartbeat,
			Note: "share groups (KIP-932). An empty group can become a share group and keeps its offsets"},
		{Key: kmsg.ShareGroupDescribe, Min: 1, Max: 1, Handle: f.shareGroupDescribe,
			Note: "includes RocketMQ consumers as members, without partitions"},
		{Key: kmsg.ShareFetch, Min: 1, Max: 2, Handle: f.shareFetch,
			Note: "MinBytes above 1 counts as 1"},
		{Key: kmsg.ShareAcknowledge, Min: 1, Max: 2, Handle: f.shareAcknowledge,
			Note: "a late acknowledgement is accepted unless another consumer has acquired the record"},
		{Key: kmsg.DescribeShareGroupOffsets, Min: 0, Max: 1, Handle: deferred(f.describeShareGroupOffsets)},
		{Key: kmsg.AlterShareGroupOffsets, Min: 0, Max: 0, Handle: deferred(f.alterShareGroupOffsets)},
		{Key: kmsg.DeleteShareGroupOffsets, Min: 0, Max: 0, Handle: deferred(f.deleteShareGroupOffsets)},
		{Key: kmsg.ApiVersions, Min: 0, Max: 5, Handle: f.apiVersions,
			Note: "finalized features: metadata.version 7 (3.3-IV3), transaction.version 2, group.version 1, " +
				"share.version 1"},
		{Key: kmsg.CreateTopics, Min: 2, Max: 7, Handle: deferred(f.createTopics),
			Note: "a manual assignment is accepted if a shard has exactly those replicas"},
		{Key: kmsg.DeleteTopics, Min: 1, Max: 6, Handle: f.deleteTopics,
			Note: "by name and by id"},
		{Key: kmsg.DeleteRecords, Min: 0, Max: 2, Handle: deferred(f.deleteRecords)},
		{Key: kmsg.DescribeConfigs, Min: 0, Max: 4, Handle: f.describeConfigs,
			Note: "topics, groups and the receiving node, each config with its default; broker loggers and client " +
				"metrics are rejected"},
		{Key: kmsg.AlterConfigs, Min: 0, Max: 2, Handle: f.alterConfigs,
			Note: "topics, groups and dynamic broker configs"},
		{Key: kmsg.DescribeLogDirs, Min: 0, Max: 5, Handle: f.describeLogDirs,
			Note: "a partition's size is the size of its retained records in the shard's log"},
		{Key: kmsg.CreatePartitions, Min: 0, Max: 3, Handle: f.createPartitions,
			Note: "a manual assignment is accepted if a shard has exactly those replicas"},
		{Key: kmsg.IncrementalAlterConfigs, Min: 0, Max: 1, Handle: f.incrementalAlterConfigs,
			Note: "topics, groups and dynamic broker configs"},
		{Key: kmsg.DescribeCluster, Min: 0, Max: 2, Handle: deferred(f.describeCluster),
			Note: "every node accepts admin requests, so the receiving node is reported as the controller"},
		{Key: kmsg.ElectLeaders, Min: 0, Max: 2, Handle: deferred(f.electLeaders),
			Note: "shards elect their leaders automatically, so an election is never needed"},
		{Key: kmsg.AlterPartitionAssignments, Min: 0, Max: 1, Handle: deferred(f.alterPartitionReassignments),
			Note: "a partition moves to a shard with the requested replicas, which is created if necessary"},
		{Key: kmsg.ListPartitionReassignments, Min: 0, Max: 0, Handle: deferred(f.listPartitionReassignments),
			Note: "a reassignment is listed until the partition has left its old replicas"},
		{Key: kmsg.DescribeQuorum, Min: 0, Max: 2, Handle: deferred(f.describeQuorum)},
		{Key: kmsg.AddRaftVoter, Min: 0, Max: 1, Handle: deferred(f.addRaftVoter),
			Note: "for quorum observers; responds before the node has caught up"},
		{Key: kmsg.RemoveRaftVoter, Min: 0, Max: 0, Handle: deferred(f.removeRaftVoter),
			Note: "the node becomes an observer"},
		{Key: kmsg.UnregisterBroker, Min: 0, Max: 0, Handle: deferred(f.unregisterBroker),
			Note: "for stopped nodes; their replicas move to other nodes"},
		{Key: kmsg.UpdateFeatures, Min: 0, Max: 2, Handle: deferred(f.updateFeatures),
			Note: "raising duolog.version finalizes an upgrade; each of Kafka's features supports one level"},
		{Key: kmsg.WriteTxnMarkers, Min: 1, Max: 2, Handle: deferred(f.writeTxnMarkers),
			Note: "for tools that abort hanging transactions"},
		{Key: kmsg.DescribeProducers, Min: 0, Max: 0, Handle: deferred(f.describeProducers)},
		{Key: kmsg.ListConfigResources, Min: 0, Max: 1, Handle: deferred(f.listConfigResources)},
		{Key: kmsg.DescribeTopicPartitions, Min: 0, Max: 0, Handle: deferred(f.describeTopicPartitions),
			Note: "in pages of at most 2000 partitions"},
		{Key: kmsg.InitProducerID, Min: 0, Max: 5, Handle: deferred(f.initProducerID),
			Note: "idempotent and transactional producers; two-phase commit (KIP-939) is not supported"},
		{Key: kmsg.AddPartitionsToTxn, Min: 0, Max: 5, Handle: deferred(f.addPartitionsToTxn)},
		{Key: kmsg.AddOffsetsToTxn, Min: 0, Max: 4, Handle: deferred(f.addOffsetsToTxn)},
		{Key: kmsg.EndTxn, Min: 0, Max: 5, Handle: deferred(f.endTxn),
			Note: "responds after the decision is stored; markers are then written to partitions and groups"},
		{Key: kmsg.TxnOffsetCommit, Min: 0, Max: 6, Handle: f.txnOffsetCommit},
		{Key: kmsg.DescribeTransactions, Min: 0, Max: 0, Handle: f.describeTransactions,
			Note: "groups are shown as their partitions of __consumer_offsets"},
		{Key: kmsg.ListTransactions, Min: 0, Max: 2, Handle: f.listTransactions},
		{Key: kmsg.DeleteGroups, Min: 0, Max: 3, Handle: f.deleteGroups,
			Note: "active RocketMQ consumers also prevent deletion"},
		{Key: kmsg.OffsetDelete, Min: 0, Max: 0, Handle: f.offsetDelete},
		{Key: kmsg.DescribeUserSCRAMCredentials, Min: 0, Max: 0, Handle: f.describeUserSCRAMCredentials},
		{Key: kmsg.AlterUserSCRAMCredentials, Min: 0, Max: 0, Handle: deferred(f.alterUserSCRAMCredentials),
			Note: "one change per user per request, as in Apache Kafka"},
		{Key: kmsg.OffsetForLeaderEpoch, Min: 0, Max: 4, Handle: deferred(f.offsetForLeaderEpoch),
			Note: "a partition's leader epoch is its shard's term plus a base; it never decreases for a topic name"},
	}...)
}

// optionalAPIs returns the APIs of features that may be disabled or are unsupported. They respond as Apache Kafka does
// with the feature disabled, because clients and tools understand those responses, whereas a closed connection looks
// like a network failure.
func (f *Front) optionalAPIs() []kafka.API {
	const (
		noACLs   = "with authorization disabled: SECURITY_DISABLED"
		noTokens = "delegation tokens are not supported: DELEGATION_TOKEN_AUTH_DISABLED, or " +
			"DELEGATION_TOKEN_REQUEST_NOT_ALLOWED for anonymous clients"
	)
	return []kafka.API{
		{
			Key: kmsg.SASLHandshake, Min: 0, Max: 1, Handle: f.saslHandshake,
			Note: "on listeners without SASL: ILLEGAL_SASL_STATE",
		},
		{
			Key: kmsg.SASLAuthenticate, Min: 0, Max: 2, Handle: f.saslAuthenticate,
			Note: "on listeners without SASL: ILLEGAL_SASL_STATE",
		},
		{Key: kmsg.DescribeACLs, Min: 0, Max: 3, Handle: f.describeACLs, Note: noACLs},
		{Key: kmsg.CreateACLs, Min: 0, Max: 3, Handle: deferred(f.createACLs), Note: noACLs},
		{Key: kmsg.DeleteACLs, Min: 0, Max: 3, Handle: deferred(f.deleteACLs), Note: noACLs},
		{
			Key: kmsg.AlterReplicaLogDirs, Min: 0, Max: 2, Handle: f.alterReplicaLogDirs,
			Note: "a partition stays in its shard's directory; another is POLICY_VIOLATION",
		},
		{Key: kmsg.CreateDelegationToken, Min: 0, Max: 3, Handle: f.createDelegationToken, Note: noTokens},
		{Key: kmsg.RenewDelegationToken, Min: 0, Max: 2, Handle: f.renewDelegationToken, Note: noTokens},
		{Key: kmsg.ExpireDelegationToken, Min: 0, Max: 2, Handle: f.expireDelegationToken, Note: noTokens},
		{Key: kmsg.DescribeDelegationToken, Min: 0, Max: 3, Handle: f.describeDelegationToken, Note: noTokens},
		{Key: kmsg.DescribeClientQuotas, Min: 0, Max: 1, Handle: f.describeClientQuotas, Note: ""},
		{
			Key: kmsg.AlterClientQuotas, Min: 0, Max: 1, Handle: deferred(f.alterClientQuotas),
			Note: "each node enforces quotas independently",
		},
	}
}

// deferred returns a handler that does all its work in phase two, where it may block; see kafka.Deferred.
func deferred(handle func(context.Context, *kafka.Request) (kafka.Response, error)) kafka.Handler {
	return func(r *kafka.Request) kafka.Reply {
		return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) { return handle(ctx, r) })
	}
}
