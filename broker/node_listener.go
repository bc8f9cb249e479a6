package broker

import (
	"cmp"
	"slices"
	"strings"
)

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
	protocols, _, _ := FindSetting("listener.security.protocol.map")
	return protocols.field.set(o, chosen[protocols].Value) // determines whether it uses TLS
}
