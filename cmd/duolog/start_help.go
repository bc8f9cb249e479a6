package main

import (
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commonSettings are the settings that most nodes need, with short descriptions so that the help of start fits an 80x24
// screen. --help-all lists all settings in full.
var commonSettings = []struct{ flag, words string }{
	{"config", "server.properties, broker.conf, .yaml or .toml"},
	{"data-dir", "data directory"},
	{"node-id", "id of the node, unique in its cluster"},
	{"listeners", "addresses to listen on: NAME://host:port,…"},
	{"advertised-listeners", "addresses advertised to clients, if different"},
	{"controller-quorum-voters", "controllers of the cluster: ID@host:port,…"},
	{"num-partitions", "partitions (queues) of a new topic"},
	{"log-retention-ms", "how long records are kept"},
	{"log-retention-bytes", "maximum size of a partition; -1: no limit"},
	{"message-max-bytes", "maximum size of a batch or message"},
	{"log-level", "debug, info, warn or error"},
}

// helpWidth is the column at which long descriptions wrap.
const helpWidth = 120

// setStartHelp installs a help function that shows only commonSettings, and adds --help-all.
func setStartHelp(cmd *cobra.Command) {
	cmd.Flags().Bool("help-all", false, "list every setting")
	cmd.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		out, name := cmd.OutOrStdout(), cmd.CommandPath()
		fmt.Fprintf(out, "%s.\n\nUsage:\n  %s\n  %s --config server.properties\n\nCommon settings:\n", cmd.Short,
			cmd.UseLine(), name)
		table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		for _, s := range commonSettings {
			f, words := cmd.Flags().Lookup(s.flag), s.words
			if len(f.DefValue) > 0 && len(f.DefValue) < 12 {
				words += " (" + f.DefValue + ")"
			}
			fmt.Fprintf(table, "  --%s\t%s\n", s.flag, words)
		}
		_ = table.Flush()
		all := 0
		cmd.Flags().VisitAll(func(*pflag.Flag) { all++ })
		fmt.Fprintf(out, "\nIn a configuration file: listeners=…; as a variable: DUOLOG_LISTENERS=…\n%s --help-all "+
			"lists all %d; duolog config explain KEY describes one.\n", name, all)
	})
}

func writeAllSettings(cmd *cobra.Command) error {
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n%s", cmd.Long, cmd.Flags().FlagUsagesWrapped(helpWidth))
	return err
}
