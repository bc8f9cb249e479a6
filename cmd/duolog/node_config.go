package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/kraft/controller"
)

// newConfig shows, explains and changes settings of nodes.
func newConfig() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show, explain and change what a running node is set to, and check settings files",
		Long: `Show, explain and change what a running node is set to, and check settings files.

A node is told its settings when it starts: by a file, the environment, or flags of duolog start. Most can be changed while it
runs. What is changed so is kept by the cluster, and beats what a node is told at its next start, until it is unset.`,
		Example: `  duolog config explain log.retention.ms
  duolog config set log.retention.ms=86400000
  duolog config diff
  duolog config check server.properties`,
	}
	d := newDial(cmd)
	get := d.settings("get [KEY…]", "Show all settings, or those that are named", cobra.ArbitraryArgs, true)
	get.Example = "  duolog config get\n  duolog config get num.partitions fileReservedTime -o json"
	diff := d.settings("diff", "Show the settings that are not the default, and who set them", cobra.NoArgs, false)
	get.ValidArgsFunction = completeSettings
	cmd.AddCommand(get, diff, d.checkSettings(), d.setSettings(), d.unsetSettings(), d.explainSetting())
	return cmd
}

// completeSettings proposes settings' names.
func completeSettings(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	var names []string
	for _, section := range broker.Settings() {
		for _, s := range section.Settings {
			names = append(names, s.Name+"\t"+s.Doc)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// ownNames gives settings their own names, where they are called otherwise. What is no setting of ours may be one of the node
// that is asked.
func ownNames(names []string) []string {
	own := slices.Clone(names)
	for i, name := range names {
		if s, _, ok := broker.FindSetting(name); ok {
			own[i] = s.Name
		}
	}
	return own
}

// isOtherName reports whether a config stands under its own name, too. Kafka's tools look for some under Kafka's.
func isOtherName(c admin.Config) bool {
	_, alias, ok := broker.FindSetting(c.Name)
	return ok && alias != nil
}

func (d *dial) settings(use, short string, args cobra.PositionalArgs, all bool) *cobra.Command {
	return &cobra.Command{
		Use:   use,
		Short: short,
		Args:  args,
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				names := ownNames(args)
				configs, err := c.NodeConfigs(ctx, names...)
				if err != nil {
					return err
				}
				for _, name := range names {
					if !slices.ContainsFunc(configs, func(c admin.Config) bool { return c.Name == name }) {
						return unknownKey(name)
					}
				}
				return d.printConfigs(cmd.OutOrStdout(), slices.DeleteFunc(configs, isOtherName), all)
			})
		},
	}
}

// isOfTopics says whether a name is a config of topics, and not of nodes as well.
func isOfTopics(name string) bool {
	c, ok := controller.TopicConfig(name)
	return ok && c.Synonym != name
}

// unknownKey says what may have been meant.
func unknownKey(name string) error {
	if isOfTopics(name) {
		return fmt.Errorf("%s is a config of topics, not of nodes: duolog topic config NAME %s", name, name)
	}
	if f, known := broker.FindForeign(name); known {
		return fmt.Errorf("a node has no setting %s. %s", name, f.Doc)
	}
	if near := broker.NearestSetting(name); near != "" {
		return fmt.Errorf("there is no setting %q; did you mean %q?", name, near)
	}
	var similar []string
	for _, known := range broker.SettingNames() {
		if strings.Contains(known, strings.ToLower(name)) {
			similar = append(similar, known)
		}
	}
	if len(similar) > 0 {
		return fmt.Errorf("there is no setting %q; there are %s", name, strings.Join(similar, ", "))
	}
	return fmt.Errorf("there is no setting %q; duolog config get lists them all", name)
}

func (d *dial) setSettings() *cobra.Command {
	var everywhere bool
	cmd := &cobra.Command{
		Use:   "set KEY=VALUE…",
		Short: "Change settings of a node while it runs",
		Long: `Change settings of a node while it runs, or with --all-nodes those of all nodes.

They hold at once, and over restarts until they are unset. What a node reads only at its start is refused, with a sentence that
says so.`,
		Example: `  duolog config set num.partitions=8 log.level=debug
  duolog config set advertised.listeners=PLAINTEXT://localhost:32781,ROCKETMQ://localhost:32782`,
		Args:              atLeast("KEY=VALUE"),
		ValidArgsFunction: completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := keyValues(args)
			if err != nil {
				return err
			}
			return d.changeSettings(cmd, everywhere, admin.Changes(values, nil))
		},
	}
	cmd.Flags().BoolVar(&everywhere, "all-nodes", false, "on all nodes of the cluster; what is set on one of them beats it there")
	return cmd
}

