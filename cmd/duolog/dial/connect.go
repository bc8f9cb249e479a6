package dial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/protocol/wire"
)

// listenerSettings are the settings that define a node's listeners and advertised addresses.
var listenerSettings = []string{
	"listeners", "controller.listener.names", "listener.security.protocol.map", "advertised.listeners",
}

// ListenersOf reads a node's listeners from its settings.
func ListenersOf(configs []admin.Config) ([]config.Listener, error) {
	var given []config.GivenSetting
	for _, name := range listenerSettings {
		for _, c := range configs {
			if c.Name == name {
				given = append(given,
					config.GivenSetting{Name: name, Value: output.ValueOf(c.Value), Source: "the node's settings"})
			}
		}
	}
	o, err := config.MergeSettings(given)
	return o.Listeners, err
}

// ProbeTimeout limits the lookup of a node's address for the other protocol. Other servers may never respond.
const ProbeTimeout = 10 * time.Second

// ErrNoKafka means that a node has no Kafka listener.
var ErrNoKafka = errors.New("advertises no Kafka address")

// Connect dials the node for a command that uses the Kafka protocol, whichever listener the bootstrap address is.
func (d *Dialer) Connect(ctx context.Context) (*admin.Client, error) {
	e, err := d.Lookup(ctx)
	if err != nil {
		return nil, err
	}
	address := e.Address
	if e.Listeners != nil {
		address, _ = e.Find(ctx, wire.Kafka)
		if address == "" {
			return nil, e.Lacks(wire.Kafka)
		}
	}
	c, err := d.KafkaAt(ctx, address)
	if !errors.Is(err, admin.ErrProtocol) {
		return c, err
	}
	if e.Protocol == "" && !errors.Is(err, admin.ErrHTTP) { // perhaps the RocketMQ listener of an older node
		if kafka, speaks := d.KafkaAddressOf(ctx, address); kafka != "" {
			return d.KafkaAt(ctx, kafka)
		} else if speaks {
			return nil, e.Lacks(wire.Kafka)
		}
	}
	return nil, cmp.Or(d.speaksTLS(ctx, address), notANode(err))
}

// ConnectRocketMQ dials the node for a command that uses the RocketMQ protocol, whichever listener the bootstrap
// address is.
func (d *Dialer) ConnectRocketMQ(ctx context.Context) (*rocketclient.Client, error) {
	e, err := d.Lookup(ctx)
	if err != nil {
		return nil, WithHint(err)
	}
	if e.Protocol == wire.Kafka {
		return d.tunnel(ctx, e, e.Address)
	}
	address := e.Address
	if e.Protocol != "" && e.Protocol != wire.RocketMQ {
		// Every user can authenticate with SASL, but only some can sign RocketMQ requests.
		kafka, exact := e.Find(ctx, wire.Kafka)
		address, _ = e.Find(ctx, wire.RocketMQ)
		onlyKafka := address == "" && kafka != ""
		if exact || onlyKafka {
			return d.tunnel(ctx, e, kafka)
		} else if address == "" {
			return nil, e.Lacks(wire.RocketMQ)
		}
	}
	c, err := d.rocketMQAt(ctx, address)
	if err != nil {
		return nil, WithHint(err)
	}
	if _, err = c.Call(ctx, remoting.NewRequest(remoting.GetBrokerClusterInfo)); !errors.Is(err,
		rocketclient.ErrProtocol) {
		return c, nil // the command reports any other error
	}
	_ = c.Close()                    // wrong protocol
	return d.tunnel(ctx, e, address) // perhaps a Kafka listener that was too slow for the lookup
}

