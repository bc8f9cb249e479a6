package doctor

import (
	"bufio"
	"bytes"
	"context"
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
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting"
)

// nodeCheck holds the state for checking one node.
type nodeCheck struct {
	*doctor
	ownFlags   string // direct a command to this node, if there are others
	fullestDir string // of several log directories
	node       string // "node 1"
	cluster    admin.Members
	settings   map[string]string
	isUnfit    bool // reported already
	remote     bool // the node runs on another machine
}

func (v *nodeCheck) note(verdict Verdict, check, remedy, format string, args ...any) {
	v.doctor.note(verdict, v.node+", "+check, remedy, format, args...)
}

// checkListeners connects to the advertised address of each listener.
func (v *nodeCheck) checkListeners(ctx context.Context, configs []admin.Config) {
	listeners, err := dial.ListenersOf(configs)
	if err != nil {
		v.note(Warning, "listeners", "", "cannot parse listeners: %v", err)
		return
	}
	if slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Protocol == config.RocketMQ }) {
		v.hasRocketMQ = true
	} else {
		v.withoutRocketMQ = append(v.withoutRocketMQ, v.node)
	}
	v.checkSecurity(listeners)
	for i, l := range listeners {
		address := dial.AdvertisedAddress(l)
		check := "listener " + l.Name
		if v.isLocalOnly(l) {
			v.note(OK, check, "", "bound to %s for clients on the node's own machine; not checked", address)
			continue
		}
		v.checkChain(ctx, l, address)
		limited, cancel := context.WithTimeout(ctx, dial.Timeout)
		message, err := v.probe(limited, l, address)
		cancel()
		if dial.IsDenied(err) {
			message, err = fmt.Sprintf("responds and requires other credentials (%v)", err), nil
		}
		if err != nil && l.Protocol == config.Controller && v.remote && v.secured(listeners) {
			v.note(Warning, check, "this is expected if a firewall restricts the port to the nodes",
				"other nodes are directed to %s, but %s", address, unreachable(address, err))
			continue
		}
		if admin.IsHandshakeError(err) {
			v.note(Warning, check, "run doctor with the TLS settings of these clients: --tls-ca, --tls-cert",
				"%s are directed to %s, but connecting from this machine failed: %v", clientKind(l.Protocol), address,
				err)
			continue
		}
		if err != nil {
			v.note(Wrong, check, v.addressRemedy(ctx, listeners, i), "%s are directed to %s, but %s; %s",
				clientKind(l.Protocol), address, unreachable(address, err), symptom(l.Protocol))
			continue
		}
		if hostport.IsLoopback(l.AdvertisedHost) {
			message += "; reachable only from the node's own machine"
		}
		v.note(OK, check, "", "%s can reach %s: %s", clientKind(l.Protocol), address, message)
		if l.Protocol == config.HTTP {
			v.checkProcess(ctx, l, address)
		}
	}
}

// isLocalOnly reports whether a listener serves only its own machine, which is not this one.
func (v *nodeCheck) isLocalOnly(l config.Listener) bool {
	return v.remote && hostport.IsLoopback(l.Host) && hostport.IsLoopback(l.AdvertisedHost)
}

// probe performs a client's first request on a listener and describes the result.
func (v *nodeCheck) probe(ctx context.Context, l config.Listener, address string) (string, error) {
	switch l.Protocol {
	case config.Kafka:
		return v.tryKafka(ctx, l, address)
	case config.RocketMQ, config.NameServer:
		return v.tryRocketMQ(ctx, l, address)
	case config.HTTP:
		return v.probeHTTP(ctx, l, address)
	case config.Registry:
		return v.probeRegistry(ctx, l, address)
	case config.MQTT:
		return v.tryMQTT(ctx, l, address)
	case config.Controller, config.GRPC:
		return "accepts connections", dial.ProbeTCP(ctx, address)
	}
	return "", fmt.Errorf("unknown protocol %s", l.Protocol)
}

