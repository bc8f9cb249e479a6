package rocketcompat

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

const (
	listsConfigs = "lists only the topics and groups on which the user has DescribeConfigs"
	denyApplies  = "deny rules on the affected topic or group apply"
)

// permissions lists the authorization requirements of every supported code.
var permissions = map[remoting.RequestCode]permission{
	remoting.SendMessage:        sendPermission("topic"),
	remoting.SendMessageV2:      sendPermission("b"),
	remoting.SendBatchMessage:   sendPermission("b"),
	remoting.SendReplyMessage:   onTopic(image.Write, "topic"),
	remoting.SendReplyMessageV2: onTopic(image.Write, "b"),
	remoting.RecallMessage:      onTopic(image.Write, "topic"),
	remoting.EndTransaction:     unrestricted("Write on the message's topic"), // checked by the service

	remoting.PullMessage:                pullPermission,
	remoting.LitePullMessage:            pullPermission,
	remoting.PopMessage:                 onGroup(image.Read, "consumerGroup").and(onTopic(image.Read, "topic")),
	remoting.AckMessage:                 ackPermission,
	remoting.BatchAckMessage:            {"Read on the group and on the topics", batchAckRequirements},
	remoting.ChangeMessageInvisibleTime: ackPermission,
	remoting.Notification:               onGroup(image.Read, "consumerGroup").and(onTopic(image.Read, "topic")),
	remoting.PollingInfo: onGroup(image.DescribeOp, "consumerGroup").
		and(onTopic(image.DescribeOp, "topic")),
	remoting.QueryAssignment:          {"Read on the group and on the topics", assignmentRequirements},
	remoting.GetAllMessageRequestMode: onCluster(image.DescribeOp).filtered(),
	remoting.ListLeases:               onCluster(image.DescribeOp).filtered(),

	remoting.ConsumerSendMessageBack: {"Read on the group and on the message's topic", onGroup(image.Read, "group").
		requirements}, // SendBack checks the topic
	remoting.HeartBeat:         {"Read on the groups of consumers and on their topics", heartbeatRequirements},
	remoting.UnregisterClient:  onGroup(image.Read, "consumerGroup").ifNamed(),
	remoting.CheckClientConfig: unrestricted("nothing: it only validates an expression"),
	remoting.LockBatchMQ:       {"Read on the group and on the topics", lockRequirements},
	remoting.UnlockBatchMQ:     {"Read on the group and on the topics", lockRequirements},

	remoting.QueryConsumerOffset: onGroup(image.DescribeOp, "consumerGroup").
		and(onTopic(image.DescribeOp, "topic")),
	remoting.UpdateConsumerOffset:    onGroup(image.Read, "consumerGroup").and(onTopic(image.Read, "topic")),
	remoting.GetMaxOffset:            onTopic(image.DescribeOp, "topic"),
	remoting.GetMinOffset:            onTopic(image.DescribeOp, "topic"),
	remoting.SearchOffsetByTimestamp: onTopic(image.DescribeOp, "topic"),

	remoting.QueryMessage: onTopic(image.Read, "topic"),
	// viewMessage also checks the message's own topic
	remoting.ViewMessageByID:   onTopic(image.Read, "topic").ifNamed(),
	remoting.QueryConsumeQueue: onTopic(image.Read, "topic").and(onGroup(image.DescribeOp, "consumerGroup").ifNamed()),

	remoting.GetRouteInfoByTopic:           {"Describe on the topic", routeRequirements},
	remoting.GetBrokerClusterInfo:          onCluster(image.DescribeOp),
	remoting.GetAllTopicListFromNameServer: onCluster(image.DescribeOp).filtered(),
	remoting.GetTopicsByCluster:            onCluster(image.DescribeOp).filtered(),

	remoting.UpdateAndCreateTopic: {
		"Create on the cluster or on a new topic, Alter on one that exists", setTopicRequirements,
	},
	remoting.UpdateAndCreateTopicList: {
		"Create on the cluster or on new topics, Alter on those that exist", setTopicsRequirements,
	},
	remoting.DeleteTopicInBroker:     onTopic(image.Delete, "topic"),
	remoting.DeleteTopicInNameServer: onTopic(image.Delete, "topic"),
	remoting.GetTopicConfig:          onTopic(image.DescribeConfigs, "topic"),
	remoting.GetAllTopicConfig:       onCluster(image.DescribeConfigs).also(listsConfigs),

	remoting.GetTopicStatsInfo:           onTopic(image.DescribeOp, "topic"),
	remoting.GetEarliestMessageStoreTime: onTopic(image.DescribeOp, "topic"),
	remoting.QueryTopicConsumeByWho:      onTopic(image.DescribeOp, "topic").filtered(),
	remoting.GetConsumeStats: permission{"Describe on the group and on the topics", statsRequirements}.
		filtered(),
	remoting.QueryTopicsByConsumer: onGroup(image.DescribeOp, "group").filtered(),
	remoting.QuerySubscriptionByConsumer: onGroup(image.DescribeOp, "group").
		and(onTopic(image.DescribeOp, "topic").ifNamed()),
	remoting.QueryConsumeTimeSpan: onGroup(image.DescribeOp, "group").and(onTopic(image.DescribeOp, "topic")),
	remoting.QueryCorrectionOffset: onCluster(image.DescribeOp).and(onTopic(image.DescribeOp, "topic")).
		and(onGroup(image.DescribeOp, "compareGroup").ifNamed()).filtered(),
	remoting.CloneGroupOffset: onGroup(image.DescribeOp, "srcGroup").and(onGroup(image.Read, "destGroup")).
		and(onTopic(image.Read, "topic").ifNamed()).
		also("without a topic, Read on each topic that the user may describe"),
	remoting.GetAllConsumerOffset:      onCluster(image.DescribeOp).filtered(),
	remoting.GetAllProducerInfo:        onCluster(image.DescribeOp).filtered(),
	remoting.GetConsumerListByGroup:    onGroup(image.DescribeOp, "consumerGroup"),
	remoting.GetConsumerConnectionList: onGroup(image.DescribeOp, "consumerGroup").filtered(),
	remoting.GetProducerConnectionList: onCluster(image.DescribeOp).also("Describe on the topic of gRPC producers"),

	remoting.InvokeBrokerToResetOffset: onGroup(image.Read, "group").and(onTopic(image.Read, "topic")),
	remoting.InvokeBrokerToGetConsumerStatus: onGroup(image.DescribeOp, "group").
		and(onTopic(image.DescribeOp, "topic")),
	remoting.GetConsumerRunningInfo: onGroup(image.DescribeOp, "consumerGroup").
		also("Describe on the topics of its members"),
	remoting.ConsumeMessageDirectly: onGroup(image.Read, "consumerGroup").and(onCluster(image.Alter)).
		also("Read on the message's topic"),

	remoting.UpdateAndCreateSubscriptionGroup:     {"AlterConfigs on the group", setGroupRequirements},
	remoting.UpdateAndCreateSubscriptionGroupList: {"AlterConfigs on the groups", setGroupsRequirements},
	remoting.GetSubscriptionGroupConfig:           onGroup(image.DescribeConfigs, "group"),
	remoting.GetAllSubscriptionGroupConfig:        onCluster(image.DescribeConfigs).also(listsConfigs),
	remoting.DeleteSubscriptionGroup:              onGroup(image.Delete, "groupName"),
	remoting.SetMessageRequestMode:                onCluster(image.Alter).also(denyApplies),
	remoting.UpdateAndGetGroupForbidden: onGroup(image.AlterConfigs, "group").
		and(onTopic(image.DescribeOp, "topic")),

	remoting.AuthCreateUser:           onCluster(image.Alter),
	remoting.AuthUpdateUser:           onCluster(image.Alter),
	remoting.AuthDeleteUser:           onCluster(image.Alter),
	remoting.AuthGetUser:              onCluster(image.DescribeOp),
	remoting.AuthListUser:             onCluster(image.DescribeOp),
	remoting.AuthCreateACL:            onCluster(image.Alter),
	remoting.AuthUpdateACL:            onCluster(image.Alter),
	remoting.AuthDeleteACL:            onCluster(image.Alter),
	remoting.AuthGetACL:               onCluster(image.DescribeOp),
	remoting.AuthListACL:              onCluster(image.DescribeOp),
	remoting.UpdateAndCreateACLConfig: onCluster(image.Alter),
	remoting.DeleteACLConfig:          onCluster(image.Alter),
	remoting.GetBrokerClusterACLInfo:  onCluster(image.DescribeOp),

	remoting.UpdateBrokerConfig:   onCluster(image.AlterConfigs),
	remoting.GetBrokerConfig:      onCluster(image.DescribeConfigs),
	remoting.GetNameServerConfig:  onCluster(image.DescribeConfigs),
	remoting.PutKVConfig:          onCluster(image.AlterConfigs).also(denyApplies),
	remoting.DeleteKVConfig:       onCluster(image.AlterConfigs).also(denyApplies),
	remoting.GetKVConfig:          onCluster(image.DescribeConfigs).also(denyApplies),
	remoting.GetKVListByNamespace: onCluster(image.DescribeConfigs).also(denyApplies),

	remoting.ControllerGetMetadataInfo:  onCluster(image.DescribeOp),
	remoting.ControllerGetSyncStateData: onCluster(image.DescribeOp),
	remoting.GetBrokerEpochCache:        onCluster(image.DescribeOp),
	remoting.ControllerElectMaster:      onCluster(image.Alter),
	remoting.CleanBrokerData:            onCluster(image.Alter),
	remoting.ExportRocksDBConfig:        onCluster(image.Alter),
	remoting.GetControllerConfig:        onCluster(image.DescribeConfigs),
	remoting.GetColdDataFlowInfo:        onCluster(image.DescribeConfigs).filtered(),
	remoting.UpdateControllerConfig:     onCluster(image.AlterConfigs),
	remoting.UpdateNameServerConfig:     onCluster(image.AlterConfigs),
	remoting.UpdateColdDataFlowConfig:   onCluster(image.AlterConfigs).also(denyApplies),
	remoting.RemoveColdDataFlowConfig:   onCluster(image.AlterConfigs).also(denyApplies),
	remoting.SetCommitLogReadMode:       onCluster(image.AlterConfigs),

	remoting.WipeWritePermOfBroker:    onCluster(image.Alter),
	remoting.AddWritePermOfBroker:     onCluster(image.Alter),
	remoting.CleanExpiredConsumeQueue: onCluster(image.Alter),
	remoting.CleanUnusedTopic:         onCluster(image.Alter),
	remoting.DeleteExpiredCommitLog:   onCluster(image.Alter),
	remoting.ResumeCheckHalfMessage:   onCluster(image.Alter).also(denyApplies),

	remoting.GetSystemTopicListFromNameServer: onCluster(image.DescribeOp),
	remoting.GetSystemTopicListFromBroker:     onCluster(image.DescribeOp),
	remoting.GetBrokerMemberGroup:             onCluster(image.DescribeOp),
	remoting.GetBrokerRuntimeInfo:             onCluster(image.DescribeOp),
	remoting.ViewBrokerStatsData:              onCluster(image.DescribeOp).also("Describe on the topic and the group"),
	remoting.GetBrokerConsumeStats:            onCluster(image.DescribeOp).filtered(),
	remoting.GetBrokerHAStatus:                onCluster(image.DescribeOp),
	remoting.GetAllDelayOffset:                onCluster(image.DescribeOp),
	remoting.GetTimerCheckPoint:               onCluster(image.DescribeOp),
	remoting.GetTimerMetrics:                  onCluster(image.DescribeOp).filtered(),
	remoting.GetUnitTopicList:                 onCluster(image.DescribeOp),
	remoting.GetHasUnitSubTopicList:           onCluster(image.DescribeOp),
	remoting.GetHasUnitSubUnunitTopicList:     onCluster(image.DescribeOp),

	remoting.ListDelayed:      pendingPermission,
	remoting.ListHalfMessages: pendingPermission,
	remoting.DeliverDelayed:   {"Alter on the topic", deliverDelayedRequirements},
	remoting.TrimQueue:        onTopic(image.Delete, "topic"),
	remoting.OfferBackup:      onCluster(image.ClusterAction),
	remoting.ReadBackup:       onCluster(image.ClusterAction),
	remoting.ReleasePort:      unrestricted("nothing: it is accepted only from the local machine"),

	remoting.DescribeMirrors: onCluster(image.Alter), // a status names all topics and groups of the source
	remoting.CreateMirror:    onCluster(image.Alter),
	remoting.AlterMirror:     onCluster(image.Alter),

	remoting.ListMQTTSessions:       onCluster(image.DescribeOp),
	remoting.DescribeMQTTSession:    onCluster(image.DescribeOp),
	remoting.DeleteMQTTSession:      onCluster(image.Alter),
	remoting.DeleteMQTTSubscription: onCluster(image.Alter),
	remoting.ListMQTTRetained:       unrestricted("nothing; lists only the topics on which the user has Read"),
	remoting.DeleteMQTTRetained:     unrestricted("Write on the message's topic"),
}
