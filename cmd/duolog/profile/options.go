// Package profile merges the connection options of a command from the saved profiles, the environment, Kafka
// properties files and flags, and turns them into TLS settings and credentials.
package profile

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
)

// Options holds the connection settings from one source, by flag name.
type Options map[string]string

// Options that have no flag, because other users of the machine can read a command line.
const (
	PasswordOption = "login-password"
	// These come only from a Kafka properties file.
	caPEMOption, CAPasswordOption     = "tls-ca-pem", "tls-ca-password"
	certPEMOption, CertPasswordOption = "tls-cert-pem", "tls-cert-password"
	keyPEMOption, KeyPasswordOption   = "tls-key-pem", "tls-key-password"
	AnyHostOption                     = "tls-any-host"
)

// OptionNames lists the options that the environment and profiles can set.
var OptionNames = []string{
	"bootstrap", "tls", "tls-ca", "tls-cert", "tls-key", "tls-insecure", "login", PasswordOption, "login-password-file",
	"login-mechanism", "command-config",
}

// FileOptions lists the options that name a file.
var FileOptions = []string{"tls-ca", "tls-cert", "tls-key", "login-password-file", "command-config"}

// Variable selects a profile.
const Variable = VariablePrefix + "PROFILE"

// VariableOf returns the environment variable of an option.
func VariableOf(option string) string {
	return VariablePrefix + strings.ToUpper(strings.ReplaceAll(option, "-", "_"))
}

// IsClientVariable reports whether a variable configures client commands. A node may share their environment.
func IsClientVariable(variable string) bool {
	return variable == Variable ||
		slices.ContainsFunc(OptionNames, func(name string) bool { return VariableOf(name) == variable })
}

// FromFlags returns the options that are given on the command line.
func FromFlags(flags *pflag.FlagSet) Options {
	o := Options{}
	for _, name := range OptionNames {
		if flags.Changed(name) {
			o[name] = flags.Lookup(name).Value.String()
		}
	}
	return o
}

// FromEnvironment returns the options in environment variables. An empty variable counts as unset.
func FromEnvironment() (Options, error) {
	o := Options{}
	for _, name := range OptionNames {
		if value := os.Getenv(VariableOf(name)); value != "" {
			o[name] = value
		}
	}
	return o, o.normalize(VariableOf)
}

// normalize rewrites boolean options as true or false. describe names an option in an error.
func (o Options) normalize(describe func(option string) string) error {
	for _, name := range []string{"tls", "tls-insecure"} {
		if value, given := o[name]; given {
			on, err := strconv.ParseBool(value)
			if err != nil {
				return fmt.Errorf("%w: %s is %q, must be true or false", admin.ErrUsage, describe(name), value)
			}
			o[name] = strconv.FormatBool(on)
		}
	}
	return nil
}

// Override applies the options of a source with higher precedence. An option also removes those that belong to the
// value it replaces, so that one user's password is never sent for another user.
func (o Options) Override(higher Options) {
	for name, value := range higher {
		var obsolete string // a prefix of option names
		switch name {
		case "tls":
			if value == "false" {
				obsolete = "tls"
			}
		case "login":
			if value != cmp.Or(o[name], value) {
				obsolete = PasswordOption
			}
		case PasswordOption, "login-password-file":
			obsolete = PasswordOption
		case "tls-ca", caPEMOption:
			obsolete = "tls-ca"
		case "tls-key", keyPEMOption:
			obsolete = "tls-key"
		case "tls-cert", certPEMOption:
			obsolete = "tls-cert"
			o.remove("tls-key")
		}
		if obsolete != "" {
			o.remove(obsolete)
		}
	}
	maps.Copy(o, higher)
}

func (o Options) remove(prefix string) {
	maps.DeleteFunc(o, func(name, _ string) bool { return strings.HasPrefix(name, prefix) })
}

// Resolve merges the profile, the environment and the flags, in increasing precedence. A properties file ranks
// just below the source that names it.
func Resolve(profile string, inFlags Options) (Options, error) {
	inProfile, err := FromFile(cmp.Or(profile, os.Getenv(Variable)))
	if err != nil {
		return nil, err
	}
	inEnvironment, err := FromEnvironment()
	if err != nil {
		return nil, err
	}
	merged, sources := Options{}, []Options{inProfile, inEnvironment, inFlags}
	for i, source := range sources {
		replaced := slices.ContainsFunc(sources[i+1:], func(o Options) bool {
			_, given := o["command-config"]
			return given
		})
		if file := source["command-config"]; file != "" && !replaced {
			inFile, err := FromProperties(file)
			if err != nil {
				return nil, fmt.Errorf("%w: --command-config: %w", admin.ErrUsage, err)
			}
			merged.Override(inFile)
		}
		merged.Override(source)
	}
	return merged, nil
}

// VariablePrefix begins the environment variables of both connection options and a node's settings.
const VariablePrefix = "DUOLOG_"
