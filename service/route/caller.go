package route

import (
	"net/netip"
	"time"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
)

// Caller identifies the client of an operation. It travels with the operation, also to other nodes, which trust it.
type Caller struct {
	Principal string // such as "User:alice"
	ClientID  string // "" if the client has not stated one
	Remote    netip.AddrPort
	Endpoint
}

// AuthClient returns the caller in the authorizer's terms.
func (c *Caller) AuthClient() authorizer.Client {
	return authorizer.Client{Principal: c.Principal, Address: c.Remote.Addr(), Listener: c.Listener}
}

// Endpoint is the listener and address through which a client reached this node. Responses advertise addresses of the
// same listener.
type Endpoint struct {
	Listener string         // name of the listener
	Local    netip.AddrPort // address on which the client reached this node
	// Shard serves requests that name no broker. image.NoShard means the first shard that this node leads.
	Shard image.ShardID
	// VIP is set if the client may connect two ports below the port in a route (RocketMQ's VIP channel).
	VIP bool
}

// Target is the part of a request that selects the shard whose leader serves it.
type Target struct {
	Caller Caller
	Broker string // the shard's name; "" from old clients, for which Caller.Shard applies
}

// QueueRef is a queue as a request names it: by its id on a broker.
type QueueRef struct {
	Target
	Topic   Resource
	QueueID int32
	// Partition is the partition that the queue id must denote. Only duolog's tools state it.
	Partition *int32 `json:",omitempty"`
}

// Ref returns the reference itself, from a request that embeds it.
func (r *QueueRef) Ref() *QueueRef { return r }

// Poll is the part of a read request that makes it wait for messages.
type Poll struct {
	Suspend  time.Duration   // 0 disables waiting
	Draining <-chan struct{} `json:"-"` // ends the wait early when it closes; may be nil
}

// ForwardedPoll limits a forwarded long poll, which occupies two nodes.
const ForwardedPoll = time.Second

// Polling returns the poll itself, from a request that embeds it.
func (p *Poll) Polling() *Poll { return p }
