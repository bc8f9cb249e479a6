// Package hostport parses network addresses leniently.
//
//	host, port, err := hostport.Split("::1:9092")   // ::1 and 9092, as for [::1]:9092
//	addresses := hostport.List("a:9876;[::1]:9876") // RocketMQ uses semicolons, Kafka commas
package hostport

import (
	"net"
	"net/netip"
	"strings"
)

// Split is like net.SplitHostPort but also accepts an IPv6 address without brackets: the port follows the last colon.
func Split(address string) (host, port string, err error) {
	if host, port, err = net.SplitHostPort(address); err == nil {
		return host, port, nil
	}
	colon := strings.LastIndexByte(address, ':')
	if colon < 0 {
		return "", "", err
	}
	if ip, notIP := netip.ParseAddr(address[:colon]); notIP == nil && ip.Is6() {
		return address[:colon], address[colon+1:], nil
	}
	return "", "", err
}

// Host removes the brackets from an IPv6 address.
func Host(text string) string {
	inner, opens := strings.CutPrefix(text, "[")
	inner, closes := strings.CutSuffix(inner, "]")
	if ip, err := netip.ParseAddr(inner); opens && closes && err == nil && ip.Is6() {
		return inner
	}
	return text
}

// List splits an address list and normalizes each address for dialing. Invalid addresses are kept, so that dialing
// reports the error.
func List(text string) []string {
	var all []string
	for address := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ';' }) {
		address = strings.TrimSpace(address)
		if address == "" {
			continue
		}
		if host, port, err := Split(address); err == nil {
			address = net.JoinHostPort(host, port)
		}
		all = append(all, address)
	}
	return all
}

// Hint returns a suffix for the error about an address that may be IPv6 without a port, and "" for other addresses.
func Hint(address string) string {
	if strings.Count(address, ":") > 1 {
		return "; write an IPv6 address with a port as [::1]:9092"
	}
	return ""
}

// IsWildcard reports whether a socket bound to host listens on all addresses.
func IsWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// IsLoopback reports whether a socket bound to host is reachable only from this machine.
func IsLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && address.Unmap().IsLoopback()
}
