package rocketcompat

import (
	"fmt"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/admin"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/route"
)

// handleFunc starts one request.
type handleFunc func(r *handler.Request) remoting.Result

// entry is one row of the table. Either the code is served, and note describes any limits, or it is rejected with an
// explanation.
type entry struct {
	handle handleFunc
	served bool
	note   string
	// broker returns a request's target broker if its leader must serve it. If nil, any node can serve it.
	broker func(r *handler.Request) (route.Endpoint, string)
	// queue is set if the request names a queue, and must follow its partition.
	queue *queueRequest
}

func serves(h handleFunc, note string) entry { return entry{handle: h, served: true, note: note} }

// of restricts the request to the leader of its target broker.
func (e entry) of(broker func(r *handler.Request) (route.Endpoint, string)) entry {
	e.broker = broker
	return e
}

// on restricts the request to the leader of the shard that stores its queue.
func (e entry) on(queue *queueRequest) entry {
	e.broker, e.queue = handler.Named, queue
	return e
}

// rejects returns an entry that responds with a specific code and remark, for clients or tools that act on them or
// users who should read them.
func rejects(code remoting.ResponseCode, remark string) entry {
	h := func(r *handler.Request) remoting.Result { return remoting.Reply(r.Response(code, remark)) }
	return entry{handle: h, note: fmt.Sprintf("rejected with %v: %s", code, remark)}
}

const externalBroker = "the brokers of this cluster are registered in its own metadata; an external broker cannot " +
	"join it"

