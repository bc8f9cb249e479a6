package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/protocol/remoting"
	rocketmq "github.com/duolog/duolog/protocol/remoting/client"
)

// nodeCheck holds the state for checking one node.
type visit struct {
	*doctor
	node     string // "node 1"
	cluster  admin.Members
	settings map[string]string
}

func (v *visit) note(verdict verdict, what, mend, format string, args ...any) {
	v.doctor.note(verdict, v.node+", "+what, mend, format, args...)
}

// checkListeners connects to the advertised address of each listener.
func (v *visit) lookAtListeners(ctx context.Context, configs []admin.Config) {
	listeners, err := listenersOf(configs)
	if err != nil {
		v.note(dubious, "listeners", "", "cannot parse listeners: %v", err)
		return
	}
	if slices.ContainsFunc(listeners, func(l broker.Listener) bool { return l.Protocol == broker.RocketMQ }) {
		v.meetRocketMQ = true
	} else {
		v.apart = append(v.apart, v.node)
	}
	for i, l := range listeners {
		address := told(l)
		what := "listener " + l.Name
		v.lookAtChain(ctx, l, address)
		limited, cancel := context.WithTimeout(ctx, dialTimeout)
		says, err := v.ask(limited, l, address)
		cancel()
		if errors.Is(err, admin.ErrHandshake) {
			v.note(dubious, what, "run doctor with the TLS settings of these clients: --tls-ca, --tls-cert", "%s are directed to %s, but connecting from this machine failed: %v", people(l.Protocol), address, err)
			continue
		}
		if err != nil {
			v.note(wrong, what, v.mendAddress(ctx, listeners, i), "%s are directed to %s, but %s; %s", people(l.Protocol), address, unreachable(address, err), symptom(l.Protocol))
			continue
		}
		if isLoopback(l.AdvertisedHost) {
			says += "; reachable only from the node's own machine"
		}
		v.note(well, what, "", "%s can reach %s: %s", people(l.Protocol), address, says)
		if l.Protocol == broker.HTTP {
			v.lookAtProcess(ctx, webOf(l, address))
		}
	}
}

// probe performs a client's first request on a listener and describes the result.
func (v *visit) ask(ctx context.Context, l broker.Listener, address string) (string, error) {
	switch l.Protocol {
	case broker.Kafka:
		return v.tryKafka(ctx, l, address)
	case broker.RocketMQ, broker.NameServer:
		return v.tryRocketMQ(ctx, l, address)
	case broker.HTTP:
		return ready(ctx, webOf(l, address), true)
	case broker.Controller, broker.GRPC:
		return "accepts connections", try(ctx, address)
	}
	return "", fmt.Errorf("unknown protocol %s", l.Protocol)
}

func (v *visit) tryKafka(ctx context.Context, l broker.Listener, address string) (string, error) {
	security, err := v.securityOf(l)
	if err != nil {
		return "", err
	}
	if l.SASL && security.User == "" {
		return "accepts connections and requires SASL authentication (--login)", try(ctx, address)
	}
	c, err := admin.DialBy(ctx, security, address, "duolog "+version)
	if err != nil {
		return "", err
	}
	defer c.Close()
	cluster, err := c.Members(ctx)
	if err != nil {
		return "", err
	}
	if cluster.ClusterID != v.cluster.ClusterID {
		return "", fmt.Errorf("the address belongs to another cluster, %s", cluster.ClusterID)
	}
	for _, b := range cluster.Brokers {
		if v.isDown(b.ID) {
			continue
		}
		if err := try(ctx, b.Address); err != nil {
			return "", fmt.Errorf("the node advertises %s, but %s", b.Address, unreachable(b.Address, err))
		}
	}
	return "responds; " + count(len(cluster.Brokers), "address") + " advertised and reachable", nil
}

// tryRocketMQ lists the brokers, as RocketMQ's tools do, and dials each, as a producer would. Unreachable brokers are
// tolerated while nodes are down, because routes may still include them.
func (v *visit) tryRocketMQ(ctx context.Context, l broker.Listener, address string) (string, error) {
	someDown := len(v.down) > 0
	l.TLS = v.settings["tls.server.mode"] == "enforcing"
	security, err := v.securityOf(l)
	if err != nil {
		return "", err
	}
	c, err := rocketmq.DialBy(ctx, func(ctx context.Context, address string) (net.Conn, error) { return security.Dial(ctx, "tcp", address) }, address)
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close() }() // read-only
	answer, err := c.Ask(ctx, remoting.NewRequest(remoting.GetBrokerClusterInfo))
	if err != nil {
		return "", err
	}
	var info struct {
		Brokers map[string]struct {
			Addresses map[string]string `json:"brokerAddrs"`
		} `json:"brokerAddrTable"`
	}
	if err := remoting.DecodeBody(answer.Body, &info); err != nil {
		return "", err
	}
	reached := 0
	for name, b := range info.Brokers {
		for _, broker := range b.Addresses {
			err := try(ctx, broker)
			switch {
			case err == nil:
				reached++
			case !someDown:
				return "", fmt.Errorf("routes include broker %s at %s, but %s", name, broker, unreachable(broker, err))
			}
		}
	}
	return "responds; " + count(reached, "broker") + " in its routes reachable", nil
}

// probeTCP opens a TCP connection and closes it.
func try(ctx context.Context, address string) error {
	var d net.Dialer
	socket, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return socket.Close()
}

