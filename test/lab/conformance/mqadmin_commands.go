package conformance

import (
	"slices"
)

// An adminCommand is an mqadmin command and the steps that verify it. Both clusters run the same steps and must match
// the same patterns.
type adminCommand struct {
	name        string
	steps       []step
	note        string // how duolog differs, or the alternative to use
	unsupported bool
	apacheNeeds string // prerequisite that the Apache test cluster lacks
}

// adminCommands lists all commands in execution order. Later commands depend on the effects of earlier ones.
var adminCommands = slices.Concat(topicCommands, messageCommands, groupCommands, brokerCommands, accessCommands,
	unsupportedCommands, controllerCommands)

// Notes shared by several commands.
const (
	ownSettings  = "shows the [settings of the node](configuration.md), also by RocketMQ's names"
	retention    = "runs a retention pass, which frees commitlog and indexes together"
	noPasswords  = "shows no passwords"
	noLiteTopics = "lite topics are not supported: use an ordinary topic, and a tag in place of the lite topic's name"
)

var topicCommands = []adminCommand{
	{name: "clusterList", steps: []step{see("clusterList", `DefaultCluster +broker-0 +0 +(?P<broker>\S+) +V5_5_0`)}},
	{name: "getSyncStateSet",
		note: "a replica's broker id is the id of its node; SyncStateSetEpoch counts changes of the replicas",
		steps: []step{
			see("getSyncStateSet -a $controller -b broker-0", `#MasterBrokerId\t1\n#MasterAddr\t(?P<broker>\S+)`,
				"^InSyncReplica:.*brokerId=2"),
		}},
	{name: "updateTopic", steps: []step{do("updateTopic -b $broker -t orders -r 1 -w 1", "success")}},
	{name: "topicRoute", steps: []step{see("topicRoute -t orders", `"readQueueNums":1`, "$broker", "!broker-1")}},
	{name: "updateTopicList", steps: []step{
		do("updateTopicList -b $broker -f topics.json", "success"),
		see("topicRoute -t listed", `"readQueueNums":2`),
	}},
	{name: "topicList", note: "Apache's internal topics, such as SCHEDULE_TOPIC_XXXX, do not exist", steps: []step{
		see("topicList", "^orders$", "^listed$"),
	}},
	{name: "topicClusterList", steps: []step{see("topicClusterList -t orders", "^DefaultCluster$")}},
	{name: "allocateMQ", steps: []step{see("allocateMQ -t listed -i a,b", `"b":\[[^\]]*"queueId":`)}},
	{name: "updateTopicPerm", steps: []step{
		do("updateTopicPerm -b $broker -t listed -p 4", "from 6 to 4"),
		see("topicRoute -t listed", `"perm":4`),
	}},
	{name: "updateOrderConf", steps: []step{
		do("updateOrderConf -t listed -m put -v broker-0:2", "success"),
		see("updateOrderConf -t listed -m get", "broker-0:2"),
	}},
	{name: "updateKvConfig", steps: []step{
		do("updateKvConfig -s ORDER_TOPIC_CONFIG -k listed -v broker-0:1", "success"),
		see("updateOrderConf -t listed -m get", "broker-0:1"),
	}},
	{name: "updateNamesrvConfig",
		note: "takes the [settings of the node](configuration.md); the only supported name server key is " +
			"orderMessageEnable", steps: []step{
			do("updateNamesrvConfig -k orderMessageEnable -v false", "success"),
			see("topicRoute -t listed", "!broker-0:1"),
			do("updateNamesrvConfig -k orderMessageEnable -v true", "success"),
			see("topicRoute -t listed", "broker-0:1"),
		}},
	{
		name: "getNamesrvConfig", note: ownSettings,
		steps: []step{see("getNamesrvConfig", "orderMessageEnable *= +true")},
	},
	{name: "deleteKvConfig", steps: []step{
		do("deleteKvConfig -s ORDER_TOPIC_CONFIG -k listed", "success"),
		see("topicRoute -t listed", "!broker-0:1"),
	}},
	{name: "deleteTopic", steps: []step{
		do("deleteTopic -c DefaultCluster -t listed", "success"),
		see("topicList", "^orders$", "!^listed$"),
	}},
	{name: "wipeWritePerm", steps: []step{
		do("wipeWritePerm -b broker-0", "OK"),
		see("topicRoute -t orders", `"perm":4`),
	}},
	{name: "addWritePerm", steps: []step{
		do("addWritePerm -b broker-0", "OK"),
		see("topicRoute -t orders", `"perm":6`),
	}},
}

