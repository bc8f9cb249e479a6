package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/kraft/image"
)

func newACL() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "acl",
		Short: "Add, list, remove, explain and import ACLs",
		Long: `Add, list, remove, explain and import ACLs. They apply to clients of all protocols.

USER is a user name, or * for all users. ACTION is read, write, create, delete, alter, describe, describeconfigs,
alterconfigs, idempotentwrite, clusteraction or all; separate several with commas. RESOURCE is topic:NAME, group:NAME,
transactionalid:NAME or cluster. A name that ends in * is a prefix.

ACLs are enforced only if authorizer.class.name is set on the nodes.`,
		Example: `  duolog acl add billing read topic:orders
  duolog acl add billing read 'group:billing*'
  duolog acl explain billing write topic:orders`,
	}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(newACLAdd(env), newACLList(env), newACLRemove(env), newACLExplain(env), newACLImport(env))
	return cmd
}

func newACLAdd(env *cli.Env) *cobra.Command {
	var deny bool
	var host string
	cmd := &cobra.Command{
		Use:   "add USER ACTION RESOURCE",
		Short: "Allow or deny an action to a user",
		Example: `  duolog acl add orders-service write topic:orders
  duolog acl add '*' read 'topic:public.*'
  duolog acl add mallory all 'topic:*' --deny`,
		Args: cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				rules, err := c.AddRules(ctx, args[0], args[1], args[2], host, deny)
				if err != nil {
					return err
				}
				return printACLs(env, cmd.OutOrStdout(), rules)
			})
		},
	}
	cmd.Flags().BoolVar(&deny, "deny", false, "deny the action; a deny rule overrides allow rules")
	cmd.Flags().StringVar(&host, "host", image.Wildcard,
		"apply only to clients at this address or in this range, such as 10.0.0.0/24")
	return cmd
}

func printACLs(env *cli.Env, w io.Writer, rows []admin.Rule) error {
	return env.Print(w, rows, func(w io.Writer) error {
		table := output.NewTable(w, "USER", "ALLOWED", "ACTION", "RESOURCE", "HOST")
		for _, r := range rows {
			may := "yes"
			if r.Permission == image.Deny.String() {
				may = "no"
			}
			table.Row(strings.TrimPrefix(r.Principal, "User:"), may, r.Operation, r.Resource, r.Host)
		}
		return table.Flush()
	})
}

func newACLList(env *cli.Env) *cobra.Command {
	var user, about string
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List ACLs",
		Example: "  duolog acl list --user billing\n  duolog acl list --about topic:orders",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				rules, err := c.Rules(ctx, user, about)
				if err != nil {
					return err
				}
				return printACLs(env, cmd.OutOrStdout(), rules)
			})
		},
	}
	cmd.Flags().StringVar(&user, "user", "", "list only the ACLs of this user; wildcard ACLs belong to user *")
	cmd.Flags().StringVar(&about, "about", "", "list only the ACLs that apply to this resource")
	return cmd
}

func newACLRemove(env *cli.Env) *cobra.Command {
	var host, permission string
	cmd := &cobra.Command{
		Use:     "remove USER [ACTION [RESOURCE]]",
		Short:   "Remove a user's ACLs and print them",
		Example: "  duolog acl remove billing write topic:orders\n  duolog acl remove mallory",
		Args:    cobra.RangeArgs(1, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains(args, "") {
				return fmt.Errorf("%w: empty argument", admin.ErrUsage)
			}
			args = append(args, "", "")
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				rules, err := c.RemoveRules(ctx, admin.Rule{
					Principal: args[0], Operation: args[1], Resource: args[2], Host: host, Permission: permission,
				})
				if err != nil {
					return err
				}
				return printACLs(env, cmd.OutOrStdout(), rules)
			})
		},
	}
	cmd.Flags().StringVar(&host, "host", "", "remove only the ACLs for this address")
	cmd.Flags().StringVar(&permission, "permission", "", "remove only allow or only deny ACLs")
	return cmd
}

func newACLExplain(env *cli.Env) *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use:     "explain USER ACTION RESOURCE",
		Short:   "Show whether a user is authorized for an action, and by which ACL",
		Example: "  duolog acl explain billing write topic:orders",
		Args:    cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				is, err := c.Explain(ctx, args[0], args[1], args[2], from)
				if admin.Kind(err) == admin.ErrForbidden { // the usual hint would suggest this command again
					return output.Reword("reading the ACLs requires describe and describe-configs on the cluster; "+
						"ask an administrator to run this command with their login", err)
				}
				if err != nil {
					return err
				}
				may := "may"
				if !is.Allowed {
					may = "may not"
				}
				return env.Printf(cmd.OutOrStdout(), is, "%s %s %s %s: %s", is.Principal, may,
					strings.ToLower(is.Operation), is.Resource, is.Reason)
			})
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "client address; if omitted, host-specific ACLs are ignored")
	return cmd
}
