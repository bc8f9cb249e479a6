package settings

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/kraft/image"
)

// The other prefixes of the environment variables that are settings.
const (
	fallbackPrefix = "DUOLOG_FALLBACK_"
	kafkaPrefix    = "KAFKA_"     // as in Kafka's images; other programs use it too
	bitnamiPrefix  = "KAFKA_CFG_" // as in Bitnami's
)

// clusterVariables set the id of a new cluster, as in Kafka's images. An existing data directory keeps its id.
var clusterVariables = []string{"CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CFG_CLUSTER_ID"}

// newClusterID returns the id for a new cluster from the environment, or "".
func newClusterID(environ []string) string {
	for _, e := range environ {
		if variable, value, _ := strings.Cut(e, "="); slices.Contains(clusterVariables, variable) && value != "" {
			return input.Unquoted(strings.TrimSpace(value))
		}
	}
	return ""
}

// environment spells a name as the Kafka images do: upper case, "." as "_", "_" as "__", "-" as "___".
func environment(prefix, name string) string {
	spell := strings.NewReplacer(".", "_", "_", "__", "-", "___")
	return prefix + strings.ToUpper(spell.Replace(name))
}

// settingNameOf converts a variable name without its prefix to a setting name, as Kafka's images do.
func settingNameOf(bare string) string {
	return strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(strings.ToLower(bare))
}

// variables indexes the environment variable names of all settings.
type variables struct {
	names   map[string]string // setting names by unprefixed variable name
	spelled []string          // variable names with the prefix DUOLOG_
}

// readEnvironment reads the DUOLOG_… and KAFKA_… variables. An unknown DUOLOG_ variable is an error. Other programs
// also use the prefix KAFKA_, so an unknown KAFKA_ variable is an error only if it is close to a setting's name.
// Kafka-only settings are treated as in a file.
func readEnvironment(environ []string) ([]config.GivenSetting, error) {
	known := variables{names: map[string]string{}}
	for _, name := range config.SettingNames() {
		known.names[environment("", name)] = name
		known.spelled = append(known.spelled, environment(profile.VariablePrefix, name))
	}
	var given []config.GivenSetting
	for _, e := range slices.Sorted(slices.Values(environ)) {
		variable, value, _ := strings.Cut(e, "=")
		if isLink(variable, value) || variable == mountedVariable || slices.Contains(clusterVariables, variable) ||
			profile.IsClientVariable(variable) {
			continue
		}
		for _, prefix := range []string{fallbackPrefix, profile.VariablePrefix, bitnamiPrefix, kafkaPrefix} {
			bare, ok := strings.CutPrefix(variable, prefix)
			if !ok {
				continue
			}
			name, err := known.setting(variable, prefix, bare)
			if err != nil {
				return nil, err
			}
			if isGiven(name, value) {
				given = append(given, config.GivenSetting{
					Name: name, Value: value, Source: "environment variable " + variable,
					Fallback: prefix == fallbackPrefix,
				})
			}
			break
		}
	}
	return given, nil
}

// setting returns the setting name for a variable, or the variable's own name if it is not a setting.
func (v *variables) setting(variable, prefix, bare string) (string, error) {
	if name, ok := v.names[bare]; ok {
		return name, nil
	}
	if name := settingNameOf(bare); isSetting(name) { // a per-listener setting
		return name, nil
	}
	isOwn := prefix == profile.VariablePrefix || prefix == fallbackPrefix
	if name := settingNameOf(bare); !isOwn && !slices.Contains(clientNames, name) {
		if _, known := config.FindCompatSetting(name); known {
			return name, nil
		}
	}
	if isOwn || isMisspelled(profile.VariablePrefix+bare, v.spelled) {
		return "", unknownVariable(variable, prefix, v.spelled)
	}
	return variable, nil
}

func isSetting(name string) bool {
	_, _, ok := config.FindSetting(name)
	return ok
}

// clientNames are Kafka client settings, which may be set for programs that share the node's environment.
var clientNames = []string{
	"security.protocol", "sasl.mechanism", "sasl.mechanisms", "sasl.username", "sasl.password",
	"ssl.ca.location", "ssl.certificate.location", "ssl.key.location",
}

// isGiven reports whether a variable counts as set. Compose files pass unset variables as empty.
func isGiven(name, value string) bool {
	if strings.TrimSpace(value) != "" {
		return true
	}
	s, _, ok := config.FindSetting(name)
	return ok && slices.Contains(s.Choices, "")
}

// Service discovery variables. Kubernetes sets them for each service in the namespace and Docker for each link, so a
// service named duolog, duolog-kafka or kafka produces variables with the prefixes of settings.
var (
	linkHost    = regexp.MustCompile(`_SERVICE_HOST$`)
	linkPort    = regexp.MustCompile(`_SERVICE_PORT(_[A-Z0-9_]+)?$`)
	linkAddress = regexp.MustCompile(`_PORT(_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?$`)
	linkURL     = regexp.MustCompile(`^(tcp|udp|sctp)://`)
	linkName    = regexp.MustCompile(`^/[^/]+/[^/]+$`)
)

func isLink(variable, value string) bool {
	if address := linkAddress.FindStringSubmatch(variable); address != nil &&
		(address[1] != "" || linkURL.MatchString(value)) {
		return true
	}
	return linkHost.MatchString(variable) || linkPort.MatchString(variable) || strings.Contains(variable, "_ENV_") ||
		strings.HasSuffix(variable, "_NAME") && linkName.MatchString(value)
}

// isMisspelled reports whether a variable is within edit distance 2 of a setting's variable.
func isMisspelled(variable string, spelled []string) bool {
	_, near := image.NearestWithin(2, variable, slices.Values(spelled))
	return near
}

func unknownVariable(name, prefix string, spelled []string) error {
	if n := config.Nearest(profile.VariablePrefix+strings.TrimPrefix(name, prefix), spelled); n != "" {
		return fmt.Errorf("unknown environment variable %q; nearest %q", name,
			prefix+strings.TrimPrefix(n, profile.VariablePrefix))
	}
	return fmt.Errorf("unknown environment variable %q", name)
}
