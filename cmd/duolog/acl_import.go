package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/plainacl"
	"github.com/duolog/duolog/internal/text"
)

// maxACLBytes limits the size of a file of accounts.
const maxACLBytes = 64 << 20

// importResult is the output of duolog acl import.
type importResult struct {
	Accounts []importedAccount `json:"accounts"`
	Warnings []string          `json:"warnings"`
	DryRun   bool              `json:"dryRun"`
}

type importedAccount struct {
	User   string `json:"user"`
	Admin  bool   `json:"admin"`
	Action string `json:"action"` // create, overwrite or skip
}

func newACLImport(env *cli.Env) *cobra.Command {
	var overwrite, dryRun bool
	cmd := &cobra.Command{
		Use:   "import FILE…",
		Short: "Import the accounts and permissions of RocketMQ's plain_acl.yml",
		Long: `Import the accounts and permissions of RocketMQ's plain_acl.yml.

Each account becomes a user whose password is the secret key, and its permissions become ACLs. An admin account is
allowed every operation. Address whitelists are not imported, because an address cannot replace a signature.

All files are validated before anything is changed. Existing users are skipped, unless --overwrite is set. The nodes
need authorizer.class.name and rocketmq.password.key.file. The command transmits the secret keys, so run it on a node's
machine or with TLS.`,
		Example: `  duolog acl import conf/plain_acl.yml --dry-run
  duolog acl import conf/plain_acl.yml conf/acl/*.yml`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, files []string) error {
			parsed := plainacl.Parser{Warnings: []string{}}
			for _, file := range files {
				in, err := input.Read(cmd.InOrStdin(), file, maxACLBytes)
				if err != nil {
					return err
				}
				if err := parsed.Parse(in); err != nil {
					return err
				}
			}
			result := importResult{Warnings: parsed.Warnings, DryRun: dryRun}
			if err := env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				existing, err := cli.UserNames(ctx, c)
				result.plan(parsed.Accounts, existing, overwrite)
				return err
			}); err != nil {
				return err
			}
			if !dryRun {
				if err := storeAccounts(cmd.Context(), env, parsed.Accounts, result.Accounts); err != nil {
					return err
				}
			}
			return env.Print(cmd.OutOrStdout(), result, result.write)
		},
	}
	cmd.Flags().BoolVar(&overwrite, "overwrite", false,
		"replace the passwords of existing users, and their ACLs for the resources in the file")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the files and show the result without changing anything")
	return cmd
}

const skipAccount = "skip"

// plan chooses the action for each account.
func (r *importResult) plan(accounts []admin.Account, existing []string, overwrite bool) {
	for _, a := range accounts {
		action := "create"
		if exists := slices.Contains(existing, a.AccessKey); exists && overwrite {
			action = "overwrite"
		} else if exists {
			action = skipAccount
			r.Warnings = append(r.Warnings,
				fmt.Sprintf("user %q already exists; use --overwrite to replace it", a.AccessKey))
		}
		r.Accounts = append(r.Accounts, importedAccount{a.AccessKey, a.Admin, action})
	}
}

// storeAccounts executes a plan. Each account has its own timeout, because a file can have thousands.
func storeAccounts(ctx context.Context, env *cli.Env, accounts []admin.Account, plan []importedAccount) error {
	connecting, cancel := context.WithTimeout(ctx, cli.Timeout)
	defer cancel()
	c, err := env.ConnectRocketMQ(connecting)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // all responses have been read
	for i := range accounts {
		if plan[i].Action == skipAccount {
			continue
		}
		storing, cancel := context.WithTimeout(ctx, cli.Timeout)
		err := admin.StoreAccount(storing, c, &accounts[i])
		cancel()
		if err != nil {
			return fmt.Errorf("account %q (%d of %d): %w; fix the cause and repeat the import with --overwrite",
				accounts[i].AccessKey, i+1, len(accounts), err)
		}
	}
	return nil
}

func (r importResult) write(w io.Writer) error {
	table := output.NewTable(w, "USER", "ADMIN", "ACTION")
	for _, a := range r.Accounts {
		table.Row(a.User, a.Admin, a.Action)
	}
	err := table.Flush()
	for _, warning := range r.Warnings {
		fmt.Fprintln(w, "warning: "+text.Escape(warning))
	}
	if r.DryRun {
		fmt.Fprintln(w, "dry run: nothing was changed")
	}
	return err
}
