package rocketcompat

import (
	"net/netip"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// What the HTTP API shows of this front.

// Messages counts what clients have sent and consumed since the start.
func (f *Front) Messages() (sent, delivered int64) {
	return f.traffic.sent.Load(), f.traffic.delivered.Load()
}

// countDelivered leaves out what tools read: looking at the console is no traffic.
func (f *Front) countDelivered(group string, messages int) {
	if group != "TOOLS_CONSUMER" {
		f.traffic.delivered.Add(int64(messages))
	}
}

// WriteRate is how many messages of either protocol a topic got on a shard in each second of the last minute.
func (f *Front) WriteRate(shard image.ShardID, topic image.UUID) float64 {
	return f.traffic.perSecond(flow{shard: shard, topic: topic})
}

// Connected lists the clients of this node that have sent a heartbeat, by their addresses.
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

// Clashes says whether members of a group subscribe to different messages.
func (f *Front) Clashes(group string) bool {
	f.clients.mu.Lock()
	defer f.clients.mu.Unlock()
	var first *member
	for _, m := range f.clients.consumers[group] {
		switch {
		case len(m.wants) == 0 || m.model == remoting.Broadcasting:
		case first == nil:
			first = m
		case !m.isAlso(first.client) && clash(retryTopic(group), first, m) != "":
			return true
		}
	}
	return false
}
