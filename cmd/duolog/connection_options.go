package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
)

// connectionOptions holds the connection settings from one source, by flag name.
type connectionOptions map[string]string

// Options that have no flag, because other users of the machine can read a command line.
const (
	passwordOption = "login-password"
	// These come only from a Kafka properties file.
	caPEMOption, caPasswordOption     = "tls-ca-pem", "tls-ca-password"
	certPEMOption, certPasswordOption = "tls-cert-pem", "tls-cert-password"
	keyPEMOption, keyPasswordOption   = "tls-key-pem", "tls-key-password"
	anyHostOption                     = "tls-any-host"
)

// optionNames lists the options that the environment and profiles can set.
var optionNames = []string{
	"bootstrap", "tls", "tls-ca", "tls-cert", "tls-key", "tls-insecure", "login", passwordOption, "login-password-file",
	"login-mechanism", "command-config",
}

// fileOptions lists the options that name a file.
var fileOptions = []string{"tls-ca", "tls-cert", "tls-key", "login-password-file", "command-config"}

// profileVariable selects a profile.
const profileVariable = ownPrefix + "PROFILE"

// variableOf returns the environment variable of an option.
func variableOf(option string) string {
	return ownPrefix + strings.ToUpper(strings.ReplaceAll(option, "-", "_"))
}

// isClientVariable reports whether a variable configures client commands. A node may share their environment.
func isClientVariable(variable string) bool {
	return variable == profileVariable ||
		slices.ContainsFunc(optionNames, func(name string) bool { return variableOf(name) == variable })
}

// optionsInFlags returns the options that are given on the command line.
func optionsInFlags(flags *pflag.FlagSet) connectionOptions {
	o := connectionOptions{}
	for _, name := range optionNames {
		if flags.Changed(name) {
			o[name] = flags.Lookup(name).Value.String()
		}
	}
	return o
}

// optionsInEnvironment returns the options in environment variables. An empty variable counts as unset.
func optionsInEnvironment() (connectionOptions, error) {
	o := connectionOptions{}
	for _, name := range optionNames {
		if value := os.Getenv(variableOf(name)); value != "" {
			o[name] = value
		}
	}
	return o, o.normalize(variableOf)
}

// normalize rewrites boolean options as true or false. describe names an option in an error.
func (o connectionOptions) normalize(describe func(option string) string) error {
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

// override applies the options of a source with higher precedence. An option also removes those that belong to the
// value it replaces, so that one user's password is never sent for another user.
func (o connectionOptions) override(higher connectionOptions) {
	for name, value := range higher {
		var obsolete string // a prefix of option names
		switch name {
		case "tls":
			if value == "false" {
				obsolete = "tls"
			}
		case "login":
			if value != cmp.Or(o[name], value) {
				obsolete = passwordOption
			}
		case passwordOption, "login-password-file":
			obsolete = passwordOption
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

func (o connectionOptions) remove(prefix string) {
	maps.DeleteFunc(o, func(name, _ string) bool { return strings.HasPrefix(name, prefix) })
}

// resolveOptions merges the profile, the environment and the flags, in increasing precedence. A properties file ranks
// just below the source that names it.
func resolveOptions(profile string, inFlags connectionOptions) (connectionOptions, error) {
	inProfile, err := optionsInProfile(cmp.Or(profile, os.Getenv(profileVariable)))
	if err != nil {
		return nil, err
	}
	inEnvironment, err := optionsInEnvironment()
	if err != nil {
		return nil, err
	}
	merged, sources := connectionOptions{}, []connectionOptions{inProfile, inEnvironment, inFlags}
	for i, source := range sources {
		replaced := slices.ContainsFunc(sources[i+1:], func(o connectionOptions) bool {
			_, given := o["command-config"]
			return given
		})
		if file := source["command-config"]; file != "" && !replaced {
			inFile, err := optionsInProperties(file)
			if err != nil {
				return nil, fmt.Errorf("%w: --command-config: %w", admin.ErrUsage, err)
			}
			merged.override(inFile)
		}
		merged.override(source)
	}
	return merged, nil
}

// profileFlag is the value of --profile. It leads from a command to its connection settings.
type profileFlag struct{ env *Env }

func (f profileFlag) String() string        { return f.env.profile }
func (f profileFlag) Type() string          { return "string" }
func (f profileFlag) Set(name string) error { f.env.profile = name; return nil }

// connectionOf returns the connection settings that belong to a command's flags, or nil if it has none.
func connectionOf(flags *pflag.FlagSet) *Env {
	if f := flags.Lookup("profile"); f != nil {
		if value, ok := f.Value.(profileFlag); ok {
			return value.env
		}
	}
	return nil
}

// prepareConnection completes the connection settings of a command, if it has any, after its flags have been parsed.
func prepareConnection(cmd *cobra.Command) error {
	flags := cmd.Flags()
	env := connectionOf(flags)
	if env == nil {
		return nil
	}
	requested := flags.Changed("profile") || len(optionsInFlags(flags)) > 0
	if env.onDemand && !requested {
		return nil
	}
	env.root = cmd.Root()
	if err := env.mergeOptions(flags); err != nil || !connects(cmd) {
		return err
	}
	if slices.Contains(advisingCommands, strings.Fields(cmd.CommandPath())[1]) {
		env.rewrite = env.withConnection
	}
	if err := env.options.askForPassword(cmd.InOrStdin(), cmd.ErrOrStderr()); err != nil {
		return err
	}
	return env.chooseBootstrap(cmd.Context(), flags)
}

// resolveConnection is prepareConnection for a connection that cannot ask for a password.
func resolveConnection(ctx context.Context, flags *pflag.FlagSet) error {
	env := connectionOf(flags)
	if err := env.mergeOptions(flags); err != nil {
		return err
	}
	return env.chooseBootstrap(ctx, flags)
}

func (env *Env) mergeOptions(flags *pflag.FlagSet) (err error) {
	inFlags := optionsInFlags(flags)
	if env.options, err = resolveOptions(env.profile, inFlags); err != nil {
		return err
	}
	env.arguments = env.connectionArguments(inFlags)
	return nil
}

// chooseBootstrap sets the bootstrap flag to the configured address, or else to that of the local node.
func (env *Env) chooseBootstrap(ctx context.Context, flags *pflag.FlagSet) error {
	address := env.options["bootstrap"]
	if address == "" {
		security, err := env.options.security()
		if err != nil {
			return err
		}
		dataDir := ""
		if flags.Changed("data-dir") {
			dataDir = flags.Lookup("data-dir").Value.String()
		}
		address = localBootstrap(ctx, findOwnNode(dataDir, os.Environ()), security)
		if dataDir != "" { // most commands have no such flag
			env.arguments = append(env.arguments, "--bootstrap", address)
		}
	}
	return flags.Lookup("bootstrap").Value.Set(address)
}