func people(p broker.Protocol) string {
	switch p {
	case broker.Kafka:
		return "Kafka clients"
	case broker.RocketMQ, broker.NameServer:
		return "RocketMQ clients"
	case broker.GRPC:
		return "RocketMQ gRPC clients"
	case broker.Controller:
		return "other nodes"
	}
	return "browsers and monitoring systems"
}

// symptom quotes the error that clients report, which is the text users search for.
func symptom(p broker.Protocol) string {
	switch p {
	case broker.Kafka:
		return `clients on this machine will report "client has run out of available brokers" or time out`
	case broker.RocketMQ, broker.NameServer:
		return `clients on this machine will report "connect to … failed" or "No route info of this topic"`
	case broker.GRPC:
		return `clients on this machine will report "UNAVAILABLE: io exception"`
	}
	if p == broker.Controller {
		return "a node on this machine could not join the cluster"
	}
	return "metrics and health checks are unreachable from this machine"
}

// addressRemedy returns the command that changes a listener's advertised address. It suggests the bound address, or the
// listener's port on the bootstrap host, if one of them is reachable.
func (v *visit) mendAddress(ctx context.Context, listeners []broker.Listener, which int) string {
	l := listeners[which]
	found, _, _ := net.SplitHostPort(v.bootstrap)
	better, advice := "HOST:PORT", "replace HOST and PORT with an address that these clients can reach"
	for _, host := range []string{l.Host, found} {
		candidate := net.JoinHostPort(host, strconv.Itoa(l.Port))
		limited, cancel := context.WithTimeout(ctx, dialTimeout)
		err := try(limited, candidate)
		cancel()
		if err == nil {
			better, advice = candidate, "this address is reachable from this machine"
			break
		}
	}
	var all []string
	for i, other := range listeners {
		address := told(other)
		if i == which {
			address = better
		}
		all = append(all, other.Name+"://"+address)
	}
	return fmt.Sprintf("%s: duolog config set advertised.listeners=%s; clients on different networks need one listener each", advice, strings.Join(all, ","))
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// checkProcess checks the node's metrics.
func (v *visit) lookAtProcess(ctx context.Context, address string) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	sent := time.Now()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, webAddress(address)+"/metrics", nil)
	if err != nil {
		return
	}
	response, err := webClient.Do(request)
	if err != nil {
		v.note(dubious, "metrics", "", "cannot read metrics: %v", err)
		return
	}
	defer func() { _ = response.Body.Close() }() // read-only
	v.lookAtClock(sent, time.Now(), response.Header.Get("Date"))
	var page bytes.Buffer
	values := gauges(io.TeeReader(response.Body, &page))
	v.lookAtIntegrity(values, page.String())
	v.lookAtDisk(values)
	v.lookAtFiles(values)
	v.lookAtMemory(values)
	v.lookAtCertificate(values)
}

// gauges reads the metrics that have no labels.
func gauges(text io.Reader) map[string]float64 {
	const most = 16 << 20
	values := map[string]float64{}
	lines := bufio.NewScanner(io.LimitReader(text, most))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		name, value, ok := strings.Cut(lines.Text(), " ")
		if n, err := strconv.ParseFloat(value, 64); ok && err == nil {
			values[name] = n
		}
	}
	return values
}

// checkClock compares the node's clock with the local one, at the one-second resolution of the Date header.
func (v *visit) lookAtClock(sent, received time.Time, date string) {
	const bearable = 2 * time.Second
	there, err := http.ParseTime(date)
	if err != nil {
		return
	}
	ahead := max(there.Sub(received), 0)
	behind := max(sent.Sub(there.Add(time.Second)), 0)
	if skew := max(ahead, behind); skew > bearable {
		v.note(wrong, "clock", "synchronize both machines with NTP; delayed messages, retention and timestamps use the node's clock",
			"differs from the local clock by at least %v", skew.Round(time.Second))
		return
	}
	v.note(well, "clock", "", "within %v of the local clock", bearable)
}

func (v *visit) lookAtFiles(values map[string]float64) {
	limit, known := values["process_max_fds"]
	if !known {
		return
	}
	const few = 4096
	connections, _ := strconv.ParseFloat(v.settings["max.connections"], 64)
	says := fmt.Sprintf("the limit is %.0f file descriptors, %.0f in use", limit, values["process_open_fds"])
	if limit < few || limit < connections {
		v.note(dubious, "file limit", "raise the limit for the node's process (ulimit -n, LimitNOFILE=, --ulimit nofile=)",
			"%s; max.connections is %.0f", says, connections)
		return
	}
	v.note(well, "file limit", "", "%s", says)
}

func (v *visit) lookAtMemory(values map[string]float64) {
	limit, known := values["go_gc_gomemlimit_bytes"]
	if !known {
		return
	}
	const small = 64 << 20
	says := "uses " + mebibytes(values["process_resident_memory_bytes"])
	if limit < math.MaxInt64 {
		says += " with a limit of " + mebibytes(limit)
	}
	if limit < small {
		v.note(dubious, "memory", "give the node more memory", "%s, which is low", says)
		return
	}
	v.note(well, "memory", "", "%s", says)
}

func mebibytes(n float64) string {
	if n >= 10<<30 {
		return fmt.Sprintf("%.0f GiB", n/(1<<30))
	}
	return fmt.Sprintf("%.0f MiB", n/(1<<20))
}
