package broker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
)

// ofListener returns Kafka's per-listener alias of a setting.
func ofListener(name string) []Alias { return []Alias{{Name: "listener.name.*." + name}} }

// listener returns the lower-case listener name in a per-listener setting name, or "" for a global setting.
func (a *Alias) listener(name string) string {
	if a == nil || !strings.Contains(a.Name, "*") {
		return ""
	}
	before, behind, _ := strings.Cut(a.Name, "*")
	return strings.ToLower(name[len(before) : len(name)-len(behind)])
}

// applyListenerOverrides applies per-listener settings on top of the global ones. chosen is keyed by listener name.
func (o *Options) applyListenerOverrides(chosen map[string]map[*Setting]GivenSetting) error {
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		i := o.listener(strings.ToUpper(name))
		if i < 0 && strings.EqualFold(name, string(Controller)) {
			i = slices.IndexFunc(o.Listeners, func(l Listener) bool { return l.Protocol == Controller })
		}
		var own Options
		if i >= 0 {
			own.TLS, own.Logins = o.tlsOf(o.Listeners[i]), o.loginsOf(o.Listeners[i])
		}
		secures, logsIn := false, false
		for s := range allSettings {
			a, isSet := chosen[name][s]
			if !isSet {
				continue
			}
			err := fmt.Errorf("unknown listener%s", o.listenerNames())
			if i >= 0 {
				err = s.field.set(&own, a.Value)
			}
			if err != nil {
				return fmt.Errorf("%s, %s: %w", a.Name, a.Source, err)
			}
			isTLS := strings.HasPrefix(s.Name, sslSettings)
			secures, logsIn = secures || isTLS, logsIn || !isTLS
		}
		o.Listeners = slices.Clone(o.Listeners)
		if secures {
			o.Listeners[i].OwnTLS = &own.TLS
		}
		if logsIn {
			o.Listeners[i].OwnLogins = &own.Logins
		}
	}
	return nil
}

// storeTypes are the supported keystore formats. Java also reads PKCS12 files under the type JKS.
var storeTypes = []string{"PEM", "PKCS12", "JKS"}

// storeType is the declared format of a keystore or truststore.
type storeType func(o *Options) *string

func (storeType) kind() controller.ConfigType { return controller.TypeString }
func (f storeType) get(o *Options) string     { return cmp.Or(*f(o), storeTypes[0]) }
func (f storeType) set(o *Options, text string) error {
	*f(o) = text
	return nil
}

// secret is a string setting whose value is never displayed.
type secret struct{ text }

func (secret) kind() controller.ConfigType { return controller.TypePassword }

// clientAuthField is the client authentication mode for RocketMQ clients, with RocketMQ's values.
type clientAuthField struct{}

// rocketClientAuthValues maps ssl.client.auth values to RocketMQ's.
var rocketClientAuthValues = map[string]string{
	"": clientAuthNone, clientAuthRequested: "optional", clientAuthRequired: "require",
}

func (clientAuthField) kind() controller.ConfigType { return controller.TypeString }
func (clientAuthField) get(o *Options) string {
	return rocketClientAuthValues[o.RocketMQTLS.ClientAuth]
}

func (clientAuthField) set(o *Options, text string) error {
	for ours, theirs := range rocketClientAuthValues {
		if theirs == text {
			o.RocketMQTLS.ClientAuth = ours
		}
	}
	return nil
}
