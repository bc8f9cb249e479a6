package main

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
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// listenerSettings say together where a node listens and what clients are told.
var listenerSettings = []string{"listeners", "controller.listener.names", "listener.security.protocol.map", "advertised.listeners"}

// listenersOf reads a node's listeners from its settings.
func listenersOf(configs []admin.Config) ([]broker.Listener, error) {
	var given []broker.GivenSetting
	for _, name := range listenerSettings {
		for _, c := range configs {
			if c.Name == name {
				given = append(given, broker.GivenSetting{Name: name, Value: valueOf(c.Value), Place: "the node's settings"})
			}
		}
	}
	o, err := broker.MergeSettings(given)
	return o.Listeners, err
}

// askTimeout is how long a node may take to say where it speaks the other protocol. Who is no node of ours may say nothing at all.
const askTimeout = 10 * time.Second

// reachable is the first of the addresses in a list at which somebody listens, or the first of all. Clients of both protocols are given such
// lists, so that one node may be down.
func reachable(ctx context.Context, list string) string {
	all := hostport.List(list)
	if len(all) == 0 {
		return list
	}
	for _, address := range all {
		if len(all) == 1 {
			break
		}
		limited, cancel := context.WithTimeout(ctx, dialTimeout)
		err := try(limited, address)
		cancel()
		if err == nil {
			return address
		}
	}
	return all[0]
}

// Every verb takes the address of either protocol: a node knows where it speaks the other one.

// errNoKafka says that a node has no listener for Kafka's clients.
var errNoKafka = errors.New("names no Kafka address")

// connect dials the node for a verb that speaks Kafka's protocol.
func (d *dial) connect(ctx context.Context) (*admin.Client, error) {
	d.bootstrap = reachable(ctx, d.bootstrap)
	c, err := d.kafkaAt(ctx, d.bootstrap)
	if !errors.Is(err, admin.ErrProtocol) {
		return c, err
	}
	var address string
	speaks := false
	if !errors.Is(err, admin.ErrHTTP) {
		address, speaks = d.kafkaBehind(ctx, d.bootstrap)
	}
	switch {
	case address != "":
		return d.kafkaAt(ctx, address)
	case speaks:
		return nil, fmt.Errorf("%s speaks RocketMQ's protocol and %w; this verb needs one (--bootstrap)", d.bootstrap, errNoKafka)
	}
	return nil, cmp.Or(d.speaksTLS(ctx, d.bootstrap), fmt.Errorf("%w; --bootstrap is a node's address for Kafka or RocketMQ clients", err))
}

// connectRocketMQ dials the node for a verb that speaks RocketMQ's protocol.
func (d *dial) connectRocketMQ(ctx context.Context) (*rocketclient.Client, error) {
	d.bootstrap = reachable(ctx, d.bootstrap)
	dialer, err := d.dialer()
	if err != nil {
		return nil, err
	}
	tools, err := d.toolsDialer()
	if err != nil {
		return nil, err
	}
	c, err := d.dialRocketMQ(ctx, dialer, d.bootstrap)
	if err != nil {
		return nil, nobodyThere(err)
	}
	if _, err = c.Ask(ctx, remoting.NewRequest(remoting.GetBrokerClusterInfo)); !errors.Is(err, rocketclient.ErrProtocol) {
		return c, nil // what else may be wrong the verb will say
	}
	_ = c.Close() // it is of no use
	if c, dialled := rocketclient.DialKafka(ctx, tools, d.bootstrap); dialled == nil {
		_, asked := c.Ask(ctx, remoting.NewRequest(remoting.GetBrokerClusterInfo))
		if refused := new(rocketclient.Refused); asked == nil || errors.As(asked, &refused) {
			return c, nil
		}
		_ = c.Close()
	}
	address, speaks := d.rocketMQBehind(ctx, d.bootstrap) // nodes of earlier versions take no tools there
	switch {
	case address != "":
		return d.dialRocketMQ(ctx, dialer, address)
	case speaks:
		return nil, fmt.Errorf("%s speaks Kafka's protocol and names no RocketMQ address; this verb needs one (--bootstrap)", d.bootstrap)
	}
	return nil, cmp.Or(d.speaksTLS(ctx, d.bootstrap), fmt.Errorf("%w; --bootstrap is a node's address for Kafka or RocketMQ clients", err))
}

// nobodyThere tells a newcomer what to do when nothing listens at an address, or when it is none.
func nobodyThere(err error) error {
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("%w; start a node (duolog start), or say where one is (--bootstrap)", err)
	}
	if wrong := new(net.AddrError); errors.As(err, &wrong) {
		return fmt.Errorf("%w%s", err, hostport.Hint(wrong.Addr))
	}
	return err
}

// kafkaBehind finds where a node that answers RocketMQ's clients at an address is reached by Kafka's, and says whether it
// answers at all.
func (d *dial) kafkaBehind(ctx context.Context, address string) (kafka string, speaks bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c, err := d.rocketMQAt(ctx, address)
	if err != nil {
		return "", false
	}
	defer func() { _ = c.Close() }() // it only read
	answer, err := c.Ask(ctx, remoting.NewRequest(remoting.GetBrokerConfig))
	if refused := new(rocketclient.Refused); err != nil {
		return "", errors.As(err, &refused)
	}
	for line := range strings.Lines(string(answer.Body)) {
		if value, ok := strings.CutPrefix(line, remoting.KafkaAddress+"="); ok {
			return strings.TrimSpace(value), true
		}
	}
	return "", true
}

// rocketMQBehind finds where a node that answers Kafka's clients at an address is reached by RocketMQ's, and says whether it
// answers at all.
func (d *dial) rocketMQBehind(ctx context.Context, address string) (rocketMQ string, speaks bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c, err := d.kafkaAt(ctx, address)
	if err != nil {
		return "", false
	}
	defer c.Close()
	configs, err := c.NodeConfigs(ctx, listenerSettings...)
	if err != nil {
		return "", true
	}
	listeners, err := listenersOf(configs)
	if err != nil {
		return "", true
	}
	cluster, err := c.Members(ctx)
	if err != nil {
		return "", true
	}
	if l, ok := rocketMQBeside(listeners, cluster.Brokers); ok {
		return told(l), true
	}
	return "", true
}

// rocketMQBeside chooses among a node's listeners for RocketMQ clients. Brokers are the nodes as a Kafka client was told of them: its
// way to the node is advertised for the same network, so the listener beside it is, too.
func rocketMQBeside(listeners []broker.Listener, brokers []admin.Broker) (found broker.Listener, ok bool) {
	var host string
	for _, l := range listeners {
		if l.Protocol == broker.Kafka && slices.ContainsFunc(brokers, func(b admin.Broker) bool { return b.Address == told(l) }) {
			host = l.AdvertisedHost
		}
	}
	for _, l := range listeners {
		if l.Protocol != broker.RocketMQ && l.Protocol != broker.NameServer {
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

// told is the address that a listener's clients are given.
func told(l broker.Listener) string {
	return net.JoinHostPort(l.AdvertisedHost, strconv.Itoa(l.AdvertisedPort))
}
