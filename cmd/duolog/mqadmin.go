package main

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/mqadmin"
	"github.com/duolog/duolog/internal/shell"
)

func newMqadmin() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mqadmin COMMAND [OPTION…]",
		Short: "Run common RocketMQ mqadmin commands and show their duolog equivalents",
		Long: "Run the most common commands of RocketMQ's mqadmin with their original options, and " +
			"show their duolog equivalents.\nApache RocketMQ's own mqadmin also works with duolog and has more " +
			"commands. Without -n, the name servers are read from\nNAMESRV_ADDR. The profile and DUOLOG_ variables " +
			"apply as in other commands.\n\n" + mqadmin.Help(),
		Example: "  duolog mqadmin topicList -n 127.0.0.1:9876\n  duolog mqadmin queryMsgByKey -t orders " +
			"-k order-42",
		DisableFlagParsing: true,
		ValidArgs:          mqadmin.Names(),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || args[0] == "--help" || args[0] == "-h" || args[0] == "help" {
			return cmd.Help()
		}
		given, err := mqadmin.ParseOptions(args[1:])
		if err != nil {
			return err
		}
		if servers := os.Getenv("NAMESRV_ADDR"); given["n"] == "" && servers != "" { // as in Apache RocketMQ's mqadmin
			given["n"] = servers
		}
		if _, help := given["h"]; help {
			return cmd.Help()
		}
		if mqadmin.IsBrokerCommand(args[0], given) {
			return mqadmin.RunBrokerCommand(cmd, args[0], given)
		}
		words, err := mqadmin.Translate(args[0], given, time.Now())
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "=", "duolog", shell.Join(words...))
		root := newRoot()
		root.SetArgs(words)
		root.SetIn(cmd.InOrStdin())
		root.SetOut(cmd.OutOrStdout())
		root.SetErr(cmd.ErrOrStderr())
		return cli.ErrorWithConnection(root.ExecuteContextC(cmd.Context()))
	}
	return cmd
}
