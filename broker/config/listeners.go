package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/kraft/controller"
)

// Protocol is the protocol of a listener.
type Protocol string

// Listener protocols. NameServer is RocketMQ's remoting protocol on the port where clients look up routes; the RocketMQ
// and NameServer listeners serve the same requests.
const (
	Kafka      Protocol = "PLAINTEXT"
	RocketMQ   Protocol = "ROCKETMQ"
	NameServer Protocol = "NAMESRV"
	GRPC       Protocol = "GRPC" // used by RocketMQ 5 gRPC clients
	HTTP       Protocol = "HTTP"
	// Registry serves only the schema registry, which a GRPC listener also serves.
	Registry Protocol = "REGISTRY"
	// Controller is the protocol between the nodes of a cluster, named after Kafka's controller listener.
	Controller Protocol = "CONTROLLER"
	MQTT       Protocol = "MQTT"
)

// Listener is an address at which the node serves one protocol.
type Listener struct {
	Name     string
	Protocol Protocol
	Host     string // bind address; empty: all addresses
	Port     int    // bind port; 0: any free port

	// The address advertised to clients. An empty host means the bound host, or this machine's first address if that is
	// a wildcard. Port 0 means the bound port.
	AdvertisedHost string
	AdvertisedPort int

	TLS    bool // use TLS, configured by Options.TLS. For RocketMQ listeners, see Options.RocketMQTLS
	OwnTLS *TLS // if set, overrides Options.TLS for this listener

	SASL      bool         // Kafka or MQTT clients must authenticate, as configured by Options.Logins
	OwnLogins *SASLOptions // if set, overrides Options.Logins for this listener

	WebSocket bool // MQTT clients connect over WebSocket

	// Implicit marks a listener that was added by default. If its port is in use, it binds any free port.
	Implicit bool
}

// Protocol names in listener.security.protocol.map. protocolSSL also marks a controller listener that uses TLS.
const (
	protocolSSL   = "SSL"
	protocolHTTPS = "HTTPS"

	protocolRegistrySSL = "REGISTRY_SSL"

	protocolSASLPlaintext = "SASL_PLAINTEXT" // Kafka with SASL authentication
	protocolSASLSSL       = "SASL_SSL"
)

// protocolNames are the listener names that imply their protocol and need no entry in listener.security.protocol.map.
var protocolNames = []string{
	string(Kafka), protocolSSL, protocolSASLPlaintext, protocolSASLSSL, string(RocketMQ), string(NameServer),
	string(GRPC), string(HTTP), protocolHTTPS, string(Controller),
	string(Registry), protocolRegistrySSL,
	"MQTT", "MQTT_SSL", "MQTT_WS", "MQTT_WSS", "SASL_MQTT", "SASL_MQTT_SSL", "SASL_MQTT_WS", "SASL_MQTT_WSS",
}

// setProtocol sets a listener's protocol from its name in listener.security.protocol.map.
func (l *Listener) setProtocol(name string) {
	l.Protocol = Protocol(name)
	l.TLS = false
	l.SASL = false
	l.WebSocket = false
	l.setMQTT(name)
	switch name {
	case protocolSSL:
		l.Protocol, l.TLS = Kafka, true
	case protocolRegistrySSL:
		l.Protocol, l.TLS = Registry, true
	case protocolSASLPlaintext:
		l.Protocol, l.SASL = Kafka, true
	case protocolSASLSSL:
		l.Protocol = Kafka
		l.TLS = true
		l.SASL = true
	case protocolHTTPS:
		l.Protocol, l.TLS = HTTP, true
	}
}

// SecurityProtocol returns the listener's protocol as named in listener.security.protocol.map.
func (l Listener) SecurityProtocol() string {
	switch {
	case l.Protocol == MQTT:
		return l.mqttProtocol()
	case l.TLS && l.SASL:
		return protocolSASLSSL
	case l.TLS && l.Protocol == Registry:
		return protocolRegistrySSL
	case l.SASL:
		return protocolSASLPlaintext
	case l.TLS && l.Protocol == HTTP:
		return protocolHTTPS
	case l.TLS:
		return protocolSSL
	}
	return string(l.Protocol)
}

// ForRocketMQ reports whether a listener serves RocketMQ clients. On such a listener, each client chooses whether to
// use TLS.
func (l *Listener) ForRocketMQ() bool {
	return l.Protocol == RocketMQ || l.Protocol == NameServer || l.Protocol == GRPC
}

