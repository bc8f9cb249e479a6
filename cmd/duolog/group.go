package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/text"
)

func newGroup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "List, describe, reset, pause and delete consumer groups",
		Long: `List, describe, reset, pause and delete consumer groups.

Groups are shared by both protocols: Kafka and RocketMQ consumers with the same group name use the same offsets.`,
	}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(newGroupList(env))
	for _, sub := range []*cobra.Command{newGroupDescribe(env), newGroupMembers(env), newGroupReset(env),
		newGroupConfig(env),
		newGroupAlter(env), newGroupMove(env),
		newGroupPause(env), newGroupResume(env), newGroupDelete(env)} {
		cmd.AddCommand(env.WithCompletion(sub, cli.GroupNames))
	}
	return cmd
}

func newGroupList(env *cli.Env) *cobra.Command {
	var states, protocols []string
	var lag bool
	cmd := &cobra.Command{
		Use:     "list [PATTERN…]",
		Example: "  duolog group list\n  duolog group list 'billing.*' --state Stable",
		Short:   "List all groups with their members and lag, or those that match a regular expression",
		RunE: func(cmd *cobra.Command, patterns []string) error {
			matches, err := cli.Matcher(patterns)
			if err != nil {
				return err
			}
			progress, stop := output.StartActivity(cmd, "waiting for the cluster")
			defer stop()
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				all, err := c.GroupsOf(ctx, protocols, states...)
				if err != nil {
					return err
				}
				groups := []listedGroup{} // "[]", not "null"
				for _, g := range all {
					if len(patterns) == 0 || matches(g.Name) {
						groups = append(groups, listedGroup{Group: g})
					}
				}
				if lag {
					if groups, err = describeAll(ctx, c, groups, progress); err != nil && cmd.Flags().Changed("lag") {
						return err
					} else if err != nil {
						fmt.Fprintln(cmd.ErrOrStderr(), "warning: some lag is unavailable:", text.Escape(err.Error()))
					}
				}
				return env.Print(cmd.OutOrStdout(), groups, func(w io.Writer) error { return writeGroups(w, groups) })
			})
		},
	}
	cmd.Flags().BoolVar(&lag, "lag", true, "show each group's members and lag; --lag=false is faster with many groups")
	cmd.Flags().StringSliceVar(&states, "state", nil,
		"only groups in this state: Stable, Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling")
	cmd.Flags().StringSliceVar(&protocols, "protocol", nil,
		"only groups with this Kafka protocol: classic, consumer (KIP-848) or share (KIP-932)")
	return cmd
}

// listedGroup is an entry of duolog group list. GroupDescription is nil if the group was not described.
type listedGroup struct {
	admin.Group
	*admin.GroupDescription
}

// describeAll describes the groups, drops those deleted since the listing, and returns the first failure.
func describeAll(
	ctx context.Context, c *admin.Client, groups []listedGroup, progress *output.Activity,
) (remaining []listedGroup, failure error) {
	const concurrency = 16
	errs, slots := make([]error, len(groups)), make(chan struct{}, concurrency)
	var running sync.WaitGroup
	for i := range groups {
		slots <- struct{}{}
		progress.Set("group %d of %d", i+1, len(groups))
		running.Go(func() {
			defer func() { <-slots }()
			g, err := c.DescribeGroup(ctx, groups[i].Name)
			errs[i] = err
			if err == nil {
				groups[i] = listedGroup{g.Group, &g}
			}
		})
	}
	running.Wait()
	remaining = groups[:0]
	for i, g := range groups {
		if errors.Is(errs[i], kerr.GroupIDNotFound) {
			continue
		}
		remaining = append(remaining, g)
		if errs[i] != nil && failure == nil {
			failure = fmt.Errorf("group %q: %w", g.Name, errs[i])
		}
	}
	return remaining, failure
}

func writeGroups(w io.Writer, groups []listedGroup) error {
	skips := slices.ContainsFunc(groups, func(g listedGroup) bool {
		return g.GroupDescription != nil && hasSkipped(g.GroupDescription)
	})
	table := output.NewTable(w,
		withSkipped(skips, "SKIPPED", "GROUP", "KIND", "STATE", "MEMBERS", "LAG", "TIME LAG")...)
	for _, g := range groups {
		if g.GroupDescription == nil {
			table.Row(withSkipped[any](skips, "-", g.Name, kind(g.Group), g.State, "-", "-", "-")...)
			continue
		}
		var lag, late, skipped int64
		for _, p := range g.Offsets {
			lag += p.Lag
			late = max(late, p.LagMs)
			skipped += p.Skipped
		}
		table.Row(withSkipped[any](skips, skipped, g.Name, kind(g.Group), g.State, len(g.Members), lag,
			lateness(late))...)
	}
	return table.Flush()
}

func hasSkipped(g *admin.GroupDescription) bool {
	return slices.ContainsFunc(g.Offsets, func(p admin.Progress) bool { return p.Skipped > 0 })
}

