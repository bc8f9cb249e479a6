package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/kraft/image"
)

func newACL() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "acl",
		Short: "Add, list, remove and explain rules about who may do what",
		Long: `Add, list, remove and explain rules about who may do what. They hold for clients of both protocols.

USER is a name, or * for everybody. ACTION is read, write, create, delete, alter, describe, describeconfigs, alterconfigs,
idempotentwrite, clusteraction or all; several are separated by commas. RESOURCE is topic:NAME, group:NAME, transactionalid:NAME
or cluster. A * at the end of a name stands for any ending.

Rules count once nodes have authorizer.class.name set.`,
		Example: `  duolog acl add billing read topic:orders
  duolog acl add billing read 'group:billing*'
  duolog acl explain billing write topic:orders`,
	}
	d := newDial(cmd)
	cmd.AddCommand(d.addACL(), d.listACLs(), d.removeACL(), d.explainACL())
	return cmd
}

func (d *dial) addACL() *cobra.Command {
	var deny bool
	var host string
	cmd := &cobra.Command{
		Use:   "add USER ACTION RESOURCE",
		Short: "Let a user do something, or forbid it",
		Example: `  duolog acl add orders-service write topic:orders
  duolog acl add '*' read 'topic:public.*'
  duolog acl add mallory all 'topic:*' --deny`,
		Args: cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				rules, err := c.AddRules(ctx, args[0], args[1], args[2], host, deny)
				if err != nil {
					return err
				}
				return d.printACLs(cmd.OutOrStdout(), rules)
			})
		},
	}
	cmd.Flags().BoolVar(&deny, "deny", false, "forbid it, whatever other rules allow")
	cmd.Flags().StringVar(&host, "host", image.Wildcard, "only for clients at this address, or in this range: 10.0.0.0/24")
	return cmd
}

func (d *dial) printACLs(w writer, rows []admin.Rule) error {
	return d.print(w, rows, func(w writer) error {
		table := newTable(w, "USER", "MAY", "ACTION", "RESOURCE", "FROM")
		for _, r := range rows {
			may := "yes"
			if r.Permission == image.Deny.String() {
				may = "no"
			}
			table.row(strings.TrimPrefix(r.Principal, "User:"), may, r.Operation, r.Resource, r.Host)
		}
		return table.flush()
	})
}

func (d *dial) listACLs() *cobra.Command {
	var user, about string
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List rules",
		Example: "  duolog acl list --user billing\n  duolog acl list --about topic:orders",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				rules, err := c.Rules(ctx, user, about)
				if err != nil {
					return err
				}
				return d.printACLs(cmd.OutOrStdout(), rules)
			})
		},
	}
	cmd.Flags().StringVar(&user, "user", "", "only rules about this user; those for everybody are of user *")
	cmd.Flags().StringVar(&about, "about", "", "only rules that hold for this resource")
	return cmd
}

func (d *dial) removeACL() *cobra.Command {
	var host, permission string
	cmd := &cobra.Command{
		Use:     "remove USER [ACTION [RESOURCE]]",
		Short:   "Remove rules about a user, and print them",
		Example: "  duolog acl remove billing write topic:orders\n  duolog acl remove mallory",
		Args:    cobra.RangeArgs(1, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains(args, "") {
				return fmt.Errorf("%w: an argument is empty", errUsage)
			}
			args = append(args, "", "")
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				rules, err := c.RemoveRules(ctx, admin.Rule{Principal: args[0], Operation: args[1], Resource: args[2], Host: host, Permission: permission})
				if err != nil {
					return err
				}
				return d.printACLs(cmd.OutOrStdout(), rules)
			})
		},
	}
	cmd.Flags().StringVar(&host, "host", "", "only rules for this address")
	cmd.Flags().StringVar(&permission, "permission", "", "only rules that allow, or only those that deny")
	return cmd
}

func (d *dial) explainACL() *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use:     "explain USER ACTION RESOURCE",
		Short:   "Say whether a user may do something, and which rule decides",
		Example: "  duolog acl explain billing write topic:orders",
		Args:    cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				is, err := c.Explain(ctx, args[0], args[1], args[2], from)
				if err != nil {
					return err
				}
				may := "may"
				if !is.Allowed {
					may = "may not"
				}
				return d.say(cmd.OutOrStdout(), is, "%s %s %s %s: %s", is.Principal, may, strings.ToLower(is.Operation), is.Resource, is.Why)
			})
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "address of the client; without it rules for one address don't count")
	return cmd
}
