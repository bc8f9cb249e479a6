package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/text"
)

func newUser() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Add, list and remove password-authenticated users",
		Long: `Add, list and remove password-authenticated users.

The cluster stores credentials to verify a password and never returns the password. Kafka's
kafka-configs.sh --entity-type users manages the same users.`,
		Example: `  duolog user add alice
  duolog user add billing --password-file billing.password`,
	}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(newUserAdd(env), newUserList(env), env.WithCompletion(newUserRemove(env), cli.UserNames))
	return cmd
}

func newUserAdd(env *cli.Env) *cobra.Command {
	var file string
	var iterations int32
	var signs bool
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user or change a user's password",
		Long: `Add a user or change a user's password.

Without --password-file, a password is generated and printed once.

RocketMQ clients sign their requests, with the user name as access key and the password as secret key. Verifying a
signature requires the password itself, so --rocketmq sends it to the node, which stores it encrypted with the key
from rocketmq.password.key.file.`,
		Example: `  duolog user add alice
  duolog user add shop --rocketmq
  printf %s "$PASSWORD" | duolog user add billing --password-file -`,
		Args: cli.Exactly("a user name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, result := args[0], map[string]string{"user": args[0]}
			if iterations < scram.MinIterations || iterations > scram.MaxIterations {
				return fmt.Errorf("%w: --iterations is %d, must be from %d to %d", admin.ErrUsage, iterations,
					scram.MinIterations, scram.MaxIterations)
			}
			password := rand.Text()
			if file != "" {
				var err error
				if password, err = input.ReadPassword(cmd.InOrStdin(), "--password-file", file); err != nil {
					return err
				}
			} else {
				result["password"] = password
			}
			if signs && cmd.Flags().Changed("iterations") {
				return fmt.Errorf(
					"%w: --iterations cannot be combined with --rocketmq, which stores the password itself",
					admin.ErrUsage)
			}
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				err := error(nil)
				if signs {
					err = admin.StoreSigningPassword(ctx, env.ConnectRocketMQ, name, password)
				} else {
					err = c.SetPassword(ctx, name, password, iterations)
				}
				if err != nil {
					return fmt.Errorf("user %q: %w", name, err)
				}
				if file != "" {
					return env.Printf(cmd.OutOrStdout(), result, "set the password of user %s from %s", text.Name(name),
						text.Name(file))
				}
				return env.Printf(cmd.OutOrStdout(), result,
					"user %s has the password %s, which will not be shown again", text.Name(name), password)
			})
		},
	}
	cmd.Flags().StringVar(&file, "password-file", "", "file whose first line is the password; - for standard input")
	cmd.Flags().BoolVar(&signs, "rocketmq", false,
		"also allow RocketMQ clients, which sign with the password; the cluster stores it encrypted")
	cmd.Flags().Int32Var(&iterations, "iterations", scram.MinIterations, "SCRAM iteration count, from 4096 to 16384")
	return cmd
}

func newUserList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List all users, and show which are disabled",
		Example: "  duolog user list",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				users, err := c.Users(ctx)
				if err != nil {
					return err
				}
				if err := admin.MarkDisabled(ctx, env.ConnectRocketMQ, users); err != nil { // such as with Apache Kafka
					fmt.Fprintln(cmd.ErrOrStderr(), "warning: cannot determine which users are disabled: "+
						text.Message(err.Error()))
				}
				return env.Print(cmd.OutOrStdout(), users, func(w io.Writer) error {
					table := output.NewTable(w, "USER", "MECHANISMS", "STATUS")
					for _, u := range users {
						var names []string
						for _, kept := range u.Credentials {
							names = append(names, kept.Mechanism)
						}
						status := ""
						if u.Disabled {
							status = "disabled"
						}
						table.Row(u.Name, strings.Join(names, " "), status)
					}
					return table.Flush()
				})
			})
		},
	}
}

func newUserRemove(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "remove NAME…", Short: "Remove users", Example: "  duolog user remove alice"}
	return env.Each(cmd, cli.UserResource.ForChanging(cmd), cli.Reporting("removed", (*admin.Client).RemoveUser))
}
