package broker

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

// votersField holds a cluster's initial voters, in the format of Kafka's controller.quorum.voters.
type votersField struct{}

func (votersField) kind() controller.ConfigType { return controller.TypeList }

func (votersField) get(o *Options) string {
	var all []string
	for _, v := range o.Voters {
		all = append(all, fmt.Sprintf("%d@%s", v.NodeID, v.Address))
	}
	return strings.Join(all, ",")
}

func (votersField) set(o *Options, text string) error {
	o.Voters = nil
	for _, item := range split(text) {
		number, address, _ := strings.Cut(item, "@")
		id, err := strconv.ParseUint(number, 10, 31)
		host, port, addressErr := hostport.Split(address)
		if _, portErr := strconv.ParseUint(port, 10, 16); err != nil || addressErr != nil || portErr != nil ||
			host == "" || !isHost(host) {
			return fmt.Errorf("%q is not of the form ID@host:port%s", item, hostport.Hint(address))
		}
		o.Voters = append(o.Voters, Voter{NodeID: int32(id), Address: net.JoinHostPort(host, port)})
	}
	return nil
}

// validateVoters validates the initial voters.
func (o *Options) validateVoters() error {
	n := len(o.Voters)
	if n == 0 {
		return nil
	}
	if n != 1 && n != 3 && n != 5 {
		return fmt.Errorf("controller.quorum.voters lists %d nodes, but must list 1, 3 or 5", n)
	}
	for i, v := range o.Voters {
		if slices.ContainsFunc(o.Voters[:i], func(other Voter) bool {
			return other.NodeID == v.NodeID || other.Address == v.Address
		}) {
			return fmt.Errorf("controller.quorum.voters lists node %d or its address twice", v.NodeID)
		}
	}
	alone := n == 1 && o.Voters[0].NodeID == o.NodeID
	if !alone && !slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.Protocol == Controller }) {
		return fmt.Errorf("controller.quorum.voters lists other nodes, but listeners has no %s listener for "+
			"connections between nodes", Controller)
	}
	return nil
}

// rolesField holds the node's roles, in the format of Kafka's process.roles.
type rolesField struct{}

func (rolesField) kind() controller.ConfigType { return controller.TypeList }
func (rolesField) get(o *Options) string       { return o.Role.String() }

func (rolesField) set(o *Options, text string) error {
	given := split(text)
	slices.Sort(given)
	for _, role := range []image.Role{image.BothRoles, image.BrokerRole, image.ControllerRole} {
		if strings.Join(slices.Compact(given), ",") == role.String() {
			o.Role = role
			return nil
		}
	}
	return fmt.Errorf("%q is not allowed; allowed values: broker, controller, or both", text)
}

// validateRole rejects settings that conflict with the node's role.
func (o *Options) validateRole() error {
	votes := slices.ContainsFunc(o.Voters, func(v Voter) bool { return v.NodeID == o.NodeID })
	switch o.Role {
	case image.BrokerRole:
		if votes {
			return fmt.Errorf(
				"process.roles is broker, but controller.quorum.voters lists this node (%d): a broker cannot vote",
				o.NodeID)
		}
		if len(o.Voters)+len(o.Bootstrap) == 0 {
			return errors.New("process.roles is broker, but controller.quorum.voters lists no controllers")
		}
	case image.ControllerRole:
		for _, l := range o.Listeners {
			if l.Protocol != Controller && l.Protocol != HTTP {
				return fmt.Errorf("process.roles is controller, but listener %s is a client listener: keep only %s "+
					"and %s in listeners", l.Name, Controller, HTTP)
			}
		}
		if !slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.Protocol == Controller }) {
			return fmt.Errorf("process.roles is controller, but listeners has no %s listener for brokers to connect to",
				Controller)
		}
	}
	return nil
}
