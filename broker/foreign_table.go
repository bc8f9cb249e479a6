package broker

// foreign is the table of what the settings of Kafka and of RocketMQ say that this node does not have. A name that users bring must
// stand here or among the settings: broker/testdata has the names of both originals, and a test looks for each.
var foreign = []ForeignSection{
	{"Kafka", []Foreign{{
		Names:  "principal.builder.class",
		Unless: isOneOf(""), Answer: Refused,
		Doc: "Java classes are not run, and what this one makes of names would not hold. ssl.principal.mapping.rules makes names of certificates.",
	}, {
		Names:  "security.inter.broker.protocol",
		Unless: isSecured, Answer: Refused,
		Doc: "Nodes talk to each other by the listener CONTROLLER alone; listener.security.protocol.map=CONTROLLER:SSL secures it.",
	}, {
		Names: "sasl.mechanism.inter.broker.protocol sasl.mechanism.controller.protocol",
		Doc:   "Nodes don't log in to each other. With listener.security.protocol.map=CONTROLLER:SSL they show certificates.",
	}, {
		Names:  "sasl.jaas.config listener.name.*.sasl.jaas.config",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "Who can log in are the users of the cluster, which duolog user add makes, and kafka-configs.sh. Names and passwords in this setting count for nobody.",
	}, {
		Names: "sasl.kerberos.* sasl.oauthbearer.* sasl.login.* sasl.client.* sasl.server.max.receive.size security.providers delegation.token.* " +
			"listener.name.*.sasl.kerberos.* listener.name.*.sasl.oauthbearer.* listener.name.*.sasl.login.*",
		Doc: "It is about ways to log in that are not served, or about Java.",
	}, {
		Names:  "sasl.* security.* listener.name.*.sasl.*",
		Unless: isOneOf(""), Answer: Refused,
		Doc: "The node knows no setting of logins by this name, and might let in whom it is to keep out. sasl.enabled.mechanisms says how clients log in.",
	}, {
		Names: "ssl.protocol ssl.secure.random.implementation ssl.keymanager.algorithm ssl.trustmanager.algorithm ssl.provider " +
			"listener.name.*.ssl.protocol listener.name.*.ssl.secure.random.implementation listener.name.*.ssl.keymanager.algorithm " +
			"listener.name.*.ssl.trustmanager.algorithm listener.name.*.ssl.provider",
		Doc: "TLS is Go's: there are no providers to choose from. ssl.enabled.protocols says which versions clients may speak.",
	}, {
		Names: "ssl.allow.dn.changes ssl.allow.san.changes listener.name.*.ssl.allow.dn.changes listener.name.*.ssl.allow.san.changes",
		Doc:   "A new certificate may have other names than the one before.",
	}, {
		Names:  "ssl.* listener.name.*.ssl.*",
		Unless: isOneOf(""), Answer: Refused,
		Doc: "The node knows no setting of TLS by this name, and what it would secure might stay open. The names of files are set by ssl.keystore.location and " +
			"ssl.truststore.location.",
	}, {
		Names: "listener.name.*", Answer: Warned,
		Doc: "All listeners have the same settings.",
	}, {
		Names:  "create.topic.policy.class.name alter.config.policy.class.name",
		Unless: isOneOf(""), Answer: Refused,
		Doc: "Java classes are not run, so this policy would not be served, and everybody could make what it forbids.",
	}, {
		Names:  "config.providers config.providers.*",
		Unless: isOneOf(""), Answer: Refused,
		Doc: "Variables in values (${env:NAME}) are not replaced; write the values themselves, or give them by the environment.",
	}, {
		Names:  "remote.log.storage.system.enable",
		Unless: isOneOf("false"), Answer: Warned,
		Doc: "Remote storage is not served: all that is kept lies on the nodes' own disks.",
	}, {
		Names:  "zookeeper.connect",
		Unless: isInCluster, Answer: Warned,
		Doc: "There is no ZooKeeper: nodes are one cluster if controller.quorum.voters names the others. This one is a cluster of its own.",
	}, {
		Names:  "min.insync.replicas",
		Unless: isCopied(2), Answer: Warned,
		Doc: "A record is acknowledged when a majority of its shard's replicas has it: one where a node is alone, two of three in a cluster.",
	}, {
		Names:  "unclean.leader.election.enable",
		Unless: isOneOf("false"), Answer: Warned,
		Doc: "A leader is elected by a majority of the replicas and has all that was acknowledged; without a majority there is none.",
	}, {
		Names:  "controlled.shutdown.enable",
		Unless: isOneOf("true"), Answer: Warned,
		Doc: "A node that stops hands its leaderships over, and gets them back when it has been well for a while.",
	}, {
		Names:  "quota.producer.default quota.consumer.default client.quota.callback.class",
		Unless: isOneOf("", "9223372036854775807"), Answer: Warned,
		Doc: "There are no quotas: a client may take what the node can give.",
	}, {
		Names:  "max.connection.creation.rate",
		Unless: isOneOf("2147483647"), Answer: Warned,
		Doc: "Connections are taken as they come, up to max.connections.",
	}, {
		Names:  "advertised.host.name advertised.port host.name port",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "Kafka 3 has removed it. Say where the node listens by listeners, and what clients are told by advertised.listeners, each with PLAINTEXT://HOST:PORT.",
	}, {
		Names:  "log.message.timestamp.difference.max.ms",
		Unless: isOneOf("9223372036854775807"), Answer: Warned,
		Doc: "Kafka 4 has removed it; use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms.",
	}, {
		Names:  "metadata.log.dir",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "All that a node keeps lies in its one data directory (data.dir), the metadata, too.",
	}, {
		Names:  "cordoned.log.dirs",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "A node has one data directory; duolog node drain keeps new partitions away from it.",
	}, {
		Names:  "metric.reporters kafka.metrics.reporters",
		Unless: isOneOf("", "org.apache.kafka.common.metrics.JmxReporter"), Answer: Warned,
		Doc: "Java classes are not run; metrics are at /metrics of the HTTP listener.",
	}, {
		Names: "auto.include.jmx.reporter kafka.metrics.polling.interval.secs metrics.num.samples metrics.recording.level metrics.sample.window.ms telemetry.max.bytes",
		Doc:   "Metrics are at /metrics of the HTTP listener.",
	}, {
		Names: "num.network.threads num.io.threads num.recovery.threads.per.data.dir num.replica.fetchers num.replica.alter.log.dirs.threads background.threads " +
			"socket.send.buffer.bytes socket.receive.buffer.bytes socket.listen.backlog.size socket.connection.setup.timeout.ms " +
			"socket.connection.setup.timeout.max.ms queued.max.requests queued.max.request.bytes producer.purgatory.purge.interval.requests " +
			"fetch.purgatory.purge.interval.requests delete.records.purgatory.purge.interval.requests share.fetch.purgatory.purge.interval.requests " +
			"max.request.partition.size.limit early.start.listeners server.max.startup.time.ms",
		Doc: "The node shares out threads, buffers and queues by itself, within the memory that it has.",
	}, {
		Names: "inter.broker.listener.name control.plane.listener.name",
		Doc:   "Nodes reach each other by their listener CONTROLLER.",
	}, {
		Names: "replica.fetch.backoff.ms replica.fetch.max.bytes replica.fetch.min.bytes replica.fetch.response.max.bytes replica.fetch.wait.max.ms " +
			"replica.high.watermark.checkpoint.interval.ms replica.lag.time.max.ms replica.lag.max.messages replica.socket.receive.buffer.bytes " +
			"replica.socket.timeout.ms controller.socket.timeout.ms request.timeout.ms leader.imbalance.check.interval.seconds " +
			"leader.imbalance.per.broker.percentage controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms " +
			"unclean.leader.election.interval.ms eligible.leader.replicas.enable follower.fetch.last.tiered.offset.enable " +
			"alter.log.dirs.replication.quota.window.num alter.log.dirs.replication.quota.window.size.seconds replication.quota.window.num " +
			"replication.quota.window.size.seconds",
		Doc: "Replicas follow their shard's log by Raft, with times and sizes of its own.",
	}, {
		Names: "controller.performance.always.log.threshold.ms controller.performance.sample.period.ms controller.quorum.append.linger.ms " +
			"controller.quorum.auto.join.enable controller.quorum.election.backoff.max.ms controller.quorum.election.timeout.ms " +
			"controller.quorum.fetch.max.bytes controller.quorum.fetch.snapshot.max.bytes controller.quorum.fetch.timeout.ms " +
			"controller.quorum.request.timeout.ms controller.quorum.retry.backoff.ms controller.quota.window.num controller.quota.window.size.seconds " +
			"broker.heartbeat.interval.ms broker.session.timeout.ms initial.broker.registration.timeout.ms internal.metadata.delete.delay.millis " +
			"internal.metadata.log.segment.bytes internal.metadata.max.batch.size.in.bytes metadata.log.max.record.bytes.between.snapshots " +
			"metadata.log.max.snapshot.interval.ms metadata.log.segment.bytes metadata.log.segment.min.bytes metadata.log.segment.ms " +
			"metadata.max.idle.interval.ms metadata.max.retention.bytes metadata.max.retention.ms broker.id.generation.enable reserved.broker.max.id",
		Doc: "The metadata quorum has times and sizes of its own.",
	}, {
		Names: "offsets.commit.required.acks offsets.commit.timeout.ms offsets.load.buffer.size offsets.topic.compression.codec offsets.topic.num.partitions " +
			"offsets.topic.replication.factor offsets.topic.segment.bytes",
		Doc: "Committed offsets are kept by the shards, replicated as records are; __consumer_offsets shows them.",
	}, {
		Names: "transaction.abort.timed.out.transaction.cleanup.interval.ms transaction.partition.verification.enable " +
			"transaction.remove.expired.transaction.cleanup.interval.ms transaction.state.log.load.buffer.size transaction.state.log.min.isr " +
			"transaction.state.log.num.partitions transaction.state.log.replication.factor transaction.state.log.segment.bytes " +
			"transaction.two.phase.commit.enable add.partitions.to.txn.retry.backoff.max.ms " +
			"add.partitions.to.txn.retry.backoff.ms",
		Doc: "Transactions are kept by the shards, replicated as records are, and looked after every second; each write is checked, and two-phase commit is off.",
	}, {
		Names: "producer.id.expiration.check.interval.ms",
		Doc:   "Every ten minutes the node looks for producers to forget (producer.id.expiration.ms).",
	}, {
		Names: "group.consumer.* group.share.* group.streams.* group.coordinator.* share.coordinator.*",
		Doc:   "Groups of the classic protocol, of the consumer protocol and share groups are served, by rules that need no such setting; streams groups are not, and clients are told so.",
	}, {
		Names: "errors.deadletterqueue.topic.name.prefix errors.deadletterqueue.auto.create.topics.enable", Answer: Warned,
		Doc: "The topic for the dead letters of a share group is one that exists and that errors.deadletterqueue.topic.name names for the group.",
	}, {
		Names: "log.flush.interval.messages log.flush.interval.ms log.flush.scheduler.interval.ms log.flush.offset.checkpoint.interval.ms " +
			"log.flush.start.offset.checkpoint.interval.ms",
		Doc: "flush says when a write is on disk: before it is acknowledged, or with async within 200 ms.",
	}, {
		Names: "log.roll.jitter.hours log.roll.jitter.ms log.index.interval.bytes log.index.size.max.bytes log.preallocate " +
			"log.segment.delete.delay.ms log.dir.failure.timeout.ms log.initial.task.delay.ms",
		Doc: "Topics share the files of their shard's log (log.segment.bytes).",
	}, {
		Names:  "log.cleaner.enable enableCompaction",
		Unless: isOneOf("true"), Answer: Warned,
		Doc: "Topics are compacted that say so (cleanup.policy), and no others.",
	}, {
		Names: "log.cleaner.*",
		Doc:   "The memory of compaction is log.cleaner.dedupe.buffer.size.",
	}, {
		Names: "remote.* log.local.retention.bytes log.local.retention.ms rsm.config.* rlmm.config.*",
		Doc:   "Remote storage is not served, so there is nothing to tune.",
	}, {
		Names: "quota.window.num quota.window.size.seconds",
		Doc:   "The mean of ten seconds counts, and nothing sets another time.",
	}, {
		Names: "password.encoder.*",
		Doc:   "There are no logins, so there is nothing to tune.",
	}, {
		Names: "inter.broker.protocol.version log.message.format.version log.message.downconversion.enable unstable.api.versions.enable " +
			"unstable.feature.versions.enable",
		Doc: "Clients of all versions are served, and nodes agree by themselves on what all of them know.",
	}, {
		Names: "zookeeper.*",
		Doc:   "There is no ZooKeeper.",
	}, {
		Names: "confluent.*", Answer: Warned,
		Doc: "What Confluent's server adds to Kafka's is not served.",
	}, {
		// What these patterns alone fit is not known to any version of Kafka that was looked at.
		Names: "controller.* inter.broker.* num.replica.* socket.* queued.* connections.max.* connection.failed.* offsets.* transaction.* transactional.* " +
			"group.* producer.* fetch.* unclean.leader.* auto.leader.* leader.imbalance.* log.flush.* log.retention.check.* log.index.* log.roll.* " +
			"log.segment.delete.* log.dir.failure.* replica.* metadata.* broker.heartbeat.* broker.session.* initial.broker.* metrics.* quota.*",
		Answer: Warned, Doc: "No setting that the node knows by this name, so nothing follows from it.",
	}, {
		Names:  "KAFKA_CLIENT_USERS KAFKA_CLIENT_PASSWORDS",
		Unless: isOneOf(""), Answer: Refused,
		Doc: "Users are not made at the start: duolog user add makes one, and listeners with the protocol SASL_SSL or SASL_PLAINTEXT let in nobody else.",
	}, {
		Names:  "KAFKA_CREATE_TOPICS",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "No topics are made at the start: duolog topic create NAME --partitions 3 makes one, and so does its first use.",
	}, {
		Names:  "KAFKA_JMX_*",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "There is no JMX; metrics are at /metrics of the HTTP listener.",
	}, {
		Names: "KAFKA_*",
		Doc:   "A variable of the environment that is for other programs.",
	}}},
	{"Kafka's clients", []Foreign{{
		Names: "max.request.size fetch.message.max.bytes max.partition.fetch.bytes", Answer: Warned,
		Doc: "A setting of clients, to be made there. The largest message that a node takes is message.max.bytes; it is given to consumers whatever they ask for.",
	}, {
		Names: "acks allow.auto.create.topics auto.commit.enable auto.commit.interval.ms auto.offset.reset batch.size bootstrap.controllers bootstrap.servers buffer.memory " +
			"check.crcs client.dns.lookup client.id client.rack compression.codec consumer.timeout.ms default.api.timeout.ms delivery.timeout.ms enable.auto.commit " +
			"enable.idempotence enable.metrics.push exclude.internal.topics fetch.max.wait.ms fetch.min.bytes fetch.wait.max.ms group.id group.instance.id " +
			"group.protocol group.remote.assignor heartbeat.interval.ms interceptor.classes internal.throw.on.fetch.stable.offset.unsupported " +
			"isolation.level key.deserializer key.serializer linger.ms max.block.ms max.in.flight.requests.per.connection max.poll.interval.ms " +
			"max.poll.records message.send.max.retries metadata.broker.list metadata.max.age.ms metadata.max.idle.ms " +
			"metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy partition.assignment.strategy partitioner.adaptive.partitioning.enable " +
			"partitioner.availability.timeout.ms partitioner.class partitioner.ignore.keys producer.type receive.buffer.bytes reconnect.backoff.max.ms " +
			"reconnect.backoff.ms request.required.acks retries retry.backoff.max.ms retry.backoff.ms send.buffer.bytes serializer.class " +
			"session.timeout.ms share.acknowledgement.mode share.acquire.mode transaction.timeout.ms transactional.id value.deserializer value.serializer",
		Answer: Warned, Doc: "A setting of clients, to be made there.",
	}}},
	{"Kafka's topics", []Foreign{{
		Names: "cleanup.policy delete.retention.ms file.delete.delay.ms flush.messages flush.ms index.interval.bytes max.compaction.lag.ms max.message.bytes " +
			"message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type min.cleanable.dirty.ratio min.compaction.lag.ms preallocate " +
			"retention.bytes retention.ms segment.bytes segment.index.bytes segment.jitter.ms segment.ms",
		Answer: Warned,
		Doc: "A config of topics: duolog topic alter TOPIC --config NAME=VALUE. For all topics that have none of their own it is a setting of nodes by another name, " +
			"such as log.retention.ms or message.max.bytes.",
	}}},
	{"RocketMQ", []Foreign{{
		Names:  "aclEnable authorizationEnabled",
		Unless: isPermitted, Answer: Refused,
		Doc: "Permissions are those of clients of both protocols: authorizer.class.name=" + standardAuthorizer + ", and authenticationEnabled=true, so that clients show who they are.",
	}, {
		Names:  "migrateAuthFromV1Enabled",
		Unless: isOneOf("", "false"), Answer: Refused,
		Doc: "The accounts of plain_acl.yml are not read. duolog user add --rocketmq makes users, and duolog acl add gives them permissions.",
	}, {
		Names:  "tlsEnable tls.enable useTLS",
		Unless: isEnforced, Answer: Refused,
		Doc: "Clients may speak TLS, and others are let in, too, unless tls.server.mode is enforcing.",
	}, {
		Names: "tls.test.mode.enable tls.config.file tls.client.*",
		Doc:   "A node's certificate is set by tls.server.certPath, and without one it makes its own. Clients have their own settings.",
	}, {
		Names: "authenticationProvider authenticationMetadataProvider authenticationStrategy authenticationWhitelist authorizationProvider " +
			"authorizationMetadataProvider authorizationStrategy authorizationWhitelist",
		Unless: isOneOf(""), Answer: Refused,
		Doc: "Java classes are not run, and no request is let in without a signature that others need.",
	}, {
		Names:  "initAuthenticationUser innerClientAuthenticationCredentials",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "Who can sign requests are the users of the cluster, which duolog user add --rocketmq makes. Names and passwords in this setting count for nobody.",
	}, {
		Names: "aclCache* userCache* statefulAuth* authConfigPath",
		Doc:   "Users and rules are always in memory, so there is nothing to tune.",
	}, {
		Names:  "brokerRole",
		Unless: isOneOfOrInCluster("ASYNC_MASTER"), Answer: Warned, Never: isOneOf("SLAVE"),
		Doc: "A node is no other one's slave and has none. The nodes that controller.quorum.voters names replicate each other, and acknowledge what a majority " +
			"has; without it this one would be a cluster of its own.",
	}, {
		Names:  "brokerId",
		Unless: isOneOfOrInCluster("0", "-1"), Answer: Refused,
		Doc: "A node is no other one's slave. The nodes that controller.quorum.voters names replicate each other; without it this one would be a cluster of its own.",
	}, {
		Names:  "enableDLegerCommitLog enableControllerMode",
		Unless: isOneOfOrInCluster("false"), Answer: Refused,
		Doc: "Nodes replicate each other if controller.quorum.voters names them all; without it this one would be a cluster of its own.",
	}, {
		Names:  "brokerConfigPaths",
		Unless: isOneOf(""), Answer: Refused,
		Doc: "A process runs one node; start one for each of these files (--config).",
	}, {
		Names:  "brokerPermission",
		Unless: isOneOf("6"), Answer: Refused,
		Doc: "What clients may do is set for each topic: duolog topic alter TOPIC --config rocketmq.perm=4.",
	}, {
		Names:  "inSyncReplicas minInSyncReplicas",
		Unless: isCopied(2), Answer: Warned,
		Doc: "A message is acknowledged when a majority of its shard's replicas has it: one where a node is alone, two of three in a cluster.",
	}, {
		Names:  "namesrvAddr",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "A node is its own name server and registers with no other: give its listener NAMESRV to clients.",
	}, {
		Names:  "messageStorePlugIn",
		Unless: isOneOf(""), Answer: Warned,
		Doc: "Java classes are not run, and remote storage is not served: all that is kept lies on the nodes' own disks.",
	}, {
		Names:  "storePathCommitLog",
		Unless: isWithDataDir, Answer: Warned,
		Doc: "All that a node keeps lies in its one data directory; storePathRootDir names it.",
	}, {
		Names:  "metricsExporterType",
		Unless: isOneOf("", "0", "DISABLE"), Answer: Warned,
		Doc: "Metrics are at /metrics of the HTTP listener.",
	}, {
		Names:  "enableLmq enableMultiDispatch",
		Unless: isOneOf("false"), Answer: Warned,
		Doc: "Light message queues are not served.",
	}, {
		Names:  "defaultMessageRequestMode",
		Unless: isOneOf("PULL"), Answer: Warned,
		Doc: "Groups pull, unless mqadmin setConsumeMode has said otherwise of a topic.",
	}, {
		Names:  "rejectPullConsumerEnable disableConsumeIfConsumerReadSlowly",
		Unless: isOneOf("false"), Answer: Warned,
		Doc: "Consumers are served however they read; duolog group pause GROUP stops one.",
	}, {
		Names:  "startAcceptSendRequestTimeStamp",
		Unless: isOneOf("0"), Answer: Warned,
		Doc: "Messages are taken as soon as the node is ready.",
	}, {
		Names:  "timerStopEnqueue",
		Unless: isOneOf("false"), Answer: Warned,
		Doc: "Delayed messages are taken and delivered as long as the node runs.",
	}, {
		Names:  "litePullMessageEnable",
		Unless: isOneOf("true"), Answer: Warned,
		Doc: "Consumers of all kinds that pull are served.",
	}, {
		Names:  "brokerName",
		Unless: isOneOf("", "broker-0"), Answer: Warned,
		Doc: "Brokers are called after the shards of the log, of which each is one to RocketMQ's clients: broker-0 and so on. Tools that name a broker need " +
			"these names; duolog mqadmin clusterList shows them.",
	}, {
		Names: "rocketmqHome regionId productEnvName clusterTest clusterName configName configBlackList configStorePath brokerConfigPath kvConfigPath " +
			"isolateLogEnable inBrokerContainer",
		Doc: "The node needs no installation of RocketMQ around it.",
	}, {
		Names: "storePathConsumeQueue storePathIndex storePathBatchConsumeQueue storePathBrokerIdentity storePathEpochFile storePathDLedgerCommitLog " +
			"readOnlyCommitLogStorePaths storeCheckpoint abortFile storeType",
		Doc: "All that a node keeps lies in its one data directory; storePathRootDir names it.",
	}, {
		Names: "mappedFileSize* mapedFileSize* mapperFileSize* mappedFileSwapEnable warmMapedFileEnable warmMappedFileEnable writeWithoutMmap transientStorePool* " +
			"fastFailIfNoBufferInStorePool transferMsgByHeap commitLogRolling* commitLog*SwapMap* logicQueue*SwapMap* cleanSwapedMapInterval " +
			"cleanResourceInterval maxHashSlotNum maxIndexNum messageIndexEnable messageIndexSafe indexFile* maxTopicLength " +
			"autoMessageVersionOnTopicLen enableConsumeQueueExt bitMapLengthConsumeQueueExt",
		Doc: "Files have the sizes that the node gives them (log.segment.bytes), and every message can be found by its keys.",
	}, {
		Names: "deleteWhen redeleteHangedFileInterval destroyMapedFile* destroyMappedFile* deleteCommitLogFilesInterval deleteConsumeQueueFilesInterval " +
			"deleteFileBatchMax maxBatchDeleteFilesNum logicalDiskSpaceCleanForciblyThreshold diskSpaceCleanForciblyRatio cleanFileForciblyEnable " +
			"enableCleanExpiredOffset correctLogicMinOffset* diskFallRecorded",
		Doc: "Messages may go once they are older than fileReservedTime, at whatever hour, and never before; log.disk.high.watermark says when writes are refused.",
	}, {
		Names: "flushCommitLog* flushConsumeQueue* flushInterval* flushLeastPages* flushDelayOffsetInterval flushConsumerOffset* commitCommitLog* " +
			"commitIntervalCommitLog syncFlushTimeout wakeCommitWhenPutMessage wakeFlushWhenPutMessage enableRunningFlagsInFlush " +
			"persistConsumerOffsetIncrementally consumerOffsetUpdateVersionStep delayOffsetUpdateVersionStep",
		Doc: "flushDiskType says when a write is on disk: before it is acknowledged, or with ASYNC_FLUSH within 200 ms.",
	}, {
		Names: "*ThreadPoolNums *ThreadPoolQueueCapacity *PoolQueueCapacity waitTimeMillsIn* brokerFastFailureEnable osPageCacheBusyTimeOutMills useReentrantLockWhenPutMessage " +
			"useABSLock spinLockCollisionRetreatOptimalDegree topicQueueLockNum putMessageTimeout maxAsyncPutMessageRequests asyncSendEnable debugLockEnable " +
			"sharedByteBufferNum dispatchCq* dispatchFromSenderThread enableAsyncReput enableBuildConsumeQueueConcurrently enableAcceleratedRecovery " +
			"recoverConcurrently putConsumeQueueDataByFileChannel highSpeedMode enableFastChannelEventProcess enableNetWorkFlowControl unRegisterBrokerQueueCapacity " +
			"server*Threads server*SemaphoreValue serverSocket* serverPooled* serverNetty* client*Threads client*SemaphoreValue clientSocket* " +
			"clientPooled* clientChannelMaxIdleTimeSeconds clientCloseSocketIfTimeout writeBuffer*WaterMark useEpollNativeSelector disableCallbackExecutor " +
			"disableNettyWorkerGroup connectTimeoutMillis channelNotActiveInterval channelExpiredTimeout maxReconnectIntervalTimeSeconds scanAvailableNameSrv " +
			"socksProxyConfig enableReconnectForGoAway enableTransparentRetry enableShutdownGracefully shutdownWaitTimeSeconds",
		Doc: "The node shares out threads, buffers and queues by itself, within the memory that it has.",
	}, {
		Names: "brokerIP2 haListenPort ha* maxHaTransferByteInSecond slaveTimeout slaveReadEnable maxSlaveResendLength offsetCheckInSlave syncFromLastFile syncMasterFlushOffsetWhenStartup " +
			"asyncLearner duplicationEnable allAckInSyncStateSet totalReplicas enableAutoInSyncReplicas maxChecksumRange replicasPerDiskPartition " +
			"dLegerGroup dLegerPeers dLegerSelfId preferredLeaderId brokerElectionPriority brokerHeartbeatInterval brokerNotActiveTimeoutMillis " +
			"sendHeartbeatTimeoutMillis checkSyncStateSetPeriod sync*Period controllerAddr controllerDLeger* controllerStorePath controllerType controllerHeartBeatTimeoutMills fetchControllerAddrByDnsLookup electMasterMaxRetryCount " +
			"enableElectUncleanMaster notifyBrokerRoleChanged processReadEvent scanInactiveMasterInterval jraftConfig enableSlaveActingMaster enableRemoteEscape " +
			"supportActingMaster lockInStrictMode skipPreOnline disappearTimeAfterStart forwardTimeout",
		Doc: "Nodes replicate each other by Raft (controller.quorum.voters), with times and sizes of their own, and clients are served by leaders.",
	}, {
		Names: "fetchNamesrvAddr* updateNameServerAddrPeriod updateNamesrvAddrInterval registerNameServerPeriod registerBrokerTimeoutMills forceRegister " +
			"compressedRegister compatibleWithOldNameSrv enableSingleTopicRegister enableSplitRegistration splitRegistrationSize enableSplitMetadata splitMetadataSize " +
			"loadBalancePollNameServerInterval cleanOfflineBrokerInterval scanNotActiveBrokerInterval needWaitForService waitSecondsForService " +
			"enableControllerInNamesrv notifyMinBrokerIdChanged returnOrderTopicConfigToBroker enableTopicList enableAllTopicList " +
			"deleteTopicWithBrokerRegistration",
		Doc: "A node is its own name server and knows all others of its cluster.",
	}, {
		Names: "maxTransferCountOnMessageInDisk maxTransferBytes* pullBatchMaxMessageCount defaultQueryMaxNum maxMsgsNumBatch maxConsumeQueueScan travelCqFileNumWhenGetMessage " +
			"accessMessageInMemory* readAhead* coldDataScanEnable coldCtr* usePIDColdCtrStrategy " +
			"longPollingEnable shortPollingTimeMills consumerFallbehindThreshold recordGetMessageResult readUnCommitted",
		Doc: "A pull gets what the consumer asks for, up to bounds of the node, and waits where there is nothing yet.",
	}, {
		Names: "enablePropertyFilter enableCalcFilterBitMap expectConsumerNumUseFilter maxErrorRateOfBloomFilter filterDataCleanTimeSpan filterSupportRetry filterServerNums " +
			"maxFilterMessageSize",
		Doc: "Messages are filtered by their tags, which the index knows, and by expressions of SQL92.",
	}, {
		Names: "checkTransactionMessageEnable transactionOp* transactionMetricFlushInterval transactionCheckRocksdb* trans*RocksDB* transWriteOriginTransHalfEnable",
		Doc:   "Half messages are state of their shard, and producers are asked about them (rocketmq.transaction.check.interval.ms).",
	}, {
		Names: "timer* enableSchedule* scheduleAsyncDeliver* maxDelayTime recallMessageEnable allowRecallWhenBrokerNotWriteable appendTopicForTimerDeleteKey",
		Doc:   "Delayed messages are stored once, come to the millisecond, and can be recalled, with nothing to tune but timer.max.delay.ms.",
	}, {
		Names: "pop* enablePop* revive* *AckAsync appendCkAsync enableSkipLongAwaitingAck skipWhenCKRePutReachMaxTimes enableRetryTopicV2 " +
			"retrieveMessageFromPopRetryTopicV1 defaultPopShareQueueNum initPopOffsetByCheckMsgInMem enableNotify* maxPopPollingSize maxMessageFilterNumForNotification " +
			"useMessageFilterForNotification useSeparateRetryQueue serverLoadBalancerEnable priorityOrderAsc",
		Doc: "What consumers have popped is state of the log, with nothing to tune but rocketmq.pop.pending.max.",
	}, {
		Names: "lite* enableLite* *Lmq* maxLiteSubscriptionCount minLiteTTl maxClientEventCount enableBatchPush",
		Doc:   "Light message queues are not served, so there is nothing to tune.",
	}, {
		Names: "tieredStor* tieredBackendServiceProvider tieredMetadataServiceProvider objectStore*",
		Doc:   "Remote storage is not served, so there is nothing to tune.",
	}, {
		Names: "compaction*",
		Doc:   "What was compacted lies in files of the shard.",
	}, {
		Names: "metric* accountStats* commercial* enable*Metrics enableDetailStat autoDeleteUnusedStats maxStatsIdleTimeInMinutes estimateAccumulation printChannelGroups* " +
			"sampleCountThreshold sampleSteps putMsgIndexHightWater useStaticSubscription",
		Doc: "Metrics are at /metrics of the HTTP listener.",
	}, {
		Names: "msgTraceTopicName",
		Doc:   "Clients name the topic of their traces themselves; RMQ_SYS_TRACE_TOPIC is made when one looks for it (traceTopicEnable).",
	}, {
		Names: "brokerTopicEnable clusterTopicEnable enableCreateSysGroup validateSystemTopicWhenUpdateTopic clearRetryTopicWhenDeleteTopic enableMixedMessageType " +
			"enableBroadcastOffsetStore broadcastOffsetExpire* enableRegisterProducer notifyConsumerIdsChangedEnable realTimeNotifyConsumerChange " +
			"subscriptionExpiredTimeout storeReplyMessageEnable useServerSideResetOffset",
		Doc: "Topics, groups and clients are known to all nodes, which need no help with it.",
	}, {
		Names: "checkCRCOnRecover checkCommitLogOffsetOnRecover commitLogRecoverMaxNum maxRecoveryCommitlogFiles enableLogConsumeQueueRepeatedlyBuildWhenRecover enabledAppendPropCRC " +
			"forceVerifyPropCRC recheckReputOffsetFromCq searchBcqByCacheEnable",
		Doc: "What is read from disk is always checked.",
	}, {
		Names: "*RocksDB* combine* configManagerVersion memTableFlushInterval* bottomMostCompressionTypeForConsumeQueueStore",
		Doc:   "There is no RocksDB.",
	}}},
}
