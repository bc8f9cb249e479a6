package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// Voter is an initial member of a new cluster's metadata quorum.
type Voter struct {
	NodeID  int32
	Address string // host:port of its CONTROLLER listener
}

// parseAddress returns host:port in canonical form, or false if the host or the port is missing or invalid.
func parseAddress(address string) (string, bool) {
	host, port, err := hostport.Split(address)
	_, portErr := strconv.ParseUint(port, 10, 16)
	return net.JoinHostPort(host, port), err == nil && portErr == nil && host != "" && isHost(host)
}

// votersField holds a cluster's initial voters, in the format of Kafka's controller.quorum.voters.
var votersField = field{controller.TypeList, func(o *Options) string {
	var all []string
	for _, v := range o.Cluster.Voters {
		all = append(all, fmt.Sprintf("%d@%s", v.NodeID, v.Address))
	}
	return strings.Join(all, ",")
}, func(o *Options, text string) error {
	o.Cluster.Voters = nil
	for _, item := range split(text) {
		number, written, _ := strings.Cut(item, "@")
		id, err := strconv.ParseUint(number, 10, 31)
		address, ok := parseAddress(written)
		if err != nil || !ok {
			return fmt.Errorf("%q is not of the form ID@host:port%s", item, hostport.Hint(written))
		}
		o.Cluster.Voters = append(o.Cluster.Voters, Voter{NodeID: int32(id), Address: address})
	}
	return nil
}}

// addressesField holds the addresses of a cluster's initial nodes, in the format of Kafka's
// controller.quorum.bootstrap.servers.
var addressesField = field{controller.TypeList, func(o *Options) string {
	return strings.Join(o.Cluster.Bootstrap, ",")
}, func(o *Options, text string) error {
	o.Cluster.Bootstrap = nil
	for _, item := range split(text) {
		address, ok := parseAddress(strings.ToLower(item))
		switch {
		case strings.Contains(item, "@"):
			return fmt.Errorf("%q contains a node id; use controller.quorum.voters for addresses with ids", item)
		case !ok:
			return fmt.Errorf("%q is not of the form host:port%s", item, hostport.Hint(item))
		case !slices.Contains(o.Cluster.Bootstrap, address):
			o.Cluster.Bootstrap = append(o.Cluster.Bootstrap, address)
		}
	}
	return nil
}}

// validateVoters validates the initial voters.
func (o *Options) validateVoters() error {
	n := len(o.Cluster.Voters)
	if n == 0 {
		return nil
	}
	if n != 1 && n != 3 && n != 5 {
		return fmt.Errorf("controller.quorum.voters lists %d nodes, but must list 1, 3 or 5", n)
	}
	for i, v := range o.Cluster.Voters {
		if slices.ContainsFunc(o.Cluster.Voters[:i], func(other Voter) bool {
			return other.NodeID == v.NodeID || other.Address == v.Address
		}) {
			return fmt.Errorf("controller.quorum.voters lists node %d or its address twice", v.NodeID)
		}
	}
	alone := n == 1 && o.Cluster.Voters[0].NodeID == o.NodeID
	if !alone && !o.hasListener(Controller) {
		return fmt.Errorf("controller.quorum.voters lists other nodes, but listeners has no %s listener for "+
			"connections between nodes", Controller)
	}
	return nil
}

// rolesField holds the node's roles, in the format of Kafka's process.roles.
var rolesField = field{controller.TypeList, func(o *Options) string {
	return o.Role.String()
}, func(o *Options, text string) error {
	given := split(text)
	slices.Sort(given)
	for _, role := range []image.Role{image.BothRoles, image.BrokerRole, image.ControllerRole} {
		if strings.Join(slices.Compact(given), ",") == role.String() {
			o.Role = role
			return nil
		}
	}
	return fmt.Errorf("%q is not allowed; allowed values: broker, controller, or both", text)
}}

// validateRole rejects settings that conflict with the node's role.
func (o *Options) validateRole() error {
	votes := slices.ContainsFunc(o.Cluster.Voters, func(v Voter) bool { return v.NodeID == o.NodeID })
	switch o.Role {
	case image.BrokerRole:
		if votes {
			return fmt.Errorf(
				"process.roles is broker, but controller.quorum.voters lists this node (%d): a broker cannot vote",
				o.NodeID)
		}
		if len(o.Cluster.Voters)+len(o.Cluster.Bootstrap) == 0 {
			return errors.New("process.roles is broker, but controller.quorum.voters lists no controllers")
		}
	case image.ControllerRole:
		for _, l := range o.Listeners {
			if l.Protocol != Controller && l.Protocol != HTTP {
				return fmt.Errorf("process.roles is controller, but listener %s is a client listener: keep only %s "+
					"and %s in listeners", l.Name, Controller, HTTP)
			}
		}
		if !o.hasListener(Controller) {
			return fmt.Errorf("process.roles is controller, but listeners has no %s listener for brokers to connect to",
				Controller)
		}
	}
	return nil
}

// IsBroker reports whether the node serves clients and hosts shard replicas.
func (o *Options) IsBroker() bool { return o.Role != image.ControllerRole }
