package rocketcompat

import (
	"net/netip"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// Statistics that the HTTP API reads from this front.

// Messages returns the number of messages sent and consumed since startup.
func (f *Front) Messages() (sent, delivered int64) {
	return f.traffic.sent.Load(), f.traffic.delivered.Load()
}

// countDelivered excludes reads by tools, so that browsing the console does not count as traffic.
func (f *Front) countDelivered(group string, messages int) {
	if group != "TOOLS_CONSUMER" {
		f.traffic.delivered.Add(int64(messages))
	}
}

// WriteRate returns a topic's messages per second on a shard, for both protocols, averaged over the last minute.
func (f *Front) WriteRate(shard image.ShardID, topic image.UUID) float64 {
	return f.traffic.perSecond(flow{shard: shard, topic: topic})
}

// Connected returns this node's clients that have sent a heartbeat, keyed by address.
func (f *Front) Connected() map[netip.AddrPort]ClientInfo {
	f.clients.mu.Lock()
	defer f.clients.mu.Unlock()
	all := map[netip.AddrPort]ClientInfo{}
	for s, cl := range f.clients.sessions {
		if !cl.remote {
			all[s.Remote()] = ClientInfo{ID: cl.id, Language: cl.language, Version: cl.version}
		}
	}
	return all
}

// HasSubscriptionConflict reports whether members of a group have different subscriptions.
func (f *Front) HasSubscriptionConflict(group string) bool {
	f.clients.mu.Lock()
	defer f.clients.mu.Unlock()
	var first *member
	for _, m := range f.clients.consumers[group] {
		switch {
		case len(m.subscriptions) == 0 || m.model == remoting.Broadcasting:
		case first == nil:
			first = m
		case !m.isSameClient(first.client) && describeConflict(retryTopic(group), first, m) != "":
			return true
		}
	}
	return false
}
