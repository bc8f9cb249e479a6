package config

import (
	"math"
	"time"
)

var nodeSection = Section{"Node", []Setting{{
	Name: "data.dir", Static: true, field: text(func(o *Options) *string { return &o.DataDir }),
	Doc: "The directory for the node's data. If log.dirs lists several, it is the first.",
	Aliases: []Alias{
		{Name: "log.dirs", read: firstLogDir}, {Name: "log.dir", read: firstLogDir, Yields: []string{"log.dirs"}},
		{Name: "storePathRootDir"},
	},
}, {
	Name: extraDirsSetting, Static: true, field: extraDirsField,
	Doc: "More directories for shard replicas, one for each further disk: the rest of log.dirs. If such a disk " +
		"fails, the node recreates its replicas on the others.",
}, {
	Name: "node.id", Static: true, Max: maxSetting, field: number(func(o *Options) *int32 { return &o.NodeID }),
	Doc: "The id of this node, unique in its cluster.", Aliases: []Alias{{Name: "broker.id", read: readBrokerID}},
}, {
	Name: "process.roles", Static: true, field: rolesField,
	Doc: "The node's roles. broker: stores partitions and serves clients. controller: can vote in the metadata " +
		"quorum. By default a node has both roles.",
}, {
	Name: "cluster.id", Static: true, field: text(func(o *Options) *string { return &o.Cluster.ID }),
	Doc: "The id of the cluster. A new cluster takes this id, and the node does not start if its data directory " +
		"belongs to another cluster.",
}, {
	Name: "cluster.name", field: text(func(o *Options) *string { return &o.Cluster.Name }),
	Doc:     "The cluster name that RocketMQ clients see. If it is not set, tools can also use DefaultCluster.",
	Aliases: []Alias{{Name: "brokerClusterName"}},
}, {
	Name: "broker.rack", Static: true, PerNode: true, field: text(func(o *Options) *string { return &o.Rack }),
	Doc: "The node's rack, zone or data center. Kafka consumers with the same client.rack fetch from this node " +
		"if it has a replica.",
}, {
	Name: "replica.selector.class", Choices: []string{rackAware, "none"},
	field: choice(rackAware, "none", func(o *Options) *bool { return &o.Kafka.ReadLeaders }),
	Doc: "Selects the replica from which a Kafka consumer with a client.rack fetches: a replica in its rack or, " +
		"with none, always the leader.",
}, {
	Name: "upgrade.finalize.delay.ms", Unit: "ms", Min: -1, AllowUnlimited: true, Max: MaxRetentionMs, Capped: true,
	field: millis(func(o *Options) *time.Duration { return &o.Cluster.FinalizeDelay }),
	Doc: "How long after the upgrade of its last node the cluster finalizes the upgrade, which rules out a " +
		"rollback. With -1, only duolog upgrade finalize does. The longest delay of any node applies.",
}, {
	Name: "log.level", Choices: []string{"debug", "info", "warn", "error"},
	field: text(func(o *Options) *string { return &o.Monitoring.LogLevel }),
	Doc:   "The minimum severity of log messages.",
}, {
	Name: "log.format", Choices: []string{"text", "json"},
	field: text(func(o *Options) *string { return &o.Monitoring.LogFormat }),
	Doc:   "The format of log messages.",
}, {
	Name: "http.profile.enable", field: boolean(func(o *Options) *bool { return &o.HTTP.Profiles }),
	Doc: "Serve CPU and memory profiles at /debug/pprof/ on the HTTP listener.",
}, {
	Name: "metrics.max.topics", Max: 1 << 20,
	field: orNone(number(func(o *Options) *int { return &o.Monitoring.MetricsTopics })),
	Doc: "The maximum number of topics, and of group-topic pairs, exported in /metrics. duolog_metrics_left_out " +
		"counts the omitted ones.",
}, {
	Name: "slow.request.ms", Unit: "ms", Max: maxSetting,
	field: orNone(millis(func(o *Options) *time.Duration { return &o.Monitoring.SlowRequest })),
	Doc: "Requests that take longer than this are logged with a breakdown of the time spent. 0 disables the " +
		"slow request log.",
}}}