// tunnel returns a RocketMQ client that sends its requests over the Kafka listener at address.
func (d *Dialer) tunnel(ctx context.Context, e *EntryPoint, address string) (*rocketclient.Client, error) {
	c, err := rocketclient.DialKafka(ctx, func(ctx context.Context, address string) (net.Conn, error) {
		return e.security.DialAuthenticated(ctx, "tcp", address)
	}, address)
	if err == nil {
		_, err = c.Call(ctx, remoting.NewRequest(remoting.GetBrokerClusterInfo))
		if _, rejected := errors.AsType[*rocketclient.ResponseError](err); err == nil || rejected {
			return c, nil
		}
		_ = c.Close() // not supported
	} else if e.Protocol != "" || errors.Is(err, admin.ErrNoSASL) {
		return nil, WithHint(err)
	}
	// Older nodes do not tunnel RocketMQ requests.
	switch rocketMQ, failure := d.RocketMQAddressOf(ctx, address); {
	case rocketMQ != "":
		return d.rocketMQAt(ctx, rocketMQ)
	case failure == nil:
		return nil, e.Lacks(wire.RocketMQ)
	case !errors.Is(failure, admin.ErrProtocol):
		return nil, failure
	}
	return nil, cmp.Or(d.speaksTLS(ctx, address), notANode(err))
}

// WithHint adds a hint to a connection-refused or invalid-address error.
func WithHint(err error) error {
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("%w; start a node (duolog start) or specify its address (--bootstrap)", err)
	}
	if wrong, ok := errors.AsType[*net.AddrError](err); ok {
		return fmt.Errorf("%w%s", err, hostport.Hint(wrong.Addr))
	}
	return err
}

// KafkaAddressOf returns the Kafka address of the node whose RocketMQ listener is at address. speaks reports whether
// address responds to the RocketMQ protocol at all.
func (d *Dialer) KafkaAddressOf(ctx context.Context, address string) (kafka string, speaks bool) {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	c, err := d.rocketMQAt(ctx, address)
	if err != nil {
		return "", false
	}
	defer func() { _ = c.Close() }() // read-only
	response, err := c.Call(ctx, remoting.NewRequest(remoting.GetBrokerConfig))
	if err != nil {
		_, rejected := errors.AsType[*rocketclient.ResponseError](err)
		return "", rejected
	}
	for line := range strings.Lines(string(response.Body)) {
		if value, ok := strings.CutPrefix(line, remoting.KafkaAddress+"="); ok {
			return strings.TrimSpace(value), true
		}
	}
	return "", true
}

// RocketMQAddressOf returns the RocketMQ address of the node whose Kafka listener is at address, or "" if it has none.
func (d *Dialer) RocketMQAddressOf(ctx context.Context, address string) (string, error) {
	listeners, brokers, err := d.ListenersAt(ctx, address)
	if l, ok := MatchingListener(listeners, brokers, config.RocketMQ, config.NameServer); ok {
		return AdvertisedAddress(l), nil
	}
	return "", err
}

// ListenersAt returns the listeners of the node whose Kafka listener is at address, and the brokers that it advertises.
func (d *Dialer) ListenersAt(ctx context.Context, address string) ([]config.Listener, []admin.Broker, error) {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	c, err := d.KafkaAt(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	defer c.Close()
	configs, errConfigs := c.NodeConfigs(ctx, listenerSettings...)
	cluster, errMembers := c.Members(ctx)
	if err := cmp.Or(errConfigs, errMembers); err != nil {
		return nil, nil, fmt.Errorf("cannot read the listeners of the node at %s: %w", address, err)
	}
	listeners, err := ListenersOf(configs)
	return listeners, cluster.Brokers, err
}

// MatchingListener chooses one of a node's listeners for the protocols. brokers holds the addresses advertised to this
// Kafka client. A listener with the same advertised host is preferred, because it is reachable from the same network.
func MatchingListener(
	listeners []config.Listener, brokers []admin.Broker, protocols ...config.Protocol,
) (found config.Listener, ok bool) {
	var host string
	for _, l := range listeners {
		if l.Protocol == config.Kafka &&
			slices.ContainsFunc(brokers, func(b admin.Broker) bool { return b.Address == AdvertisedAddress(l) }) {
			host = l.AdvertisedHost
		}
	}
	for _, l := range listeners {
		if !slices.Contains(protocols, l.Protocol) {
			continue
		}
		if l.AdvertisedHost == host {
			return l, true
		}
		if !ok {
			found, ok = l, true
		}
	}
	return found, ok
}

// AdvertisedAddress returns the address that a listener advertises to clients.
func AdvertisedAddress(l config.Listener) string {
	return net.JoinHostPort(l.AdvertisedHost, strconv.Itoa(l.AdvertisedPort))
}
