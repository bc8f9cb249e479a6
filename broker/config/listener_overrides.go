package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// withListenerAliases adds Kafka's per-listener alias to the settings that have one.
func withListenerAliases(table []Section) []Section {
	for _, section := range table {
		for i := range section.Settings {
			if s := &section.Settings[i]; s.PerListener {
				s.Aliases = append(s.Aliases, Alias{Name: "listener.name.*." + s.Name})
			}
		}
	}
	return table
}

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
			own.Security.TLS = o.TLSOf(o.Listeners[i])
			own.Security.Logins = o.LoginsOf(o.Listeners[i])
		}
		secures, logsIn := false, false
		for s := range AllSettings {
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
			o.Listeners[i].OwnTLS = &own.Security.TLS
		}
		if logsIn {
			o.Listeners[i].OwnLogins = &own.Security.Logins
		}
	}
	return nil
}
