package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/text"
)

func newGroup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "List, describe, reset, pause and delete consumer groups",
		Long: `List, describe, reset, pause and delete consumer groups.

Groups are shared by both protocols: Kafka and RocketMQ consumers with the same group name use the same offsets.`,
	}
	d := newDial(cmd)
	cmd.AddCommand(d.groups())
	for _, sub := range []*cobra.Command{d.describeGroup(), d.groupMembers(), d.resetGroup(), d.groupConfig(),
		d.alterGroup(),
		d.pauseGroup(), d.resumeGroup(), d.deleteGroup()} {
		cmd.AddCommand(d.withCompletion(sub, groupNames))
	}
	return cmd
}

func (d *dial) groups() *cobra.Command {
	var states, protocols []string
	var lag bool
	cmd := &cobra.Command{
		Use:     "list",
		Example: "  duolog group list\n  duolog group list --lag",
		Short:   "List all groups",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				groups, err := c.GroupsOf(ctx, protocols, states...)
				if err != nil {
					return err
				}
				if groups == nil {
					groups = []admin.Group{} // "[]", not "null"
				}
				if lag {
					return d.groupsWithLag(cmd, ctx, c, groups)
				}
				return d.print(cmd.OutOrStdout(), groups, func(w writer) error {
					table := newTable(w, "GROUP", "KIND", "STATE")
					for _, g := range groups {
						table.row(g.Name, kind(g), g.State)
					}
					return table.flush()
				})
			})
		},
	}
	cmd.Flags().BoolVar(&lag, "lag", false, "show each group's member count and lag; describes the groups one by one")
	cmd.Flags().StringSliceVar(&states, "state", nil,
		"only groups in this state: Stable, Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling")
	cmd.Flags().StringSliceVar(&protocols, "protocol", nil,
		"only groups with this Kafka protocol: classic, consumer (KIP-848) or share (KIP-932)")
	return cmd
}

// groupsWithLag describes every group in one line.
func (d *dial) groupsWithLag(cmd *cobra.Command, ctx context.Context, c *admin.Client, groups []admin.Group) error {
	all := []admin.GroupDescription{}
	for _, g := range groups {
		described, err := c.DescribeGroup(ctx, g.Name)
		if errors.Is(err, kerr.GroupIDNotFound) {
			continue // deleted since the listing
		}
		if err != nil {
			return fmt.Errorf("group %q: %w", g.Name, err)
		}
		all = append(all, described)
	}
	return d.print(cmd.OutOrStdout(), all, func(w writer) error {
		table := groupTable(w)
		for i := range all {
			addGroup(table, &all[i])
		}
		return table.flush()
	})
}

func groupTable(w writer) *table {
	return newTable(w, "GROUP", "KIND", "STATE", "MEMBERS", "LAG", "TIME LAG")
}

// addGroup adds a row with a group's total lag and maximum time lag.
func addGroup(t *table, g *admin.GroupDescription) {
	lag, late := int64(0), int64(0)
	for _, p := range g.Offsets {
		lag, late = lag+p.Lag, max(late, p.LagMs)
	}
	t.row(g.Name, kind(g.Group), g.State, len(g.Members), lag, lateness(late))
}

// kind formats a group's kind for a table.
func kind(g admin.Group) string {
	if g.Kind == "" {
		return "-"
	}
	return g.Kind
}

func (d *dial) describeGroup() *cobra.Command {
	return &cobra.Command{
		Use:     "describe NAME",
		Example: "  duolog group describe billing -o json",
		Short:   "Show a group's offsets, lag and members",
		Long: `Show a group's offsets, lag and members.

LAG is the number of unconsumed records, and TIME LAG is the age of the oldest one. Without a committed offset, LAG
counts from the group's start position: RocketMQ consumers report it, and Kafka consumers are assumed to start at the
first record.

MEMBER is the partition's consumer. RocketMQ consumers assign partitions on the client side, so their assignment is
known only for orderly consumption.`,
		Args: exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				shown, err := c.GroupStatus(ctx, d.connectRocketMQ, args[0])
				if err != nil {
					return explainGroup(ctx, c, args[0], err)
				}
				g := shown.GroupDescription
				if shown.Paused {
					g.State += ", paused"
				}
				return d.print(cmd.OutOrStdout(), shown, func(w writer) error {
					return cmp.Or(writeGroup(w, &g), writeInFlight(w, shown.InFlight, time.Now()))
				})
			})
		},
	}
}