func (d *dial) unsetSettings() *cobra.Command {
	var everywhere bool
	cmd := &cobra.Command{
		Use:               "unset KEY…",
		Short:             "Take back what was set while nodes run",
		Example:           "  duolog config unset num.partitions",
		Args:              atLeast("a setting's name"),
		ValidArgsFunction: completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.changeSettings(cmd, everywhere, admin.Changes(nil, args))
		},
	}
	cmd.Flags().BoolVar(&everywhere, "all-nodes", false, "what was set on all nodes")
	return cmd
}

// changeSettings changes settings and shows what holds now.
func (d *dial) changeSettings(cmd *cobra.Command, everywhere bool, changes []admin.ConfigChange) error {
	var names []string
	for _, c := range changes {
		names = append(names, c.Name)
	}
	return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
		if err := c.AlterNode(ctx, everywhere, changes...); err != nil {
			return err
		}
		configs, err := c.NodeConfigs(ctx, ownNames(names)...)
		if err != nil {
			return fmt.Errorf("the settings were changed, but: %w", err)
		}
		return d.printConfigs(cmd.OutOrStdout(), configs, true)
	})
}

// explained is all that is known about a setting.
type explained struct {
	Name       string   `json:"name"`
	Meaning    string   `json:"meaning"`
	Allowed    string   `json:"allowed"`
	Unit       string   `json:"unit,omitempty"`
	Default    string   `json:"default"`
	Holds      string   `json:"changeHolds"`
	OtherNames []string `json:"otherNames,omitempty"`
	Value      *string  `json:"value"` // nil: no node was asked
	SetBy      string   `json:"setBy,omitempty"`
	Given      string   `json:"whenGiven,omitempty"` // of a setting that only Kafka or RocketMQ have: what a node does about it
}

func (d *dial) explainSetting() *cobra.Command {
	return &cobra.Command{
		Use:   "explain KEY",
		Short: "Say what a setting means, what it is now, and who set it",
		Long: `Say what a setting means, which values it takes, what holds without it, when a change takes effect, what it is now on the node, and
who set it. Without a node the last two are left out. Of a setting that Kafka or RocketMQ have and duolog does not, say what holds in
its place.`,
		Example:           "  duolog config explain log.retention.ms\n  duolog config explain fileReservedTime\n  duolog config explain min.insync.replicas",
		Args:              exactly("a setting's name"),
		ValidArgsFunction: completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			s, _, ok := broker.FindSetting(args[0])
			if !ok {
				f, known := broker.FindForeign(args[0])
				if !known || isOfTopics(args[0]) {
					return unknownKey(args[0])
				}
				e := explained{Name: args[0], Meaning: f.Doc, Given: f.Then()}
				return d.print(cmd.OutOrStdout(), e, e.write)
			}
			e := explained{Name: s.Name, Meaning: s.Doc, Allowed: s.Range(), Unit: s.Unit, Default: s.Default(), Holds: s.Holds(), OtherNames: s.OtherNames()}
			err := d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				configs, err := c.NodeConfigs(ctx, s.Name)
				if err == nil && len(configs) == 1 {
					e.Value = configs[0].Value
					_, by, _ := strings.Cut(configs[0].Doc, broker.SetBy)
					e.SetBy = strings.TrimSuffix(by, ".")
				}
				return err
			})
			if err != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "what it is now is not known:", err)
			}
			return d.print(cmd.OutOrStdout(), e, e.write)
		},
	}
}

func (e explained) write(w writer) error {
	fmt.Fprintf(w, "%s\n%s\n\n", e.Name, e.Meaning)
	table := newTable(w)
	line := func(what, is string) {
		if is != "" {
			table.row(what, whole(is))
		}
	}
	line("allowed", e.Allowed)
	line("default", strings.TrimSpace(e.Default+" "+e.Unit))
	line("also called", strings.Join(e.OtherNames, ", "))
	line("takes effect", e.Holds)
	line("when it is given", e.Given)
	if e.Value != nil {
		line("now", strings.TrimSpace(*e.Value+" "+e.Unit))
		line("set by", e.SetBy)
	}
	return table.flush()
}
