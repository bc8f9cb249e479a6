package rocketcompat

import (
	"fmt"

	"github.com/duolog/duolog/protocol/remoting"
)

// handler starts one request.
type handler func(r *request) remoting.Result

// entry is one row of the table. Either the code is served, and note describes any limits, or it is rejected with an
// explanation.
type entry struct {
	handle handler
	served bool
	note   string
	// broker returns a request's target broker if its leader must serve it. If nil, any node can serve it.
	broker func(r *request) (Endpoint, string)
}

func serves(h handler, note string) entry { return entry{handle: h, served: true, note: note} }

// of restricts the request to the leader of its target broker.
func (e entry) of(broker func(r *request) (Endpoint, string)) entry {
	e.broker = broker
	return e
}

// rejects returns an entry that responds with a specific code and remark, for clients or tools that act on them or
// users who should read them.
func rejects(code remoting.ResponseCode, remark string) entry {
	h := func(r *request) remoting.Result { return remoting.Reply(r.Response(code, remark)) }
	return entry{handle: h, note: fmt.Sprintf("rejected with %v: %s", code, remark)}
}

const externalBroker = "the brokers of this cluster are registered in its own metadata; an external broker cannot " +
	"join it"

// table lists every request code that gets more than the generic REQUEST_CODE_NOT_SUPPORTED response.
var table = withUnsupported(map[remoting.RequestCode]entry{
	remoting.SendMessage:      serves(send, "sync, async and one-way; delayed by level or timer properties").of(named),
	remoting.SendMessageV2:    serves(send, "as SEND_MESSAGE").of(named),
	remoting.SendBatchMessage: serves(send, "stored as one batch").of(named),
	remoting.RecallMessage:    serves(deferred(recallMessage), "cancels a delayed message").of(ofRecall),
	remoting.EndTransaction:   serves(endTransaction, "a decided message cannot be decided again").of(ofTransaction),
	remoting.ListDelayed: serves(deferred(listDelayed), "duolog extension: lists pending delayed messages").
		of(named),
	remoting.ListHalfMessages: serves(deferred(listPrepared),
		"duolog extension: lists undecided transactional messages").of(named),
	remoting.DeliverDelayed: serves(deferred(deliverDelayed),
		"duolog extension: delivers delayed messages immediately").of(named),
	remoting.TrimQueue: serves(deferred(trimQueue),
		"duolog extension: deletes a queue's messages before an offset").of(named),
	remoting.OfferBackup: serves(deferred(offerBackup), "duolog extension: copies every log for a backup"),
	remoting.ReadBackup:  serves(deferred(readBackup), "duolog extension: reads a file of a backup copy"),
	remoting.ReleasePort: serves(deferred(releasePort),
		"duolog extension: closes a port for old clients that another local node needs"),
	remoting.PullMessage:     serves(pull, "long polling; filters by tag and by SQL92").of(named),
	remoting.LitePullMessage: serves(pull, "as PULL_MESSAGE").of(named),

	remoting.PopMessage: serves(pop,
		"long polling; filters by tag and by SQL92; failed messages are redelivered from their original queue").
		of(named),
	remoting.AckMessage:                 serves(deferred(ackMessage), "").of(named),
	remoting.BatchAckMessage:            serves(deferred(ackMessages), "").of(ofAcks),
	remoting.ChangeMessageInvisibleTime: serves(deferred(changeInvisibleTime), "the handle does not change").of(named),
	remoting.Notification:               serves(notification, "").of(named),
	remoting.PollingInfo:                serves(now(pollingInfo), "").of(named),
	remoting.ListLeases: serves(now(listLeases),
		"duolog extension: lists popped but unacknowledged messages").of(named),

	remoting.QueryConsumerOffset: serves(deferred(queryOffset), "").of(named),
	remoting.UpdateConsumerOffset: serves(updateOffset, "one-way commits are coalesced for up to a second").
		of(named),
	remoting.GetMaxOffset:            serves(deferred(maxOffset), "").of(named),
	remoting.GetMinOffset:            serves(now(minOffset), "").of(named),
	remoting.SearchOffsetByTimestamp: serves(deferred(searchOffset), "by store time; both boundary types").of(named),

	remoting.QueryMessage: serves(deferred(queryMessage),
		"by KEYS, UNIQ_KEY and Kafka record keys; matches the exact key, not only its hash; newest first; a unique "+
			"id is found regardless of beginTimestamp").of(named),
	remoting.ViewMessageByID: serves(deferred(viewMessage), "").of(named),

	remoting.HeartBeat: serves(deferred(heartbeat), "versions 1 and 2"),
	remoting.ConsumerSendMessageBack: serves(deferred(sendBack),
		"a copy is stored once per failure, however often it is reported").of(named),
	remoting.LockBatchMQ:       serves(deferred(lockQueues), "locks survive a broker restart").of(ofLocks),
	remoting.UnlockBatchMQ:     serves(deferred(unlockQueues), "").of(ofLocks),
	remoting.CheckClientConfig: serves(now(checkClientConfig), ""),
	remoting.SendReplyMessage: serves(deferred(sendReply),
		"the requesting producer may be connected to any node"),
	remoting.SendReplyMessageV2:        serves(deferred(sendReply), "as SEND_REPLY_MESSAGE"),
	remoting.UnregisterClient:          serves(now(unregister), ""),
	remoting.GetConsumerListByGroup:    serves(consumerList, ""),
	remoting.GetConsumerConnectionList: serves(now(consumerConnections), ""),
	remoting.GetProducerConnectionList: serves(now(producerConnections), ""),

	remoting.GetRouteInfoByTopic:           serves(route, "addresses match the listener that the client connected to"),
	remoting.GetBrokerClusterInfo:          serves(now(clusterInfo), ""),
	remoting.GetAllTopicListFromNameServer: serves(now(topicList), ""),
	remoting.GetTopicsByCluster:            serves(now(topicsByCluster), ""),

	remoting.UpdateAndCreateTopic: serves(deferred(createTopic),
		"on the target broker; missing queues are added, and surplus queues are hidden"),
	remoting.UpdateAndCreateTopicList: serves(deferred(createTopics), "stops at the first topic that is rejected"),
	remoting.DeleteTopicInBroker: serves(deferred(deleteTopic),
		"on the target broker; the topic is deleted when no broker has it").of(ofDeletion),
	remoting.DeleteTopicInNameServer: serves(now(forgetRoute),
		"no effect: a topic has a route as long as a broker has it"),
	remoting.GetTopicConfig:    serves(now(showTopicConfig), ""),
	remoting.GetAllTopicConfig: serves(now(topicConfigs), "in one response, without paging"),

	remoting.GetTopicStatsInfo: serves(now(topicStats),
		"topicPutTps covers the last minute and includes Kafka producers").of(named),
	remoting.GetEarliestMessageStoreTime: serves(now(earliestTime), "").of(named),
	remoting.GetConsumeStats: serves(deferred(consumeStats),
		"consumeTps is the rate at which committed offsets advanced in the last minute").of(named),
	remoting.QueryTopicConsumeByWho:      serves(deferred(groupsOfTopic), ""),
	remoting.QueryTopicsByConsumer:       serves(deferred(topicsOfGroup), ""),
	remoting.QuerySubscriptionByConsumer: serves(now(subscriptionOf), ""),
	remoting.QueryConsumeTimeSpan:        serves(deferred(timeSpans), "").of(named),
	remoting.QueryCorrectionOffset:       serves(deferred(correctionOffsets), "").of(named),
	remoting.CloneGroupOffset:            serves(deferred(cloneOffsets), ""),
	remoting.GetAllConsumerOffset:        serves(deferred(allOffsets), "").of(named),
	remoting.GetAllProducerInfo:          serves(now(producers), ""),

	remoting.InvokeBrokerToResetOffset: serves(deferred(resetOffset),
		"members learn of it from their pulls, and older clients also from RESET_CONSUMER_CLIENT_OFFSET").of(named),
	remoting.InvokeBrokerToGetConsumerStatus: serves(deferred(consumerStatus), "relayed to the clients"),
	remoting.ConsumeMessageDirectly:          serves(deferred(consumeDirectly), "relayed to the client"),
	remoting.GetConsumerRunningInfo:          serves(deferred(runningInfo), "relayed to the client"),

	remoting.UpdateAndCreateSubscriptionGroup: serves(deferred(setGroup),
		"on the target broker; unsupported fields must have their defaults"),
	remoting.UpdateAndCreateSubscriptionGroupList: serves(deferred(setGroups), ""),
	remoting.GetSubscriptionGroupConfig:           serves(now(groupConfig), ""),
	remoting.GetAllSubscriptionGroupConfig:        serves(now(allGroupConfigs), "in one response, without paging"),
	remoting.DeleteSubscriptionGroup: serves(deferred(deleteGroup),
		"on the target broker; retry and dead-letter topics must be deleted separately"),
	remoting.SetMessageRequestMode: serves(deferred(setMode),
		"applies to the whole cluster, whichever broker receives it"),
	remoting.GetAllMessageRequestMode:   serves(now(allModes), ""),
	remoting.QueryAssignment:            serves(queryAssignment, "strategies AVG and AVG_BY_CIRCLE"),
	remoting.UpdateAndGetGroupForbidden: serves(deferred(groupForbidden), ""),

	remoting.AuthCreateUser: serves(deferred(createUser), "the same users as for the Kafka protocol"),
	remoting.AuthUpdateUser: serves(deferred(updateUser), ""),
	remoting.AuthDeleteUser: serves(deferred(deleteUser), "also deletes the user's ACLs"),
	remoting.AuthGetUser:    serves(now(getUser), "without the password"),
	remoting.AuthListUser:   serves(now(listUsers), "without the passwords"),
	remoting.AuthCreateACL:  serves(deferred(setAccess), "the same ACLs as for Kafka; policies of type Custom"),
	remoting.AuthUpdateACL:  serves(deferred(setAccess), "as AUTH_CREATE_ACL"),
	remoting.AuthDeleteACL:  serves(deferred(deleteAccess), ""),
	remoting.AuthGetACL:     serves(now(getAccess), "ACLs for topics, groups and the cluster"),
	remoting.AuthListACL:    serves(now(listAccess), "as AUTH_GET_ACL"),

	remoting.UpdateAndCreateACLConfig: serves(deferred(setAccessConfig),
		"an account maps to a user, and its permissions to ACLs"),
	remoting.DeleteACLConfig:         serves(deferred(deleteAccessConfig), ""),
	remoting.GetBrokerClusterACLInfo: serves(now(accessConfigVersion), ""),

	remoting.UpdateBrokerConfig: serves(deferred(setNodeConfig),
		"accepts duolog and RocketMQ setting names; settings that need a restart are rejected"),

	remoting.PutKVConfig:          serves(deferred(putKV), "ORDER_TOPIC_CONFIG is shown in routes").of(ofKVs),
	remoting.GetKVConfig:          serves(deferred(getKV), "").of(ofKVs),
	remoting.DeleteKVConfig:       serves(deferred(deleteKV), "").of(ofKVs),
	remoting.GetKVListByNamespace: serves(deferred(listKVs), "").of(ofKVs),

	remoting.WipeWritePermOfBroker: serves(deferred(closeBroker),
		"affects routes; messages that are still sent are stored").of(ofKVs),
	remoting.AddWritePermOfBroker:             serves(deferred(openBroker), "").of(ofKVs),
	remoting.GetSystemTopicListFromNameServer: serves(now(systemTopics), ""),
	remoting.GetSystemTopicListFromBroker:     serves(now(brokerSystemTopics), ""),
	remoting.GetBrokerMemberGroup:             serves(now(brokerMembers), "a leader has no slaves that serve clients"),

	remoting.GetBrokerRuntimeInfo: serves(deferred(runtimeInfo),
		"thread pool statistics are 0, because there are no thread pools").of(named),
	remoting.GetBrokerConfig: serves(now(brokerConfig),
		"the current value of every setting, under its duolog and RocketMQ names"),
	remoting.GetNameServerConfig:    serves(now(nodeConfig), "the settings of the node"),
	remoting.UpdateNameServerConfig: serves(deferred(setNodeConfig), "as UPDATE_BROKER_CONFIG"),
	remoting.ViewBrokerStatsData: serves(now(brokerStats),
		"TOPIC_PUT_NUMS, TOPIC_PUT_SIZE, GROUP_GET_NUMS, GROUP_GET_SIZE, SNDBCK_PUT_NUMS, BROKER_PUT_NUMS, "+
			"BROKER_GET_NUMS").of(named),
	remoting.GetBrokerConsumeStats: serves(deferred(brokerConsumeStats), "").of(named),
	remoting.QueryConsumeQueue: serves(deferred(queueEntries),
		"physicSize of a batched message is its share of the batch").of(named),
	remoting.CleanExpiredConsumeQueue: serves(deferred(clean),
		"runs retention immediately; it also runs automatically").of(named),
	remoting.CleanUnusedTopic:       serves(deferred(clean), "as CLEAN_EXPIRED_CONSUMEQUEUE").of(named),
	remoting.DeleteExpiredCommitLog: serves(deferred(clean), "as CLEAN_EXPIRED_CONSUMEQUEUE").of(named),
	remoting.GetBrokerHAStatus:      serves(now(followers), "the other replicas of the broker's shard").of(named),
	remoting.ResumeCheckHalfMessage: serves(deferred(resumeChecks),
		"restarts transaction checks for a discarded transactional message").of(named),
	remoting.GetAllDelayOffset: serves(now(delayOffsets), "empty: delay levels have no queues of their own"),
	remoting.GetTimerCheckPoint: serves(now(timerCheckPoint),
		"the time up to which timers were delivered; the rest is 0").of(named),
	remoting.GetTimerMetrics: serves(now(timerMetrics),
		"the number of pending delayed messages in each topic").of(named),
	remoting.GetUnitTopicList:             serves(now(noUnits), "empty: topics have no units"),
	remoting.GetHasUnitSubTopicList:       serves(now(noUnits), "as GET_UNIT_TOPIC_LIST"),
	remoting.GetHasUnitSubUnunitTopicList: serves(now(noUnits), "as GET_UNIT_TOPIC_LIST"),

	remoting.ControllerGetMetadataInfo:  serves(now(controllerMetadata), "the metadata quorum"),
	remoting.ControllerGetSyncStateData: serves(now(syncStateSets), "a replica's broker id is the id of its node"),
	remoting.GetBrokerEpochCache:        serves(deferred(brokerEpochs), "the terms of the broker's shard").of(named),
	remoting.ControllerElectMaster: serves(deferred(electMaster), "the replica also becomes the preferred leader").
		of(ofController),
	remoting.CleanBrokerData: serves(deferred(cleanReplicas), "other nodes replace the removed replicas").
		of(ofController),
	remoting.GetControllerConfig:    serves(now(nodeConfig), "the settings of the node"),
	remoting.UpdateControllerConfig: serves(deferred(setClusterConfig), "as UPDATE_BROKER_CONFIG, for all nodes"),

	remoting.UpdateColdDataFlowConfig: serves(deferred(setColdThresholds),
		"sets the group's consume.cold.read.threshold"),
	remoting.RemoveColdDataFlowConfig: serves(deferred(removeColdThreshold), ""),
	remoting.GetColdDataFlowInfo:      serves(now(showColdReads), "").of(named),
	remoting.SetCommitLogReadMode:     serves(deferred(setReadAhead), "sets log.read.ahead.enable of the node"),
	remoting.ExportRocksDBConfig: serves(deferred(exportConfigs),
		"to export/SHARD in the data directory of the broker's leader").of(named),

	remoting.SwitchTimerEngine: rejects(remoting.RequestCodeNotSupported,
		"there is only one timer engine; duolog delayed list shows pending messages"),

	remoting.RegisterBroker:            rejects(remoting.NoPermission, externalBroker),
	remoting.UnregisterBroker:          rejects(remoting.NoPermission, externalBroker),
	remoting.BrokerHeartbeat:           rejects(remoting.NoPermission, externalBroker),
	remoting.QueryDataVersion:          rejects(remoting.NoPermission, externalBroker),
	remoting.RegisterTopicInNameServer: rejects(remoting.NoPermission, externalBroker),

	remoting.CheckTransactionState: rejects(remoting.RequestCodeNotSupported,
		"brokers send this request to producers and do not accept it"),
})
