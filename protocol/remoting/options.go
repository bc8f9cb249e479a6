package remoting

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/protocol/wire"
)

// Listener defaults for this protocol: the frame limit of Apache RocketMQ's decoder
// (com.rocketmq.remoting.frameMaxLength) and the idle timeout of its clients and servers.
const (
	MaxFrameBytes = 16 << 20
	IdleTimeout   = 120 * time.Second
)

// ListenerOptions returns o with this protocol's defaults applied to unset fields.
func ListenerOptions(o wire.Options) wire.Options {
	o.Protocol = cmp.Or(o.Protocol, wire.RocketMQ)
	o.MaxFrameBytes = cmp.Or(o.MaxFrameBytes, MaxFrameBytes)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, IdleTimeout)
	return o
}

// Options configures a Server.
type Options struct {
	// MaxRequests limits the in-flight requests per connection, excluding long polls. At the limit, the server stops
	// reading from the connection until a request finishes.
	MaxRequests int
	// MaxRequestBytes limits the total frame size of those requests. At least one frame is always read.
	MaxRequestBytes int64
	// MaxHeld limits the held pulls (long polls) per connection. Further pulls are rejected with SYSTEM_BUSY.
	MaxHeld int
	// MaxHeldTotal limits the held pulls across all connections.
	MaxHeldTotal int
	// MaxCalls limits the pending server-initiated requests per client.
	MaxCalls int
	// SlowAfter returns the threshold above which a request is logged with its timing breakdown. nil or 0 disables the
	// slow request log.
	SlowAfter func() time.Duration
	// Logger logs every connection that is closed by a protocol error.
	Logger *slog.Logger
	// Metrics is the registry for the server's metrics. If nil, they are not exported.
	Metrics *metrics.Registry
}

// DefaultOptions returns the defaults.
func DefaultOptions() Options {
	return Options{
		MaxRequests:     1024,
		MaxRequestBytes: 64 << 20,
		MaxHeld:         20_000,
		MaxHeldTotal:    100_000,
		MaxCalls:        64,
		Logger:          slog.Default(),
	}
}

// Validate returns an error for the first invalid option.
func (o Options) Validate() error {
	switch {
	case o.MaxRequests < 1 || o.MaxRequestBytes < 1:
		return fmt.Errorf("remoting: MaxRequests and MaxRequestBytes must be at least 1")
	case o.MaxHeld < 0 || o.MaxHeldTotal < 0 || o.MaxCalls < 0:
		return fmt.Errorf("remoting: MaxHeld, MaxHeldTotal and MaxCalls must not be negative")
	case o.Logger == nil:
		return fmt.Errorf("remoting: Logger is missing")
	}
	return nil
}

// RouteLifetime is how long a client may use a route: RocketMQ's clients refresh their routes every 30 seconds, and
// need a moment to act on the new ones.
const RouteLifetime = 33 * time.Second
