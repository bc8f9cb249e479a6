package broker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/protocol/wire"
)

// vipBelow is the distance between an advertised port and the port to which old clients connect.
const vipBelow = 2

// onPort returns a node whose RocketMQ listener has an explicit port.
func onPort(t *testing.T, port int, log *logtext.Text) *Broker {
	t.Helper()
	o := testOptions(vfs.NewMemory())
	o.Placement.ShardsPerNode = 3
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	o.Listeners[slices.IndexFunc(o.Listeners, func(l config.Listener) bool {
		return l.Name == string(config.RocketMQ)
	})].Port = port
	return open(t, o)
}

// oldClient looks up a node's brokers as RocketMQ client 4.3.1, and checks that each responds on both the advertised
// and the VIP port.
func oldClient(t *testing.T, b *Broker) (advertised map[string]int) {
	t.Helper()
	call := func(address string, code remoting.RequestCode) []byte {
		t.Helper()
		c, err := client.Dial(testContext(t), address)
		must.OK(t, err)
		defer func() { _ = c.Close() }() // nothing is pending on the connection
		r := remoting.NewRequest(code)
		r.Version = 275
		response, err := c.Call(testContext(t), r)
		must.OK(t, err)
		return response.Body
	}
	var info struct {
		Brokers map[string]struct {
			Addresses map[string]string `json:"brokerAddrs"`
		} `json:"brokerAddrTable"`
	}
	for _, a := range b.Addresses() {
		if a.Protocol == config.NameServer {
			must.OK(t, json.Unmarshal(bytes.ReplaceAll(call(a.Bound, remoting.GetBrokerClusterInfo), []byte("{0:"),
				[]byte(`{"0":`)), &info))
		}
	}
	advertised = map[string]int{}
	for name, broker := range info.Brokers {
		host, text, err := net.SplitHostPort(broker.Addresses["0"])
		must.OK(t, err)
		advertised[name], _ = strconv.Atoi(text)
		for _, port := range []int{advertised[name], advertised[name] - vipBelow} {
			config := string(call(net.JoinHostPort(host, strconv.Itoa(port)), remoting.GetBrokerConfig))
			if !strings.Contains(config, "brokerName="+name+"\n") ||
				!strings.Contains(config, fmt.Sprintf("listenPort=%d\n", advertised[name])) {
				t.Errorf("%s is advertised at port %d, but the config at port %d is %s", name, advertised[name], port,
					config)
			}
		}
	}
	return advertised
}

// On a node with three shards, the third shard's VIP port is the first shard's port.
func TestOldClientsFindEachBroker(t *testing.T) {
	port := freePort(t)
	advertised := oldClient(t, onPort(t, port, &logtext.Text{}))
	if len(advertised) != 3 || advertised["broker-0"] != port || advertised["broker-2"] == port+2 {
		t.Errorf("advertised %v, the listener has %d", advertised, port)
	}
}

// freePort returns a port with several free ports on both sides.
func freePort(t *testing.T) int {
	t.Helper()
	addresses, err := loopback.FreeAddresses(24)
	must.OK(t, err)
	_, text, _ := net.SplitHostPort(addresses[3])
	port, _ := strconv.Atoi(text)
	return port
}

// A VIP port never displaces another listener: a program that holds the port keeps it, and a node that starts later
// gets it.
func TestVIPPortYieldsToOtherListeners(t *testing.T) {
	port := freePort(t)
	other, err := wire.Listen(net.JoinHostPort("127.0.0.1", strconv.Itoa(port)),
		remoting.ListenerOptions(wire.Options{Name: "OTHER"}))
	must.OK(t, err)
	log := &logtext.Text{}
	first := onPort(t, port+2, log)
	advertised := oldClient(t, first)
	if advertised["broker-0"] == port+2 || !strings.Contains(log.String(), "advertising another port") {
		t.Errorf("advertised %v, log: %s", advertised, log)
	}
	must.OK(t, other.Close(testContext(t)))
	for range 2 {
		second := onPort(t, advertised["broker-0"]-vipBelow, &logtext.Text{})
		oldClient(t, second)
		advertised = oldClient(t, first)
		if len(advertised) != 3 {
			t.Errorf("the first node advertises %v", advertised)
		}
	}
}