func writeGroup(w writer, g *admin.GroupDescription) error {
	summary := groupTable(w)
	addGroup(summary, g)
	if err := summary.flush(); err != nil {
		return err
	}
	if len(g.Offsets) > 0 {
		table := newTable(w, "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "TIME LAG", "MEMBER")
		uncommitted, reader := false, readers(g)
		for _, p := range g.Offsets {
			uncommitted = uncommitted || p.Committed < 0 && p.Lag > 0
			table.row(p.Topic, p.Partition, orNone(p.Committed), orNone(p.End), p.Lag, lateness(p.LagMs),
				cmp.Or(reader[p.Topic][p.Partition], "-"))
		}
		if err := table.flush(); err != nil {
			return err
		}
		if uncommitted {
			fmt.Fprintln(w, "without a committed offset (-), LAG counts from the group's start position; Kafka "+
				"consumers are assumed to start at the first record")
		}
	}
	return writeMembers(w, g.Members)
}

// orNone formats an offset, or a dash if it is negative.
func orNone(offset int64) string {
	if offset < 0 {
		return "-"
	}
	return strconv.FormatInt(offset, 10)
}

// lateness formats a time lag.
func lateness(ms int64) string {
	d := time.Duration(ms) * time.Millisecond
	if d < time.Second {
		return d.String()
	}
	return d.Round(time.Second).String()
}

// readers returns the assigned member by topic and partition.
func readers(g *admin.GroupDescription) map[string]map[int32]string {
	by := map[string]map[int32]string{}
	for _, m := range g.Members {
		for topic, numbers := range m.Assigned {
			if by[topic] == nil {
				by[topic] = map[int32]string{}
			}
			for _, n := range numbers {
				by[topic][n] = cmp.Or(by[topic][n], m.ID)
			}
		}
	}
	return by
}

func writeMembers(w writer, members []admin.Member) error {
	if len(members) == 0 {
		return nil
	}
	table := newTable(w, "MEMBER", "CLIENT", "HOST", "PARTITIONS")
	for _, m := range members {
		has := partitions(m.Assigned)
		if m.Target != nil { // the assignment is being reconciled
			has += " → " + partitions(m.Target)
		}
		table.row(m.ID, m.Client, strings.TrimPrefix(m.Host, "/"), untruncated(has))
	}
	return table.flush()
}

// partitions formats topics with their partitions: audit:3 orders:0,1.
func partitions(assigned map[string][]int32) string {
	var texts []string
	for _, topic := range slices.Sorted(maps.Keys(assigned)) {
		texts = append(texts, topic+":"+numbers(assigned[topic]))
	}
	if len(texts) == 0 {
		return "-"
	}
	return strings.Join(texts, " ")
}

func (d *dial) groupMembers() *cobra.Command {
	return &cobra.Command{
		Use:     "members NAME",
		Example: "  duolog group members billing",
		Short:   "Show a group's members",
		Args:    exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				g, err := c.DescribeGroup(ctx, args[0])
				if err != nil {
					return explainGroup(ctx, c, args[0], err)
				}
				return d.print(cmd.OutOrStdout(), g.Members, func(w writer) error {
					if len(g.Members) == 0 {
						_, err := fmt.Fprintf(w, "group %s has no members\n", text.Name(g.Name))
						return err
					}
					return writeMembers(w, g.Members)
				})
			})
		},
	}
}

func (d *dial) deleteGroup() *cobra.Command {
	return &cobra.Command{
		Use:     "delete NAME",
		Example: "  duolog group delete billing",
		Short:   "Delete an empty group and its offsets",
		Args:    exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				if err := c.DeleteGroup(ctx, args[0]); err != nil {
					return explainGroup(ctx, c, args[0], err)
				}
				return d.printf(cmd.OutOrStdout(), map[string]string{"deleted": args[0]}, "deleted %s",
					text.Name(args[0]))
			})
		},
	}
}

// explainGroup adds the group name to an error and, for an unknown group, suggests the closest existing name.
func explainGroup(ctx context.Context, c *admin.Client, name string, err error) error {
	if !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("group %q: %w", name, err)
	}
	groups, listing := c.Groups(ctx)
	return missing("group", name, groups, listing, func(g admin.Group) string { return g.Name })
}
