package kafka

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/protocol/wire"
)

// Conn holds the state of one client connection.
type Conn struct {
	wire *wire.Conn
	// State belongs to the handlers, which may use it only in phase two.
	State any

	usage connUsage  // accessed only by the reader goroutine
	auth  *authState // reader goroutine only; nil if the listener does not require SASL

	pipelined int64 // reader goroutine only; cost of the uncharged requests since awaitResponses

	pausedUntil atomic.Int64 // Unix time in ns until which reading is paused; 0 if not paused
	paused      bool         // reader goroutine only; reading was paused before the current request

	mu       sync.Mutex // guards the fields below
	clientID *string    // from the latest request that had one; written only by the reader goroutine
	software software
}

// Listener returns the name of the listener that the client connected to. Responses advertise that listener's
// addresses.
func (c *Conn) Listener() string { return c.wire.Listener().Name() }

// RemoteAddr is the client's address.
func (c *Conn) RemoteAddr() netip.AddrPort { return c.wire.RemoteAddr() }

// RequiresAuth reports whether the listener requires SASL authentication.
func (c *Conn) RequiresAuth() bool { return c.auth != nil }

// Principal returns the client's principal, such as User:alice.
func (c *Conn) Principal() string { return c.wire.Principal() }

// Pause stops reading requests for the given duration. If pauses overlap, the latest end applies.
func (c *Conn) Pause(wait time.Duration) {
	if wait <= 0 {
		return
	}
	for until := time.Now().Add(wait).UnixNano(); ; {
		was := c.pausedUntil.Load()
		if was >= until || c.pausedUntil.CompareAndSwap(was, until) {
			return
		}
	}
}

// awaitPause blocks until the pause ends or the connection closes.
func (c *Conn) awaitPause() {
	until := c.pausedUntil.Load()
	c.paused = false
	if until != 0 {
		c.paused = c.sleep(time.Until(time.Unix(0, until)))
		c.pausedUntil.CompareAndSwap(until, 0)
	}
}

// sleep reports whether wait is positive.
func (c *Conn) sleep(wait time.Duration) bool {
	if wait > 0 {
		select {
		case <-time.After(wait):
		case <-c.Context().Done():
		case <-c.Draining():
		}
	}
	return wait > 0
}

// Hold is a Pause that applies to a request that has already been read; only its Handler may call it. It does nothing
// if the request has waited for a pause, because both together could exceed the client's timeout.
func (r *Request) Hold(wait time.Duration) {
	if !r.Conn.paused && r.Conn.sleep(wait) {
		r.Received = time.Now()
	}
}

// LocalAddr returns the local address that the client connected to.
func (c *Conn) LocalAddr() netip.AddrPort { return c.wire.LocalAddr() }

// Context returns a context that is canceled when the connection closes.
func (c *Conn) Context() context.Context { return c.wire.Context() }

// RequestContext returns the context for the work of requests; see wire.Conn.RequestContext.
func (c *Conn) RequestContext() context.Context { return c.wire.RequestContext() }

// Draining returns a channel that is closed when the listener starts to shut down. Long polls then respond immediately.
func (c *Conn) Draining() <-chan struct{} { return c.wire.Draining() }

// SetSoftware records the client software name and version from ApiVersions (KIP-511).
func (c *Conn) SetSoftware(name, version string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.software = software{name, version}
}

// Software returns the client software name and version, or empty strings if the client sent none.
func (c *Conn) Software() (name, version string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.software.name, c.software.version
}

// ClientID returns the client id of the latest request that had one.
func (c *Conn) ClientID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clientID == nil {
		return ""
	}
	return *c.clientID
}

func (c *Conn) currentSoftware() software {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.software
}

// String describes the client for the listener's logs: its client id and software, if known. The address is logged
// separately.
func (c *Conn) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	description := "unknown software"
	if c.software.name != "" {
		description = fmt.Sprintf("%.64q %.64q", c.software.name, c.software.version)
	}
	id := ""
	if c.clientID != nil {
		id = *c.clientID
	}
	return fmt.Sprintf("client id %.64q, %s", id, description)
}

func (c *Conn) setClientID(id *string) {
	if id == nil || id == c.clientID {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clientID = id
}