// withSkipped returns the cells of a row. The column SKIPPED comes last, and only in tables with skipped records.
func withSkipped[T any](shown bool, skipped T, cells ...T) []T {
	if shown {
		return append(cells, skipped)
	}
	return cells
}

// kind formats a group's kind for a table.
func kind(g admin.Group) string { return output.OrDash(g.Label()) }

func newGroupDescribe(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "describe NAME…",
		Example: "  duolog group describe billing -o json",
		Short:   "Show the offsets, lag and members of groups",
		Long: `Show the offsets, lag and members of groups.

LAG is the number of unconsumed records, and TIME LAG is the age of the oldest one. Without a committed offset, LAG
counts from the group's start position: RocketMQ consumers report it, and Kafka consumers are assumed to start at the
first record. SKIPPED appears if retention or a trim deleted records before the group consumed them; they are not lag.

MEMBER is the partition's consumer. RocketMQ consumers assign partitions on the client side, so the command asks them.
POP and gRPC consumers share all partitions.`,
	}
	return env.Each(cmd, cli.GroupResource.ForReading(cmd),
		func(ctx context.Context, c *admin.Client, name string) (output.Result, error) {
			shown, err := c.GroupStatus(ctx, env.ConnectRocketMQ, name)
			if err != nil {
				return output.Result{}, err
			}
			shown.AddClientAssignments(ctx, env.ConnectRocketMQ)
			g := shown.GroupDescription
			if shown.Paused {
				g.State += ", paused"
			}
			return output.Result{Value: shown, Text: func(w io.Writer) error {
				return cmp.Or(writeGroup(w, &g), writeInFlight(w, shown.InFlight, time.Now()))
			}}, nil
		})
}

func writeGroup(w io.Writer, g *admin.GroupDescription) error {
	if err := writeGroups(w, []listedGroup{{g.Group, g}}); err != nil {
		return err
	}
	if len(g.Offsets) > 0 {
		skips := hasSkipped(g)
		table := output.NewTable(w,
			withSkipped(skips, "SKIPPED", "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "TIME LAG", "MEMBER")...)
		uncommitted, reader := false, readers(g)
		for _, p := range g.Offsets {
			uncommitted = uncommitted || p.Committed < 0 && p.Lag > 0
			table.Row(withSkipped[any](skips, p.Skipped, p.Topic, p.Partition, output.OrNone(p.Committed),
				output.OrNone(p.End),
				p.Lag, lateness(p.LagMs), cmp.Or(reader[p.Topic][p.Partition], "-"))...)
		}
		if err := table.Flush(); err != nil {
			return err
		}
		if uncommitted {
			fmt.Fprintln(w, "without a committed offset (-), LAG counts from the group's start position; Kafka "+
				"consumers are assumed to start at the first record")
		}
	}
	return writeMembers(w, g.Members)
}

// lateness formats a time lag.
func lateness(ms int64) string {
	d := time.Duration(ms) * time.Millisecond
	if d < time.Second {
		return d.String()
	}
	if d >= units.Day {
		return units.FormatDuration(d.Round(time.Minute))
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

func writeMembers(w io.Writer, members []admin.Member) error {
	if len(members) == 0 {
		return nil
	}
	table := output.NewTable(w, "MEMBER", "CLIENT", "HOST", "PARTITIONS")
	for _, m := range members {
		has := partitions(m.Assigned)
		if m.Target != nil { // the assignment is being reconciled
			has += " → " + partitions(m.Target)
		}
		table.Row(m.ID, m.Client, strings.TrimPrefix(m.Host, "/"), output.Untruncated(has))
	}
	return table.Flush()
}

// partitions formats topics with their partitions: audit:3 orders:0,1.
func partitions(assigned map[string][]int32) string {
	var texts []string
	for _, topic := range slices.Sorted(maps.Keys(assigned)) {
		texts = append(texts, topic+":"+output.Numbers(assigned[topic]))
	}
	if len(texts) == 0 {
		return "-"
	}
	return strings.Join(texts, " ")
}

func newGroupMembers(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "members NAME",
		Example: "  duolog group members billing",
		Short:   "Show a group's members",
		Args:    cli.Exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				g, err := c.DescribeGroup(ctx, args[0])
				if err != nil {
					return cli.GroupResource.Explain(ctx, c, args[0], err)
				}
				g.AddClientAssignments(ctx, env.ConnectRocketMQ)
				return env.Print(cmd.OutOrStdout(), g.Members, func(w io.Writer) error {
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

func newGroupDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete NAME…",
		Example: "  duolog group delete billing\n  duolog group delete --regex 'console-consumer-.*'",
		Short:   "Delete empty groups and their offsets",
	}
	return env.Each(cmd, cli.GroupResource.ForChanging(cmd), cli.Reporting("deleted", (*admin.Client).DeleteGroup))
}
