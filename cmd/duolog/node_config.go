package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/settings"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/kraft/controller"
)

// newConfig shows, explains and changes settings of nodes.
func newConfig() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show, explain and change node settings, and validate configuration files",
		Long: `Show, explain and change the settings of a running node, and validate configuration files.

A node reads its settings at startup from a file, the environment and the flags of duolog start. Most can also be
changed at run time. Such dynamic settings are stored by the cluster and override the startup settings until they are
unset.`,
		Example: `  duolog config explain log.retention.ms
  duolog config set log.retention.ms=1d
  duolog config diff
  duolog config check server.properties`,
	}
	env := cli.NewEnv(cmd)
	get := newConfigShow(env, "get [KEY…]", "Show all settings, or the named ones", cobra.ArbitraryArgs, true)
	get.Example = "  duolog config get\n  duolog config get num.partitions fileReservedTime -o json"
	diff := newConfigShow(env, "diff", "Show non-default settings and their sources", cobra.NoArgs, false)
	get.ValidArgsFunction = completeSettings
	cmd.AddCommand(get, diff, newConfigCheck(env), newConfigSet(env), newConfigUnset(env), newConfigExplain(env))
	return cmd
}

// completeSettings completes setting names.
func completeSettings(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	var names []string
	for _, section := range config.Settings() {
		for _, s := range section.Settings {
			names = append(names, s.Name+"\t"+s.Doc)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// canonicalNames replaces aliases by canonical setting names. Unknown names are kept, because the target node may know
// them.
func canonicalNames(names []string) []string {
	own := slices.Clone(names)
	for i, name := range names {
		if s, _, ok := config.FindSetting(name); ok {
			own[i] = s.Name
		}
	}
	return own
}

// isAlias reports whether a config is an alias of a setting that is also listed. Aliases are listed for Kafka's tools.
func isAlias(c admin.Config) bool {
	_, alias, ok := config.FindSetting(c.Name)
	return ok && alias != nil
}

func newConfigShow(env *cli.Env, use, short string, args cobra.PositionalArgs, all bool) *cobra.Command {
	return &cobra.Command{
		Use:   use,
		Short: short,
		Args:  args,
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				names := canonicalNames(args)
				configs, err := c.NodeConfigs(ctx, names...)
				if err != nil {
					return err
				}
				for _, name := range names {
					if !slices.ContainsFunc(configs, func(c admin.Config) bool { return c.Name == name }) {
						return unknownKey(name)
					}
				}
				return printConfigs(env, cmd.OutOrStdout(), slices.DeleteFunc(configs, isAlias), all)
			})
		},
	}
}

// isTopicOnly reports whether name is a topic config and not also a node setting.
func isTopicOnly(name string) bool {
	c, ok := controller.TopicConfig(name)
	return ok && c.Synonym != name
}

// unknownKey returns the error for an unknown setting, with a suggestion.
func unknownKey(name string) error {
	if isTopicOnly(name) {
		return fmt.Errorf("%s is a topic config, not a node setting: duolog topic config NAME %s", name, name)
	}
	if f, known := config.FindCompatSetting(name); known {
		return fmt.Errorf("%s is not a duolog setting. %s", name, f.Doc)
	}
	if near := config.NearestSetting(name); near != "" {
		return fmt.Errorf("unknown setting %q; did you mean %q?", name, near)
	}
	var similar []string
	for _, known := range config.SettingNames() {
		if strings.Contains(known, strings.ToLower(name)) {
			similar = append(similar, known)
		}
	}
	if len(similar) > 0 {
		return fmt.Errorf("unknown setting %q; similar settings: %s", name, strings.Join(similar, ", "))
	}
	return fmt.Errorf("unknown setting %q; duolog config get lists all settings", name)
}

func newConfigSet(env *cli.Env) *cobra.Command {
	var everywhere bool
	cmd := &cobra.Command{
		Use:   "set KEY=VALUE…",
		Short: "Change settings of a running node",
		Long: `Change settings of a running node, or of all nodes with --all-nodes.

Changes take effect immediately and persist across restarts until they are unset. Settings that are read only at
startup are rejected.`,
		Example: `  duolog config set num.partitions=8 log.level=debug
  duolog config set advertised.listeners=PLAINTEXT://localhost:32781,ROCKETMQ://localhost:32782`,
		Args:              cli.AtLeast("KEY=VALUE"),
		ValidArgsFunction: completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := cli.ConfigValues(args)
			if err != nil {
				return err
			}
			return changeSettings(env, cmd, everywhere, admin.Changes(values, nil))
		},
	}
	cmd.Flags().BoolVar(&everywhere, "all-nodes", false, "set the cluster-wide value; per-node values override it")
	return cmd
}

