package rocketcompat

import "github.com/duolog/duolog/protocol/remoting"

// What Apache RocketMQ has and this broker has not, and what to do instead: users read these sentences in the answers of its tools.
const (
	unusedCode     = "the code has a name, and no broker of Apache RocketMQ serves it either"
	toClients      = "brokers send it to clients, not the other way round"
	noController   = "Apache's brokers and controllers say this to each other; nodes elect their leaders by Raft, and mqadmin getSyncStateSet shows them"
	noContainer    = "a node is no container of brokers: start another node, which joins the cluster (duolog start)"
	noSlaves       = "replicas catch up by themselves, by Raft; mqadmin haStatus shows how far they are"
	noWhiteList    = "no address is let in without a signature; a rule may be for an address: duolog acl add NAME read topic:orders --host 10.0.0.7"
	noPopStore     = "what consumers have popped is state of the log, in one place: duolog group describe shows it"
	noPeek         = "popped messages can't be looked at without being taken: pull them, which takes nothing"
	noStaticTopics = "there are no static topics: create an ordinary one, whose queues stay where they are"
	noLiteTopics   = "lite topics are not served: use an ordinary topic, and a tag in place of the lite topic's name"
	noRocksDB      = "nothing is kept in RocksDB here; mqadmin queryCq shows the index of a queue"
)

// unserved are the codes of each.
var unserved = map[string][]remoting.RequestCode{
	unusedCode: {
		remoting.QueryBrokerOffset, remoting.GetTopicConfigList, remoting.GetTopicNameList, remoting.TriggerDeleteFiles,
		remoting.GetClientConfig, remoting.SuspendConsumer, remoting.ResumeConsumer, remoting.ResetConsumerOffsetInConsumer,
		remoting.ResetConsumerOffsetInBroker, remoting.AdjustConsumerThreadPool, remoting.WhoConsumeTheMessage,
		remoting.RegisterFilterServer, remoting.RegisterMessageFilterClass,
	},
	toClients: {
		remoting.NotifyConsumerIDsChanged, remoting.ResetConsumerClientOffset, remoting.GetConsumerStatusFromClient,
		remoting.PushReplyMessageToClient,
	},
	noController: {
		remoting.ControllerAlterSyncStateSet, remoting.ControllerRegisterBroker, remoting.ControllerGetReplicaInfo, remoting.NotifyBrokerRoleChanged,
		remoting.ControllerGetNextBrokerID, remoting.ControllerApplyBrokerID, remoting.BrokerCloseChannel,
		remoting.CheckNotActiveBroker, remoting.GetBrokerLiveInfo, remoting.GetSyncStateData, remoting.RaftBrokerHeartBeatEvent,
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
	noLiteTopics: {
		remoting.PopLiteMessage, remoting.LiteSubscriptionCtl, remoting.AckLiteMessage, remoting.NotifyUnsubscribeLite,
		remoting.GetBrokerLiteInfo, remoting.GetParentTopicInfo, remoting.GetLiteTopicInfo, remoting.GetLiteClientInfo,
		remoting.GetLiteGroupInfo, remoting.TriggerLiteDispatch,
	},
	noRocksDB: {
		remoting.CheckRocksDBProgress,
	},
}

func withUnserved(table map[remoting.RequestCode]entry) map[remoting.RequestCode]entry {
	for sentence, codes := range unserved {
		for _, code := range codes {
			table[code] = refuses(remoting.RequestCodeNotSupported, sentence)
		}
	}
	return table
}
