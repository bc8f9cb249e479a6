package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// GivenSetting is a setting's value from a configuration file, the environment or a flag.
type GivenSetting struct {
	Name, Value string
	Source      string // "server.properties (line 7)"
	// Fallback marks a value that applies only if no other source sets the setting. It is meant for container images.
	Fallback bool
}

// MergeSettings builds options from all given settings. Options.Notes reports the settings that have no effect.
//
// No source takes precedence: a setting given twice with different values is an error that names both sources.
func MergeSettings(given []GivenSetting) (o Options, err error) {
	o = Options{}.WithDefaults()
	o.complete, o.Given = true, map[string]string{}
	byListener, others, err := choose(&o, given)
	if err != nil {
		return o, err
	}
	chosen := byListener[""]
	delete(byListener, "")
	listenWhereAdvertised(o, chosen)
	for s := range AllSettings {
		a, ok := chosen[s]
		if !ok {
			continue
		}
		if err := s.field.set(&o, a.Value); err != nil {
			return o, fmt.Errorf("%s, %s: %w", a.Name, a.Source, err)
		}
		o.Given[s.Name] = a.Source
	}
	if chosen[mustFind("listeners")].Fallback {
		// set by the container image, not by the user
		for i := range o.Listeners {
			o.Listeners[i].Implicit = o.Listeners[i].Protocol == GRPC
		}
	}
	if err := o.addExtraDirs(given, chosen[mustFind("data.dir")]); err != nil {
		return o, err
	}
	o.addMQTTListener(chosen)
	if err := o.resolveHTTPListener(given, chosen); err != nil {
		return o, err
	}
	if o.Role == image.BrokerRole && !o.hasListener(Controller) {
		if err := o.addControllerListener(given, chosen); err != nil {
			return o, err
		}
	}
	if err := o.applyListenerOverrides(byListener); err != nil {
		return o, err
	}
	if err := o.checkCompatSettings(others); err != nil {
		return o, err
	}
	o.warnCleartextPasswords()
	for _, problem := range SuperUserProblems(o.Security.Permissions.SuperUsers) {
		o.warn("%s", problem)
	}
	o.warnUnmetReplicationFactor(given)
	if source := o.Given["log.retention.ms"]; source != "" && o.Topics.RetentionTime == 0 && !o.Topics.KeepAll {
		// Kafka rejects this value
		o.warn("retention is 0 (%s): records are deleted soon after they are stored; use -1 to keep them forever",
			source)
	}
	return o, o.Validate()
}

// choose resolves and validates the value of each setting, and returns the Kafka-only and RocketMQ-only settings
// separately. Per-listener values are keyed by listener name, all others by "".
func choose(
	o *Options, given []GivenSetting,
) (byListener map[string]map[*Setting]GivenSetting, others []GivenSetting, err error) {
	byListener = map[string]map[*Setting]GivenSetting{"": {}}
	for _, a := range given {
		s, alias, ok := FindSetting(a.Name)
		if !ok {
			if _, known := FindCompatSetting(a.Name); !known {
				return nil, nil, unknownSetting(a)
			}
			others = append(others, a)
			continue
		}
		text := strings.TrimSpace(a.Value)
		if alias != nil && alias.read != nil {
			a.Value, err = alias.read(o, a.Value)
		}
		if err == nil {
			a.Value, err = s.Check(a.Value, alias)
		}
		if err != nil && strings.Contains(text, " #") {
			err = fmt.Errorf("%w; a comment must be on its own line", err)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("%s, %s: %w", a.Name, a.Source, err)
		}
		if s.wasCapped(text, a.Value) {
			o.warn("%s is %s (%s), which exceeds the maximum; using %s", a.Name, text, a.Source, a.Value)
		}
		listener := alias.listener(a.Name)
		if byListener[listener] == nil {
			byListener[listener] = map[*Setting]GivenSetting{}
		}
		chosen := byListener[listener]
		before, twice := chosen[s]
		switch {
		case !twice || before.Fallback || !a.Fallback && s.yields(before.Name, a.Name):
			chosen[s] = a
		case s.yields(a.Name, before.Name):
		case !a.Fallback && a.Value != before.Value:
			return nil, nil, fmt.Errorf(
				"%s is %s in %s, but %s is %s in %s: conflicting values for the same setting, set it only once",
				before.Name, s.Redact(before.Value), before.Source, a.Name, s.Redact(a.Value), a.Source)
		}
	}
	return byListener, others, nil
}

// wasCapped reports whether a number was reduced to the setting's maximum, unless the number conventionally means
// unlimited.
func (s *Setting) wasCapped(text, value string) bool {
	return s.Capped && value == strconv.FormatInt(s.Max, 10) && len(text) >= len(value) && text != value &&
		text != strconv.Itoa(math.MaxInt32) && text != strconv.Itoa(math.MaxInt64)
}

// yields reports whether the alias name is ignored when the name to is also given.
func (s *Setting) yields(name, to string) bool {
	i := slices.IndexFunc(s.Aliases, func(a Alias) bool { return strings.EqualFold(a.Name, name) })
	return i >= 0 && slices.ContainsFunc(s.Aliases[i].Yields, func(n string) bool { return strings.EqualFold(n, to) })
}

func unknownSetting(a GivenSetting) error {
	if n := NearestSetting(a.Name); n != "" {
		return fmt.Errorf("unknown key %q; nearest %q: %s", a.Name, n, a.Source)
	}
	return fmt.Errorf("unknown key %q: %s", a.Name, a.Source)
}