var messageCommands = []adminCommand{
	{name: "topicStatus", steps: []step{
		do("clients", `msgId=(?P<id>\w+), offsetMsgId=(?P<offsetID>\w+)`),
		see("topicStatus -t orders", "broker-0 +0 +0 +3 +20"),
	}},
	{name: "sendMessage", steps: []step{
		do("sendMessage -t orders -p by-hand -k order-3 -c sent", "broker-0 +0 +SEND_OK"),
		see("topicStatus -t orders", "broker-0 +0 +0 +4 +20"),
	}},
	{
		name:  "queryMsgById",
		steps: []step{see("queryMsgById -t orders -i $offsetID", `Keys: +\[order-0\]`, `Tags: +\[paid\]`)},
	},
	{
		name: "queryMsgByKey", note: "there is no index by tag (`-p T`)",
		steps: []step{see("queryMsgByKey -t orders -k order-0", "$id +0 +0")},
	},
	{name: "queryMsgByUniqueKey", steps: []step{see("queryMsgByUniqueKey -t orders -i $id", `Keys: +\[order-0\]`)}},
	{
		name:  "queryMsgByOffset",
		steps: []step{see("queryMsgByOffset -t orders -b broker-0 -i 0 -o 1", `Keys: +\[order-1\]`)},
	},
	{name: "queryMsgTraceById", steps: []step{
		see("queryMsgTraceById -i $id", "^Pub +shop .*success"),
		see("queryMsgByKey -t RMQ_SYS_TRACE_TOPIC -k order-0", "^[0-9A-F]{32}"),
	}},
	{name: "printMsg", steps: []step{see("printMsg -t orders -s sent", "BODY: by-hand", "!body-0")}},
	{
		name: "printMsgByQueue", steps: []step{
			see("printMsgByQueue -t orders -a broker-0 -i 0 -p true -d true", "BODY: body-0", "BODY: by-hand"),
		},
	},
	{
		name:  "consumeMessage",
		steps: []step{see("consumeMessage -t orders -b broker-0 -i 0 -o 2 -c 1", "BODY: body-2", "!body-1")},
	},
	{name: "queryCq", note: "physical offsets are positions in the log, not byte offsets", steps: []step{
		see("queryCq -b $broker -t orders -q 0 -i 0 -c 1", "max: 4, min: 0", "tagsCode=3433164"),
	}},
	{name: "sendMsgStatus", steps: []step{do("sendMsgStatus -b broker-0 -c 2", "SEND_OK")}},
	{name: "checkMsgSendRT", steps: []step{do("checkMsgSendRT -t timed -a 3", "true", "!false", "Avg RT")}},
	{
		name:  "clusterRT",
		steps: []step{do(`until broker-0.*\n clusterRT -a 3 -c DefaultCluster`, `broker-0 +\S+ +3 +0`)},
	},
}

