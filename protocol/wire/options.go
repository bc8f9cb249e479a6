package wire

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/internal/metrics"
)

// Protocol names a listener's protocol. It is used only to report clients that use another one.
type Protocol string

// The protocols that [Sniff] can detect from their first bytes.
const (
	Kafka    Protocol = "Kafka"
	RocketMQ Protocol = "RocketMQ"
	HTTP     Protocol = "HTTP"
	TLS      Protocol = "TLS"
	GRPC     Protocol = "gRPC"
	MQTT     Protocol = "MQTT"
)

// MQTTWebSocket is MQTT over WebSocket, which Sniff detects as HTTP.
const MQTTWebSocket Protocol = "MQTT over WebSocket"

// Nodes is the protocol between the nodes of a cluster. Sniff does not detect it, but never mistakes it for another
// protocol.
const Nodes Protocol = "node-to-node"

// Options configures one listener. Zero values select the defaults of [DefaultOptions].
type Options struct {
	Name     string           // listener name, for logs: PLAINTEXT, ROCKETMQ, …
	Protocol Protocol         // expected client protocol; empty disables detection
	Ports    map[Protocol]int // ports of the other protocols, for the wrong-protocol error
	// Directory returns the response to a lookup by duolog's tools. If it is nil, a lookup is a wrong-protocol error.
	Directory func() Directory

	TLS         *TLSOptions // nil disables TLS
	TLSAdvice   string      // advice for a client that uses TLS on a plaintext listener
	RequireAuth bool        // clients must authenticate first; the handler enforces this

	MaxConnections      int // total open connections
	MaxConnectionsPerIP int // open connections per address; see also Listener.SetMaxConnections

	// Admit acquires a descriptor slot for a new connection, or returns the reason to reject it. It may wait until done
	// is closed. evict closes the connection. Nil admits all connections.
	Admit func(done <-chan struct{}, evict func()) (*descriptors.Slot, error)

	// Delay returns how long a new connection from an address waits before it is served. Nil means no delay.
	Delay func(netip.Addr) time.Duration

	MaxFrameBytes    int   // a larger frame closes the connection
	MaxInFlightBytes int64 // bytes of frames read and not yet released, across all connections
	PacedBytes       int64 // bytes of large frames processed at once; further frames wait briefly; 0 disables pacing

	MaxQueuedReplies int   // replies queued on one connection, including unfinished deferred ones
	MaxQueuedBytes   int64 // bytes of queued replies on one connection

	IdleTimeout  time.Duration // closes a connection without new frames or pending replies
	FrameTimeout time.Duration // each 64 KiB of a started frame must arrive within this time
	WriteTimeout time.Duration // each 1 MiB of a reply must be written within this time

	Logger  *slog.Logger
	Metrics *metrics.Registry // if nil, metrics are not exported
}

// DefaultOptions returns the values used for zero fields. The frame size and idle timeout are Kafka's defaults
// (socket.request.max.bytes, connections.max.idle.ms).
func DefaultOptions() Options {
	return Options{
		MaxConnections:      20_000,
		MaxConnectionsPerIP: 20_000,
		MaxFrameBytes:       100 << 20,
		MaxInFlightBytes:    512 << 20,
		MaxQueuedReplies:    256,
		MaxQueuedBytes:      64 << 20,
		IdleTimeout:         10 * time.Minute,
		FrameTimeout:        30 * time.Second,
		WriteTimeout:        30 * time.Second,
		Logger:              slog.Default(),
	}
}

// withDefaults fills zero fields.
func (o Options) withDefaults() Options {
	d := DefaultOptions()
	o.MaxConnections = cmp.Or(o.MaxConnections, d.MaxConnections)
	o.MaxConnectionsPerIP = cmp.Or(o.MaxConnectionsPerIP, d.MaxConnectionsPerIP)
	o.MaxFrameBytes = cmp.Or(o.MaxFrameBytes, d.MaxFrameBytes)
	o.MaxInFlightBytes = cmp.Or(o.MaxInFlightBytes, d.MaxInFlightBytes)
	o.MaxQueuedReplies = cmp.Or(o.MaxQueuedReplies, d.MaxQueuedReplies)
	o.MaxQueuedBytes = cmp.Or(o.MaxQueuedBytes, d.MaxQueuedBytes)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, d.IdleTimeout)
	o.FrameTimeout = cmp.Or(o.FrameTimeout, d.FrameTimeout)
	o.WriteTimeout = cmp.Or(o.WriteTimeout, d.WriteTimeout)
	o.Logger = cmp.Or(o.Logger, d.Logger)
	return o
}

// Validate returns an error for the first invalid option.
func (o Options) Validate() error {
	o = o.withDefaults()
	for _, bound := range []struct {
		name  string
		value int64
	}{
		{"MaxConnections", int64(o.MaxConnections)},
		{"MaxConnectionsPerIP", int64(o.MaxConnectionsPerIP)},
		{"MaxFrameBytes", int64(o.MaxFrameBytes)},
		{"MaxInFlightBytes", o.MaxInFlightBytes},
		{"MaxQueuedReplies", int64(o.MaxQueuedReplies)},
		{"MaxQueuedBytes", o.MaxQueuedBytes},
		{"IdleTimeout", int64(o.IdleTimeout)},
		{"FrameTimeout", int64(o.FrameTimeout)},
		{"WriteTimeout", int64(o.WriteTimeout)},
	} {
		if bound.value <= 0 {
			return fmt.Errorf("wire: %s must be positive, got %d", bound.name, bound.value)
		}
	}
	if int64(o.MaxFrameBytes) > o.MaxInFlightBytes {
		return fmt.Errorf("wire: MaxFrameBytes %d exceeds MaxInFlightBytes %d, so such a frame could never be read",
			o.MaxFrameBytes, o.MaxInFlightBytes)
	}
	return nil
}
