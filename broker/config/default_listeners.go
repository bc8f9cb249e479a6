package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// DefaultListeners returns a listener for each protocol on its conventional port of 127.0.0.1.
func DefaultListeners() []Listener {
	const local = "127.0.0.1"
	return []Listener{
		{Name: "PLAINTEXT", Protocol: Kafka, Host: local, Port: 9092},
		{Name: "ROCKETMQ", Protocol: RocketMQ, Host: local, Port: 10911},
		{Name: "NAMESRV", Protocol: NameServer, Host: local, Port: 9876},
		// also serves the schema registry, on the port of Confluent's
		{Name: "GRPC", Protocol: GRPC, Host: local, Port: 8081, Implicit: true},
		{Name: "HTTP", Protocol: HTTP, Host: local, Port: 8080},
	}
}

// defaultNodePort is the conventional port of the controller listener.
const defaultNodePort = 9093

// addControllerListener adds a listener for peer connections to a broker-only node that has none. Kafka brokers use a
// client listener for that, so their configurations list no other. The new listener advertises the host of the
// inter-broker listener.
func (o *Options) addControllerListener(given []GivenSetting, chosen map[*Setting]GivenSetting) error {
	name := string(Controller)
	valueOf := func(setting string) (value string) {
		for _, a := range given {
			if strings.EqualFold(a.Name, setting) && (value == "" || !a.Fallback) {
				value = strings.TrimSpace(a.Value)
			}
		}
		return value
	}
	if names := split(valueOf("controller.listener.names")); len(names) > 0 {
		name = strings.ToUpper(names[0])
	}
	if o.listener(name) >= 0 {
		return nil // validate reports the error
	}
	beside := o.listener(strings.ToUpper(cmp.Or(valueOf("inter.broker.listener.name"), string(Kafka))))
	if beside < 0 {
		beside = slices.IndexFunc(o.Listeners, func(l Listener) bool { return l.Protocol == Kafka })
	}
	l := Listener{Name: name, Protocol: Controller, Port: defaultNodePort, Implicit: true}
	if beside >= 0 {
		l.Host, l.AdvertisedHost = o.Listeners[beside].Host, o.Listeners[beside].AdvertisedHost
	}
	o.Listeners = append(slices.Clone(o.Listeners), l)
	protocols := mustFind("listener.security.protocol.map")
	return protocols.field.set(o, chosen[protocols].Value) // determines whether it uses TLS
}

func isHTTP(l Listener) bool { return l.Protocol == HTTP }

// resolveHTTPListener adds the default HTTP listener if none is configured, or removes it if http.enable is false. A
// Kafka broker's configuration has none, but health checks need one.
func (o *Options) resolveHTTPListener(given []GivenSetting, chosen map[*Setting]GivenSetting) error {
	named, isNamed := chosen[mustFind("listeners")]
	isNamed = isNamed && !named.Fallback && o.hasListener(HTTP)
	switch {
	case isNamed && o.HTTP.Disabled:
		return fmt.Errorf(
			"http.enable is false (%s), but listeners (%s) includes an HTTP listener: remove one of the two",
			o.Given["http.enable"], named.Source)
	case isNamed:
		return nil
	}
	o.Listeners = slices.DeleteFunc(slices.Clone(o.Listeners), isHTTP)
	if l, ok := defaultHTTP(given); ok && !o.HTTP.Disabled && o.listener(l.Name) < 0 {
		o.Listeners = append(o.Listeners, l)
	}
	return nil
}

// defaultHTTP returns the default HTTP listener. A container image's fallback settings override the built-in default.
func defaultHTTP(given []GivenSetting) (Listener, bool) {
	o := Options{Listeners: DefaultListeners()}
	for _, a := range given {
		if s, _, ok := FindSetting(a.Name); ok && s.Name == "listeners" && a.Fallback {
			_ = s.field.set(&o, a.Value) // errors are reported when the setting is applied
		}
	}
	i := slices.IndexFunc(o.Listeners, isHTTP)
	if i < 0 {
		return Listener{}, false
	}
	o.Listeners[i].Implicit = true
	return o.Listeners[i], true
}

// listenWhereAdvertised derives listeners from advertised.listeners if that names unknown listeners and listeners is
// not set. o holds the defaults.
func listenWhereAdvertised(o Options, chosen map[*Setting]GivenSetting) {
	listeners := mustFind("listeners")
	advertised := mustFind("advertised.listeners")
	given, advertisedValue := chosen[listeners], chosen[advertised]
	if given.Value != "" && !given.Fallback {
		return
	}
	if given.Value != "" {
		_ = listeners.field.set(&o, given.Value) // errors are reported when the setting is applied
	}
	if value := advertisedListeners(&o, advertisedValue.Value); value != "" {
		chosen[listeners] = GivenSetting{
			Name: listeners.Name, Value: value, Source: advertisedValue.Source, Fallback: true,
		}
	}
}

// advertisedListeners derives listeners from advertised.listeners when only the latter is set, as Kafka's container
// images do. It returns "" if every advertised listener already exists.
func advertisedListeners(o *Options, advertised string) string {
	advertisedEndpoints, err := parseEndpoints(advertised)
	if err != nil ||
		!slices.ContainsFunc(advertisedEndpoints, func(e endpoint) bool { return o.listener(e.name) < 0 }) {
		return ""
	}
	all := make([]string, 0, len(advertisedEndpoints)+len(o.Listeners))
	for _, e := range advertisedEndpoints {
		all = append(all, endpoint{e.name, "", e.port}.String())
	}
	for _, l := range o.Listeners {
		isAdvertised := slices.ContainsFunc(advertisedEndpoints, func(e endpoint) bool { return e.name == l.Name })
		if !isAdvertised && l.Protocol != Kafka && !l.Implicit {
			all = append(all, endpoint{l.Name, l.Host, l.Port}.String())
		}
	}
	return strings.Join(all, ",")
}
