package rocketcompat

import (
	"fmt"

	"github.com/duolog/duolog/protocol/remoting"
)

// handler starts one request.
type handler func(r *request) remoting.Answer

// entry is one row of the table. Either the code is served, and note may say with what limits, or it is answered with a
// sentence that says why not.
type entry struct {
	handle handler
	served bool
	note   string
	// broker finds out which broker a request means, if its leader has to answer; nil: any node can.
	broker func(r *request) (Endpoint, string)
}

func serves(h handler, note string) entry { return entry{handle: h, served: true, note: note} }

// of says that only the node answers which leads the broker that a request means.
func (e entry) of(broker func(r *request) (Endpoint, string)) entry {
	e.broker = broker
	return e
}

// refuses answers with a code and a sentence of its own, because clients or tools act on them or people should read them.
func refuses(code remoting.ResponseCode, sentence string) entry {
	h := func(r *request) remoting.Answer { return remoting.Reply(r.Answer(code, sentence)) }
	return entry{handle: h, note: fmt.Sprintf("answers %v: %s", code, sentence)}
}

const foreignBroker = "the brokers of this cluster are registered in its own metadata; a foreign broker can't join it"

// table is every request code that is answered with more than REQUEST_CODE_NOT_SUPPORTED.
var table = withUnserved(map[remoting.RequestCode]entry{
	remoting.SendMessage:      serves(send, "sync, async and one-way; delayed by level or timer properties").of(named),
	remoting.SendMessageV2:    serves(send, "as SEND_MESSAGE").of(named),
	remoting.SendBatchMessage: serves(send, "stored as one batch").of(named),
	remoting.RecallMessage:    serves(deferred(recallMessage), "takes a delayed message back").of(ofRecall),
	remoting.EndTransaction:   serves(endTransaction, "a decided message can't be decided again").of(ofTransaction),
	remoting.ListDelayed:      serves(deferred(listDelayed), "duolog's own: what waits to be delivered").of(named),
	remoting.ListHalfMessages: serves(deferred(listPrepared), "duolog's own: transactional messages about which nothing is decided").of(named),
	remoting.DeliverDelayed:   serves(deferred(deliverDelayed), "duolog's own: delivers before the time").of(named),
	remoting.TrimQueue:        serves(deferred(trimQueue), "duolog's own: deletes a queue's messages before an offset").of(named),
	remoting.OfferBackup:      serves(deferred(offerBackup), "duolog's own: makes a copy of every log for a backup"),
	remoting.ReadBackup:       serves(deferred(readBackup), "duolog's own: reads a file of such a copy"),
	remoting.GiveUpPort:       serves(deferred(giveUpPort), "duolog's own: closes a port for old clients that another node of this machine needs"),
	remoting.PullMessage:      serves(pull, "long polling; filters by tag and by SQL92").of(named),
	remoting.LitePullMessage:  serves(pull, "as PULL_MESSAGE").of(named),

	remoting.PopMessage:                 serves(pop, "long polling; filters by tag and by SQL92; what fails comes again from its own queue").of(named),
	remoting.AckMessage:                 serves(deferred(ackMessage), "").of(named),
	remoting.BatchAckMessage:            serves(deferred(ackMessages), "").of(ofAcks),
	remoting.ChangeMessageInvisibleTime: serves(deferred(changeInvisibleTime), "the handle stays the same").of(named),
	remoting.Notification:               serves(notification, "").of(named),
	remoting.PollingInfo:                serves(now(pollingInfo), "").of(named),
	remoting.ListLent:                   serves(now(listLent), "duolog's own: what consumers have popped and not acknowledged").of(named),

	remoting.QueryConsumerOffset:     serves(deferred(queryOffset), "").of(named),
	remoting.UpdateConsumerOffset:    serves(updateOffset, "one-way commits are coalesced for up to a second").of(named),
	remoting.GetMaxOffset:            serves(deferred(maxOffset), "").of(named),
	remoting.GetMinOffset:            serves(now(minOffset), "").of(named),
	remoting.SearchOffsetByTimestamp: serves(deferred(searchOffset), "by the time at which messages were stored; both boundary types").of(named),

	remoting.QueryMessage:    serves(deferred(queryMessage), "by KEYS, UNIQ_KEY and the keys of Kafka records; what is found has the key, not only its hash; the latest come first; a unique id is found whatever clock its beginTimestamp was taken from").of(named),
	remoting.ViewMessageByID: serves(deferred(viewMessage), "").of(named),

	remoting.HeartBeat:                 serves(deferred(heartbeat), "versions 1 and 2"),
	remoting.ConsumerSendMessageBack:   serves(deferred(sendBack), "a copy is stored once per failure, however often it is reported").of(named),
	remoting.LockBatchMQ:               serves(deferred(lockQueues), "a lock outlives a restart of the broker").of(ofLocks),
	remoting.UnlockBatchMQ:             serves(deferred(unlockQueues), "").of(ofLocks),
	remoting.CheckClientConfig:         serves(now(checkClientConfig), ""),
	remoting.SendReplyMessage:          serves(deferred(sendReply), "the producer that asked may be connected to any node"),
	remoting.SendReplyMessageV2:        serves(deferred(sendReply), "as SEND_REPLY_MESSAGE"),
	remoting.UnregisterClient:          serves(now(unregister), ""),
	remoting.GetConsumerListByGroup:    serves(consumerList, ""),
	remoting.GetConsumerConnectionList: serves(now(consumerConnections), ""),
	remoting.GetProducerConnectionList: serves(now(producerConnections), ""),

	remoting.GetRouteInfoByTopic:           serves(route, "addresses of the listener by which the client came in"),
	remoting.GetBrokerClusterInfo:          serves(now(clusterInfo), ""),
	remoting.GetAllTopicListFromNameServer: serves(now(topicList), ""),
	remoting.GetTopicsByCluster:            serves(now(topicsByCluster), ""),

	remoting.UpdateAndCreateTopic:     serves(deferred(createTopic), "on the broker that gets the request; queues are added, and where fewer are asked for, hidden"),
	remoting.UpdateAndCreateTopicList: serves(deferred(createTopics), "stops at the first that is refused"),
	remoting.DeleteTopicInBroker:      serves(deferred(deleteTopic), "on the broker that gets the request; a topic is gone with the last that had it").of(ofDeletion),
	remoting.DeleteTopicInNameServer:  serves(now(forgetRoute), "changes nothing: a topic that brokers have has a route"),
	remoting.GetTopicConfig:           serves(now(showTopicConfig), ""),
	remoting.GetAllTopicConfig:        serves(now(topicConfigs), "everything in one answer"),

	remoting.GetTopicStatsInfo:           serves(now(topicStats), "topicPutTps is that of the last minute, Kafka producers included").of(named),
	remoting.GetEarliestMessageStoreTime: serves(now(earliestTime), "").of(named),
	remoting.GetConsumeStats:             serves(deferred(consumeStats), "consumeTps is how fast the progress went on in the last minute").of(named),
	remoting.QueryTopicConsumeByWho:      serves(deferred(groupsOfTopic), ""),
	remoting.QueryTopicsByConsumer:       serves(deferred(topicsOfGroup), ""),
	remoting.QuerySubscriptionByConsumer: serves(now(subscriptionOf), ""),
	remoting.QueryConsumeTimeSpan:        serves(deferred(timeSpans), "").of(named),
	remoting.QueryCorrectionOffset:       serves(deferred(correctionOffsets), "").of(named),
	remoting.CloneGroupOffset:            serves(deferred(cloneOffsets), ""),
	remoting.GetAllConsumerOffset:        serves(deferred(allOffsets), "").of(named),
	remoting.GetAllProducerInfo:          serves(now(producers), ""),

	remoting.InvokeBrokerToResetOffset:       serves(deferred(resetOffset), "members learn it from their pulls, and older clients by RESET_CONSUMER_CLIENT_OFFSET, too").of(named),
	remoting.InvokeBrokerToGetConsumerStatus: serves(deferred(consumerStatus), "clients answer"),
	remoting.ConsumeMessageDirectly:          serves(deferred(consumeDirectly), "the client answers"),
	remoting.GetConsumerRunningInfo:          serves(deferred(runningInfo), "the client answers"),

	remoting.UpdateAndCreateSubscriptionGroup:     serves(deferred(setGroup), "on the broker that gets the request; fields that would not act must have their defaults"),
	remoting.UpdateAndCreateSubscriptionGroupList: serves(deferred(setGroups), ""),
	remoting.GetSubscriptionGroupConfig:           serves(now(groupConfig), ""),
	remoting.GetAllSubscriptionGroupConfig:        serves(now(allGroupConfigs), "everything in one answer"),
	remoting.DeleteSubscriptionGroup:              serves(deferred(deleteGroup), "on the broker that gets the request; retry and dead-letter topics are deleted as topics"),
	remoting.SetMessageRequestMode:                serves(deferred(setMode), "for the whole cluster, whichever broker is told"),
	remoting.GetAllMessageRequestMode:             serves(now(allModes), ""),
	remoting.QueryAssignment:                      serves(queryAssignment, "strategies AVG and AVG_BY_CIRCLE"),
	remoting.UpdateAndGetGroupForbidden:           serves(deferred(groupForbidden), ""),

	remoting.AuthCreateUser: serves(deferred(createUser), "the users who log in by Kafka's protocol, too"),
	remoting.AuthUpdateUser: serves(deferred(updateUser), ""),
	remoting.AuthDeleteUser: serves(deferred(deleteUser), "with the user's rules"),
	remoting.AuthGetUser:    serves(now(getUser), "without the password"),
	remoting.AuthListUser:   serves(now(listUsers), "without the passwords"),
	remoting.AuthCreateACL:  serves(deferred(setAccess), "the rules of Kafka's ACLs; policies of type Custom"),
	remoting.AuthUpdateACL:  serves(deferred(setAccess), "as AUTH_CREATE_ACL"),
	remoting.AuthDeleteACL:  serves(deferred(deleteAccess), ""),
	remoting.AuthGetACL:     serves(now(getAccess), "rules about topics, groups and the cluster"),
	remoting.AuthListACL:    serves(now(listAccess), "as AUTH_GET_ACL"),

	remoting.UpdateAndCreateACLConfig: serves(deferred(setAccessConfig), "an account is a user, and its permissions are rules"),
	remoting.DeleteACLConfig:          serves(deferred(deleteAccessConfig), ""),
	remoting.GetBrokerClusterACLInfo:  serves(now(accessConfigVersion), ""),

	remoting.UpdateBrokerConfig: serves(deferred(setNodeConfig), "settings by either name; what is read at a start alone is refused"),

	remoting.PutKVConfig:          serves(deferred(putKV), "ORDER_TOPIC_CONFIG is shown in routes").of(ofKVs),
	remoting.GetKVConfig:          serves(deferred(getKV), "").of(ofKVs),
	remoting.DeleteKVConfig:       serves(deferred(deleteKV), "").of(ofKVs),
	remoting.GetKVListByNamespace: serves(deferred(listKVs), "").of(ofKVs),

	remoting.WipeWritePermOfBroker:            serves(deferred(closeBroker), "in routes; what is sent nevertheless is stored").of(ofKVs),
	remoting.AddWritePermOfBroker:             serves(deferred(openBroker), "").of(ofKVs),
	remoting.GetSystemTopicListFromNameServer: serves(now(systemTopics), ""),
	remoting.GetSystemTopicListFromBroker:     serves(now(brokerSystemTopics), ""),
	remoting.GetBrokerMemberGroup:             serves(now(brokerMembers), "a leader has no slaves that serve clients"),

	remoting.GetBrokerRuntimeInfo:         serves(deferred(runtimeInfo), "there are no thread pools, and what would be theirs is 0").of(named),
	remoting.GetBrokerConfig:              serves(now(brokerConfig), "every setting as it holds now, by its own name and by RocketMQ's"),
	remoting.GetNameServerConfig:          serves(now(nodeConfig), "the settings of the node"),
	remoting.UpdateNameServerConfig:       serves(deferred(setNodeConfig), "as UPDATE_BROKER_CONFIG"),
	remoting.ViewBrokerStatsData:          serves(now(brokerStats), "TOPIC_PUT_NUMS, TOPIC_PUT_SIZE, GROUP_GET_NUMS, GROUP_GET_SIZE, SNDBCK_PUT_NUMS, BROKER_PUT_NUMS, BROKER_GET_NUMS").of(named),
	remoting.GetBrokerConsumeStats:        serves(deferred(brokerConsumeStats), "").of(named),
	remoting.QueryConsumeQueue:            serves(deferred(queueEntries), "physicSize of a message in a batch is its share").of(named),
	remoting.CleanExpiredConsumeQueue:     serves(deferred(clean), "a round of retention; it comes by itself, too").of(named),
	remoting.CleanUnusedTopic:             serves(deferred(clean), "as CLEAN_EXPIRED_CONSUMEQUEUE").of(named),
	remoting.DeleteExpiredCommitLog:       serves(deferred(clean), "as CLEAN_EXPIRED_CONSUMEQUEUE").of(named),
	remoting.GetBrokerHAStatus:            serves(now(followers), "the other replicas of the broker's shard").of(named),
	remoting.ResumeCheckHalfMessage:       serves(deferred(resumeChecks), "the producers of a discarded transactional message are asked anew").of(named),
	remoting.GetAllDelayOffset:            serves(now(delayOffsets), "empty: delay levels have no queues of their own"),
	remoting.GetTimerCheckPoint:           serves(now(timerCheckPoint), "the time up to which timers were delivered; the rest is 0").of(named),
	remoting.GetTimerMetrics:              serves(now(timerMetrics), "how many messages wait in each topic").of(named),
	remoting.GetUnitTopicList:             serves(now(noUnits), "empty: topics have no units"),
	remoting.GetHasUnitSubTopicList:       serves(now(noUnits), "as GET_UNIT_TOPIC_LIST"),
	remoting.GetHasUnitSubUnunitTopicList: serves(now(noUnits), "as GET_UNIT_TOPIC_LIST"),

	remoting.ControllerGetMetadataInfo:  serves(now(controllerMetadata), "the metadata quorum"),
	remoting.ControllerGetSyncStateData: serves(now(syncStateSets), "a replica's broker id is the id of its node"),
	remoting.GetBrokerEpochCache:        serves(deferred(brokerEpochs), "the terms of the broker's shard").of(named),
	remoting.ControllerElectMaster:      serves(deferred(electMaster), "the replica becomes the preferred leader, too").of(ofController),
	remoting.CleanBrokerData:            serves(deferred(cleanReplicas), "other nodes take the places of the replicas").of(ofController),
	remoting.GetControllerConfig:        serves(now(nodeConfig), "the settings of the node"),
	remoting.UpdateControllerConfig:     serves(deferred(setClusterConfig), "as UPDATE_BROKER_CONFIG, for all nodes"),

	remoting.UpdateColdDataFlowConfig: serves(deferred(setColdThresholds), "sets the group's consume.cold.read.threshold"),
	remoting.RemoveColdDataFlowConfig: serves(deferred(removeColdThreshold), ""),
	remoting.GetColdDataFlowInfo:      serves(now(showColdReads), "").of(named),
	remoting.SetCommitLogReadMode:     serves(deferred(setReadAhead), "sets log.read.ahead.enable of the node"),
	remoting.ExportRocksDBConfig:      serves(deferred(exportConfigs), "to export/SHARD in the data directory of the broker's leader").of(named),

	remoting.SwitchTimerEngine: refuses(remoting.RequestCodeNotSupported, "there is one engine for timers and nothing to switch; duolog delayed list shows what waits"),

	remoting.RegisterBroker:            refuses(remoting.NoPermission, foreignBroker),
	remoting.UnregisterBroker:          refuses(remoting.NoPermission, foreignBroker),
	remoting.BrokerHeartbeat:           refuses(remoting.NoPermission, foreignBroker),
	remoting.QueryDataVersion:          refuses(remoting.NoPermission, foreignBroker),
	remoting.RegisterTopicInNameServer: refuses(remoting.NoPermission, foreignBroker),

	remoting.CheckTransactionState: refuses(remoting.RequestCodeNotSupported, "brokers ask it of producers, not the other way round"),
})
