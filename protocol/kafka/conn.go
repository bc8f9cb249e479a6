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

// Conn is what is known of the client at the other end of a connection.
type Conn struct {
	wire *wire.Conn

	used  used   // by the reading goroutine alone
	login *login // the same; nil: nobody has to log in

	paused atomic.Int64 // until when nothing is read, in ns since 1970; 0: it is not

	mu       sync.Mutex // guards what follows
	clientID *string    // of the latest request that named one; changed by the reading goroutine alone
	software software
}

// Listener is the name of the listener by which the client came in: answers name addresses of that listener.
func (c *Conn) Listener() string { return c.wire.Listener().Name() }

// RemoteAddr is the client's address.
func (c *Conn) RemoteAddr() netip.AddrPort { return c.wire.RemoteAddr() }

// LogsIn says that clients of the listener have to log in.
func (c *Conn) LogsIn() bool { return c.login != nil }

// Principal is who the client is, as User:alice.
func (c *Conn) Principal() string { return c.wire.Principal() }

// Pause lets no further request in for a while. The longest pause counts.
func (c *Conn) Pause(wait time.Duration) {
	if wait <= 0 {
		return
	}
	for until := time.Now().Add(wait).UnixNano(); ; {
		was := c.paused.Load()
		if was >= until || c.paused.CompareAndSwap(was, until) {
			return
		}
	}
}

// awaitPause returns when requests may be read again, or when the connection ends.
func (c *Conn) awaitPause() {
	until := c.paused.Load()
	if until == 0 {
		return
	}
	if left := time.Until(time.Unix(0, until)); left > 0 {
		select {
		case <-time.After(left):
		case <-c.Context().Done():
		case <-c.Draining():
		}
	}
	c.paused.CompareAndSwap(until, 0)
}

// LocalAddr is the address on which the client reached this node.
func (c *Conn) LocalAddr() netip.AddrPort { return c.wire.LocalAddr() }

// Context ends with the connection.
func (c *Conn) Context() context.Context { return c.wire.Context() }

// Draining closes when the listener wants to close; long polls then answer with what they have.
func (c *Conn) Draining() <-chan struct{} { return c.wire.Draining() }

// SetSoftware records what the client called itself in ApiVersions (KIP-511).
func (c *Conn) SetSoftware(name, version string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.software = software{name, version}
}

// Software is what the client called itself, empty if it did not.
func (c *Conn) Software() (name, version string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.software.name, c.software.version
}

// ClientID is that of the latest request that named one.
func (c *Conn) ClientID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clientID == nil {
		return ""
	}
	return *c.clientID
}

func (c *Conn) softwareNow() software {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.software
}

// String names the client for the listener's log lines: its id and its software, as far as it told them. The address stands
// there by itself.
func (c *Conn) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	called := "unknown software"
	if c.software.name != "" {
		called = fmt.Sprintf("%.64q %.64q", c.software.name, c.software.version)
	}
	id := ""
	if c.clientID != nil {
		id = *c.clientID
	}
	return fmt.Sprintf("client id %.64q, %s", id, called)
}

func (c *Conn) setClientID(id *string) {
	if id == nil || id == c.clientID {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clientID = id
}