var groupCommands = []adminCommand{
	{name: "updateSubGroup", note: "rejects `-i`, `-w` and attributes, which would have no effect", steps: []step{
		do("updateSubGroup -c DefaultCluster -g spare -r 3", "success"),
	}},
	{name: "getConsumerConfig", steps: []step{see("getConsumerConfig -g spare", "retryMaxTimes *= +3")}},
	{name: "updateSubGroupList", steps: []step{
		do("updateSubGroupList -b $broker -f groups.json", "success"),
		see("getConsumerConfig -g audit", "retryMaxTimes *= +7"),
	}},
	{name: "setConsumeMode", note: "applies to the whole cluster, whichever broker receives it", steps: []step{
		do("setConsumeMode -c DefaultCluster -t orders -g spare -m POP", "success"),
	}},
	{name: "consumerConnection", steps: []step{
		see("consumerConnection -g billing", `^(?P<client>\S+) +\S+ +JAVA +V5_5_0`, `^orders +\*`, "CONSUME_PASSIVELY"),
	}},
	{
		name:  "consumerStatus",
		steps: []step{see("consumerStatus -g billing -i $client", "#Consumer Offset#", "^orders +broker-0 +0 +4")},
	},
	{name: "consumerProgress", steps: []step{see("consumerProgress -g billing", "^orders +broker-0 +0 +4 +4 +0")}},
	{
		name:  "brokerConsumeStats",
		steps: []step{see("brokerConsumeStats -b $broker", "^orders +billing +broker-0 +0 +4 +4 +0")},
	},
	{
		name: "statsAll", note: "includes Kafka clients",
		steps: []step{see("statsAll -t orders", "^orders +billing +0 ")},
	},
	{name: "producerConnection", steps: []step{see("producerConnection -g shop -t orders", "JAVA +V5_5_0")}},
	{name: "producer", steps: []step{see("producer -b $broker", `\(shop\).*JAVA`)}},
	{name: "cloneGroupOffset", steps: []step{
		do("updateTopic -b $broker -t %RETRY%audit -r 1 -w 1", "success"),
		do("cloneGroupOffset -s billing -d audit -t orders", "success"),
		see("consumerProgress -g audit", "^orders +broker-0 +0 +4 +4 "),
	}},
	{name: "resetOffsetByTime", steps: []step{
		do("resetOffsetByTime -g audit -t orders -s 0"),
		see("consumerProgress -g audit", "^orders +broker-0 +0 +4 +0 "),
	}},
	{name: "skipAccumulatedMessage", steps: []step{
		do("skipAccumulatedMessage -g audit -t orders"),
		see("consumerProgress -g audit", "^orders +broker-0 +0 +4 +4 "),
	}},
	{name: "deleteSubGroup", note: "with `-b`, a group stays listed while it has a retry topic", steps: []step{
		// without -r, Apache's broker creates the group again at once
		do("deleteSubGroup -c DefaultCluster -g spare -r true", "success"),
		do("exportMetadata -b $broker -g -f $dir", "success"),
		do("cat $dir/subscriptionGroup.json", `"audit"`, `!"spare"`),
	}},
	{name: "updateColdDataFlowCtrGroupConfig",
		note: "the threshold survives a restart; see [cold data](consumers.md#cold-data)", steps: []step{
			do("updateColdDataFlowCtrGroupConfig -c DefaultCluster -g audit -v 4096", "success"),
		}},
	{
		name:  "getColdDataFlowCtrInfo",
		steps: []step{see("getColdDataFlowCtrInfo -b $broker", `"audit":4096`, `"cgColdReadThreshold":3145728`)},
	},
	{name: "removeColdDataFlowCtrGroupConfig", steps: []step{
		do("removeColdDataFlowCtrGroupConfig -c DefaultCluster -g audit", "success"),
		see("getColdDataFlowCtrInfo -b $broker", "configTable", `!"audit"`),
	}},
}

var brokerCommands = []adminCommand{
	{name: "brokerStatus", note: "thread pool statistics are 0", steps: []step{
		see("brokerStatus -b $broker", "msgPutTotalTodayNow *: [1-9]", `commitLogDiskRatio *: 0\.`),
	}},
	{name: "updateBrokerConfig", note: "takes the [settings of the node](configuration.md), also by RocketMQ's names",
		steps: []step{
			do("updateBrokerConfig -b $broker -k transactionCheckMax -v 9", "success"),
		}},
	{name: "getBrokerConfig", note: ownSettings, steps: []step{
		see("getBrokerConfig -b $broker", "transactionCheckMax *= +9", "brokerName *= +broker-0"),
	}},
	{name: "setCommitLogReadAheadMode", note: "applies to all shards of the node, and survives a restart",
		steps: []step{
			do("setCommitLogReadAheadMode -b $broker -m 1", "success, mode: 1"),
			see("getBrokerConfig -b $broker", "dataReadAheadEnable *= +false"),
		}},
	{name: "cleanExpiredCQ", note: retention, steps: []step{do("cleanExpiredCQ -b $broker", "success")}},
	{name: "cleanUnusedTopic", note: retention, steps: []step{do("cleanUnusedTopic -b $broker", "success")}},
	{
		name: "deleteExpiredCommitLog", note: retention,
		steps: []step{do("deleteExpiredCommitLog -b $broker", "success")},
	},
	{name: "exportMetadata", steps: []step{
		do("exportMetadata -c DefaultCluster -f $dir", "success"),
		do("cat $dir/metadata.json", `"topicName":"orders"`, `"groupName":"billing"`),
	}},
	{name: "exportConfigs", steps: []step{
		do("exportConfigs -c DefaultCluster -f $dir", "success"),
		do("cat $dir/configs.json", `"brokerName":"broker-0"`, "flushDiskType"),
	}},
	{name: "exportMetrics", note: "the separate rates of transactional and delayed messages are 0", steps: []step{
		do("exportMetrics -c DefaultCluster -f $dir", "success"),
		do("cat $dir/metrics.json", `"topicSize":[1-9]`, "JAVA%V5_5_0"),
	}},
	{name: "rocksDBConfigToJson",
		note:        "the broker writes the files to `export/SHARD` in its data directory; `-p` has no RocksDB to read",
		apacheNeeds: "configs in RocksDB", steps: []step{
			do("rocksDBConfigToJson -b $broker", "export done"),
			see("cat $dir/$export/topics.json", `"topicName":"orders"`),
			see("cat $dir/$export/consumerOffset.json", `"orders@billing":\{\s*"?0"?:4`),
		}},
	{name: "haStatus", note: "followers are named by their replica ids", steps: []step{
		see("haStatus -b $broker", `#SlaveNum\t[12]`, `#InSyncSlaveNum\t[12]`),
	}},
}