// table lists every request code that gets more than the generic REQUEST_CODE_NOT_SUPPORTED response.
var table = withUnsupported(map[remoting.RequestCode]entry{
	remoting.SendMessage: serves(send,
		"sync, async and one-way; delayed by level or timer properties").on(sentQueue),
	remoting.SendMessageV2:    serves(send, "as SEND_MESSAGE").on(sentQueue),
	remoting.SendBatchMessage: serves(send, "stored as one batch").on(sentQueue),
	remoting.RecallMessage:    serves(deferred(recallMessage), "cancels a delayed message").of(ofRecall),
	remoting.EndTransaction: serves(deferred(endTransaction),
		"a decided message cannot be decided again").of(ofTransaction),
	remoting.ListDelayed: serves(deferred(admin.ListDelayed), "duolog extension: lists pending delayed messages").
		of(handler.Named),
	remoting.ListHalfMessages: serves(deferred(admin.ListPrepared),
		"duolog extension: lists undecided transactional messages").of(handler.Named),
	remoting.DeliverDelayed: serves(deferred(admin.DeliverDelayed),
		"duolog extension: delivers delayed messages immediately").of(handler.Named),
	remoting.TrimQueue: serves(deferred(admin.TrimQueue),
		"duolog extension: deletes a queue's messages before an offset").on(namedQueue),
	remoting.OfferBackup: serves(deferred(admin.OfferBackup), "duolog extension: copies every log for a backup"),
	remoting.ReadBackup:  serves(deferred(admin.ReadBackup), "duolog extension: reads a file of a backup copy"),
	remoting.ReleasePort: serves(deferred(admin.ReleasePort),
		"duolog extension: closes a port for old clients that another local node needs"),
	remoting.ListMQTTSessions: serves(deferred(admin.ListMQTTSessions),
		"duolog extension: lists MQTT sessions"),
	remoting.DescribeMQTTSession: serves(deferred(admin.DescribeMQTTSession),
		"duolog extension: describes an MQTT session"),
	remoting.DeleteMQTTSession: serves(deferred(admin.DeleteMQTTSession),
		"duolog extension: deletes an MQTT session"),
	remoting.DeleteMQTTSubscription: serves(deferred(admin.DeleteMQTTSubscription),
		"duolog extension: ends a subscription of an MQTT session"),
	remoting.ListMQTTRetained: serves(deferred(admin.ListMQTTRetained),
		"duolog extension: lists retained MQTT messages"),
	remoting.DeleteMQTTRetained: serves(deferred(admin.DeleteMQTTRetained),
		"duolog extension: deletes a retained MQTT message"),
	remoting.DescribeMirrors: serves(deferred(admin.DescribeMirrors),
		"duolog extension: lists mirrors, or describes one"),
	remoting.CreateMirror: serves(deferred(admin.CreateMirror),
		"duolog extension: checks a source and creates a mirror"),
	remoting.AlterMirror: serves(deferred(admin.AlterMirror),
		"duolog extension: updates, pauses, resumes, promotes or deletes a mirror"),
	remoting.PullMessage:     serves(pull, "long polling; filters by tag and by SQL92").on(pulledQueue),
	remoting.LitePullMessage: serves(pull, "as PULL_MESSAGE").on(pulledQueue),

	remoting.PopMessage: serves(pop,
		"long polling; filters by tag and by SQL92; failed messages are redelivered from their original queue").
		on(poppedQueue),
	remoting.AckMessage:      serves(deferred(ackMessage), "").of(handler.Named),
	remoting.BatchAckMessage: serves(deferred(ackMessages), "").of(ofAcks),
	remoting.ChangeMessageInvisibleTime: serves(deferred(changeInvisibleTime),
		"the handle does not change").of(handler.Named),
	remoting.Notification: serves(notification, "").on(poppedQueue),
	remoting.PollingInfo:  serves(now(pollingInfo), "").of(handler.Named),
	remoting.ListLeases: serves(now(admin.ListLeases),
		"duolog extension: lists popped but unacknowledged messages").of(handler.Named),

	remoting.QueryConsumerOffset: serves(deferred(queryOffset), "").on(committedQueue),
	remoting.UpdateConsumerOffset: serves(updateOffset, "one-way commits are coalesced for up to a second").
		on(committedQueue),
	remoting.GetMaxOffset: serves(seek(consume.End), "").on(namedQueue),
	remoting.GetMinOffset: serves(seek(consume.Start), "").on(namedQueue),
	remoting.SearchOffsetByTimestamp: serves(seek(consume.AtOrAfter),
		"by store time; both boundary types").on(namedQueue),

	remoting.QueryMessage: serves(deferred(queryMessage),
		"by KEYS, UNIQ_KEY and Kafka record keys; matches the exact key, not only its hash; newest first; a unique "+
			"id is found regardless of beginTimestamp").of(handler.Named),
	remoting.ViewMessageByID: serves(deferred(viewMessage), "").of(ofOffsetID),

	remoting.HeartBeat: serves(deferred(heartbeat), "versions 1 and 2"),
	remoting.ConsumerSendMessageBack: serves(deferred(sendBack),
		"a copy is stored once per failure, however often it is reported").of(handler.Named),
	remoting.LockBatchMQ:       serves(deferred(lockQueues), "locks survive a broker restart").of(ofLocks),
	remoting.UnlockBatchMQ:     serves(deferred(unlockQueues), "").of(ofLocks),
	remoting.CheckClientConfig: serves(now(checkClientConfig), ""),
	remoting.SendReplyMessage: serves(deferred(sendReply),
		"the requesting producer may be connected to any node"),
	remoting.SendReplyMessageV2:        serves(deferred(sendReply), "as SEND_REPLY_MESSAGE"),
	remoting.UnregisterClient:          serves(now(unregister), ""),
	remoting.GetConsumerListByGroup:    serves(consumerList, ""),
	remoting.GetConsumerConnectionList: serves(deferred(admin.ConsumerConnections), "includes Kafka members"),
	remoting.GetProducerConnectionList: serves(now(admin.ProducerConnections), ""),

	remoting.GetRouteInfoByTopic: serves(topicRoute,
		"addresses match the listener that the client connected to"),
	remoting.GetBrokerClusterInfo:          serves(now(admin.ClusterInfo), ""),
	remoting.GetAllTopicListFromNameServer: serves(now(admin.TopicList), ""),
	remoting.GetTopicsByCluster:            serves(now(admin.TopicsByCluster), ""),

	remoting.UpdateAndCreateTopic: serves(changes(admin.CreateTopic),
		"on the target broker; missing queues are added, and surplus queues are hidden"),
	remoting.UpdateAndCreateTopicList: serves(changes(admin.CreateTopics),
		"stops at the first topic that is rejected"),
	remoting.DeleteTopicInBroker: serves(changes(admin.DeleteTopic),
		"on the target broker; the topic is deleted when no broker has it").of(admin.OfDeletion),
	remoting.DeleteTopicInNameServer: serves(now(admin.ForgetRoute),
		"no effect: a topic has a route as long as a broker has it"),
	remoting.GetTopicConfig:    serves(now(admin.ShowTopicConfig), ""),
	remoting.GetAllTopicConfig: serves(deferred(admin.TopicConfigs), "in one response, without paging"),

	remoting.GetTopicStatsInfo: serves(deferred(admin.TopicStats),
		"topicPutTps covers the last minute and includes Kafka producers").of(handler.Named),
	remoting.GetEarliestMessageStoreTime: serves(deferred(admin.EarliestTime), "").on(namedQueue),
	remoting.GetConsumeStats: serves(deferred(admin.ConsumeStats),
		"consumeTps is the rate at which committed offsets advanced in the last minute").of(handler.Named),
	remoting.QueryTopicConsumeByWho:      serves(deferred(admin.GroupsOfTopic), ""),
	remoting.QueryTopicsByConsumer:       serves(deferred(admin.TopicsOfGroup), ""),
	remoting.QuerySubscriptionByConsumer: serves(now(admin.SubscriptionOf), ""),
	remoting.QueryConsumeTimeSpan:        serves(deferred(admin.TimeSpans), "").of(handler.Named),
	remoting.QueryCorrectionOffset:       serves(deferred(admin.CorrectionOffsets), "").of(handler.Named),
	remoting.CloneGroupOffset:            serves(deferred(admin.CloneOffsets), ""),
	remoting.GetAllConsumerOffset:        serves(deferred(admin.AllOffsets), "").of(handler.Named),
	remoting.GetAllProducerInfo:          serves(now(admin.Producers), ""),

	remoting.InvokeBrokerToResetOffset: serves(deferred(admin.ResetOffset),
		"members learn of it from their pulls, and older clients also from RESET_CONSUMER_CLIENT_OFFSET").
		of(handler.Named),
	remoting.InvokeBrokerToGetConsumerStatus: serves(deferred(admin.ConsumerStatus), "relayed to the clients"),
	remoting.ConsumeMessageDirectly:          serves(deferred(admin.ConsumeDirectly), "relayed to the client"),
	remoting.GetConsumerRunningInfo:          serves(deferred(admin.RunningInfo), "relayed to the client"),

	remoting.UpdateAndCreateSubscriptionGroup: serves(changes(admin.SetGroup),
		"on the target broker; unsupported fields must have their defaults"),
	remoting.UpdateAndCreateSubscriptionGroupList: serves(changes(admin.SetGroups), ""),
	remoting.GetSubscriptionGroupConfig:           serves(now(admin.GroupConfig), ""),
	remoting.GetAllSubscriptionGroupConfig: serves(deferred(admin.AllGroupConfigs),
		"in one response, without paging"),
	remoting.DeleteSubscriptionGroup: serves(changes(admin.DeleteGroup),
		"on the target broker; retry and dead-letter topics must be deleted separately"),
	remoting.SetMessageRequestMode: serves(changes(admin.SetMode),
		"applies to the whole cluster, whichever broker receives it"),
	remoting.GetAllMessageRequestMode:   serves(now(admin.AllModes), ""),
	remoting.QueryAssignment:            serves(admin.QueryAssignment, "strategies AVG and AVG_BY_CIRCLE"),
	remoting.UpdateAndGetGroupForbidden: serves(deferred(admin.GroupForbidden), ""),

	remoting.AuthCreateUser: serves(deferred(admin.CreateUser), "the same users as for the Kafka protocol"),
	remoting.AuthUpdateUser: serves(changes(admin.UpdateUser), ""),
	remoting.AuthDeleteUser: serves(changes(admin.DeleteUser), "also deletes the user's ACLs"),
	remoting.AuthGetUser:    serves(now(admin.GetUser), "without the password"),
	remoting.AuthListUser:   serves(now(admin.ListUsers), "without the passwords"),
	remoting.AuthCreateACL: serves(changes(admin.SetAccess), "the same ACLs as for Kafka; "+
		"policies of type Custom; no Allow within a broader Deny"),
	remoting.AuthUpdateACL: serves(changes(admin.SetAccess), "as AUTH_CREATE_ACL"),
	remoting.AuthDeleteACL: serves(changes(admin.DeleteAccess), ""),
	remoting.AuthGetACL:    serves(now(admin.GetAccess), "ACLs for topics, groups and the cluster"),
	remoting.AuthListACL:   serves(now(admin.ListAccess), "as AUTH_GET_ACL"),

	remoting.UpdateAndCreateACLConfig: serves(changes(admin.SetAccessConfig),
		"an account maps to a user, and its permissions to ACLs"),
	remoting.DeleteACLConfig:         serves(changes(admin.DeleteAccessConfig), ""),
	remoting.GetBrokerClusterACLInfo: serves(now(admin.AccessConfigVersion), ""),

	remoting.UpdateBrokerConfig: serves(changes(admin.SetNodeConfig),
		"accepts duolog and RocketMQ setting names; settings that need a restart are rejected"),

	remoting.PutKVConfig: serves(changes(admin.PutKV),
		"ORDER_TOPIC_CONFIG is shown in routes").of(admin.OfKVs),
	remoting.GetKVConfig:          serves(deferred(admin.GetKV), "").of(admin.OfKVs),
	remoting.DeleteKVConfig:       serves(changes(admin.DeleteKV), "").of(admin.OfKVs),
	remoting.GetKVListByNamespace: serves(deferred(admin.ListKVs), "").of(admin.OfKVs),

	remoting.WipeWritePermOfBroker: serves(deferred(admin.CloseBroker),
		"affects routes; messages that are still sent are stored").of(admin.OfKVs),
	remoting.AddWritePermOfBroker:             serves(deferred(admin.OpenBroker), "").of(admin.OfKVs),
	remoting.GetSystemTopicListFromNameServer: serves(now(admin.SystemTopics), ""),
	remoting.GetSystemTopicListFromBroker:     serves(now(admin.BrokerSystemTopics), ""),
	remoting.GetBrokerMemberGroup: serves(now(admin.BrokerMembers),
		"a leader has no slaves that serve clients"),

	remoting.GetBrokerRuntimeInfo: serves(deferred(admin.RuntimeInfo),
		"thread pool statistics are 0, because there are no thread pools").of(handler.Named),
	remoting.GetBrokerConfig: serves(now(admin.BrokerConfig),
		"the current value of every setting, under its duolog and RocketMQ names"),
	remoting.GetNameServerConfig:    serves(now(admin.NodeConfig), "the settings of the node"),
	remoting.UpdateNameServerConfig: serves(changes(admin.SetNodeConfig), "as UPDATE_BROKER_CONFIG"),
	remoting.ViewBrokerStatsData: serves(now(admin.BrokerStats),
		"TOPIC_PUT_NUMS, TOPIC_PUT_SIZE, GROUP_GET_NUMS, GROUP_GET_SIZE, SNDBCK_PUT_NUMS, BROKER_PUT_NUMS, "+
			"BROKER_GET_NUMS").of(handler.Named),
	remoting.GetBrokerConsumeStats: serves(deferred(admin.BrokerConsumeStats), "").of(handler.Named),
	remoting.QueryConsumeQueue: serves(deferred(admin.QueueEntries),
		"physicSize of a batched message is its share of the batch").on(namedQueue),
	remoting.CleanExpiredConsumeQueue: serves(changes(admin.Clean),
		"runs retention immediately; it also runs automatically").of(handler.Named),
	remoting.CleanUnusedTopic:       serves(changes(admin.Clean), "as CLEAN_EXPIRED_CONSUMEQUEUE").of(handler.Named),
	remoting.DeleteExpiredCommitLog: serves(changes(admin.Clean), "as CLEAN_EXPIRED_CONSUMEQUEUE").of(handler.Named),
	remoting.GetBrokerHAStatus: serves(now(admin.Followers),
		"the other replicas of the broker's shard").of(handler.Named),
	remoting.ResumeCheckHalfMessage: serves(deferred(admin.ResumeChecks),
		"restarts transaction checks for a discarded transactional message").of(handler.Named),
	remoting.GetAllDelayOffset: serves(now(admin.DelayOffsets), "empty: delay levels have no queues of their own"),
	remoting.GetTimerCheckPoint: serves(now(admin.TimerCheckPoint),
		"the time up to which timers were delivered; the rest is 0").of(handler.Named),
	remoting.GetTimerMetrics: serves(now(admin.TimerMetrics),
		"the number of pending delayed messages in each topic").of(handler.Named),
	remoting.GetUnitTopicList:             serves(now(admin.NoUnits), "empty: topics have no units"),
	remoting.GetHasUnitSubTopicList:       serves(now(admin.NoUnits), "as GET_UNIT_TOPIC_LIST"),
	remoting.GetHasUnitSubUnunitTopicList: serves(now(admin.NoUnits), "as GET_UNIT_TOPIC_LIST"),

	remoting.ControllerGetMetadataInfo: serves(now(admin.ControllerMetadata), "the metadata quorum"),
	remoting.ControllerGetSyncStateData: serves(now(admin.SyncStateSets),
		"a replica's broker id is the id of its node"),
	remoting.GetBrokerEpochCache: serves(deferred(admin.BrokerEpochs),
		"the terms of the broker's shard").of(handler.Named),
	remoting.ControllerElectMaster: serves(deferred(admin.ElectMaster),
		"the replica also becomes the preferred leader").
		of(admin.OfController),
	remoting.CleanBrokerData: serves(changes(admin.CleanReplicas), "other nodes replace the removed replicas").
		of(admin.OfController),
	remoting.GetControllerConfig:    serves(now(admin.NodeConfig), "the settings of the node"),
	remoting.UpdateControllerConfig: serves(changes(admin.SetClusterConfig), "as UPDATE_BROKER_CONFIG, for all nodes"),

	remoting.UpdateColdDataFlowConfig: serves(changes(admin.SetColdThresholds),
		"sets the group's consume.cold.read.threshold"),
	remoting.RemoveColdDataFlowConfig: serves(changes(admin.RemoveColdThreshold), ""),
	remoting.GetColdDataFlowInfo:      serves(now(admin.ShowColdReads), "").of(handler.Named),
	remoting.SetCommitLogReadMode:     serves(deferred(admin.SetReadAhead), "sets log.read.ahead.enable of the node"),
	remoting.ExportRocksDBConfig: serves(deferred(admin.ExportConfigs),
		"to export/SHARD in the data directory of the broker's leader").of(handler.Named),

	remoting.SwitchTimerEngine: rejects(remoting.RequestCodeNotSupported,
		"there is only one timer engine; duolog delay list shows pending messages"),

	remoting.RegisterBroker:            rejects(remoting.NoPermission, externalBroker),
	remoting.UnregisterBroker:          rejects(remoting.NoPermission, externalBroker),
	remoting.BrokerHeartbeat:           rejects(remoting.NoPermission, externalBroker),
	remoting.QueryDataVersion:          rejects(remoting.NoPermission, externalBroker),
	remoting.RegisterTopicInNameServer: rejects(remoting.NoPermission, externalBroker),

	remoting.CheckTransactionState: rejects(remoting.RequestCodeNotSupported,
		"brokers send this request to producers and do not accept it"),
})
