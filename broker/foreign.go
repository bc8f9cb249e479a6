package broker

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
type Foreign struct {
	Names  string // space-separated; * is a wildcard
	Doc    string // describes duolog's equivalent behavior
	Answer Answer
	Unless Exception // values that are ignored silently, because the node already behaves as requested
	Never  Exception // other values that are rejected regardless of Action
}

// CompatSection is a titled section of the table.
type ForeignSection struct {
	Title    string
	Settings []Foreign
}

// CompatAction is a node's reaction to a Kafka-only or RocketMQ-only setting.
type Answer int

const (
	// CompatIgnore is for settings that have no effect visible to users.
	Passed Answer = iota
	// CompatWarn is for settings that request behavior the node does not have. The node logs a warning.
	Warned
	// CompatReject is for settings that are unsafe to ignore. The node does not start.
	Refused
)

// ValueCondition is a condition on a setting's value, which may also depend on other settings.
type Exception struct {
	Says  string // the condition in words
	holds func(value string, o *Options) bool
}

// aclsOffOrConfigured matches values that disable ACLs, and any value if authorization and request signing are enabled.
var isPermitted = Exception{"the value is empty or false, or authorizer.class.name and authenticationEnabled are set", func(value string, o *Options) bool {
	return value == "" || strings.EqualFold(value, "false") || o.Permissions.On && o.Signatures.Required
}}

func isOneOf(values ...string) Exception {
	said := slices.Clone(values)
	for i := range said {
		said[i] = cmp.Or(said[i], "empty")
	}
	return Exception{"the value is " + strings.Join(said, " or "), func(value string, _ *Options) bool {
		return slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, value) })
	}}
}

// inCluster reports whether the options configure other nodes to replicate with.
func inCluster(o *Options) bool {
	return len(o.Bootstrap) > 1 || slices.ContainsFunc(o.Voters, func(v Voter) bool { return v.NodeID != o.NodeID })
}

var isInCluster = Exception{"controller.quorum.voters lists other nodes", func(_ string, o *Options) bool { return inCluster(o) }}

// isOneOfOrInCluster matches the given single-node values, and any value in a multi-node cluster.
func isOneOfOrInCluster(values ...string) Exception {
	these := isOneOf(values...)
	return Exception{these.Says + ", or " + isInCluster.Says, func(value string, o *Options) bool { return inCluster(o) || these.holds(value, o) }}
}

// tlsOffOrEnforced matches values that disable TLS, and any value if TLS is required for all RocketMQ clients.
var isEnforced = Exception{"the value is empty or false, or tls.server.mode is enforcing", func(value string, o *Options) bool {
	return value == "" || strings.EqualFold(value, "false") || o.RocketMQTLS.Mode == enforcing
}}

// peersPlainOrSecured matches values that request plaintext between nodes, and any value if peer connections use TLS or
// there are no peers.
var isSecured = Exception{"the value is empty or PLAINTEXT, CONTROLLER uses SSL, or there are no other nodes", func(value string, o *Options) bool {
	return value == "" || strings.EqualFold(value, string(Kafka)) || !inCluster(o) ||
		slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.Protocol == Controller && l.TLS })
}}

// replicasUpTo matches a replica count of 1, or of up to limit in a multi-node cluster.
func isCopied(most int) Exception {
	return Exception{fmt.Sprintf("the value is 1, or at most %d and %s", most, isInCluster.Says), func(value string, o *Options) bool {
		n, err := strconv.Atoi(value)
		return err == nil && (n <= 1 || n <= most && inCluster(o))
	}}
}

var isWithDataDir = Exception{"storePathRootDir is set", func(_ string, o *Options) bool { return o.Given["data.dir"] != "" }}

// CompatSettings returns the table of Kafka-only and RocketMQ-only settings.
func ForeignSettings() []ForeignSection { return foreign }

// FindCompatSetting looks up a name that is not a duolog setting. A name within two edits of a duolog setting is
// treated as a typo unless the table lists it exactly, so that wildcard patterns do not hide typos.
func FindForeign(name string) (*Foreign, bool) {
	if f := findForeign(func(n string) bool { return strings.EqualFold(n, name) }); f != nil {
		return f, true
	}
	folded := strings.ToLower(name)
	f := findForeign(func(n string) bool {
		fits, _ := path.Match(strings.ToLower(n), folded) // a test validates all patterns
		return fits
	})
	return f, f != nil && !isMisspelled(folded)
}

func findForeign(is func(name string) bool) *Foreign {
	for i := range foreign {
		for j := range foreign[i].Settings {
			if f := &foreign[i].Settings[j]; slices.ContainsFunc(strings.Fields(f.Names), is) {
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
func (f *Foreign) answer(value string, o *Options) Answer {
	switch {
	case f.Unless.holds != nil && f.Unless.holds(value, o):
		return Passed
	case f.Never.holds != nil && f.Never.holds(value, o):
		return Refused
	}
	return f.Answer
}

// Handling describes in words how a node handles the setting.
func (f *Foreign) Then() string {
	answer := [...]string{Passed: "accepted", Warned: "accepted with a warning", Refused: "rejected"}[f.Answer]
	if f.Unless.holds == nil {
		return answer
	}
	answer += ", unless " + f.Unless.Says
	if f.Never.holds != nil {
		answer += "; rejected if " + f.Never.Says
	}
	return answer
}

// Note is a log message about the node's settings.
type Note struct {
	Level slog.Level
	Text  string
}

// logNotes logs the notes that are not in before.
func sayNotes(log *slog.Logger, notes, before []Note) {
	for _, n := range notes {
		if !slices.Contains(before, n) {
			log.Log(context.Background(), n.Level, n.Text)
		}
	}
}

// checkCompatSettings returns log notes for the given Kafka-only and RocketMQ-only settings, or an error if one is
// rejected. All other settings must already be applied to o.
func judge(given []GivenSetting, o *Options) (notes []Note, err error) {
	var passed []string
	warned := map[*Foreign][]string{}
	var order []*Foreign
	for _, a := range given {
		f, _ := FindForeign(a.Name)
		switch f.answer(strings.TrimSpace(a.Value), o) {
		case Passed:
			passed = append(passed, a.Name)
		case Warned:
			if warned[f] == nil {
				order = append(order, f)
			}
			warned[f] = append(warned[f], a.Name)
		case Refused:
			return nil, fmt.Errorf("%s, %s: %s", a.Name, a.Place, f.Doc)
		}
	}
	for _, f := range order {
		notes = append(notes, Note{slog.LevelWarn, "unsupported settings ignored: " + strings.Join(warned[f], ", ") + ". " + f.Doc})
	}
	if len(passed) > 0 {
		slices.Sort(passed) // they come from several sources
		notes = append(notes, Note{slog.LevelInfo, "ignoring Kafka and RocketMQ settings that do not apply: " + strings.Join(passed, ", ") +
			". Run duolog config explain NAME for details"})
	}
	return notes, nil
}