var listenerSection = Section{"Listeners", []Setting{{
	Name: "listeners", Static: true, field: listenersField,
	Doc: "Comma-separated list of addresses to listen on, each as NAME://host:port. An empty host binds all " +
		"interfaces, and port 0 selects a free port.",
}, {
	Name: "rocketmq.port", Static: true, Max: math.MaxUint16, field: rocketPortField,
	Doc: "The port of the ROCKETMQ listener, for compatibility with broker.conf. It can also be set in " +
		"listeners.",
	Aliases: []Alias{{Name: "listenPort"}},
}, {
	Name: "controller.listener.names", Static: true, field: controllerNamesField,
	Doc: "The names of the listeners for connections between nodes, if they are not named CONTROLLER.",
}, {
	Name: "listener.security.protocol.map", Static: true, field: protocolsField,
	Doc: "Comma-separated list of NAME:PROTOCOL for listeners whose name is not itself a protocol (PLAINTEXT, " +
		"SSL, SASL_PLAINTEXT, SASL_SSL, ROCKETMQ, NAMESRV, GRPC, HTTP, HTTPS, REGISTRY, REGISTRY_SSL). SSL is the " +
		"Kafka protocol over TLS, and the SASL protocols require authentication. CONTROLLER:SSL enables TLS " +
		"between nodes.",
}, {
	Name: "http.enable", Static: true, field: negated(func(o *Options) *bool { return &o.HTTP.Disabled }),
	Doc: "Serve the console, the HTTP API, /healthz, /readyz and /metrics. If listeners has no HTTP listener, " +
		"the node adds one at 127.0.0.1:8080, or on a free port if that port is in use. If false, the node has " +
		"no HTTP listener.",
}, {
	Name: "http.api.access", Choices: []string{AccessLocal, AccessLogin, AccessOpen, AccessOff},
	field: text(func(o *Options) *string { return &o.HTTP.APIAccess }),
	Doc: "Controls access to the console and the HTTP API. local: clients on the node's machine, which must " +
		"authenticate if all other listeners require authentication. login: all authenticated clients. open: all " +
		"clients that can reach the port. off: disabled. ACLs apply in every mode.",
}, {
	Name: "http.api.hosts", field: text(func(o *Options) *string { return &o.HTTP.APIHosts }),
	Doc: "Comma-separated list of host names under which the HTTP API can be reached without TLS. IP addresses, " +
		"localhost and the node's advertised hosts are always allowed.",
}, {
	Name: "rocketmq.advertised.host", PerNode: true, field: advertisedHostField,
	Doc: "The host advertised to RocketMQ clients on all RocketMQ listeners that are not in " +
		"advertised.listeners.",
	Aliases: []Alias{{Name: "brokerIP1"}},
}, {
	Name: "advertised.listeners", PerNode: true, field: advertisedField,
	Doc: "Comma-separated list of NAME://host:port: the address advertised to a listener's clients, if it " +
		"differs from the bind address. If listeners is not set, the Kafka listeners named here bind to these " +
		"ports.",
}, {
	Name: "rocketmq.bind.host", Static: true, field: rocketHostField,
	Doc: "The bind address of the RocketMQ listeners, for compatibility with broker.conf. It can also be set " +
		"in listeners.",
	Aliases: []Alias{{Name: "bindAddress"}},
}, {
	Name: "controller.quorum.voters", Static: true, field: votersField,
	Doc: "The one, three or five nodes that bootstrap a new cluster, as a comma-separated list of ID@host:port " +
		"of their CONTROLLER listeners. The list must be the same on all of them. A node that is not in the list " +
		"joins their cluster. If empty, the node is a single-node cluster.",
}, {
	Name: "controller.quorum.bootstrap.servers", Static: true, field: addressesField,
	Doc: "An alternative to controller.quorum.voters without node ids, as in Kafka 4: a comma-separated list of " +
		"host:port of CONTROLLER listeners. The listed nodes bootstrap a new cluster together, or join the " +
		"cluster that one of them already belongs to.",
}, {
	Name: "max.connections", Min: 16, Max: maxConnections, Capped: true,
	field: number(func(o *Options) *int { return &o.Connections.Max }),
	Doc:   "The maximum number of connections per listener.",
}, {
	Name: "max.connections.per.ip", Max: maxConnections, Capped: true,
	field: number(func(o *Options) *int { return &o.Connections.MaxPerIP }),
	Doc:   "The maximum number of connections from one IP address per listener.",
}, {
	Name: "max.connections.per.ip.overrides", field: connectionsField,
	Doc: "Comma-separated list of address:number that overrides max.connections.per.ip for individual IP " +
		"addresses.",
}, {
	Name: "connections.max.idle.ms", Unit: "ms", Static: true, Min: -1, AllowUnlimited: true, Max: MaxRetentionMs,
	Capped: true, field: millis(func(o *Options) *time.Duration { return &o.Kafka.Idle }),
	Doc: "Kafka connections are closed after this time without a request. -1 disables the timeout.",
}, {
	Name: "rocketmq.connections.max.idle.ms", Unit: "ms", Static: true, Min: 1000, Max: MaxRetentionMs,
	Capped: true, field: millis(func(o *Options) *time.Duration { return &o.RocketMQ.Idle }),
	Doc: "RocketMQ connections are closed after this time without a request. Clients send a heartbeat every " +
		"30 s.",
	Aliases: []Alias{{Name: "serverChannelMaxIdleTimeSeconds", Scale: secondMs}},
}, {
	Name: "rocketmq.shutdown.forward.ms", Unit: "ms", Max: maxSetting,
	field: orNone(millis(func(o *Options) *time.Duration { return &o.RocketMQ.ShutdownForwarding })),
	Doc: "How long a stopping node of a cluster forwards the requests of connected RocketMQ clients, which refresh " +
		"their routes every 30 s. With 0 the node stops at once, and its former queues are unavailable to these " +
		"clients until it returns or they refresh.",
}, {
	Name: "socket.request.max.bytes", Unit: "bytes", Static: true, Min: 1 << 10, Max: maxSetting,
	field: number(func(o *Options) *int { return &o.Kafka.RequestBytes }),
	Doc:   "The maximum size of a Kafka request. A connection that sends a larger request is closed.",
}}}
