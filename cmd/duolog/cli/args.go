package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/units"
)

// Exactly requires exactly one argument, described by what.
func Exactly(description string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("%w: %s takes %s, got %d arguments", admin.ErrUsage, cmd.CommandPath(), description,
				len(args))
		}
		return nil
	}
}

// AtLeast requires at least one argument, described by what.
func AtLeast(description string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return fmt.Errorf("%w: %s takes %s", admin.ErrUsage, cmd.CommandPath(), description)
		}
		return nil
	}
}

// IsCommandGroup reports whether a command has subcommands and, unlike duolog backup, no arguments of its own.
func IsCommandGroup(cmd *cobra.Command) bool {
	return cmd.HasSubCommands() && !strings.Contains(cmd.Use, " ")
}

// KeyValues parses KEY=VALUE arguments.
func KeyValues(texts []string) (map[string]string, error) {
	configs := map[string]string{}
	for _, c := range texts {
		key, value, ok := strings.Cut(c, "=")
		if !ok {
			return nil, fmt.Errorf("%w: %q is not of the form KEY=VALUE", admin.ErrUsage, c)
		}
		configs[key] = value
	}
	return configs, nil
}

// ConfigValues parses KEY=VALUE arguments whose values may have a unit.
func ConfigValues(args []string) (map[string]string, error) {
	configs, err := KeyValues(args)
	for name, value := range configs {
		if configs[name], err = units.PlainNumber(name, value); err != nil {
			return nil, fmt.Errorf("%w: invalid value %q for %s: %w", admin.ErrUsage, value, name, err)
		}
	}
	return configs, err
}

// Bound is the value of a flag that must be 1 to most.
type Bound struct {
	Flag       string
	Value, Max int
}

func CheckBounds(bounds []Bound) error {
	for _, n := range bounds {
		if n.Value < 1 || n.Value > n.Max {
			return fmt.Errorf("%w: --%s is %d, must be 1 to %d", admin.ErrUsage, n.Flag, n.Value, n.Max)
		}
	}
	return nil
}

// durationFlag makes a duration flag accept days and weeks.
type durationFlag struct{ pflag.Value }

func (f durationFlag) Set(value string) error {
	d, err := units.ParseDuration(value)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

// AcceptDays applies durationFlag to the flags of cmd and its subcommands.
func AcceptDays(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = (durationFlag{f.Value})
		if f.DefValue == "0s" {
			f.DefValue = "0" // the help omits only this default of a custom type
		}
	})
	for _, c := range cmd.Commands() {
		AcceptDays(c)
	}
}
