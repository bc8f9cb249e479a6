package config

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
)

// maxConnections is the upper bound of a listener's connection limit.
const maxConnections = 1 << 20

// ParseConnectionOverrides parses per-address connection limits.
func ParseConnectionOverrides(list string) (map[netip.Addr]int, error) {
	limits := map[netip.Addr]int{}
	for _, item := range split(list) {
		colon := max(strings.LastIndexByte(item, ':'), 0)
		host := strings.Trim(item[:colon], "[]")
		n, err := strconv.ParseUint(item[min(colon+1, len(item)):], 10, 31)
		if err != nil || host == "" {
			return nil, fmt.Errorf("%q is not of the form address:number", item)
		}
		address, err := netip.ParseAddr(host)
		if err != nil {
			return nil, fmt.Errorf("%q is not an IP address; host names are not resolved", item)
		}
		limits[address.Unmap()] = int(n)
	}
	return limits, nil
}

// connectionsField holds the per-address overrides of the connection limit.
var connectionsField = parsedText(controller.TypeList, func(o *Options) *string { return &o.Connections.MaxOf },
	func(text string) (string, error) {
		_, err := ParseConnectionOverrides(text)
		return text, err
	})