// endpoint is one NAME://host:port.
type endpoint struct {
	name, host string
	port       int
}

func (e endpoint) String() string {
	return e.name + "://" + net.JoinHostPort(e.host, strconv.Itoa(e.port))
}

// parseEndpoints parses a comma-separated list of NAME://host:port.
func parseEndpoints(list string) ([]endpoint, error) {
	var all []endpoint
	for _, item := range split(list) {
		name, address, ok := strings.Cut(item, "://")
		if !ok || name == "" {
			return nil, fmt.Errorf("%q is not of the form NAME://host:port", item)
		}
		host, portText, err := hostport.Split(address)
		if err != nil {
			return nil, fmt.Errorf("%q is not of the form NAME://host:port%s", item, hostport.Hint(address))
		}
		port, err := strconv.ParseUint(portText, 10, 16)
		if err != nil {
			return nil, fmt.Errorf("%q has an invalid port: must be a number from 0 to 65535", item)
		}
		if !isHost(host) {
			return nil, fmt.Errorf("%q has an invalid host", item)
		}
		name = strings.ToUpper(name)
		if slices.ContainsFunc(all, func(e endpoint) bool { return e.name == name }) {
			return nil, fmt.Errorf("%s is listed twice", name)
		}
		all = append(all, endpoint{name, host, int(port)})
	}
	return all, nil
}

// isHost rejects characters that indicate a trailing comment in the value.
func isHost(host string) bool { return !strings.ContainsAny(host, " \t#/") }

