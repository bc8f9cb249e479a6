package broker

import (
	"math"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
)

const (
	secondMs = int64(time.Second / time.Millisecond)
	minuteMs = 60 * secondMs
	hourMs   = 60 * minuteMs

	maxSetting = math.MaxInt32 // where nothing else bounds a number

	rackAware = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
)

// sections is the one table of settings. They are set in its order, so that one which refers to another stands below it.
var sections = []Section{
	{"The node", []Setting{{
		Name: "data.dir", Static: true, field: text(func(o *Options) *string { return &o.DataDir }),
		Doc:     "The directory for all of the node's data.",
		Aliases: []Alias{{Name: "log.dirs", read: oneDirectory}, {Name: "log.dir", read: oneDirectory, Yields: []string{"log.dirs"}}, {Name: "storePathRootDir"}},
	}, {
		Name: "node.id", Static: true, Most: maxSetting, field: number[int32](func(o *Options) *int32 { return &o.NodeID }),
		Doc: "The number of this node in its cluster.", Aliases: []Alias{{Name: "broker.id", read: chosenID}},
	}, {
		Name: "process.roles", Static: true, field: rolesField{},
		Doc: "broker: the node holds partitions and serves clients. controller: it can vote in the metadata quorum. By default a node does both.",
	}, {
		Name: "cluster.id", Static: true, field: text(func(o *Options) *string { return &o.ClusterID }),
		Doc: "Refuse to start if the data directory belongs to another cluster; it names a new one.",
	}, {
		Name: "cluster.name", field: text(func(o *Options) *string { return &o.ClusterName }),
		Doc: "The name that RocketMQ clients see as the cluster's. If it is not set, tools may also say DefaultCluster.", Aliases: []Alias{{Name: "brokerClusterName"}},
	}, {
		Name: "broker.rack", Static: true, Single: true, field: text(func(o *Options) *string { return &o.Rack }),
		Doc: "The node's zone or data centre. Kafka consumers with the same client.rack read from this node what it has a replica of.",
	}, {
		Name: "replica.selector.class", Choices: []string{rackAware, "none"}, field: words{rackAware, "none", func(o *Options) *bool { return &o.ReadLeaders }},
		Doc: "Which replica a Kafka consumer with a client.rack reads from: one in its rack, or, with none, always the leader.",
	}, {
		Name: "log.level", Choices: []string{"debug", "info", "warn", "error"}, field: text(func(o *Options) *string { return &o.LogLevel }),
		Doc: "The lowest level of the node's own log.",
	}, {
		Name: "log.format", Choices: []string{"text", "json"}, field: text(func(o *Options) *string { return &o.LogFormat }),
		Doc: "The format of the node's own log.",
	}, {
		Name: "http.profile.enable", field: truth(func(o *Options) *bool { return &o.Profiles }),
		Doc: "Serve CPU and memory profiles under /debug/pprof/ of the HTTP listener.",
	}, {
		Name: "metrics.max.topics", Most: 1 << 20, field: orNone{number[int](func(o *Options) *int { return &o.MetricsTopics })},
		Doc: "How many topics, and how many pairs of a consumer group and a topic, /metrics has rows for; duolog_metrics_left_out counts the rest.",
	}, {
		Name: "slow.request.ms", Unit: "ms", Most: maxSetting,
		field: orNone{span{time.Millisecond, func(o *Options) *time.Duration { return &o.SlowRequest }}},
		Doc:   "Requests that take longer are logged with a breakdown of the time spent. 0: none is.",
	}}},
	{"Listeners", []Setting{{
		Name: "listeners", Static: true, field: listenersField{},
		Doc: "Where the node listens: NAME://host:port, comma separated. An empty host is every address, port 0 any free one.",
	}, {
		Name: "rocketmq.port", Static: true, Most: math.MaxUint16, field: rocketPortField{},
		Doc: "The port of the listener ROCKETMQ, for those who bring a broker.conf; listeners says it, too.", Aliases: []Alias{{Name: "listenPort"}},
	}, {
		Name: "controller.listener.names", Static: true, field: controllerNamesField{},
		Doc: "Names of listeners for connections between nodes (CONTROLLER), where they have another name.",
	}, {
		Name: "listener.security.protocol.map", Static: true, field: protocolsField{},
		Doc: "NAME:PROTOCOL, comma separated, for listeners whose name is no protocol itself (PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL, ROCKETMQ, NAMESRV, HTTP, HTTPS). " +
			"SSL is Kafka's protocol by TLS, SASL that for clients who log in, and CONTROLLER:SSL secures the connections between nodes.",
	}, {
		Name: "http.enable", Static: true, field: denial(func(o *Options) *bool { return &o.NoHTTP }),
		Doc: "Serve the console, the HTTP API, /healthz, /readyz and /metrics. Where listeners names no HTTP listener, the node has one all the same, at 127.0.0.1:8080 or, if another " +
			"program has that port, at any free one. With false it has none.",
	}, {
		Name: "http.api.access", Choices: []string{accessLocal, accessLogin, accessOpen, accessOff}, field: text(func(o *Options) *string { return &o.APIAccess }),
		Doc: "Who may use the console and the HTTP API. local: clients on the node's machine, with a login if all other listeners ask for one. " +
			"login: everybody who logs in. open: everybody who reaches the port. off: nobody. Permissions hold in each case.",
	}, {
		Name: "http.api.hosts", field: text(func(o *Options) *string { return &o.APIHosts }),
		Doc: "Host names by which the HTTP API is reached without TLS, separated by commas. IP addresses, localhost and the node's advertised hosts need no entry.",
	}, {
		Name: "rocketmq.advertised.host", Single: true, field: hostField(func(o *Options) *string { return &o.RocketMQHost }),
		Doc:     "The host that RocketMQ clients are told, for all of their listeners that advertised.listeners does not name.",
		Aliases: []Alias{{Name: "brokerIP1"}},
	}, {
		Name: "advertised.listeners", Single: true, field: advertisedField{},
		Doc: "NAME://host:port, comma separated: the address that clients of this listener are told, if it differs from the one it is bound to. If listeners is not set, Kafka's listeners that are named here listen on these ports.",
	}, {
		Name: "rocketmq.bind.host", Static: true, field: rocketHostField{},
		Doc:     "The address at which the listeners for RocketMQ's clients are bound, for those who bring a broker.conf; listeners says it, too.",
		Aliases: []Alias{{Name: "bindAddress"}},
	}, {
		Name: "controller.quorum.voters", Static: true, field: votersField{},
		Doc: "The nodes that found a new cluster together, one, three or five: ID@host:port of their listener CONTROLLER, comma separated, " +
			"the same on all of them. A node that is not among them joins their cluster. Empty: this node alone.",
	}, {
		Name: "controller.quorum.bootstrap.servers", Static: true, field: addressesField{},
		Doc: "The same without ids, as Kafka 4 has it: host:port of the listeners CONTROLLER, comma separated. All nodes of the list found a new cluster together, " +
			"or join the one that one of them belongs to.",
	}, {
		Name: "max.connections", Least: 16, Most: maxConnections, Capped: true, field: number[int](func(o *Options) *int { return &o.MaxConnections }),
		Doc: "The maximum number of connections to one listener.",
	}, {
		Name: "max.connections.per.ip", Most: maxConnections, Capped: true, field: number[int](func(o *Options) *int { return &o.MaxConnectionsPerIP }),
		Doc: "The maximum number of connections from one address to one listener.",
	}, {
		Name: "max.connections.per.ip.overrides", field: connectionsField{},
		Doc: "Addresses with another maximum: address:number, comma separated.",
	}, {
		Name: "connections.max.idle.ms", Unit: "ms", Static: true, Least: -1, Endless: true, Most: maxRetentionMs, Capped: true,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.KafkaIdle }},
		Doc:   "Connections of Kafka clients are closed after this time without a request; -1: never.",
	}, {
		Name: "rocketmq.connections.max.idle.ms", Unit: "ms", Static: true, Least: 1000, Most: maxRetentionMs, Capped: true,
		field:   span{time.Millisecond, func(o *Options) *time.Duration { return &o.RocketMQIdle }},
		Doc:     "Connections of RocketMQ clients are closed after this time without a request. They send a heartbeat every 30 s.",
		Aliases: []Alias{{Name: "serverChannelMaxIdleTimeSeconds", Scale: secondMs}},
	}, {
		Name: "socket.request.max.bytes", Unit: "bytes", Static: true, Least: 1 << 10, Most: maxSetting, field: number[int](func(o *Options) *int { return &o.RequestBytes }),
		Doc: "The largest request of a Kafka client. The connection of one that sends more is closed.",
	}}},
	{"Permissions", []Setting{{
		Name: "authorizer.class.name", Static: true, field: authorizerField{},
		Doc: "With " + standardAuthorizer + " clients of both protocols need permissions, which rules give (duolog acl). Without it they may do everything. " +
			"It must be the same on all nodes.",
	}, {
		Name: "super.users", Static: true, field: text(func(o *Options) *string { return &o.Permissions.SuperUsers }),
		Doc: "Principals that may do everything, whatever the rules say: User:admin;User:backup.",
	}, {
		Name: "allow.everyone.if.no.acl.found", Static: true, field: truth(func(o *Options) *bool { return &o.Permissions.AllowWithoutRules }),
		Doc: "Everybody may do everything with a topic, a group or another resource that no rule is about.",
	}}},
	{"TLS", []Setting{{
		Name: "ssl.keystore.location", Static: true, field: text(func(o *Options) *string { return &o.TLS.Keystore }), Aliases: ofListener("ssl.keystore.location"),
		Doc: "The file with the node's private key, its certificate, and intermediate certificates: PEM or PKCS12. It can be replaced while the node runs.",
	}, {
		Name: "ssl.keystore.type", Static: true, Choices: storeTypes, field: storeType(func(o *Options) *string { return &o.TLS.StoreType }), Aliases: ofListener("ssl.keystore.type"),
		Doc: "The format of that file, which the node recognises by itself. A JKS file that is not PKCS12 inside has to be converted.",
	}, {
		Name: "ssl.keystore.password", Static: true, field: secret{func(o *Options) *string { return &o.TLS.KeystorePassword }}, Aliases: ofListener("ssl.keystore.password"),
		Doc: "The password of a PKCS12 file.",
	}, {
		Name: "ssl.key.password", Static: true, field: secret{func(o *Options) *string { return &o.TLS.KeyPassword }}, Aliases: ofListener("ssl.key.password"),
		Doc: "The passphrase of a private key in PEM.",
	}, {
		Name: "ssl.keystore.key", Static: true, field: secret{func(o *Options) *string { return &o.TLS.Key }}, Aliases: ofListener("ssl.keystore.key"),
		Doc: "The private key itself, instead of a file.",
	}, {
		Name: "ssl.keystore.certificate.chain", Static: true, field: text(func(o *Options) *string { return &o.TLS.Chain }), Aliases: ofListener("ssl.keystore.certificate.chain"),
		Doc: "The certificate itself, instead of a file.",
	}, {
		Name: "ssl.truststore.location", Static: true, field: text(func(o *Options) *string { return &o.TLS.Truststore }), Aliases: ofListener("ssl.truststore.location"),
		Doc: "The file with the certificates of the authorities that sign those of nodes, and of clients that show one: PEM or PKCS12. " +
			"Anyone with a certificate from them can join as a node, unless listener.name.controller.ssl.truststore.location names others. It can be replaced while the node runs.",
	}, {
		Name: "ssl.truststore.type", Static: true, Choices: storeTypes, field: storeType(func(o *Options) *string { return &o.TLS.TrustType }), Aliases: ofListener("ssl.truststore.type"),
		Doc: "The format of that file, which the node recognises by itself.",
	}, {
		Name: "ssl.truststore.password", Static: true, field: secret{func(o *Options) *string { return &o.TLS.TruststorePassword }}, Aliases: ofListener("ssl.truststore.password"),
		Doc: "The password of a PKCS12 file.",
	}, {
		Name: "ssl.truststore.certificates", Static: true, field: text(func(o *Options) *string { return &o.TLS.Authorities }), Aliases: ofListener("ssl.truststore.certificates"),
		Doc: "The authorities' certificates themselves, instead of a file.",
	}, {
		Name: "ssl.client.auth", Static: true, Choices: []string{noCertificate, anyCertificate, ownCertificate, ""},
		field: text(func(o *Options) *string { return &o.TLS.ClientAuth }), Aliases: ofListener("ssl.client.auth"),
		Doc: "Whether who connects has to show a certificate. Without it nodes have to, and clients don't. Where clients are served by TLS, too, this is for them, and " +
			"listener.name.controller.ssl.client.auth for nodes: with none, anyone who can connect can join as a node.",
	}, {
		Name: "ssl.principal.mapping.rules", Static: true, field: text(func(o *Options) *string { return &o.TLS.Principals }), Aliases: ofListener("ssl.principal.mapping.rules"),
		Doc: "Rules that make a user's name of the name in a client's certificate: RULE:pattern/replacement/, with L or U behind it for lower or upper case, and DEFAULT, comma " +
			"separated. The first that fits counts. Without rules the user is called as the certificate is, CN=alice,OU=….",
	}, {
		Name: "ssl.enabled.protocols", Static: true, field: text(func(o *Options) *string { return &o.TLS.Versions }), Aliases: ofListener("ssl.enabled.protocols"),
		Doc: "The versions of TLS that clients may speak, of TLSv1.2 and TLSv1.3; without it both. Nodes speak 1.3 with each other.",
	}, {
		Name: "ssl.cipher.suites", Static: true, field: text(func(o *Options) *string { return &o.TLS.Ciphers }), Aliases: ofListener("ssl.cipher.suites"),
		Doc: "The cipher suites of TLS 1.2 that clients may use, comma separated. Those of TLS 1.3 are always served.",
	}, {
		Name: "ssl.endpoint.identification.algorithm", Static: true, Choices: []string{"https", ""}, field: words{"https", "", func(o *Options) *bool { return &o.TLS.AnyHost }},
		Doc:     "https: a node's certificate must be for the host by which other nodes reach it. Empty: this is not checked.",
		Aliases: ofListener("ssl.endpoint.identification.algorithm"),
	}, {
		Name: "tls.server.mode", Static: true, Choices: []string{permissive, enforcing, disabled}, field: text(func(o *Options) *string { return &o.RocketMQTLS.Mode }),
		Doc: "Whether RocketMQ's clients speak TLS: permissive lets them choose, at the same port, enforcing refuses those that don't, and disabled those that do. Without a " +
			"certificate (tls.server.certPath or ssl.keystore.location) the node makes one that no authority has signed: connections are encrypted, and clients can't tell whose they are.",
	}, {
		Name: "tls.server.certPath", Static: true, field: text(func(o *Options) *string { return &o.RocketMQTLS.Keystore }),
		Doc: "The file with the certificate that RocketMQ's clients are shown, in PEM. Without it they are shown that of ssl.keystore.location.",
	}, {
		Name: "tls.server.keyPath", Static: true, field: text(func(o *Options) *string { return &o.RocketMQTLS.KeyFile }),
		Doc: "The file with its private key, in PEM.",
	}, {
		Name: "tls.server.keyPassword", Static: true, field: secret{func(o *Options) *string { return &o.RocketMQTLS.KeyPassword }},
		Doc: "The passphrase of that key.",
	}, {
		Name: "tls.server.need.client.auth", Static: true, Choices: []string{noCertificate, "optional", "require"},
		field: clientAuthField{}, Doc: "Whether RocketMQ's clients that speak TLS have to show a certificate.",
	}, {
		Name: "tls.server.authClient", Static: true, field: truth(func(o *Options) *bool { return &o.RocketMQTLS.CheckClients }),
		Doc: "Take such certificates only from the authorities of tls.server.trustCertPath.",
	}, {
		Name: "tls.server.trustCertPath", Static: true, field: text(func(o *Options) *string { return &o.RocketMQTLS.Truststore }),
		Doc: "The file with the certificates of these authorities, in PEM.",
	}}},
	{"Logins", []Setting{{
		Name: "sasl.enabled.mechanisms", Static: true, field: mechanismsField{}, Aliases: ofListener("sasl.enabled.mechanisms"),
		Doc: "How Kafka's clients log in at listeners with the protocol SASL_SSL or SASL_PLAINTEXT, comma separated: SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, by which the " +
			"password is sent, and OAUTHBEARER. The users are those of duolog user, but for OAUTHBEARER, where a token says who they are.",
	}, {
		Name: "connections.max.reauth.ms", Unit: "ms", Static: true, Most: maxRetentionMs, Capped: true, Aliases: ofListener("connections.max.reauth.ms"),
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.Logins.Session }},
		Doc:   "After how long a client has to log in again on its connection, which most do by themselves (KIP-368). 0: never.",
	}, {
		Name: "connection.failed.authentication.delay.ms", Unit: "ms", Static: true, Most: maxSetting,
		field: orNone{span{time.Millisecond, func(o *Options) *time.Duration { return &o.Logins.Delay }}},
		Doc:   "How long the answer to a login that has failed is held back.",
	}, {
		Name: "sasl.oauthbearer.jwks.endpoint.url", Static: true, field: text(func(o *Options) *string { return &o.Logins.Tokens.Keys }), Aliases: ofListener("sasl.oauthbearer.jwks.endpoint.url"),
		Doc: "Where the keys are by which tokens of clients are signed that log in by OAUTHBEARER: a JSON Web Key Set, by https:// or from a file, file:///path.",
	}, {
		Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Unit: "ms", Static: true, Least: 1000, Most: maxRetentionMs, Capped: true, Aliases: ofListener("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.Logins.Tokens.Refresh }},
		Doc:   "After how long these keys are fetched again. A token with an unknown key has them fetched at once.",
	}, {
		Name: "sasl.oauthbearer.expected.issuer", Static: true, field: text(func(o *Options) *string { return &o.Logins.Tokens.Issuer }), Aliases: ofListener("sasl.oauthbearer.expected.issuer"),
		Doc: "Who must have issued a token (iss). Without it anybody whose key is in the set.",
	}, {
		Name: "sasl.oauthbearer.expected.audience", Static: true, field: text(func(o *Options) *string { return &o.Logins.Tokens.Audience }), Aliases: ofListener("sasl.oauthbearer.expected.audience"),
		Doc: "For whom a token must be (aud), one of these, comma separated. Without it a token for any other service lets its user in here, too.",
	}, {
		Name: "sasl.oauthbearer.sub.claim.name", Static: true, field: text(func(o *Options) *string { return &o.Logins.Tokens.Subject }), Aliases: ofListener("sasl.oauthbearer.sub.claim.name"),
		Doc: "The claim of a token that has the user's name.",
	}, {
		Name: "sasl.oauthbearer.clock.skew.seconds", Unit: "s", Static: true, Most: 86_400, Aliases: ofListener("sasl.oauthbearer.clock.skew.seconds"),
		field: span{time.Second, func(o *Options) *time.Duration { return &o.Logins.Tokens.Skew }},
		Doc:   "How far the clocks of the node and of who issues tokens may differ.",
	}, {
		Name: "authenticationEnabled", Static: true, field: truth(func(o *Options) *bool { return &o.Signatures.Required }),
		Doc: "RocketMQ's clients have to sign their requests, with a user's name as access key and the password as secret key (duolog user add --rocketmq). Without it " +
			"whoever signs is known by that name, and the others are let in, too.",
	}, {
		Name: "rocketmq.password.key.file", Static: true, field: text(func(o *Options) *string { return &o.Signatures.KeyFile }),
		Doc: "The file with the key that encrypts the passwords of users who sign requests, a line of 16 bytes or more. It must be the same on all nodes. " +
			"Keys on further lines are older ones, which can still decrypt.",
	}}},
	{"Topics", []Setting{{
		Name: "auto.create.topics.enable", field: denial(func(o *Options) *bool { return &o.NoKafkaAutoCreate }),
		Doc: "Create a topic when a Kafka client asks for one that does not exist.",
	}, {
		Name: "rocketmq.auto.create.topics.enable", field: denial(func(o *Options) *bool { return &o.NoRocketMQAutoCreate }),
		Doc:     "Create a topic when a RocketMQ producer sends to one that does not exist.",
		Aliases: []Alias{{Name: "autoCreateTopicEnable"}},
	}, {
		Name: "rocketmq.auto.create.groups.enable", field: denial(func(o *Options) *bool { return &o.NoRocketMQAutoGroups }),
		Doc:     "Serve RocketMQ consumers whose group was not created before (duolog group alter, mqadmin updateSubGroup). Existing groups are served in any case.",
		Aliases: []Alias{{Name: "autoCreateSubscriptionGroup"}},
	}, {
		Name: "delete.topic.enable", field: denial(func(o *Options) *bool { return &o.NoDeleteTopics }),
		Doc: "Allow Kafka clients to delete topics.",
	}, {
		Name: "num.partitions", Least: 1, Most: 100_000, field: partitionsField{},
		Doc:     "Partitions of a topic that is created without a number. RocketMQ's producers say one; they get no more than this, or than 8 if it is not set.",
		Aliases: []Alias{{Name: "defaultTopicQueueNums"}},
	}, {
		Name: "message.max.bytes", Unit: "bytes", Least: 1 << 10, Most: maxMessageBytes, Capped: true, field: number[int](func(o *Options) *int { return &o.MaxMessageBytes }),
		Doc:     "The largest record batch or message. A topic's max.message.bytes may say less or more. More than 32 MiB only when all nodes are of this version.",
		Aliases: []Alias{{Name: "maxMessageSize"}},
	}, {
		Name: "compression.type", Choices: []string{image.ProducerCompression, image.Uncompressed, "gzip", "snappy", "lz4", "zstd"},
		field: text(func(o *Options) *string { return &o.Compression }),
		Doc:   "How batches are stored, where a topic does not say otherwise: as the producer compressed them, or by the codec that is named.",
	}, {
		Name: "compression.gzip.level", Least: -1, Most: 9, field: number[int32](func(o *Options) *int32 { return &o.CompressionLevels.Gzip }),
		Doc: "How hard gzip tries where compression.type=gzip changes a batch; -1 is its default.",
	}, {
		Name: "compression.lz4.level", Least: 1, Most: 17, field: number[int32](func(o *Options) *int32 { return &o.CompressionLevels.LZ4 }),
		Doc: "How hard lz4 tries where compression.type=lz4 changes a batch.",
	}, {
		Name: "compression.zstd.level", Least: -131072, Most: 22, field: number[int32](func(o *Options) *int32 { return &o.CompressionLevels.Zstd }),
		Doc: "How hard zstd tries where compression.type=zstd changes a batch.",
	}, {
		Name: "log.cleanup.policy", Choices: []string{"delete", "compact", "compact,delete", ""}, field: policyField{},
		Doc: "What happens to old records, unless a topic's cleanup.policy says otherwise: delete removes them after the retention time or size, compact keeps " +
			"the newest one of each key, and an empty value keeps them all. Topics of the node's own, such as dead letters, are not compacted.",
	}, {
		Name: "log.retention.ms", Unit: "ms", Least: -1, Endless: true, Most: math.MaxInt64,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.RetentionTime }},
		Doc:   "How long records are kept after they were stored, where a topic's retention.ms does not say otherwise; -1 is for ever.",
		Aliases: []Alias{{Name: "log.retention.minutes", Scale: minuteMs, Yields: []string{"log.retention.ms"}},
			{Name: "log.retention.hours", Scale: hourMs, Yields: []string{"log.retention.ms", "log.retention.minutes"}},
			{Name: "fileReservedTime", Scale: hourMs}},
	}, {
		Name: "log.retention.bytes", Unit: "bytes", Least: -1, Endless: true, Most: math.MaxInt64,
		field: number[int64](func(o *Options) *int64 { return &o.RetentionBytes }),
		Doc:   "How much of each partition is kept, where a topic's retention.bytes does not say otherwise; 0 is nothing, -1 everything.",
	}, {
		Name: "log.roll.ms", Unit: "ms", Least: 1, Most: math.MaxInt64, field: number[int64](func(o *Options) *int64 { return &o.SegmentMs }),
		Doc:     "Where retention goes by the times that Kafka's producers gave to records: records within this time of each other expire together, unless a topic's segment.ms says otherwise.",
		Aliases: []Alias{{Name: "log.roll.hours", Scale: hourMs, Yields: []string{"log.roll.ms"}}},
	}, {
		Name: "log.retention.check.interval.ms", Unit: "ms", Least: 1, Most: maxRetentionMs, Capped: true,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.RetentionInterval }},
		Doc:   "How often the node looks for expired records.",
	}, {
		Name: "log.message.timestamp.type", Choices: []string{image.CreateTime, image.LogAppendTime},
		field: words{image.CreateTime, image.LogAppendTime, func(o *Options) *bool { return &o.LogAppendTime }},
		Doc:   "Whether a record has the producer's time or that of its append, unless a topic's message.timestamp.type says otherwise.",
	}, {
		Name: "log.message.timestamp.before.max.ms", Unit: "ms", Most: math.MaxInt64,
		field: number[int64](func(o *Options) *int64 { return &o.TimestampBeforeMs }),
		Doc:   "How far a record's time may lie before the node's, where a topic does not say otherwise.",
	}, {
		Name: "log.message.timestamp.after.max.ms", Unit: "ms", Most: math.MaxInt64,
		field: number[int64](func(o *Options) *int64 { return &o.TimestampAfterMs }),
		Doc:   "How far a record's time may lie after the node's, where a topic does not say otherwise.",
	}, {
		Name: "rocketmq.order.routes.enable", field: denial(func(o *Options) *bool { return &o.NoOrderRoutes }),
		Doc:     "Show in a topic's route what mqadmin updateOrderConf has set for it. Producers then keep to those queues.",
		Aliases: []Alias{{Name: "orderMessageEnable"}},
	}, {
		Name: "rocketmq.trace.topic.enable", field: denial(func(o *Options) *bool { return &o.NoTraceTopic }),
		Doc:     "Create the topic in which RocketMQ clients trace messages when one looks for it.",
		Aliases: []Alias{{Name: "traceTopicEnable"}},
	}, {
		Name: "rocketmq.trace.enable", field: denial(func(o *Options) *bool { return &o.NoRocketMQTraces }),
		Doc:     "Let RocketMQ producers trace messages. With false, clients that ask are told not to.",
		Aliases: []Alias{{Name: "traceOn"}},
	}}},
	{"Compaction", []Setting{{
		Name: "log.cleaner.min.cleanable.ratio", field: fraction(func(o *Options) *float64 { return &o.Compaction.DirtyRatio }),
		Doc: "Compact a partition when this part of its bytes has never been compacted, where a topic's min.cleanable.dirty.ratio does not say otherwise.",
	}, {
		Name: "log.cleaner.max.compaction.lag.ms", Unit: "ms", Least: 1, Most: math.MaxInt64,
		field: number[int64](func(o *Options) *int64 { return &o.Compaction.MaxLagMs }),
		Doc:   "Compact a partition in any case when it has a record that was stored so long ago and never compacted, where a topic's max.compaction.lag.ms does not say otherwise.",
	}, {
		Name: "log.cleaner.min.compaction.lag.ms", Unit: "ms", Most: math.MaxInt64,
		field: number[int64](func(o *Options) *int64 { return &o.Compaction.MinLagMs }),
		Doc:   "How long a record stays before it can be compacted, where a topic's min.compaction.lag.ms does not say otherwise.",
	}, {
		Name: "log.cleaner.delete.retention.ms", Unit: "ms", Most: math.MaxInt64,
		field: number[int64](func(o *Options) *int64 { return &o.Compaction.DeleteRetentionMs }),
		Doc:   "How long a record that deletes a key stays after it was first compacted, where a topic's delete.retention.ms does not say otherwise.",
	}, {
		Name: "log.cleaner.threads", Least: 1, Most: 64, Capped: true, field: number[int](func(o *Options) *int { return &o.Cleaner.Threads }),
		Doc:     "How many partitions the node compacts at a time.",
		Aliases: []Alias{{Name: "compactionThreadNum"}},
	}, {
		Name: "log.cleaner.dedupe.buffer.size", Unit: "bytes", Least: 1 << 20, Most: 1 << 40, Capped: true,
		field:   number[int64](func(o *Options) *int64 { return &o.Cleaner.Memory }),
		Doc:     "The memory for keys while partitions are compacted, for all of them together. Keys beyond it are sorted on the disk. Less on nodes with little memory.",
		Aliases: []Alias{{Name: "maxOffsetMapSize"}},
	}, {
		Name: "log.cleaner.io.max.bytes.per.second", Unit: "bytes", Least: 1, Most: math.MaxInt64,
		field: number[int64](func(o *Options) *int64 { return &o.Cleaner.BytesPerSecond }),
		Doc:   "The maximum rate at which compaction reads and writes, for all partitions together.",
	}, {
		Name: "log.cleaner.backoff.ms", Unit: "ms", Least: 1, Most: maxRetentionMs, Capped: true,
		field:   span{time.Millisecond, func(o *Options) *time.Duration { return &o.Cleaner.Backoff }},
		Doc:     "How long the node waits before it looks again for partitions to compact, when there was none.",
		Aliases: []Alias{{Name: "compactionScheduleInternal"}},
	}}},
	{"Storage", []Setting{{
		Name: "flush", Choices: []string{"sync", "async"}, field: words{"sync", "async", func(o *Options) *bool { return &o.AsyncFlush }},
		Doc:     "sync: acknowledged means on disk. async: acknowledged means written, and on disk within 200 ms.",
		Aliases: []Alias{{Name: "flushDiskType", Words: map[string]string{"SYNC_FLUSH": "sync", "ASYNC_FLUSH": "async"}}},
	}, {
		Name: "log.segment.bytes", Unit: "bytes", Least: 1 << 20, Most: 1 << 30, Capped: true, field: number[int64](func(o *Options) *int64 { return &o.SegmentBytes }),
		Doc: "The size of a file of the commitlog, which holds records of many topics. A change takes effect with the next file.",
	}, {
		Name: "log.read.ahead.enable", field: denial(func(o *Options) *bool { return &o.NoReadAhead }),
		Doc:     "Read ahead in the segments of the commitlog. Switch it off if consumers read few, scattered old messages.",
		Aliases: []Alias{{Name: "dataReadAheadEnable"}},
	}, {
		Name: "log.direct.write.enable", field: denial(func(o *Options) *bool { return &o.NoDirectWrites }),
		Doc: "Write the commitlog past Linux's page cache, on ext4 and XFS, while it grows by more than 100 MB a second and no reader lags. Switch it off if such records are read soon after, in bulk.",
	}, {
		Name: "log.scrub.enable", field: denial(func(o *Options) *bool { return &o.Scrub.Disabled }),
		Doc: "Verify the checksums of all stored files in the background, so that corruption is repaired while sound replicas exist.",
	}, {
		Name: "log.scrub.interval.ms", Unit: "ms", Least: 100, Most: maxRetentionMs, Capped: true,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.Scrub.Interval }},
		Doc:   "The time between the starts of two passes of the scrubber. The first pass starts within a minute of the node's start.",
	}, {
		Name: "log.scrub.bytes.per.second", Unit: "bytes", Least: 64 << 10, Most: math.MaxInt64,
		field: number[int64](func(o *Options) *int64 { return &o.Scrub.BytesPerSecond }),
		Doc:   "The maximum rate at which the scrubber reads, for all logs of the node together.",
	}, {
		Name: "shards.per.node", Static: true, Least: 1, Most: 64, field: number[int](func(o *Options) *int { return &o.ShardsPerNode }),
		Doc: "How many shards each node leads: commitlogs that are written in parallel. It must be the same on all nodes and can be raised with a restart; new topics use the new shards.",
	}, {
		Name: "shard.replication.factor", Least: 3, Most: 5, field: replicationField{},
		Doc: "The number of replicas of each shard once the cluster has as many nodes: 3 or 5. Raising it adds replicas to existing shards; " +
			"lowering it removes replicas only when a drain leaves too few nodes. Set it the same on all nodes.",
		Aliases: []Alias{{Name: kafkaReplicationFactor, read: readReplicationFactor}},
	}, {
		Name: "balancer.enable", field: denial(func(o *Options) *bool { return &o.NoBalancer }),
		Doc: "Move shards, one at a time, to spread them over the racks and to even out replicas and preferred leaders. Set it the same on all nodes.",
	}, {
		Name: "balancer.interval.ms", Unit: "ms", Least: 1, Most: maxSetting,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.BalancerInterval }},
		Doc:   "How long all nodes must be up and all replicas in sync before each move of the balancer.",
	}, {
		Name: "follower.replication.throttled.rate", Unit: "bytes", Least: 1, Most: math.MaxInt64,
		field:   number[int64](func(o *Options) *int64 { return &o.MoveBytesPerSecond }),
		Doc:     "The maximum rate, for each shard, at which replicas are copied to this node when they move or were lost.",
		Aliases: []Alias{{Name: "leader.replication.throttled.rate"}},
	}, {
		Name: "log.disk.high.watermark", Unit: "%", Least: 1, Most: 100, field: number[int](func(o *Options) *int { return &o.DiskWatermark }),
		Doc: "Refuse writes when the data directory's disk is fuller than this.", Aliases: []Alias{{Name: "diskSpaceWarningLevelRatio"}},
	}, {
		Name: "log.disk.low.watermark", Unit: "%", Least: 1, Most: 100, field: cleaningField{},
		Doc:     "When that disk is fuller than this, run retention and compaction at once, and warn. By default five below log.disk.high.watermark.",
		Aliases: []Alias{{Name: "diskMaxUsedSpaceRatio"}},
	}, {
		Name: "log.disk.reserve.bytes", Unit: "bytes", Most: 1 << 50, field: number[int64](func(o *Options) *int64 { return &o.DiskReserve }),
		Doc: "Reject writes when less than this is free on that disk. The reserve is for compaction, tombstones, offset commits and metadata. " +
			"0 selects 5 % of the disk, at most 2 GiB and at least 16 MiB or an eighth of the disk, whichever is less.",
	}, {
		Name: "auto.leader.rebalance.enable", field: denial(func(o *Options) *bool { return &o.KeepLeaders }),
		Doc: "Give leadership back to a shard's preferred leader after its return.",
	}}},
	{"Delayed messages", []Setting{{
		Name: "timer.max.delay.ms", Unit: "ms", Least: 1, Most: maxRetentionMs,
		field:   span{time.Millisecond, func(o *Options) *time.Duration { return &o.MaxDelay }},
		Doc:     "The longest delay of a message.",
		Aliases: []Alias{{Name: "timerMaxDelaySec", Scale: secondMs}},
	}, {
		Name: "timer.delay.levels", field: text(func(o *Options) *string { return &o.DelayLevels }),
		Doc:     "The delays of RocketMQ's delay levels, beginning with level 1. Units: s, m, h and d.",
		Aliases: []Alias{{Name: "messageDelayLevel"}},
	}}},
	{"Groups of Kafka consumers", []Setting{{
		Name: "group.min.session.timeout.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.MinSessionTimeout }),
		Doc: "The shortest session time-out that a member may ask for.",
	}, {
		Name: "group.max.session.timeout.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.MaxSessionTimeout }),
		Doc: "The longest session time-out that a member may ask for.",
	}, {
		Name: "group.initial.rebalance.delay.ms", Unit: "ms", Most: maxSetting,
		field: orNone{groups(func(g *group.Options) *time.Duration { return &g.InitialRebalanceDelay })},
		Doc:   "How long the first rebalance of an empty group waits for further members.",
	}, {
		Name: "group.max.size", Least: 1, Most: maxSetting, field: number[int](func(o *Options) *int { return &o.Groups.MaxMembers }),
		Doc: "The maximum number of members of a group of the classic protocol.",
	}, {
		Name: "group.consumer.session.timeout.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.ConsumerSession }),
		Doc: "After how long without a heartbeat a member is removed from a group of the consumer protocol (KIP-848). A group's consumer.session.timeout.ms says otherwise.",
	}, {
		Name: "group.consumer.min.session.timeout.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.MinConsumerSession }),
		Doc: "The shortest session time-out of a group of the consumer protocol.",
	}, {
		Name: "group.consumer.max.session.timeout.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.MaxConsumerSession }),
		Doc: "The longest session time-out of a group of the consumer protocol.",
	}, {
		Name: "group.consumer.heartbeat.interval.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.ConsumerInterval }),
		Doc: "How often members of groups of the consumer protocol send heartbeats, which is also how fast a rebalance can be. A group's consumer.heartbeat.interval.ms says otherwise.",
	}, {
		Name: "group.consumer.min.heartbeat.interval.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.MinConsumerInterval }),
		Doc: "The shortest heartbeat interval of a group of the consumer protocol.",
	}, {
		Name: "group.consumer.max.heartbeat.interval.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.MaxConsumerInterval }),
		Doc: "The longest heartbeat interval of a group of the consumer protocol.",
	}, {
		Name: "group.consumer.assignment.interval.ms", Unit: "ms", Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.AssignmentInterval }),
		Doc: "The shortest time between two assignments of partitions in a group of the consumer protocol. A group's consumer.assignment.interval.ms says otherwise.",
	}, {
		Name: "group.consumer.min.assignment.interval.ms", Unit: "ms", Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.MinAssignmentInterval }),
		Doc: "The least that a group may set as its assignment interval.",
	}, {
		Name: "group.consumer.max.assignment.interval.ms", Unit: "ms", Least: 1, Most: maxSetting, field: groups(func(g *group.Options) *time.Duration { return &g.MaxAssignmentInterval }),
		Doc: "The most that a group may set as its assignment interval.",
	}, {
		Name: "group.consumer.max.size", Least: 1, Most: maxSetting, field: number[int](func(o *Options) *int { return &o.Groups.MaxConsumers }),
		Doc: "The maximum number of members of a group of the consumer protocol.",
	}, {
		Name: "group.consumer.assignors", Choices: []string{"uniform,range", "range,uniform", "uniform", "range"}, field: text(func(o *Options) *string { return &o.Groups.Assignors }),
		Doc: "How partitions may be shared out in groups of the consumer protocol. The first way is taken where the members don't prefer another.",
	}, {
		Name: "group.consumer.migration.policy", Choices: []string{group.MigrateBoth, group.MigrateUp, group.MigrateDown, group.MigrateNone},
		field: text(func(o *Options) *string { return &o.Groups.Migration }),
		Doc:   "Which way groups may change their protocol while members run: upgrade to the consumer protocol, downgrade to the classic one, or both.",
	}, {
		Name: "offsets.retention.minutes", Unit: "min", Least: 1, Most: 1 << 27, Capped: true, // some 250 years: what a duration can hold
		field: span{time.Minute, func(o *Options) *time.Duration { return &o.Groups.OffsetRetention }},
		Doc:   "How long the committed offsets of an empty group are kept.",
	}, {
		Name: "offsets.retention.check.interval.ms", Unit: "ms", Least: 1, Most: maxRetentionMs, Capped: true,
		field: groups(func(g *group.Options) *time.Duration { return &g.RetentionInterval }),
		Doc:   "How often the node looks for expired offsets.",
	}, {
		Name: "offset.metadata.max.bytes", Unit: "characters", Least: 1, Most: math.MaxUint16, Capped: true, field: number[int](func(o *Options) *int { return &o.MaxOffsetMetadata }),
		Doc: "The longest metadata that a committed offset may carry. Kafka's name says bytes; both count characters, those beyond U+FFFF twice.",
	}, {
		Name: "max.incremental.fetch.session.cache.slots", Most: 1 << 20, Capped: true, field: orNone{number[int](func(o *Options) *int { return &o.FetchSessions })},
		Doc: "The maximum number of fetch sessions; further consumers send full fetches.",
	}, {
		Name: "fetch.max.bytes", Unit: "bytes", Least: 1 << 10, Most: maxFetchBytes, Capped: true, field: fetchField{number[int](func(o *Options) *int { return &o.FetchBytes })},
		Doc: "The maximum size of records in one answer to a consumer. Less on nodes with little memory.",
	}, {
		Name: "producer.id.expiration.ms", Unit: "ms", Static: true, Least: 1, Most: maxRetentionMs, Capped: true,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.ProducerExpiry }},
		Doc:   "How long the node remembers an idempotent producer that is silent. What it repeats after that is stored twice.",
	}}},
	{"Share groups", shareSettings()},
	{"Kafka transactions", []Setting{{
		Name: "transaction.max.timeout.ms", Unit: "ms", Least: 1, Most: maxSetting,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.KafkaTransactions.MaxTimeout }},
		Doc:   "The longest transaction.timeout.ms that a producer may ask for.",
	}, {
		Name: "transactional.id.expiration.ms", Unit: "ms", Least: 1, Most: maxRetentionMs, Capped: true,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.KafkaTransactions.Expiration }},
		Doc:   "How long a transactional id is kept that no producer uses.",
	}}},
	{"RocketMQ consumers and transactions", []Setting{{
		Name: "rocketmq.pull.max.messages", Least: 1, Most: 1024, field: number[int](func(o *Options) *int { return &o.PullMessages }),
		Doc:     "The maximum number of messages in one answer to a consumer, whatever it asks for (pullBatchSize).",
		Aliases: []Alias{{Name: "maxTransferCountOnMessageInMemory"}},
	}, {
		Name: "rocketmq.cold.read.limit.enable", field: truth(func(o *Options) *bool { return &o.ColdReads.Enable }),
		Doc:     "Slow down RocketMQ consumers that pull more cold data than the thresholds allow.",
		Aliases: []Alias{{Name: "coldDataFlowControlEnable"}},
	}, {
		Name: "rocketmq.cold.read.distance.bytes", Unit: "bytes", Least: 1, Most: math.MaxInt64, field: number[int64](func(o *Options) *int64 { return &o.ColdReads.HotBytes }),
		Doc: "Messages are cold if they lie further than this from the end of their shard's commitlog.",
	}, {
		Name: "rocketmq.cold.read.group.threshold", Unit: "bytes", Least: 1, Most: math.MaxInt64, field: number[int64](func(o *Options) *int64 { return &o.ColdReads.GroupThreshold }),
		Doc:     "How much cold data a group may pull from a broker in five seconds, unless it has a consume.cold.read.threshold.",
		Aliases: []Alias{{Name: "cgColdReadThreshold"}},
	}, {
		Name: "rocketmq.cold.read.threshold", Unit: "bytes", Least: 1, Most: math.MaxInt64, field: number[int64](func(o *Options) *int64 { return &o.ColdReads.Threshold }),
		Doc:     "How much cold data all groups together may pull from a broker in five seconds.",
		Aliases: []Alias{{Name: "globalColdReadThreshold"}},
	}, {
		Name: "rocketmq.pop.pending.max", Least: 1, Most: 1 << 24, field: number[int](func(o *Options) *int { return &o.PopPending }),
		Doc: "The maximum number of messages of a queue that a group's consumers have popped and not acknowledged. Above it they get no new ones.",
	}, {
		Name: "rocketmq.lock.expiry.ms", Unit: "ms", Least: 1000, Most: maxRetentionMs,
		field: span{time.Millisecond, func(o *Options) *time.Duration { return &o.LockExpiry }},
		Doc:   "How long a queue stays locked for an orderly consumer that does not renew the lock. Clients renew it every 20 s, and go on for 30 s without an answer.",
	}, {
		Name: "rocketmq.transaction.timeout.ms", Unit: "ms", Least: 1, Most: maxSetting,
		field:   span{time.Millisecond, func(o *Options) *time.Duration { return &o.Transactions.Timeout }},
		Doc:     "The age of a transactional message at which its producer is first asked for the outcome.",
		Aliases: []Alias{{Name: "transactionTimeOut"}},
	}, {
		Name: "rocketmq.transaction.check.interval.ms", Unit: "ms", Least: 1, Most: maxSetting,
		field:   span{time.Millisecond, func(o *Options) *time.Duration { return &o.Transactions.Interval }},
		Doc:     "The time between two checks of a transactional message.",
		Aliases: []Alias{{Name: "transactionCheckInterval"}},
	}, {
		Name: "rocketmq.transaction.check.max", Least: 1, Most: 1 << 20, Capped: true, field: number[int](func(o *Options) *int { return &o.Transactions.Checks }),
		Doc:     "The number of checks after which a transactional message goes to TRANS_CHECK_MAX_TIME_TOPIC.",
		Aliases: []Alias{{Name: "transactionCheckMax"}},
	}, {
		Name: "rocketmq.transaction.pending.max", Least: 1, Most: 1 << 24, field: number[int](func(o *Options) *int { return &o.Transactions.Pending }),
		Doc: "The maximum number of transactional messages that wait for their outcome, for each shard.",
	}, {
		Name: "rocketmq.transaction.reject", field: truth(func(o *Options) *bool { return &o.Transactions.Reject }),
		Doc: "Refuse transactional messages.", Aliases: []Alias{{Name: "rejectTransactionMessage"}},
	}}},
}

// groups is a time, in ms, among what holds for groups of Kafka's consumers.
func groups(at func(g *group.Options) *time.Duration) span {
	return span{time.Millisecond, func(o *Options) *time.Duration { return at(&o.Groups) }}
}
