package config

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// CompatSetting describes how a node handles Kafka-only or RocketMQ-only settings. The operator is always informed of
// duolog's equivalent: a setting that would change visible behavior is never ignored silently.
type CompatSetting struct {
	Names    string // space-separated; * is a wildcard
	Doc      string // describes duolog's equivalent behavior
	Action   CompatAction
	Unless   ValueCondition // values that are ignored silently, because the node already behaves as requested
	RejectIf ValueCondition // other values that are rejected regardless of Action
}

// CompatSection is a titled section of the table.
type CompatSection struct {
	Title    string
	Settings []CompatSetting
}

// CompatAction is a node's reaction to a Kafka-only or RocketMQ-only setting.
type CompatAction int

const (
	// CompatIgnore is for settings that have no effect visible to users.
	CompatIgnore CompatAction = iota
	// CompatWarn is for settings that request behavior the node does not have. The node logs a warning.
	CompatWarn
	// CompatReject is for settings that are unsafe to ignore. The node does not start.
	CompatReject
)

// ValueCondition is a condition on a setting's value, which may also depend on other settings.
type ValueCondition struct {
	Description string // the condition in words
	matches     func(value string, o *Options) bool
}

// aclsOffOrConfigured matches values that disable ACLs, and any value if authorization and request signing are enabled.
var aclsOffOrConfigured = ValueCondition{"the value is empty or false, or authorizer.class.name and " +
	"authenticationEnabled are set", func(value string, o *Options) bool {
	return value == "" || strings.EqualFold(value, "false") || o.Security.Permissions.On &&
		o.Security.Signatures.Required
}}

func isOneOf(values ...string) ValueCondition {
	labels := slices.Clone(values)
	for i := range labels {
		labels[i] = cmp.Or(labels[i], "empty")
	}
	return ValueCondition{"the value is " + strings.Join(labels, " or "), func(value string, _ *Options) bool {
		return slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, value) })
	}}
}

// inCluster reports whether the options configure other nodes to replicate with.
func inCluster(o *Options) bool {
	return len(o.Cluster.Bootstrap) > 1 ||
		slices.ContainsFunc(o.Cluster.Voters, func(v Voter) bool { return v.NodeID != o.NodeID })
}

var isInCluster = ValueCondition{"controller.quorum.voters lists other nodes", func(_ string, o *Options) bool {
	return inCluster(o)
}}

// isOneOfOrInCluster matches the given single-node values, and any value in a multi-node cluster.
func isOneOfOrInCluster(values ...string) ValueCondition {
	these := isOneOf(values...)
	return ValueCondition{these.Description + ", or " + isInCluster.Description, func(value string, o *Options) bool {
		return inCluster(o) || these.matches(value, o)
	}}
}

// tlsOffOrEnforced matches values that disable TLS, and any value if TLS is required for all RocketMQ clients.
var tlsOffOrEnforced = ValueCondition{"the value is empty or false, or tls.server.mode is enforcing",
	func(value string, o *Options) bool {
		return value == "" || strings.EqualFold(value, "false") || o.Security.RocketMQTLS.Mode == TLSEnforcing
	}}

// peersPlainOrSecured matches values that request plaintext between nodes, and any value if peer connections use TLS or
// there are no peers.
var peersPlainOrSecured = ValueCondition{"the value is empty or PLAINTEXT, CONTROLLER uses SSL, or there are no " +
	"other nodes", func(value string, o *Options) bool {
	return value == "" || strings.EqualFold(value, string(Kafka)) || !inCluster(o) ||
		slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.Protocol == Controller && l.TLS })
}}

// replicasUpTo matches a replica count of 1, or of up to limit in a multi-node cluster.
func replicasUpTo(limit int) ValueCondition {
	return ValueCondition{fmt.Sprintf("the value is 1, or at most %d and %s", limit, isInCluster.Description),
		func(value string, o *Options) bool {
			n, err := strconv.Atoi(value)
			return err == nil && (n <= 1 || n <= limit && inCluster(o))
		}}
}

var dataDirIsSet = ValueCondition{"storePathRootDir is set", func(_ string, o *Options) bool {
	return o.Given["data.dir"] != ""
}}

