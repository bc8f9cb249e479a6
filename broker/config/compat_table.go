package config

// compatTable lists the Kafka and RocketMQ settings that duolog does not have. Every setting of Apache Kafka and Apache
// RocketMQ must be here or in the settings table: testdata lists their names, and a test looks up each one.
var compatTable = []CompatSection{
	{"Kafka", []CompatSetting{{
		Names:  "principal.builder.class",
		Unless: isOneOf(""), Action: CompatReject,
		Doc: "Java classes cannot be loaded, so this class's principal mapping would not apply. Use " +
			"ssl.principal.mapping.rules to map certificates to principals.",
	}, {
		Names:  "security.inter.broker.protocol",
		Unless: peersPlainOrSecured, Action: CompatReject,
		Doc: "Nodes communicate only through the CONTROLLER listener. Secure it with " +
			"listener.security.protocol.map=CONTROLLER:SSL.",
	}, {
		Names: "sasl.mechanism.inter.broker.protocol sasl.mechanism.controller.protocol",
		Doc: "Nodes do not use SASL with each other. With listener.security.protocol.map=CONTROLLER:SSL they " +
			"authenticate with certificates.",
	}, {
		Names:  "sasl.jaas.config listener.name.*.sasl.jaas.config",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "Only users stored in the cluster can authenticate; create them with duolog user add or " +
			"kafka-configs.sh. User names and passwords in this setting are ignored.",
	}, {
		Names: "sasl.kerberos.* sasl.oauthbearer.* sasl.login.* sasl.client.* sasl.server.max.receive.size " +
			"security.providers delegation.token.* " +
			"listener.name.*.sasl.kerberos.* listener.name.*.sasl.oauthbearer.* listener.name.*.sasl.login.*",
		Doc: "Applies only to unsupported authentication mechanisms or to Java.",
	}, {
		Names:  "sasl.* security.* listener.name.*.sasl.*",
		Unless: isOneOf(""), Action: CompatReject,
		Doc: "Unknown authentication setting; ignoring it could admit clients that it should exclude. Use " +
			"sasl.enabled.mechanisms to configure client authentication.",
	}, {
		Names: "ssl.protocol ssl.secure.random.implementation ssl.keymanager.algorithm ssl.trustmanager.algorithm " +
			"ssl.provider " +
			"listener.name.*.ssl.protocol listener.name.*.ssl.secure.random.implementation " +
			"listener.name.*.ssl.keymanager.algorithm " +
			"listener.name.*.ssl.trustmanager.algorithm listener.name.*.ssl.provider",
		Doc: "duolog uses Go's TLS implementation, which has no pluggable providers. Use ssl.enabled.protocols to " +
			"select TLS versions.",
	}, {
		Names: "ssl.allow.dn.changes ssl.allow.san.changes listener.name.*.ssl.allow.dn.changes " +
			"listener.name.*.ssl.allow.san.changes",
		Doc: "A new certificate may always have different names than the previous one.",
	}, {
		Names:  "ssl.* listener.name.*.ssl.*",
		Unless: isOneOf(""), Action: CompatReject,
		Doc: "Unknown TLS setting; ignoring it could leave connections unprotected. Use ssl.keystore.location and " +
			"ssl.truststore.location to specify the files.",
	}, {
		Names: "listener.name.*", Action: CompatWarn,
		Doc: "This setting cannot be overridden per listener.",
	}, {
		Names:  "create.topic.policy.class.name alter.config.policy.class.name",
		Unless: isOneOf(""), Action: CompatReject,
		Doc: "Java classes cannot be loaded, so this policy would not be enforced.",
	}, {
		Names:  "config.providers config.providers.*",
		Unless: isOneOf(""), Action: CompatReject,
		Doc: "Variables in values (${env:NAME}) are not expanded. Write the values directly, or set them through " +
			"environment variables.",
	}, {
		Names:  "zookeeper.connect",
		Unless: isInCluster, Action: CompatWarn,
		Doc: "ZooKeeper is not used. Nodes form a cluster through controller.quorum.voters; without it, this node is " +
			"a single-node cluster.",
	}, {
		Names:  "min.insync.replicas",
		Unless: replicasUpTo(2), Action: CompatWarn,
		Doc: "A record is acknowledged when a majority of its shard's replicas have it: one on a single node, two of " +
			"three in a cluster.",
	}, {
		Names:  "unclean.leader.election.enable",
		Unless: isOneOf("false"), Action: CompatWarn,
		Doc: "A leader is elected by a majority of the replicas and has all acknowledged records. Without a " +
			"majority, there is no leader.",
	}, {
		Names:  "controlled.shutdown.enable",
		Unless: isOneOf("true"), Action: CompatWarn,
		Doc: "A node always transfers its leaderships at shutdown, and regains them once it has been healthy for a " +
			"while.",
	}, {
		Names:  "quota.producer.default quota.consumer.default client.quota.callback.class",
		Unless: isOneOf("", "9223372036854775807"), Action: CompatWarn,
		Doc: "Quotas are not configured in node settings. Set client quotas with duolog quota set or kafka-configs.sh.",
	}, {
		Names:  "max.connection.creation.rate",
		Unless: isOneOf("2147483647"), Action: CompatWarn,
		Doc: "There is no node-wide limit on the connection rate. max.connections limits the number of connections.",
	}, {
		Names:  "advertised.host.name advertised.port host.name port",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "Removed in Kafka 3. Use listeners for the bind address and advertised.listeners for the advertised " +
			"address, each in the form PLAINTEXT://HOST:PORT.",
	}, {
		Names:  "log.message.timestamp.difference.max.ms",
		Unless: isOneOf("9223372036854775807"), Action: CompatWarn,
		Doc: "Removed in Kafka 4. Use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms.",
	}, {
		Names:  "metadata.log.dir",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "A node stores its metadata in the first directory of log.dirs (data.dir).",
	}, {
		Names:  "cordoned.log.dirs",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "Directories cannot be cordoned. Use duolog node drain NODE to keep new partitions off the node.",
	}, {
		Names:  "metric.reporters kafka.metrics.reporters",
		Unless: isOneOf("", "org.apache.kafka.common.metrics.JmxReporter"), Action: CompatWarn,
		Doc: "Java classes cannot be loaded. Metrics are served at /metrics on the HTTP listener.",
	}, {
		Names: "auto.include.jmx.reporter kafka.metrics.polling.interval.secs metrics.num.samples " +
			"metrics.recording.level metrics.sample.window.ms telemetry.max.bytes",
		Doc: "Metrics are served at /metrics on the HTTP listener.",
	}, {
		Names: "num.network.threads num.io.threads num.recovery.threads.per.data.dir num.replica.fetchers " +
			"num.replica.alter.log.dirs.threads background.threads " +
			"socket.send.buffer.bytes socket.receive.buffer.bytes socket.listen.backlog.size " +
			"socket.connection.setup.timeout.ms " +
			"socket.connection.setup.timeout.max.ms queued.max.requests queued.max.request.bytes " +
			"producer.purgatory.purge.interval.requests " +
			"fetch.purgatory.purge.interval.requests delete.records.purgatory.purge.interval.requests " +
			"share.fetch.purgatory.purge.interval.requests " +
			"max.request.partition.size.limit early.start.listeners server.max.startup.time.ms",
		Doc: "The node sizes threads, buffers and queues automatically, within its available memory.",
	}, {
		Names: "inter.broker.listener.name control.plane.listener.name",
		Doc:   "Nodes communicate through the CONTROLLER listener.",
	}, {
		Names: "replica.fetch.backoff.ms replica.fetch.max.bytes replica.fetch.min.bytes " +
			"replica.fetch.response.max.bytes replica.fetch.wait.max.ms " +
			"replica.high.watermark.checkpoint.interval.ms replica.lag.time.max.ms replica.lag.max.messages " +
			"replica.socket.receive.buffer.bytes " +
			"replica.socket.timeout.ms controller.socket.timeout.ms request.timeout.ms " +
			"leader.imbalance.check.interval.seconds " +
			"leader.imbalance.per.broker.percentage controlled.shutdown.max.retries " +
			"controlled.shutdown.retry.backoff.ms " +
			"unclean.leader.election.interval.ms eligible.leader.replicas.enable " +
			"follower.fetch.last.tiered.offset.enable " +
			"alter.log.dirs.replication.quota.window.num alter.log.dirs.replication.quota.window.size.seconds " +
			"replication.quota.window.num " +
			"replication.quota.window.size.seconds",
		Doc: "Shards are replicated with Raft, which uses built-in timeouts and sizes.",
	}, {
		Names: "controller.performance.always.log.threshold.ms controller.performance.sample.period.ms " +
			"controller.quorum.append.linger.ms " +
			"controller.quorum.auto.join.enable controller.quorum.election.backoff.max.ms " +
			"controller.quorum.election.timeout.ms " +
			"controller.quorum.fetch.max.bytes controller.quorum.fetch.snapshot.max.bytes " +
			"controller.quorum.fetch.timeout.ms " +
			"controller.quorum.request.timeout.ms controller.quorum.retry.backoff.ms controller.quota.window.num " +
			"controller.quota.window.size.seconds " +
			"broker.heartbeat.interval.ms broker.session.timeout.ms initial.broker.registration.timeout.ms " +
			"internal.metadata.delete.delay.millis " +
			"internal.metadata.log.segment.bytes internal.metadata.max.batch.size.in.bytes " +
			"metadata.log.max.record.bytes.between.snapshots " +
			"metadata.log.max.snapshot.interval.ms metadata.log.segment.bytes metadata.log.segment.min.bytes " +
			"metadata.log.segment.ms " +
			"metadata.max.idle.interval.ms metadata.max.retention.bytes metadata.max.retention.ms " +
			"broker.id.generation.enable reserved.broker.max.id",
		Doc: "The metadata quorum uses built-in timeouts and sizes.",
	}, {
		Names: "offsets.commit.required.acks offsets.commit.timeout.ms offsets.load.buffer.size " +
			"offsets.topic.compression.codec offsets.topic.num.partitions " +
			"offsets.topic.replication.factor offsets.topic.segment.bytes",
		Doc: "Committed offsets are stored in the shards and replicated like records. __consumer_offsets is a view " +
			"of them.",
	}, {
		Names: "transaction.abort.timed.out.transaction.cleanup.interval.ms " +
			"transaction.partition.verification.enable " +
			"transaction.remove.expired.transaction.cleanup.interval.ms transaction.state.log.load.buffer.size " +
			"transaction.state.log.min.isr " +
			"transaction.state.log.num.partitions transaction.state.log.replication.factor " +
			"transaction.state.log.segment.bytes " +
			"transaction.two.phase.commit.enable add.partitions.to.txn.retry.backoff.max.ms " +
			"add.partitions.to.txn.retry.backoff.ms",
		Doc: "Transaction state is stored in the shards, replicated like records and checked every second. Every " +
			"write is verified, and two-phase commit is disabled.",
	}, {
		Names: "producer.id.expiration.check.interval.ms",
		Doc:   "The node checks for expired producer ids every ten minutes (producer.id.expiration.ms).",
	}, {
		Names: "group.consumer.* group.share.* group.streams.* group.coordinator.* share.coordinator.*",
		Doc: "Classic groups, consumer-protocol groups and share groups are supported and do not need this " +
			"setting. Streams groups are not supported, and their clients receive an error.",
	}, {
		Names:  "errors.deadletterqueue.topic.name.prefix errors.deadletterqueue.auto.create.topics.enable",
		Action: CompatWarn,
		Doc: "A share group's dead-letter topic must already exist. Specify it with the group config " +
			"errors.deadletterqueue.topic.name.",
	}, {
		Names: "log.flush.interval.messages log.flush.interval.ms log.flush.scheduler.interval.ms " +
			"log.flush.offset.checkpoint.interval.ms " +
			"log.flush.start.offset.checkpoint.interval.ms",
		Doc: "The flush setting controls when a write reaches the disk: before it is acknowledged, or within 200 ms " +
			"with async.",
	}, {
		Names: "log.roll.jitter.hours log.roll.jitter.ms log.index.interval.bytes log.index.size.max.bytes " +
			"log.preallocate " +
			"log.segment.delete.delay.ms log.dir.failure.timeout.ms log.initial.task.delay.ms",
		Doc: "Topics share the segment files of their shard's log (log.segment.bytes).",
	}, {
		Names:  "log.cleaner.enable enableCompaction",
		Unless: isOneOf("true"), Action: CompatWarn,
		Doc: "Compaction is controlled only per topic, by cleanup.policy.",
	}, {
		Names: "log.cleaner.*",
		Doc:   "Use log.cleaner.dedupe.buffer.size to set the memory for compaction.",
	}, {
		Names: "remote.log.manager.* remote.log.metadata.* remote.log.storage.manager.* remote.log.reader.* " +
			"remote.log.index.* remote.fetch.* remote.list.* rsm.config.* rlmm.config.*",
		Doc: "Tiered storage is built in and needs no plugin. Set remote.log.storage.url.",
	}, {
		Names: "quota.window.num quota.window.size.seconds",
		Doc:   "Quotas use a fixed averaging window of ten seconds.",
	}, {
		Names: "password.encoder.*",
		Doc:   "duolog has no password encoder for dynamic settings.",
	}, {
		Names: "inter.broker.protocol.version log.message.format.version log.message.downconversion.enable " +
			"unstable.api.versions.enable " +
			"unstable.feature.versions.enable",
		Doc: "All client versions are supported, and nodes negotiate a common feature level automatically.",
	}, {
		Names: "zookeeper.*",
		Doc:   "ZooKeeper is not used.",
	}, {
		Names: "confluent.*", Action: CompatWarn,
		Doc: "Confluent Server extensions are not supported.",
	}, {
		// Names that match only these patterns do not exist in any Kafka version that was checked.
		Names: "controller.* inter.broker.* num.replica.* socket.* queued.* connections.max.* connection.failed.* " +
			"offsets.* transaction.* transactional.* " +
			"group.* producer.* fetch.* unclean.leader.* auto.leader.* leader.imbalance.* log.flush.* " +
			"log.retention.check.* log.index.* log.roll.* " +
			"log.segment.delete.* log.dir.failure.* replica.* metadata.* broker.heartbeat.* broker.session.* " +
			"initial.broker.* metrics.* quota.*",
		Action: CompatWarn, Doc: "Unknown setting; it has no effect.",
	}, {
		Names:  "KAFKA_CLIENT_USERS KAFKA_CLIENT_PASSWORDS",
		Unless: isOneOf(""), Action: CompatReject,
		Doc: "Users are not created at startup. Create them with duolog user add; SASL_SSL and SASL_PLAINTEXT " +
			"listeners accept only these users.",
	}, {
		Names:  "KAFKA_CREATE_TOPICS",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "Topics are not created at startup. Create a topic with duolog topic create NAME --partitions 3, or " +
			"automatically on first use.",
	}, {
		Names:  "KAFKA_JMX_*",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "JMX is not supported. Metrics are served at /metrics on the HTTP listener.",
	}, {
		Names: "KAFKA_*",
		Doc:   "An environment variable for other programs.",
	}}},
	{"Kafka clients", []CompatSetting{{
		Names: "max.request.size fetch.message.max.bytes max.partition.fetch.bytes", Action: CompatWarn,
		Doc: "A client setting; set it on the client. message.max.bytes limits the message size on the node, and " +
			"consumers receive such a message regardless of their fetch size.",
	}, {
		Names: "acks allow.auto.create.topics auto.commit.enable auto.commit.interval.ms auto.offset.reset " +
			"batch.size bootstrap.controllers bootstrap.servers buffer.memory " +
			"check.crcs client.dns.lookup client.id client.rack compression.codec consumer.timeout.ms " +
			"default.api.timeout.ms delivery.timeout.ms enable.auto.commit " +
			"enable.idempotence enable.metrics.push exclude.internal.topics fetch.max.wait.ms fetch.min.bytes " +
			"fetch.wait.max.ms group.id group.instance.id " +
			"group.protocol group.remote.assignor heartbeat.interval.ms interceptor.classes " +
			"internal.throw.on.fetch.stable.offset.unsupported " +
			"isolation.level key.deserializer key.serializer linger.ms max.block.ms " +
			"max.in.flight.requests.per.connection max.poll.interval.ms " +
			"max.poll.records message.send.max.retries metadata.broker.list metadata.max.age.ms metadata.max.idle.ms " +
			"metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy partition.assignment.strategy " +
			"partitioner.adaptive.partitioning.enable " +
			"partitioner.availability.timeout.ms partitioner.class partitioner.ignore.keys producer.type " +
			"receive.buffer.bytes reconnect.backoff.max.ms " +
			"reconnect.backoff.ms request.required.acks retries retry.backoff.max.ms retry.backoff.ms " +
			"send.buffer.bytes serializer.class " +
			"session.timeout.ms share.acknowledgement.mode share.acquire.mode transaction.timeout.ms " +
			"transactional.id value.deserializer value.serializer",
		Action: CompatWarn, Doc: "A client setting; set it on the client.",
	}}},
	{"Kafka topics", []CompatSetting{{
		Names: "cleanup.policy delete.retention.ms file.delete.delay.ms flush.messages flush.ms index.interval.bytes " +
			"max.compaction.lag.ms max.message.bytes " +
			"message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type " +
			"min.cleanable.dirty.ratio min.compaction.lag.ms preallocate " +
			"retention.bytes retention.ms segment.bytes segment.index.bytes segment.jitter.ms segment.ms",
		Action: CompatWarn,
		Doc: "A topic config; set it with duolog topic alter TOPIC --config NAME=VALUE. The default for all " +
			"topics is a node setting with a different name, such as log.retention.ms or message.max.bytes.",
	}}},
	{"RocketMQ", []CompatSetting{{
		Names:  "aclEnable authorizationEnabled",
		Unless: aclsOffOrConfigured, Action: CompatReject,
		Doc: "Authorization is shared by all protocols. Set authorizer.class.name=" + standardAuthorizer +
			", and set authenticationEnabled=true so that clients authenticate.",
	}, {
		Names:  "migrateAuthFromV1Enabled",
		Unless: isOneOf("", "false"), Action: CompatReject,
		Doc: "A node does not read plain_acl.yml. Import its accounts once with duolog acl import.",
	}, {
		Names:  "tlsEnable tls.enable useTLS",
		Unless: tlsOffOrEnforced, Action: CompatReject,
		Doc: "TLS is optional for clients unless tls.server.mode is enforcing.",
	}, {
		Names: "tls.test.mode.enable tls.config.file tls.client.*",
		Doc: "Set the node's certificate with tls.server.certPath; otherwise the node generates a self-signed one. " +
			"Clients have their own TLS settings.",
	}, {
		Names: "authenticationProvider authenticationMetadataProvider authenticationStrategy authenticationWhitelist " +
			"authorizationProvider " +
			"authorizationMetadataProvider authorizationStrategy authorizationWhitelist",
		Unless: isOneOf(""), Action: CompatReject,
		Doc: "Java classes cannot be loaded, and no request can be exempted from signing.",
	}, {
		Names:  "initAuthenticationUser innerClientAuthenticationCredentials",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "Only users stored in the cluster can sign requests; create them with duolog user add --rocketmq. User " +
			"names and passwords in this setting are ignored.",
	}, {
		Names: "aclCache* userCache* statefulAuth* authConfigPath",
		Doc:   "Users and ACLs are always held in memory; there is no cache to configure.",
	}, {
		Names:  "brokerRole",
		Unless: isOneOfOrInCluster("ASYNC_MASTER"), Action: CompatWarn, RejectIf: isOneOf("SLAVE"),
		Doc: "There are no master and slave roles. The nodes in controller.quorum.voters replicate to each other and " +
			"acknowledge a message when a majority has it; without that setting, this node would be a single-node " +
			"cluster.",
	}, {
		Names:  "brokerId",
		Unless: isOneOfOrInCluster("0", "-1"), Action: CompatReject,
		Doc: "There are no master and slave roles. The nodes in controller.quorum.voters replicate to each other; " +
			"without that setting, this node would be a single-node cluster.",
	}, {
		Names:  "enableDLegerCommitLog enableControllerMode",
		Unless: isOneOfOrInCluster("false"), Action: CompatReject,
		Doc: "Replication requires controller.quorum.voters to list all nodes; without that setting, this node would " +
			"be a single-node cluster.",
	}, {
		Names:  "brokerConfigPaths",
		Unless: isOneOf(""), Action: CompatReject,
		Doc: "A process runs one node. Start one process for each of these files (--config).",
	}, {
		Names:  "brokerPermission",
		Unless: isOneOf("6"), Action: CompatReject,
		Doc: "Read and write permission is set per topic: duolog topic alter TOPIC --config rocketmq.perm=4.",
	}, {
		Names:  "inSyncReplicas minInSyncReplicas",
		Unless: replicasUpTo(2), Action: CompatWarn,
		Doc: "A message is acknowledged when a majority of its shard's replicas have it: one on a single node, two " +
			"of three in a cluster.",
	}, {
		Names:  "namesrvAddr",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "Each node is its own name server and does not register with another. Point clients at its NAMESRV " +
			"listener.",
	}, {
		Names:  "messageStorePlugIn",
		Unless: isOneOf(""), Action: CompatWarn,
		Doc: "Java classes cannot be loaded, and tiered storage is built in: see remote.log.storage.system.enable.",
	}, {
		Names:  "storePathCommitLog",
		Unless: dataDirIsSet, Action: CompatWarn,
		Doc: "Commitlogs are in the data directory, set by storePathRootDir. For more disks, use data.extra.dirs.",
	}, {
		Names:  "metricsExporterType",
		Unless: isOneOf("", "0", "DISABLE"), Action: CompatWarn,
		Doc: "Metrics are served at /metrics on the HTTP listener.",
	}, {
		Names:  "enableLmq enableMultiDispatch",
		Unless: isOneOf("false"), Action: CompatWarn,
		Doc: "Light message queues are not supported.",
	}, {
		Names:  "defaultMessageRequestMode",
		Unless: isOneOf("PULL"), Action: CompatWarn,
		Doc: "Groups use pull mode unless mqadmin setConsumeMode changes the mode for a topic.",
	}, {
		Names:  "rejectPullConsumerEnable disableConsumeIfConsumerReadSlowly",
		Unless: isOneOf("false"), Action: CompatWarn,
		Doc: "Consumers are never rejected for their mode or speed. Use duolog group pause GROUP to pause a group.",
	}, {
		Names:  "startAcceptSendRequestTimeStamp",
		Unless: isOneOf("0"), Action: CompatWarn,
		Doc: "Messages are accepted as soon as the node is ready.",
	}, {
		Names:  "timerStopEnqueue",
		Unless: isOneOf("false"), Action: CompatWarn,
		Doc: "Delayed messages are always accepted and delivered.",
	}, {
		Names:  "litePullMessageEnable",
		Unless: isOneOf("true"), Action: CompatWarn,
		Doc: "All kinds of pull consumers are always supported.",
	}, {
		Names:  "brokerName",
		Unless: isOneOf("", "broker-0"), Action: CompatWarn,
		Doc: "RocketMQ clients see each shard as a broker, named broker-0, broker-1 and so on. Use these names in " +
			"tools that take a broker name; duolog mqadmin clusterList lists them.",
	}, {
		Names: "rocketmqHome regionId productEnvName clusterTest clusterName configName configBlackList " +
			"configStorePath brokerConfigPath kvConfigPath " +
			"isolateLogEnable inBrokerContainer",
		Doc: "The node does not need a RocketMQ installation.",
	}, {
		Names: "storePathConsumeQueue storePathIndex storePathBatchConsumeQueue storePathBrokerIdentity " +
			"storePathEpochFile storePathDLedgerCommitLog " +
			"readOnlyCommitLogStorePaths storeCheckpoint abortFile storeType",
		Doc: "A node stores all data in one data directory, set by storePathRootDir.",
	}, {
		Names: "mappedFileSize* mapedFileSize* mapperFileSize* mappedFileSwapEnable warmMapedFileEnable " +
			"warmMappedFileEnable writeWithoutMmap transientStorePool* " +
			"fastFailIfNoBufferInStorePool transferMsgByHeap commitLogRolling* commitLog*SwapMap* " +
			"logicQueue*SwapMap* cleanSwapedMapInterval " +
			"cleanResourceInterval maxHashSlotNum maxIndexNum messageIndexEnable messageIndexSafe indexFile* " +
			"maxTopicLength " +
			"autoMessageVersionOnTopicLen enableConsumeQueueExt bitMapLengthConsumeQueueExt",
		Doc: "The node manages file sizes itself (log.segment.bytes), and every message is indexed by its keys.",
	}, {
		Names: "deleteWhen redeleteHangedFileInterval destroyMapedFile* destroyMappedFile* " +
			"deleteCommitLogFilesInterval deleteConsumeQueueFilesInterval " +
			"deleteFileBatchMax maxBatchDeleteFilesNum logicalDiskSpaceCleanForciblyThreshold " +
			"diskSpaceCleanForciblyRatio cleanFileForciblyEnable " +
			"enableCleanExpiredOffset correctLogicMinOffset* diskFallRecorded",
		Doc: "Messages older than fileReservedTime are deleted at any time of day, and never earlier. " +
			"log.disk.high.watermark sets the disk usage at which writes are rejected.",
	}, {
		Names: "flushCommitLog* flushConsumeQueue* flushInterval* flushLeastPages* flushDelayOffsetInterval " +
			"flushConsumerOffset* commitCommitLog* " +
			"commitIntervalCommitLog syncFlushTimeout wakeCommitWhenPutMessage wakeFlushWhenPutMessage " +
			"enableRunningFlagsInFlush " +
			"persistConsumerOffsetIncrementally consumerOffsetUpdateVersionStep delayOffsetUpdateVersionStep",
		Doc: "flushDiskType controls when a write reaches the disk: before it is acknowledged, or within 200 ms with " +
			"ASYNC_FLUSH.",
	}, {
		Names: "*ThreadPoolNums *ThreadPoolQueueCapacity *PoolQueueCapacity waitTimeMillsIn* brokerFastFailureEnable " +
			"osPageCacheBusyTimeOutMills useReentrantLockWhenPutMessage " +
			"useABSLock spinLockCollisionRetreatOptimalDegree topicQueueLockNum putMessageTimeout " +
			"maxAsyncPutMessageRequests asyncSendEnable debugLockEnable " +
			"sharedByteBufferNum dispatchCq* dispatchFromSenderThread enableAsyncReput " +
			"enableBuildConsumeQueueConcurrently enableAcceleratedRecovery " +
			"recoverConcurrently putConsumeQueueDataByFileChannel highSpeedMode enableFastChannelEventProcess " +
			"enableNetWorkFlowControl unRegisterBrokerQueueCapacity " +
			"server*Threads server*SemaphoreValue serverSocket* serverPooled* serverNetty* client*Threads " +
			"client*SemaphoreValue clientSocket* " +
			"clientPooled* clientChannelMaxIdleTimeSeconds clientCloseSocketIfTimeout writeBuffer*WaterMark " +
			"useEpollNativeSelector disableCallbackExecutor " +
			"disableNettyWorkerGroup connectTimeoutMillis channelNotActiveInterval channelExpiredTimeout " +
			"maxReconnectIntervalTimeSeconds scanAvailableNameSrv " +
			"socksProxyConfig enableReconnectForGoAway enableTransparentRetry enableShutdownGracefully " +
			"shutdownWaitTimeSeconds",
		Doc: "The node sizes threads, buffers and queues automatically, within its available memory.",
	}, {
		Names: "brokerIP2 haListenPort ha* maxHaTransferByteInSecond slaveTimeout slaveReadEnable " +
			"maxSlaveResendLength offsetCheckInSlave syncFromLastFile syncMasterFlushOffsetWhenStartup " +
			"asyncLearner duplicationEnable allAckInSyncStateSet totalReplicas enableAutoInSyncReplicas " +
			"maxChecksumRange replicasPerDiskPartition " +
			"dLegerGroup dLegerPeers dLegerSelfId preferredLeaderId brokerElectionPriority brokerHeartbeatInterval " +
			"brokerNotActiveTimeoutMillis " +
			"sendHeartbeatTimeoutMillis checkSyncStateSetPeriod sync*Period controllerAddr controllerDLeger* " +
			"controllerStorePath controllerType controllerHeartBeatTimeoutMills fetchControllerAddrByDnsLookup " +
			"electMasterMaxRetryCount " +
			"enableElectUncleanMaster notifyBrokerRoleChanged processReadEvent scanInactiveMasterInterval " +
			"jraftConfig enableSlaveActingMaster enableRemoteEscape " +
			"supportActingMaster lockInStrictMode skipPreOnline disappearTimeAfterStart forwardTimeout",
		Doc: "Nodes replicate with Raft (controller.quorum.voters), which uses built-in timeouts and sizes. Leaders " +
			"serve clients.",
	}, {
		Names: "fetchNamesrvAddr* updateNameServerAddrPeriod updateNamesrvAddrInterval registerNameServerPeriod " +
			"registerBrokerTimeoutMills forceRegister " +
			"compressedRegister compatibleWithOldNameSrv enableSingleTopicRegister enableSplitRegistration " +
			"splitRegistrationSize enableSplitMetadata splitMetadataSize " +
			"loadBalancePollNameServerInterval cleanOfflineBrokerInterval scanNotActiveBrokerInterval " +
			"needWaitForService waitSecondsForService " +
			"enableControllerInNamesrv notifyMinBrokerIdChanged returnOrderTopicConfigToBroker enableTopicList " +
			"enableAllTopicList " +
			"deleteTopicWithBrokerRegistration",
		Doc: "Each node is its own name server and knows all nodes of its cluster.",
	}, {
		Names: "maxTransferCountOnMessageInDisk maxTransferBytes* pullBatchMaxMessageCount defaultQueryMaxNum " +
			"maxMsgsNumBatch maxConsumeQueueScan travelCqFileNumWhenGetMessage " +
			"accessMessageInMemory* readAhead* coldDataScanEnable coldCtr* usePIDColdCtrStrategy " +
			"longPollingEnable shortPollingTimeMills consumerFallbehindThreshold recordGetMessageResult " +
			"readUnCommitted",
		Doc: "A pull returns as much as the consumer requests, up to the node's limits, and long-polls if no " +
			"messages are available.",
	}, {
		Names: "enablePropertyFilter enableCalcFilterBitMap expectConsumerNumUseFilter maxErrorRateOfBloomFilter " +
			"filterDataCleanTimeSpan filterSupportRetry filterServerNums " +
			"maxFilterMessageSize",
		Doc: "Filtering by tag, which uses the index, and by SQL92 expression is always enabled.",
	}, {
		Names: "checkTransactionMessageEnable transactionOp* transactionMetricFlushInterval transactionCheckRocksdb* " +
			"trans*RocksDB* transWriteOriginTransHalfEnable",
		Doc: "Half messages are stored in their shard's state, and producers receive transaction status checks " +
			"(rocketmq.transaction.check.interval.ms).",
	}, {
		Names: "timer* enableSchedule* scheduleAsyncDeliver* maxDelayTime recallMessageEnable " +
			"allowRecallWhenBrokerNotWriteable appendTopicForTimerDeleteKey",
		Doc: "Delayed messages are stored once, are delivered with millisecond precision, and can be recalled. The " +
			"only setting is timer.max.delay.ms.",
	}, {
		Names: "pop* enablePop* revive* *AckAsync appendCkAsync enableSkipLongAwaitingAck " +
			"skipWhenCKRePutReachMaxTimes enableRetryTopicV2 " +
			"retrieveMessageFromPopRetryTopicV1 defaultPopShareQueueNum initPopOffsetByCheckMsgInMem enableNotify* " +
			"maxPopPollingSize maxMessageFilterNumForNotification " +
			"useMessageFilterForNotification useSeparateRetryQueue serverLoadBalancerEnable priorityOrderAsc",
		Doc: "POP state is stored in the log. The only setting is rocketmq.pop.pending.max.",
	}, {
		Names: "lite* enableLite* *Lmq* maxLiteSubscriptionCount minLiteTTl maxClientEventCount enableBatchPush",
		Doc:   "Light message queues are not supported.",
	}, {
		Names: "tieredStor* tieredBackendServiceProvider tieredMetadataServiceProvider objectStore*",
		Doc:   "Tiered storage is configured by remote.log.storage.system.enable and remote.log.storage.url.",
	}, {
		Names: "compaction*",
		Doc:   "Compacted data is stored in the shard's files.",
	}, {
		Names: "metric* accountStats* commercial* enable*Metrics enableDetailStat autoDeleteUnusedStats " +
			"maxStatsIdleTimeInMinutes estimateAccumulation printChannelGroups* " +
			"sampleCountThreshold sampleSteps putMsgIndexHightWater useStaticSubscription",
		Doc: "Metrics are served at /metrics on the HTTP listener.",
	}, {
		Names: "msgTraceTopicName",
		Doc: "Clients choose their own trace topic. RMQ_SYS_TRACE_TOPIC is created on first lookup " +
			"(traceTopicEnable).",
	}, {
		Names: "brokerTopicEnable clusterTopicEnable enableCreateSysGroup validateSystemTopicWhenUpdateTopic " +
			"clearRetryTopicWhenDeleteTopic enableMixedMessageType " +
			"enableBroadcastOffsetStore broadcastOffsetExpire* enableRegisterProducer notifyConsumerIdsChangedEnable " +
			"realTimeNotifyConsumerChange " +
			"subscriptionExpiredTimeout storeReplyMessageEnable useServerSideResetOffset",
		Doc: "All nodes know all topics, groups and clients without configuration.",
	}, {
		Names: "checkCRCOnRecover checkCommitLogOffsetOnRecover commitLogRecoverMaxNum maxRecoveryCommitlogFiles " +
			"enableLogConsumeQueueRepeatedlyBuildWhenRecover enabledAppendPropCRC " +
			"forceVerifyPropCRC recheckReputOffsetFromCq searchBcqByCacheEnable",
		Doc: "Data read from disk is always verified.",
	}, {
		Names: "*RocksDB* combine* configManagerVersion memTableFlushInterval* " +
			"bottomMostCompressionTypeForConsumeQueueStore",
		Doc: "RocksDB is not used.",
	}}},
}