func (v *nodeCheck) tryKafka(ctx context.Context, l config.Listener, address string) (string, error) {
	security, err := v.securityOf(l)
	if err != nil {
		return "", err
	}
	if l.SASL && security.User == "" {
		return "accepts connections and requires SASL authentication (--login)", dial.ProbeTCP(ctx, address)
	}
	c, err := admin.DialWith(ctx, security, address, dial.ClientID)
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
		if err := dial.ProbeTCP(ctx, b.Address); err != nil {
			return "", fmt.Errorf("the node advertises %s, but %s", b.Address, unreachable(b.Address, err))
		}
	}
	return "responds; " + text.Count(len(cluster.Brokers), "address") + " advertised and reachable", nil
}

// tryRocketMQ lists the brokers, as RocketMQ's tools do, and dials each, as a producer would. Unreachable brokers are
// tolerated while nodes are down, because routes may still include them.
func (v *nodeCheck) tryRocketMQ(ctx context.Context, l config.Listener, address string) (string, error) {
	someDown := len(v.down) > 0
	l.TLS = v.settings["tls.server.mode"] == "enforcing"
	security, err := v.securityOf(l)
	if err != nil {
		return "", err
	}
	c, err := v.Dialer.DialRocketMQ(ctx, func(ctx context.Context, address string) (net.Conn, error) {
		return security.Dial(ctx, "tcp", address)
	}, address)
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close() }() // read-only
	response, err := c.Call(ctx, remoting.NewRequest(remoting.GetBrokerClusterInfo))
	if err != nil {
		return "", err
	}
	var info struct {
		Brokers map[string]struct {
			Addresses map[string]string `json:"brokerAddrs"`
		} `json:"brokerAddrTable"`
	}
	if err := remoting.DecodeBody(response.Body, &info); err != nil {
		return "", err
	}
	reached := 0
	for name, b := range info.Brokers {
		for _, broker := range b.Addresses {
			err := dial.ProbeTCP(ctx, broker)
			switch {
			case err == nil:
				reached++
			case !someDown:
				return "", &routeError{name, broker, err}
			}
		}
	}
	return "responds; " + text.Count(reached, "broker") + " in its routes reachable", nil
}

// routeError reports that a name server responds, but a broker in its routes is unreachable.
type routeError struct {
	broker, address string
	cause           error
}

func (e *routeError) Error() string {
	return fmt.Sprintf("its routes include broker %s at %s, where %s", e.broker, e.address,
		unreachable(e.address, e.cause))
}

func clientKind(p config.Protocol) string {
	switch p {
	case config.Kafka:
		return "Kafka clients"
	case config.RocketMQ, config.NameServer:
		return "RocketMQ clients"
	case config.GRPC:
		return "RocketMQ gRPC clients"
	case config.Registry:
		return "schema registry clients"
	case config.MQTT:
		return "MQTT clients"
	case config.Controller:
		return "other nodes"
	}
	return "browsers and monitoring systems"
}

// symptom quotes the error that clients report, which is the text users search for.
func symptom(p config.Protocol) string {
	switch p {
	case config.Kafka:
		return `clients on this machine will report "client has run out of available brokers" or time out`
	case config.RocketMQ, config.NameServer:
		return `clients on this machine will report "connect to … failed" or "No route info of this topic"`
	case config.GRPC:
		return `clients on this machine will report "UNAVAILABLE: io exception"`
	case config.Registry:
		return "serializers on this machine will fail to register and look up schemas"
	case config.MQTT:
		return "MQTT clients on this machine cannot connect to this address"
	}
	if p == config.Controller {
		return "a node on this machine could not join the cluster"
	}
	return "metrics and health checks are unreachable from this machine"
}

// addressRemedy returns the command that changes a listener's advertised address. It suggests the bound address, or the
// listener's port on the bootstrap host, if one of them is reachable.
func (v *nodeCheck) addressRemedy(ctx context.Context, listeners []config.Listener, which int) string {
	l := listeners[which]
	_, bootstrap := dial.SplitScheme(v.Dialer.Bootstrap)
	found, _, _ := net.SplitHostPort(bootstrap)
	better, advice := "HOST:PORT", "replace HOST and PORT with an address that these clients can reach"
	for _, host := range []string{l.Host, found} {
		candidate := net.JoinHostPort(host, strconv.Itoa(l.Port))
		limited, cancel := context.WithTimeout(ctx, dial.Timeout)
		err := dial.ProbeTCP(limited, candidate)
		cancel()
		if err == nil {
			better, advice = candidate, "this address is reachable from this machine"
			break
		}
	}
	var all []string
	for i, other := range listeners {
		address := dial.AdvertisedAddress(other)
		if i == which {
			address = better
		}
		all = append(all, other.Name+"://"+address)
	}
	setting := shell.Quote("advertised.listeners=" + strings.Join(all, ","))
	return fmt.Sprintf("%s: duolog config set %s; clients on different networks need one listener each", advice,
		strings.TrimSpace(v.ownFlags+" "+setting))
}