// CompatSettings returns the table of Kafka-only and RocketMQ-only settings.
func CompatSettings() []CompatSection { return compatTable }

// FindCompatSetting looks up a name that is not a duolog setting. A name within two edits of a duolog setting is
// treated as a typo unless the table lists it exactly, so that wildcard patterns do not hide typos.
func FindCompatSetting(name string) (*CompatSetting, bool) {
	if f := findCompatSetting(func(n string) bool { return strings.EqualFold(n, name) }); f != nil {
		return f, true
	}
	folded := strings.ToLower(name)
	f := findCompatSetting(func(n string) bool {
		fits, _ := path.Match(strings.ToLower(n), folded) // a test validates all patterns
		return fits
	})
	return f, f != nil && !isMisspelled(folded)
}

func findCompatSetting(is func(name string) bool) *CompatSetting {
	for i := range compatTable {
		for j := range compatTable[i].Settings {
			if f := &compatTable[i].Settings[j]; slices.ContainsFunc(strings.Fields(f.Names), is) {
				return f
			}
		}
	}
	return nil
}

// isMisspelled reports whether a name is so close to a setting's name that it is probably a typo.
func isMisspelled(name string) bool {
	const typo = 2
	var names []string
	for _, n := range SettingNames() {
		names = append(names, strings.ToLower(n))
	}
	_, near := image.NearestWithin(typo, strings.ToLower(name), slices.Values(names))
	return near
}

// actionFor returns the action that a node with options o takes for a value.
func (f *CompatSetting) actionFor(value string, o *Options) CompatAction {
	switch {
	case f.Unless.matches != nil && f.Unless.matches(value, o):
		return CompatIgnore
	case f.RejectIf.matches != nil && f.RejectIf.matches(value, o):
		return CompatReject
	}
	return f.Action
}

// Handling describes in words how a node handles the setting.
func (f *CompatSetting) Handling() string {
	text := [...]string{CompatIgnore: "accepted", CompatWarn: "accepted with a warning",
		CompatReject: "rejected"}[f.Action]
	if f.Unless.matches == nil {
		return text
	}
	text += ", unless " + f.Unless.Description
	if f.RejectIf.matches != nil {
		text += "; rejected if " + f.RejectIf.Description
	}
	return text
}

// Note is a log message about the node's settings.
type Note struct {
	Level slog.Level
	Text  string
}

// warn adds a warning to the notes.
func (o *Options) warn(format string, args ...any) {
	o.Notes = append(o.Notes, Note{slog.LevelWarn, fmt.Sprintf(format, args...)})
}

// LogNotes logs the notes that are not in before.
func LogNotes(log *slog.Logger, notes, before []Note) {
	for _, n := range notes {
		if !slices.Contains(before, n) {
			log.Log(context.Background(), n.Level, n.Text)
		}
	}
}

// checkCompatSettings adds notes for the given Kafka-only and RocketMQ-only settings, or returns an error if one is
// rejected. All other settings must already be applied to o.
func (o *Options) checkCompatSettings(given []GivenSetting) error {
	var ignored []string
	warned := map[*CompatSetting][]string{}
	var order []*CompatSetting
	for _, a := range given {
		f, _ := FindCompatSetting(a.Name)
		switch f.actionFor(strings.TrimSpace(a.Value), o) {
		case CompatIgnore:
			ignored = append(ignored, a.Name)
		case CompatWarn:
			if warned[f] == nil {
				order = append(order, f)
			}
			warned[f] = append(warned[f], a.Name)
		case CompatReject:
			return fmt.Errorf("%s, %s: %s", a.Name, a.Source, f.Doc)
		}
	}
	for _, f := range order {
		o.warn("unsupported settings ignored: %s. %s", strings.Join(warned[f], ", "), f.Doc)
	}
	if len(ignored) > 0 {
		slices.Sort(ignored) // they come from several sources
		o.Notes = append(o.Notes, Note{slog.LevelInfo,
			"ignoring Kafka and RocketMQ settings that do not apply: " + strings.Join(ignored, ", ") +
				". Run duolog config explain NAME for details"})
	}
	return nil
}
