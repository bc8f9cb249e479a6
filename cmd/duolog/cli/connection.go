package cli

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/profile"
)

// AddSecurityFlags adds the flags that select a profile or override it. flags must also get a bootstrap flag.
func (env *Env) AddSecurityFlags(flags *pflag.FlagSet) {
	flags.Var(profileFlag{env}, "profile", "connection profile to use instead of the current one; see duolog profile")
	profile.AddSecurityFlags(flags)
}

// profileFlag is the value of --profile. It leads from a command to its connection settings.
type profileFlag struct{ env *Env }

func (f profileFlag) String() string { return f.env.profile }

func (f profileFlag) Type() string { return "string" }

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

// PrepareConnection completes the connection settings of a command, if it has any, after its flags have been parsed.
func PrepareConnection(cmd *cobra.Command) error {
	flags := cmd.Flags()
	env := connectionOf(flags)
	if env == nil {
		return nil
	}
	requested := flags.Changed("profile") || len(profile.FromFlags(flags)) > 0
	if env.OnDemand && !requested {
		return nil
	}
	env.root = cmd.Root()
	if err := env.mergeOptions(flags); err != nil || !connects(cmd) {
		return err
	}
	if slices.Contains(advisingCommands, strings.Fields(cmd.CommandPath())[1]) {
		env.Rewrite = env.WithConnection
	}
	if err := env.Options.AskForPassword(cmd.InOrStdin(), cmd.ErrOrStderr()); err != nil {
		return err
	}
	return env.chooseBootstrap(cmd.Context(), flags)
}

// ResolveConnection is PrepareConnection for a connection that cannot ask for a password.
func ResolveConnection(ctx context.Context, flags *pflag.FlagSet) error {
	env := connectionOf(flags)
	if err := env.mergeOptions(flags); err != nil {
		return err
	}
	return env.chooseBootstrap(ctx, flags)
}

func (env *Env) mergeOptions(flags *pflag.FlagSet) (err error) {
	inFlags := profile.FromFlags(flags)
	if env.Options, err = profile.Resolve(env.profile, inFlags); err != nil {
		return err
	}
	env.arguments = env.connectionArguments(inFlags)
	return nil
}

// chooseBootstrap sets the bootstrap flag to the configured address, or else to that of the local node.
func (env *Env) chooseBootstrap(ctx context.Context, flags *pflag.FlagSet) error {
	address := env.Options["bootstrap"]
	if address == "" {
		security, err := env.Options.Security()
		if err != nil {
			return err
		}
		dataDir := ""
		if flags.Changed("data-dir") {
			dataDir = flags.Lookup("data-dir").Value.String()
		}
		address = dial.LocalBootstrap(ctx, dial.FindOwnNode(dataDir, os.Environ()), security)
		if dataDir != "" { // most commands have no such flag
			env.arguments = append(env.arguments, "--bootstrap", address)
		}
	}
	return flags.Lookup("bootstrap").Value.Set(address)
}
