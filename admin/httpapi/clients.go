package httpapi

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/broker/stats"
)

func listClients(c *call, in paging) (page[stats.Client], error) {
	all, unreachable, err := c.node.Clients(c.ctx, c.caller)
	if err != nil {
		return page[stats.Client]{}, err
	}
	name := func(r stats.Client) string {
		return r.ClientID + " " + r.Address + " " + r.Principal + " " + r.Software
	}
	return pageOf(in, all, unreachable, name, orders[stats.Client]{
		"address": by(func(r stats.Client) string { return r.Address }),
		"since":   by(func(r stats.Client) int64 { return r.Since }),
	})
}

// clientRow is the connections that have the same client id and protocol. Those without an id are grouped by host.
type clientRow struct {
	ClientID    string         `json:"clientId"`
	Protocol    string         `json:"protocol"`
	Software    []string       `json:"software"`
	Principals  []string       `json:"principals"`
	Hosts       []string       `json:"hosts"`
	Since       int64          `json:"since"`
	Count       int            `json:"count"`
	Connections []stats.Client `json:"connections"`
}

// maxRowConnections limits the connections in a clientRow. Many applications keep their library's default client id.
const maxRowConnections = 100

func listClientIDs(c *call, in paging) (page[clientRow], error) {
	all, unreachable, err := c.node.Clients(c.ctx, c.caller)
	if err != nil {
		return page[clientRow]{}, err
	}
	name := func(r clientRow) string {
		id := cmp.Or(r.ClientID, "\uffff") // sorts last
		return strings.Join(slices.Concat([]string{id, r.Protocol}, r.Hosts, r.Principals, r.Software), " ")
	}
	return pageOf(in, groupClients(all), unreachable, name, orders[clientRow]{
		"count": by(func(r clientRow) int { return r.Count }),
		"since": by(func(r clientRow) int64 { return r.Since }),
	})
}

func groupClients(all []stats.Client) (rows []clientRow) {
	slices.SortFunc(all, func(a, b stats.Client) int {
		return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Address, b.Address))
	})
	index := map[[3]string]int{}
	for _, conn := range all {
		address, _ := netip.ParseAddrPort(conn.Address) // formatted by a node
		host, key := address.Addr().String(), [3]string{conn.ClientID, conn.Protocol}
		if conn.ClientID == "" {
			key[2] = host
		}
		if _, ok := index[key]; !ok {
			index[key] = len(rows)
			rows = append(rows, clientRow{ClientID: conn.ClientID, Protocol: conn.Protocol, Since: conn.Since})
		}
		r := &rows[index[key]]
		r.Software, r.Hosts = append(r.Software, softwareOf(&conn)), append(r.Hosts, host)
		r.Principals = append(r.Principals, cmp.Or(conn.Signer, conn.Principal))
		r.Count++
		if r.Count <= maxRowConnections {
			r.Connections = append(r.Connections, conn)
		}
	}
	for i := range rows {
		for _, list := range []*[]string{&rows[i].Software, &rows[i].Hosts, &rows[i].Principals} {
			slices.Sort(*list)
			*list = slices.DeleteFunc(slices.Compact(*list), func(s string) bool { return s == "" })
		}
	}
	return rows
}

var languages = map[string]string{
	"JAVA": "Java", "GO": "Go", "CPP": "C++", "DOTNET": ".NET", "PYTHON": "Python", "RUST": "Rust", "RUBY": "Ruby",
	"NODE_JS": "Node.js",
}

// softwareOf names a connection's client library and its version.
func softwareOf(c *stats.Client) string {
	name, version := cmp.Or(languages[c.Software], c.Software), c.Version
	switch {
	case c.Protocol == "rocketmq":
		version = rocketMQRelease(version)
	case c.Protocol == "grpc", version == "unknown": // the registry has the node's own version for gRPC clients
		version = ""
	}
	return strings.TrimSpace(name + " " + version)
}

// rocketMQRelease converts an ordinal of class MQVersion. From 4.0.0 to 5.9.9, that enum has a snapshot and a release
// for each combination of digits.
func rocketMQRelease(ordinal string) string {
	const first, last = 212, 611
	switch n, err := strconv.Atoi(ordinal); {
	case err != nil || n <= 0 || n > last:
		return ""
	case n < first:
		return "3.x"
	default:
		n = 400 + (n-first)/2
		return fmt.Sprintf("%d.%d.%d", n/100, n/10%10, n%10)
	}
}

type ofClient struct {
	Node    int32  `query:"node,required"`
	Address string `query:"address,required"`
}

func disconnectClient(c *call, in ofClient) (none, error) {
	address, err := netip.ParseAddrPort(in.Address)
	if err != nil {
		return none{}, invalid("address is %.100q, must be an IP address with a port", in.Address)
	}
	return none{}, c.node.Disconnect(c.ctx, c.caller, in.Node, address)
}
