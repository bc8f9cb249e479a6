package mqttcompat

import (
	"cmp"
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt/rules"
)

// Options configures the front. The zero value of a limit selects its default.
type Options struct {
	cluster.Options
	ACL rules.ACL // nil allows all names

	MaxKeepAlive     time.Duration // imposed on MQTT 5.0 clients; 0: no limit
	MaxSessionExpiry time.Duration
	ReceiveMaximum   int   // unacknowledged QoS 1 and 2 publishes of an MQTT 5.0 client
	MaxInFlight      int   // unacknowledged deliveries of a session
	MaxQueuedBytes   int64 // queued and in-flight messages of a session
	MaxSubscriptions int   // of a session
	// Origins lists the hosts of the web pages that may connect over WebSocket, as patterns of path.Match.
	Origins string

	// The broker derives the remaining options from other settings.

	NodeQueuedBytes int64 // queued and in-flight messages of all sessions
	MaxPacketBytes  int
	Partitions      int32 // of a rule's topic that a publish creates
	NoAutoCreate    bool
	Logins          map[string]Login // by name, for the listeners that require authentication
}

// Login configures the authentication of a listener that requires it.
type Login struct {
	Mechanisms []string      // as in sasl.Mechanisms
	Session    time.Duration // time until a client must reauthenticate; 0: never
	Delay      time.Duration // of the response to a failed authentication
	Tokens     sasl.Tokens
}

// WithDefaults replaces zero values with defaults.
func (o Options) WithDefaults() Options {
	o.MaxSessions = cmp.Or(o.MaxSessions, 1_000_000)
	o.MaxRetainedBytes = cmp.Or(o.MaxRetainedBytes, 256<<20)
	o.MaxSessionExpiry = cmp.Or(o.MaxSessionExpiry, 30*24*time.Hour)
	o.ReceiveMaximum = cmp.Or(o.ReceiveMaximum, 256)
	o.MaxInFlight = cmp.Or(o.MaxInFlight, 128)
	o.MaxQueuedBytes = cmp.Or(o.MaxQueuedBytes, 4<<20)
	o.MaxSubscriptions = cmp.Or(o.MaxSubscriptions, 1000)
	o.Origins = cmp.Or(o.Origins, "*")
	o.NodeQueuedBytes = cmp.Or(o.NodeQueuedBytes, 256<<20)
	o.MaxPacketBytes = cmp.Or(o.MaxPacketBytes, 4<<20)
	o.Partitions = cmp.Or(o.Partitions, 1)
	return o
}

// Fixed limits; docs/limits.md lists them.
const (
	connectTimeout   = 10 * time.Second // for CONNECT and each AUTH that follows it
	maxConnectBytes  = 256 << 10        // of a packet before CONNACK
	maxClientIDBytes = 512
	maxTopicBytes    = 8 << 10 // of a topic name or filter
	maxSharedBytes   = 1 << 10 // of $share/GROUP/FILTER
	maxFilterLevels  = 64
	maxFiltersBytes  = 256 << 10 // of all filters of a session
	maxTopicAliases  = 64        // in each direction
)
