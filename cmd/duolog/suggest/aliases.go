// Package suggest accepts the commands and flags of other Kafka tools as aliases where the meaning is the same, and
// otherwise suggests the duolog syntax.
package suggest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commandAliases lists the names that other tools use for commands with the same arguments.
var commandAliases = map[string][]string{
	"duolog start": {"run", "serve", "server"}, "duolog health": {"status", "ping"},
	"duolog produce": {"send", "publish"}, "duolog tail": {"subscribe", "cat"},
	"duolog topic": {"topics"}, "duolog group": {"groups"}, "duolog node": {"nodes", "broker", "brokers"},
	"duolog user": {"users"}, "duolog user add": {"create", "new", "alter"}, "duolog user remove": {"rm", "delete"},
	"duolog acl": {"acls", "permission", "permissions"}, "duolog acl add": {"create", "new", "allow"},
	"duolog acl remove":  {"rm", "delete"},
	"duolog acl explain": {"why", "can"}, "duolog quota": {"quotas"}, "duolog quota set": {"add", "alter"},
	"duolog quota remove": {"rm", "delete"},
	"duolog profile":      {"profiles", "context"}, "duolog profile set": {"create", "add"},
	"duolog cluster info": {"describe", "status", "metadata"}, "duolog topic trim": {"trim-prefix"},
	"list": {"ls"}, "describe": {"show", "info"}, "delete": {"rm", "remove"}, "create": {"add", "new"},
	"alter": {"update", "set"},
}

// commandHints explains how to do what a command of another tool does.
var commandHints = map[string]string{
	"duolog lag":                  "duolog group list shows the lag; see also duolog group describe NAME",
	"duolog group lag":            "duolog group list shows the lag; see also duolog group describe NAME",
	"duolog console":              "the web console is at the HTTP listener, by default http://127.0.0.1:8080/",
	"duolog login":                "save a login with duolog profile set NAME --login USER --login-password-file FILE",
	"duolog group seek":           "use duolog group reset NAME",
	"duolog group offsets":        "use duolog group describe NAME",
	"duolog topic offsets":        "use duolog topic describe NAME",
	"duolog topic add-partitions": "use duolog topic alter NAME --partitions TOTAL",
	"duolog topic alter-config":   "use duolog topic alter NAME --config KEY=VALUE",
	"duolog cluster health":       "use duolog doctor",
}

// AddAliases adds aliases to cmd's subcommands, except those that are the name of a sibling.
func AddAliases(cmd *cobra.Command) {
	taken := map[string]bool{}
	for _, c := range cmd.Commands() {
		taken[c.Name()] = true
	}
	for _, c := range cmd.Commands() {
		names := slices.Concat(commandAliases[c.CommandPath()], commandAliases[c.Name()])
		c.Aliases = append(c.Aliases, slices.DeleteFunc(names, func(name string) bool { return taken[name] })...)
		AddAliases(c)
	}
}

// NormalizeFlag maps a flag of another tool to duolog's name for it.
func NormalizeFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	switch name {
	case "bootstrap-server", "bootstrap-servers", "broker-list", "brokers":
		name = "bootstrap"
	case "consumer.config", "producer.config":
		name = "command-config"
	case "queues": // RocketMQ's term
		name = "partitions"
	}
	return pflag.NormalizedName(name)
}

// flagHints explains the duolog syntax for flags of other tools. %s is the command.
var flagHints = map[string]string{
	"json":               "use -o json",
	"format":             "use -o text or -o json",
	"execute":            "omit it: commands are executed unless --dry-run is given",
	"replication-factor": "omit it: every topic has a replica on each node of its shard",
	"replicas":           "omit it: every topic has a replica on each node of its shard",
	"from-beginning":     "use duolog consume TOPIC --from-beginning",
	"zookeeper":          "duolog does not use ZooKeeper; --bootstrap takes the address of any node",
	"create":             "use the subcommand: duolog topic create NAME",
	"list":               "use the subcommand: %s list",
	"describe":           "use the subcommand: %s describe NAME",
	"delete":             "use the subcommand: %s delete NAME",
	"alter":              "use the subcommand: %s alter NAME",
	"password":           "to keep it out of the shell history, use --password-file FILE, or - for standard input",
	"reset-offsets":      "use the subcommand: duolog group reset NAME",
}

// flagHint returns the hint for a flag of another tool, or "" if there is none.
func flagHint(cmd *cobra.Command, flag string) string {
	path, hint := cmd.CommandPath(), flagHints[flag]
	switch isGroup := flag == "group" || flag == "g"; {
	case isGroup && path == "duolog tail":
		return "duolog tail joins no group; use duolog consume TOPIC --group NAME"
	case isGroup && (strings.HasPrefix(path, "duolog group ") || strings.Contains(cmd.Use, "GROUP")):
		return "pass the group name as an argument: " + cmd.UseLine()
	case (flag == "topic" || flag == "t") && (strings.HasPrefix(path, "duolog topic ") ||
		strings.Contains(cmd.Use, "TOPIC")):
		return "pass the topic name as an argument: " + cmd.UseLine()
	case flag == "r" && path == "duolog topic create":
		return flagHints["replicas"]
	}
	if strings.Contains(hint, "%s") {
		hint = fmt.Sprintf(hint, path)
	}
	return hint
}
