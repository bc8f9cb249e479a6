package clients

import (
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/service/fault"
)

// Replies, queue locks and queue assignments go to a client id, which the client chooses. An id therefore belongs to
// the principal that registered it, on all nodes, for as long as that client stays registered. Anonymous clients own no
// id, so that they cannot lock out a user, and so that a running client can start to authenticate.

// ownsID reports whether the client's principal is authenticated. Older nodes report none.
func (cl *client) ownsID() bool { return cl.principal != "" && cl.principal != sasl.Anonymous }

// CheckClientID returns an error if a client id belongs to another principal. s is the caller's session, or nil.
func (c *table) CheckClientID(s Session, id, principal string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if owner, _ := c.ownerOf(id, s); owner != "" && !c.registeredAs(id, principal) {
		return fault.New(fault.Forbidden, "client id %q is in use by another user; give each client its own id",
			fault.Clip(id))
	}
	return nil
}

// ownerOf returns the principal that owns a client id, or "", ignoring one session. Two principals contest an id if
// they registered it on different nodes at the same moment. The caller must hold mu.
func (c *table) ownerOf(id string, except Session) (owner string, contested bool) {
	for s, cl := range c.ids[id] {
		if s != except && cl.ownsID() {
			owner, contested = cl.principal, contested || owner != "" && owner != cl.principal
		}
	}
	return owner, contested
}

// registeredAs reports whether an authenticated principal has registered a client id. The caller must hold mu.
func (c *table) registeredAs(id, principal string) bool {
	for _, cl := range c.ids[id] {
		if cl.ownsID() && cl.principal == principal {
			return true
		}
	}
	return false
}

// HasMember reports whether a principal's client is a member of a group, on any node.
func (c *table) HasMember(group, id, principal string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cl := range c.ids[id] {
		if _, member := cl.consumes[group]; member && cl.principal == principal {
			return true
		}
	}
	return false
}
