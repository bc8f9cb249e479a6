package peer

import (
	"cmp"
	"time"
)

// Options holds the limits of a mesh. The zero value of a field selects its default.
type Options struct {
	// FastBytes and BulkBytes limit the bytes queued on each connection to a node. Defaults 4 MiB and 64 MiB. An empty
	// queue accepts a frame of any size.
	FastBytes, BulkBytes int64
	// Requests limits the concurrent requests per connection; further requests are rejected. Default 256.
	Requests int
	// ResponseBytes is the maximum response size. Default 16 MiB.
	ResponseBytes int
	// DialTimeout limits connecting, and the handshake after it. Default 2 s.
	DialTimeout time.Duration
	// MaxBackoff is the longest pause between two attempts to reach a node. Default 500 ms.
	MaxBackoff time.Duration
	// PingInterval is the time between pings. A connection that receives nothing for IdleTimeout is closed. Defaults
	// 500 ms and 3 s.
	PingInterval, IdleTimeout time.Duration
}

// WithDefaults returns o with every zero field set to its default.
func (o Options) WithDefaults() Options {
	o.FastBytes = cmp.Or(o.FastBytes, 4<<20)
	o.BulkBytes = cmp.Or(o.BulkBytes, 64<<20)
	o.Requests = cmp.Or(o.Requests, 256)
	o.ResponseBytes = cmp.Or(o.ResponseBytes, 16<<20)
	o.DialTimeout = cmp.Or(o.DialTimeout, 2*time.Second)
	o.MaxBackoff = cmp.Or(o.MaxBackoff, 500*time.Millisecond)
	o.PingInterval = cmp.Or(o.PingInterval, 500*time.Millisecond)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, 3*time.Second)
	return o
}