var accessCommands = []adminCommand{
	{name: "createUser", steps: []step{do("createUser -c DefaultCluster -u alice -p secret-of-alice", "success")}},
	{name: "getUser", note: noPasswords, steps: []step{see("getUser -b $broker -u alice", "alice .*Normal +enable")}},
	{
		name:  "createAcl",
		steps: []step{do("createAcl -b $broker -s User:alice -r Topic:orders -a Pub -d Allow", "success")},
	},
	{name: "getAcl", steps: []step{see("getAcl -b $broker -s User:alice", `Topic:orders +\[Pub\].*Allow`)}},
	{
		name: "updateAcl", steps: []step{
			do("updateAcl -b $broker -s User:alice -r Topic:orders -a Sub -i 10.1.0.0/16 -d Deny", "success"),
		},
	},
	{name: "listAcl", steps: []step{see("listAcl -b $broker", `Topic:orders +\[Sub\].*10.1.0.0/16.*Deny`, "!Pub")}},
	{name: "deleteAcl", steps: []step{
		do("deleteAcl -b $broker -s User:alice", "success"),
		see("listAcl -b $broker", "!alice"),
	}},
	{name: "updateUser", steps: []step{
		do("updateUser -b $broker -u alice -s disable", "success"),
		see("getUser -b $broker -u alice", "alice .*disable"),
		do("updateUser -b $broker -u alice -s enable", "success"),
		do("updateUser -b $broker -u alice -t Super", "success"),
	}},
	{name: "listUser", note: noPasswords, steps: []step{see("listUser -b $broker", "alice .*Super")}},
	{name: "deleteUser", steps: []step{
		do("deleteUser -c DefaultCluster -u alice", "success"),
		see("listUser -b $broker", "!alice"),
	}},
	{name: "copyUser", note: "copies from Apache's brokers; duolog does not return passwords, and all nodes of a " +
		"cluster have the same users", steps: []step{
		do("createUser -b $source -u for-$name -p secret-of-a-guest", "success"),
		do("copyUser -f $source -t $broker -u for-$name", "success"),
		see("listUser -b $broker", "for-$name"),
	}},
	{name: "copyAcl", steps: []step{
		do("createAcl -b $source -s User:for-$name -r Group:audit -a Sub -d Allow", "success"),
		do("copyAcl -f $source -t $broker -s User:for-$name", "success"),
		see("getAcl -b $broker -s User:for-$name", `Group:audit +\[Sub\]`),
	}},
}

