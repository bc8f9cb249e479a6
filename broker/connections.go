package broker

import (
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
)

// maxConnections is the upper bound of a listener's connection limit.
const maxConnections = 1 << 20

// limit applies the connection limits to a listener. The controller listener has only the total limit, none per IP
// address.
func (d *boundListener) limit(o *Options) {
	switch {
	case d.wire == nil:
	case d.Protocol == Controller:
		d.wire.SetMaxConnections(o.MaxConnections, o.MaxConnections, nil)
	default:
		own, _ := parseConnectionOverrides(o.MaxConnectionsOf) // validated when it was set
		d.wire.SetMaxConnections(o.MaxConnections, o.MaxConnectionsPerIP, own)
	}
}

// parseConnectionOverrides parses per-address connection limits.
func parseConnectionOverrides(list string) (map[netip.Addr]int, error) {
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
type connectionsField struct{}

func (connectionsField) kind() controller.ConfigType { return controller.TypeList }
func (connectionsField) get(o *Options) string       { return o.MaxConnectionsOf }

func (connectionsField) set(o *Options, text string) error {
	_, err := parseConnectionOverrides(text)
	o.MaxConnectionsOf = text
	return err
}

// infiniteIfNegative maps a negative duration to a practically infinite one.
func infiniteIfNegative(d time.Duration) time.Duration {
	if d < 0 {
		return math.MaxInt64 / 4 // about 70 years; safe to add to a time
	}
	return d
}