// checkProcess checks the node's metrics.
func (v *nodeCheck) checkProcess(ctx context.Context, l config.Listener, address string) {
	ctx, cancel := context.WithTimeout(ctx, dial.Timeout)
	defer cancel()
	sent := time.Now()
	response, err := v.scrape(ctx, l, address)
	if err != nil {
		v.note(Warning, "metrics", "", "cannot read metrics, so clock, disk and memory are not checked: %v", err)
		return
	}
	defer func() { _ = response.Body.Close() }() // read-only
	v.checkClock(sent, time.Now(), response.Header.Get("Date"))
	var page bytes.Buffer
	values := gauges(io.TeeReader(response.Body, &page))
	v.checkIntegrity(values, page.String())
	v.checkLogDirs(values, page.String())
	v.checkDisk(values)
	v.checkRemote(values, page.String())
	v.checkErasure(values)
	v.checkFiles(values)
	v.checkMemory(values)
	v.checkCertificate(values)
	v.checkSchemas(values)
}

const maxMetricsBytes = 16 << 20

// gauges reads the metrics that have no labels.
func gauges(text io.Reader) map[string]float64 {
	values := map[string]float64{}
	lines := bufio.NewScanner(io.LimitReader(text, maxMetricsBytes))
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
func (v *nodeCheck) checkClock(sent, received time.Time, date string) {
	const maxSkew = 2 * time.Second
	there, err := http.ParseTime(date)
	if err != nil {
		return
	}
	ahead := max(there.Sub(received), 0)
	behind := max(sent.Sub(there.Add(time.Second)), 0)
	if skew := max(ahead, behind); skew > maxSkew {
		v.note(Wrong, "clock",
			"synchronize both machines with NTP; delayed messages, retention and timestamps use the node's clock",
			"differs from the local clock by at least %v", skew.Round(time.Second))
		return
	}
	v.note(OK, "clock", "", "within %v of the local clock", maxSkew)
}

func (v *nodeCheck) checkFiles(values map[string]float64) {
	limit, known := values["process_max_fds"]
	if !known {
		return
	}
	const few = 4096
	const remedy = "raise the limit for the node's process (ulimit -n, LimitNOFILE=, --ulimit nofile=)"
	connections, _ := strconv.ParseFloat(v.settings["max.connections"], 64)
	message := fmt.Sprintf("the limit is %.0f file descriptors, %.0f in use", limit, values["process_open_fds"])
	open := values["duolog_client_connections"]
	room, reported := values["duolog_client_connections_limit"] // earlier releases have no such limit
	if reported {
		message += fmt.Sprintf("; %.0f of at most %.0f client connections are open", open, room)
	}
	nearlyFull := reported && open >= 0.9*room
	switch rejected := values["duolog_client_connections_rejected_total"]; {
	case rejected > 0:
		v.note(Warning, "file limit", remedy+", or find the client that leaks connections",
			"%s; %.0f were rejected since the node started", message, rejected)
	case limit < few || limit < connections || nearlyFull:
		v.note(Warning, "file limit", remedy, "%s; max.connections is %.0f", message, connections)
	default:
		v.note(OK, "file limit", "", "%s", message)
	}
}

func (v *nodeCheck) checkMemory(values map[string]float64) {
	limit, known := values["go_gc_gomemlimit_bytes"]
	if !known {
		return
	}
	const small = 64 << 20
	message := "uses " + output.Mebibytes(values["process_resident_memory_bytes"])
	if limit < math.MaxInt64 {
		message += " with a limit of " + output.Mebibytes(limit)
	}
	if limit < small {
		v.note(Warning, "memory", "give the node more memory", "%s, which is low", message)
		return
	}
	v.note(OK, "memory", "", "%s", message)
}
