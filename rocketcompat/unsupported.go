package rocketcompat

import (
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/produce"
)

// Error messages for Apache RocketMQ features that duolog does not support, with alternatives. Tools display them to
// users.
const (
	unusedCode   = "the code is defined, but Apache RocketMQ brokers do not serve it either"
	toClients    = "brokers send this request to clients and do not accept it"
	noController = "this request is internal to Apache RocketMQ's brokers and controllers; duolog elects leaders " +
		"with Raft, and mqadmin getSyncStateSet shows them"
	noContainer = "broker containers are not supported: start another node to join the cluster (duolog start)"
	noSlaves    = "replicas catch up automatically through Raft; mqadmin haStatus shows their progress"
	noWhiteList = "address whitelists are not supported, and requests must be signed; an ACL can be limited to an " +
		"address: duolog acl add NAME read topic:orders --host 10.0.0.7"
	noPopStore = "POP state is stored only in the log, so there is nothing to roll back: duolog group describe " +
		"GROUP shows it"
	noPeek         = "peek is not supported: pull the messages instead, which does not acquire them"
	noStaticTopics = "static topics are not supported: create an ordinary topic, whose queues do not move between " +
		"brokers"
	noRocksDB = "duolog does not use RocksDB; mqadmin queryCq shows the index of a queue"
)

// unsupported lists the request codes that get each message.
var unsupported = map[string][]remoting.RequestCode{
	unusedCode: {
		remoting.QueryBrokerOffset, remoting.GetTopicConfigList, remoting.GetTopicNameList, remoting.TriggerDeleteFiles,
		remoting.GetClientConfig, remoting.SuspendConsumer, remoting.ResumeConsumer,
		remoting.ResetConsumerOffsetInConsumer,
		remoting.ResetConsumerOffsetInBroker, remoting.AdjustConsumerThreadPool, remoting.WhoConsumeTheMessage,
		remoting.RegisterFilterServer, remoting.RegisterMessageFilterClass,
	},
	toClients: {
		remoting.NotifyConsumerIDsChanged, remoting.ResetConsumerClientOffset, remoting.GetConsumerStatusFromClient,
		remoting.PushReplyMessageToClient,
	},
	noController: {
		remoting.ControllerAlterSyncStateSet, remoting.ControllerRegisterBroker, remoting.ControllerGetReplicaInfo,
		remoting.NotifyBrokerRoleChanged,
		remoting.ControllerGetNextBrokerID, remoting.ControllerApplyBrokerID, remoting.BrokerCloseChannel,
		remoting.CheckNotActiveBroker, remoting.GetBrokerLiveInfo, remoting.GetSyncStateData,
		remoting.RaftBrokerHeartBeatEvent,
	},
	noContainer: {
		remoting.AddBroker, remoting.RemoveBroker,
	},
	noSlaves: {
		remoting.NotifyMinBrokerIDChange, remoting.ExchangeBrokerHAInfo, remoting.ResetMasterFlushOffset,
	},
	noWhiteList: {
		remoting.UpdateGlobalWhiteAddressesConfig,
	},
	noPeek: {
		remoting.PeekMessage,
	},
	noPopStore: {
		remoting.PopRollback,
	},
	noStaticTopics: {
		remoting.UpdateAndCreateStaticTopic,
	},
	produce.NoLiteTopics: {
		remoting.PopLiteMessage, remoting.LiteSubscriptionCtl, remoting.AckLiteMessage, remoting.NotifyUnsubscribeLite,
		remoting.GetBrokerLiteInfo, remoting.GetParentTopicInfo, remoting.GetLiteTopicInfo, remoting.GetLiteClientInfo,
		remoting.GetLiteGroupInfo, remoting.TriggerLiteDispatch,
	},
	noRocksDB: {
		remoting.CheckRocksDBProgress,
	},
}

func withUnsupported(table map[remoting.RequestCode]entry) map[remoting.RequestCode]entry {
	for remark, codes := range unsupported {
		for _, code := range codes {
			table[code] = rejects(remoting.RequestCodeNotSupported, remark)
		}
	}
	return table
}