func newConfigUnset(env *cli.Env) *cobra.Command {
	var everywhere bool
	cmd := &cobra.Command{
		Use:               "unset KEY…",
		Short:             "Remove dynamic settings",
		Example:           "  duolog config unset num.partitions",
		Args:              cli.AtLeast("a setting name"),
		ValidArgsFunction: completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeSettings(env, cmd, everywhere, admin.Changes(nil, args))
		},
	}
	cmd.Flags().BoolVar(&everywhere, "all-nodes", false, "remove the cluster-wide value")
	return cmd
}

// changeSettings applies changes and prints the resulting values.
func changeSettings(env *cli.Env, cmd *cobra.Command, everywhere bool, changes []admin.ConfigChange) error {
	var names []string
	for _, c := range changes {
		names = append(names, c.Name)
	}
	return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
		if err := c.AlterNode(ctx, everywhere, changes...); err != nil {
			return err
		}
		configs, err := c.NodeConfigs(ctx, canonicalNames(names)...)
		if err != nil {
			return fmt.Errorf("the settings were changed, but cannot be read back: %w", err)
		}
		return printConfigs(env, cmd.OutOrStdout(), configs, true)
	})
}

// explanation is the output of duolog config explain.
type explanation struct {
	Name       string   `json:"name"`
	Meaning    string   `json:"meaning"`
	Allowed    string   `json:"allowed"`
	Unit       string   `json:"unit,omitempty"`
	Default    string   `json:"default"`
	Holds      string   `json:"changeHolds"`
	OtherNames []string `json:"otherNames,omitempty"`
	Value      *string  `json:"value"` // nil if no node responded
	SetBy      string   `json:"setBy,omitempty"`
	Given      string   `json:"whenGiven,omitempty"` // how a Kafka-only or RocketMQ-only setting is handled
}

func newConfigExplain(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "explain KEY",
		Short: "Describe a setting, its current value and its source",
		Long: `Describe a setting: its meaning, allowed values and default, when a change takes effect, and its
current value and source. The last two require a running node. For a Kafka or RocketMQ setting that duolog does not
have, describe what duolog does instead.`,
		Example: "  duolog config explain log.retention.ms\n  duolog config explain fileReservedTime\n  " +
			"duolog config explain min.insync.replicas",
		Args:              cli.Exactly("a setting name"),
		ValidArgsFunction: completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			s, _, ok := config.FindSetting(args[0])
			if !ok {
				f, known := config.FindCompatSetting(args[0])
				if !known || isTopicOnly(args[0]) {
					return unknownKey(args[0])
				}
				e := explanation{Name: args[0], Meaning: f.Doc, Given: f.Handling()}
				return env.Print(cmd.OutOrStdout(), e, e.write)
			}
			e := explanation{
				Name: s.Name, Meaning: s.Doc, Allowed: s.Range(), Unit: s.Unit, Default: s.Default(),
				Holds: s.TakesEffect(), OtherNames: s.OtherNames(),
			}
			err := env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				configs, err := c.NodeConfigs(ctx, s.Name)
				if err == nil && len(configs) == 1 {
					e.Value = configs[0].Value
					_, by, _ := strings.Cut(configs[0].Doc, settings.SetBy)
					e.SetBy = strings.TrimSuffix(by, ".")
				}
				return err
			})
			if err != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "current value unavailable:", err)
			}
			return env.Print(cmd.OutOrStdout(), e, e.write)
		},
	}
}

func (e explanation) write(w io.Writer) error {
	fmt.Fprintf(w, "%s\n%s\n\n", e.Name, e.Meaning)
	table := output.NewTable(w)
	line := func(description, is string) {
		if is != "" {
			table.Row(description, output.Untruncated(is))
		}
	}
	line("allowed", e.Allowed)
	line("default", strings.TrimSpace(e.Default+" "+e.Unit))
	line("aliases", strings.Join(e.OtherNames, ", "))
	line("takes effect", e.Holds)
	line("if specified", e.Given)
	if e.Value != nil {
		line("now", strings.TrimSpace(*e.Value+" "+e.Unit))
		line("set by", e.SetBy)
	}
	return table.Flush()
}
