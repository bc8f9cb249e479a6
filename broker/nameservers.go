package broker

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// serveNameServers serves RocketMQ clients that look up the name server address over HTTP (class TopAddressing). They
// request http://DOMAIN/rocketmq/nsaddr, where rocketmq.namesrv.domain sets the domain and a suffix names a unit.
func (b *Broker) serveNameServers(w http.ResponseWriter, r *http.Request) {
	if doing, failure := b.health.state(); doing != "" || failure != nil {
		writeText(w, http.StatusServiceUnavailable, "not ready")
		return
	}
	var local netip.Addr
	if address, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		if at, err := netip.ParseAddrPort(address.String()); err == nil {
			local = at.Addr()
		}
	}
	list := b.fronts.rocket.NameServers(local)
	if len(list) == 0 {
		writeText(w, http.StatusNotFound, "no node has a NAMESRV or ROCKETMQ listener")
		return
	}
	writeText(w, http.StatusOK, strings.Join(list, ";"))
}