// split splits a comma-separated list and drops empty items.
func split(list string) []string {
	var items []string
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

// listenersField holds the node's bind addresses.
var listenersField = field{controller.TypeList, func(o *Options) string {
	var all []string
	for _, l := range o.Listeners {
		all = append(all, endpoint{l.Name, l.Host, l.Port}.String())
	}
	return strings.Join(all, ",")
}, func(o *Options, text string) error {
	bound, err := parseEndpoints(text)
	if err != nil {
		return err
	}
	if len(bound) == 0 {
		return fmt.Errorf("the list is empty")
	}
	o.Listeners = nil
	for _, e := range bound {
		l := Listener{Name: e.name, Host: e.host, Port: e.port}
		if slices.Contains(protocolNames, e.name) {
			l.setProtocol(e.name)
		}
		o.Listeners = append(o.Listeners, l)
	}
	return nil
}}

// controllerNamesField names the listeners for connections between nodes, as in Kafka. A node without such a listener
// may name those of other nodes.
var controllerNamesField = field{controller.TypeList, func(o *Options) string {
	var names []string
	for _, l := range o.Listeners {
		if l.Protocol == Controller {
			names = append(names, l.Name)
		}
	}
	return strings.Join(names, ",")
}, func(o *Options, text string) error {
	o.Listeners = slices.Clone(o.Listeners)
	for _, name := range split(text) {
		if i := o.listener(strings.ToUpper(name)); i >= 0 {
			o.Listeners[i].Protocol = Controller
		}
	}
	return nil
}}

// protocolsField maps listeners to protocols. Entries for nonexistent listeners are ignored, because Kafka's default
// server.properties contains some.
var protocolsField = field{controller.TypeString, func(o *Options) string {
	var all []string
	for _, l := range o.Listeners {
		if speaks := l.SecurityProtocol(); l.Name != speaks {
			all = append(all, l.Name+":"+speaks)
		}
	}
	return strings.Join(all, ",")
}, func(o *Options, text string) error {
	o.Listeners = slices.Clone(o.Listeners)
	for _, item := range split(text) {
		name, protocol, ok := strings.Cut(item, ":")
		if !ok || name == "" {
			return fmt.Errorf("%q is not of the form NAME:PROTOCOL", item)
		}
		name, protocol = strings.ToUpper(name), strings.ToUpper(protocol)
		for i := range o.Listeners {
			switch l := &o.Listeners[i]; {
			case l.Name != name:
			case l.Protocol == Controller:
				// Kafka configs say PLAINTEXT or SSL here, although the peer protocol is not Kafka's
				if protocol != protocolSSL && protocol != string(Kafka) && protocol != string(Controller) {
					return fmt.Errorf("%q: the controller listener must use %s, or %s with a certificate for each node",
						item, Kafka, protocolSSL)
				}
				l.TLS = protocol == protocolSSL
			case !slices.Contains(protocolNames, protocol):
				return fmt.Errorf("%q: protocol %s is not supported%s", item, protocol, nearestProtocol(protocol))
			default:
				l.setProtocol(protocol)
			}
		}
	}
	return nil
}}

func nearestProtocol(name string) string {
	if n := Nearest(name, protocolNames); n != "" {
		return "; nearest " + n
	}
	return "; supported protocols: " + strings.Join(protocolNames, ", ")
}

// advertisedField holds the addresses advertised to clients.
var advertisedField = field{controller.TypeList, func(o *Options) string {
	var all []string
	for _, l := range o.Listeners {
		if l.AdvertisedHost != "" || l.AdvertisedPort != 0 {
			all = append(all, endpoint{l.Name, l.AdvertisedHost, l.AdvertisedPort}.String())
		}
	}
	return strings.Join(all, ",")
}, func(o *Options, text string) error {
	advertisedEndpoints, err := parseEndpoints(text)
	if err != nil {
		return err
	}
	o.Listeners = slices.Clone(o.Listeners)
	for i := range o.Listeners {
		o.Listeners[i].AdvertisedHost, o.Listeners[i].AdvertisedPort = "", 0
	}
	for _, e := range advertisedEndpoints {
		i := o.listener(e.name)
		if i < 0 {
			return fmt.Errorf("unknown listener %s%s", e.name, o.listenerNames())
		}
		if e.host != "" && hostport.IsWildcard(e.host) { // an empty host means the machine's address, as in Kafka
			return fmt.Errorf("%s advertises a wildcard address, to which clients cannot connect", e.name)
		}
		o.Listeners[i].AdvertisedHost, o.Listeners[i].AdvertisedPort = e.host, e.port
	}
	return nil
}}

func (o *Options) listenerNames() string {
	var names []string
	for _, l := range o.Listeners {
		names = append(names, l.Name)
	}
	return "; configured listeners: " + strings.Join(names, ", ")
}

// rocketPortField is the port of the ROCKETMQ listener, which broker.conf sets separately.
var rocketPortField = field{controller.TypeInt, func(o *Options) string {
	if i := o.listener(string(RocketMQ)); i >= 0 {
		return strconv.Itoa(o.Listeners[i].Port)
	}
	return "0"
}, func(o *Options, text string) error {
	port, err := strconv.Atoi(text)
	if err != nil {
		return err
	}
	i := o.listener(string(RocketMQ))
	if i < 0 {
		return fmt.Errorf("unknown listener %s%s", RocketMQ, o.listenerNames())
	}
	if source := o.Given["listeners"]; source != "" && o.Listeners[i].Port != port {
		return fmt.Errorf(
			"listeners (%s) sets the port of listener %s to %d, which conflicts with %d: set it only once", source,
			RocketMQ, o.Listeners[i].Port, port)
	}
	o.Listeners = slices.Clone(o.Listeners)
	o.Listeners[i].Port = port
	return nil
}}

// advertisedHostField is a host without a port. An IPv6 address is stored without brackets.
var advertisedHostField = parsedText(controller.TypeString, func(o *Options) *string { return &o.RocketMQ.Host },
	func(host string) (string, error) { return hostport.Host(host), nil })

func rocketBindHost(o *Options) string {
	if i := o.listener(string(RocketMQ)); i >= 0 {
		return o.Listeners[i].Host
	}
	return ""
}

// rocketHostField is the bind address of all RocketMQ listeners, which broker.conf sets with a single key.
var rocketHostField = field{controller.TypeString, rocketBindHost, func(o *Options, host string) error {
	host = hostport.Host(host)
	if !isHost(host) {
		return fmt.Errorf("%q is not a valid address", host)
	}
	if source := o.Given["listeners"]; source != "" {
		if given := rocketBindHost(o); given != host && !(hostport.IsWildcard(given) && hostport.IsWildcard(host)) {
			return fmt.Errorf("listeners (%s) binds listener %s to %q, which conflicts with %q: set it only once",
				source, RocketMQ, given, host)
		}
		return nil
	}
	o.Listeners = slices.Clone(o.Listeners)
	for i := range o.Listeners {
		if l := &o.Listeners[i]; l.ForRocketMQ() {
			l.Host = host
		}
	}
	return nil
}}

// listener returns the index of the named listener, or -1.
func (o *Options) listener(name string) int {
	return slices.IndexFunc(o.Listeners, func(l Listener) bool { return l.Name == name })
}

func (o *Options) hasListener(p Protocol) bool {
	return slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.Protocol == p })
}