var unsupportedCommands = []adminCommand{
	{
		name: "updateStaticTopic", unsupported: true,
		steps: []step{do("updateStaticTopic -c DefaultCluster -t static -qn 4")},
	},
	{name: "remappingStaticTopic", unsupported: true,
		note: "there are no static topics; `duolog node drain` moves shards with their queues", steps: []step{
			do("remappingStaticTopic -b broker-0 -t static"),
		}},
	{name: "getBrokerLiteInfo", unsupported: true, steps: []step{
		do("updateTopic -b $broker -t parent -a +message.type=$parentType", "success"),
		do("updateSubGroup -b $broker -g lite $bind", "success"),
		see("topicRoute -t parent", "broker-0"),
		do("getBrokerLiteInfo -b $broker", "!error"),
	}},
	{
		name: "getParentTopicInfo", unsupported: true, note: noLiteTopics,
		steps: []step{do("getParentTopicInfo -p parent", "^broker-0", "!error")},
	},
	{
		name: "getLiteTopicInfo", unsupported: true, note: noLiteTopics,
		steps: []step{do("getLiteTopicInfo -p parent -l chat", "^broker-0", "!error")},
	},
	{name: "getLiteClientInfo", unsupported: true, note: noLiteTopics, steps: []step{
		do("getLiteClientInfo -p parent -g lite -c one", "^broker-0", "!error"),
	}},
	{
		name: "getLiteGroupInfo", unsupported: true, note: noLiteTopics,
		steps: []step{do("getLiteGroupInfo -p parent -g lite", "!error")},
	},
	{
		name: "triggerLiteDispatch", unsupported: true, note: noLiteTopics,
		steps: []step{do("triggerLiteDispatch -p parent -g lite", "dispatched")},
	},
	{
		name: "exportPopRecord", unsupported: true,
		steps: []step{do("exportPopRecord -b $broker", "Export broker records,")},
	},
	{
		name: "resetMasterFlushOffset", unsupported: true,
		steps: []step{do("resetMasterFlushOffset -b $broker -o 0", "success")},
	},
	{
		name: "switchTimerEngine", unsupported: true, apacheNeeds: "timers in RocksDB",
		steps: []step{do("switchTimerEngine -b $broker -e F", "success")},
	},
	{name: "checkRocksdbCqWriteProgress", unsupported: true, apacheNeeds: "queues in RocksDB", steps: []step{
		do("checkRocksdbCqWriteProgress -n $namesrv -c DefaultCluster", "check doing"),
	}},
	{
		name: "addBroker", unsupported: true, apacheNeeds: "a broker container",
		steps: []step{do("addBroker -c $broker -b broker.conf", "success")},
	},
	{name: "removeBroker", unsupported: true, apacheNeeds: "a broker container", steps: []step{
		do("removeBroker -c $broker -b DefaultCluster:other:0", "success"),
	}},
	{name: "exportMetadataInRocksDB", unsupported: true, note: "reads files of Apache's broker; use exportMetadata",
		apacheNeeds: "configs in RocksDB", steps: []step{
			do("exportMetadataInRocksDB -p $dir/$export -t topics", "orders"),
		}},
	{name: "dumpCompactionLog", unsupported: true, note: "reads files of Apache's broker; use printMsg",
		apacheNeeds: "a compaction log", steps: []step{
			do("dumpCompactionLog -f $dir/compactionLog", "MessageExt"),
		}},
}

var controllerCommands = []adminCommand{
	{
		name: "startMonitoring", steps: []step{
			do("until endRound startMonitoring", "reportUndoneMsgs.*consumerGroup=billing, topic=orders"),
		},
	},
	{name: "getControllerMetaData", note: "shows the metadata quorum; `-a` is the address of any name server or broker",
		steps: []step{
			see("getControllerMetaData -a $controller", `#ControllerLeaderAddress\t127`, `#Peer:\t\w+:127`),
		}},
	{name: "electMaster", note: "the replica becomes the preferred leader, too",
		apacheNeeds: "a fix: it elects, but mqadmin fails to parse the response", steps: []step{
			do("electMaster -a $controller -c DefaultCluster -bn broker-0 -b 2", `#BrokerMasterAddr\t(?P<master>\S+)`),
			see("topicRoute -t orders", `0"?:"$master"`),
			see("printMsg -t orders", "BODY: by-hand"),
		}},
	{name: "getBrokerEpoch", note: "shows the terms of the leader's log", steps: []step{
		see("getSyncStateSet -a $controller -b broker-0", `#MasterBrokerId\t2`, `#MasterEpoch\t(?P<epoch>\d+)`),
		see("getBrokerEpoch -b broker-0", "(?s)#Epoch.*epoch=$epoch,"),
	}},
	{name: "updateControllerConfig", note: "sets a [setting](configuration.md) on all nodes, such as " +
		"auto.leader.rebalance.enable; the keys of Apache's controller are rejected", steps: []step{
		do("updateControllerConfig -a $controller -k $controllerKey -v false", "success"),
	}},
	{
		name: "getControllerConfig", note: ownSettings,
		steps: []step{see("getControllerConfig -a $controller", "$controllerKey *= +false")},
	},
	{name: "cleanBrokerMetadata", note: "the replica moves to another node; a broker cannot be removed as a whole",
		steps: []step{
			do("cleanBrokerMetadata -a $controller -c DefaultCluster -bn broker-0 -b 1 -l", "success"),
			see("getSyncStateSet -a $controller -b broker-0", "!brokerId=1,"),
		}},
}
