package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
	_ "time/tzdata" // time zones for systems without zoneinfo files, such as the image

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/logcmd"
	"github.com/duolog/duolog/cmd/duolog/mirrorcmd"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/schemacmd"
	"github.com/duolog/duolog/cmd/duolog/suggest"
	"github.com/duolog/duolog/internal/buildinfo"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// version can be overridden by the linker.
var version = buildinfo.Version

func init() { dial.ClientID = "duolog " + version }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	allowForcedExit(ctx, stop)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// duplicateSignalWindow is the time in which further signals count as the first one. A wrapper such as timeout(1)
// signals both its child and its process group, so one request to stop can arrive twice.
const duplicateSignalWindow = time.Second

// allowForcedExit calls restore, after which a signal kills the process, once the first signal has canceled ctx.
func allowForcedExit(ctx context.Context, restore func()) {
	context.AfterFunc(ctx, func() { time.AfterFunc(duplicateSignalWindow, restore) })
}

// run executes one command line and returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	err = cli.ErrorWithConnection(cmd, err)
	message := text.RedactURLs(strings.ReplaceAll(err.Error(), "\n", "; "))
	if !cmd.DisableFlagParsing && wantsJSON(args) {
		_ = output.WriteJSON(stderr, errorOutput{errorCode(err), strings.TrimPrefix(message, "usage: ")}, "")
	} else {
		fmt.Fprintln(stderr, "duolog: "+text.Escape(message))
	}
	if errors.Is(err, admin.ErrUsage) {
		return 2
	}
	return 1
}

// wantsJSON reports whether a command line selects JSON output. It also works if parsing stopped before that flag.
func wantsJSON(args []string) bool {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.SetOutput(io.Discard)
	output := flags.StringP("output", "o", "", "")
	_ = flags.Parse(args) // an invalid command line has already been reported
	return *output == "json"
}

// errorOutput is an error in JSON. It has the fields of the HTTP API's errors.
type errorOutput struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func errorCode(err error) string {
	if dial.IsDenied(err) {
		return "forbidden"
	}
	return cmp.Or(map[error]string{
		admin.ErrUsage: "invalid", admin.ErrForbidden: "forbidden", admin.ErrNotFound: "not_found",
		admin.ErrConflict: "conflict", admin.ErrUnavailable: "unavailable", client.ErrThrottled: "quota_exceeded",
	}[admin.Kind(err)], "failed")
}

// moreCommands holds the commands that depend on build tags.
var moreCommands []func() *cobra.Command

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "duolog",
		Short: "One message broker for Kafka, RocketMQ and MQTT clients",
		Long: "One message broker for Kafka, RocketMQ and MQTT clients, and its tools.\n\nExit status: 0 " +
			"on success, 1 on failure (with a one-line error), 2 on invalid usage.",
		Example:       "  duolog start\n  duolog produce hello world\n  duolog tail hello\n  duolog doctor",
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddCommand(
		newStart(),
		newDemo(),
		newHealth(),
		newDoctor(),
		newProfile(),
		newCluster(),
		newTopic(),
		newPartition(),
		newProduce(),
		newConsume(),
		newTail(),
		newGet(),
		newTrace(),
		newGroup(),
		newDLQ(),
		newDelay(),
		newTxn(),
		newMQTT(),
		mirrorcmd.New(),
		newUser(),
		newACL(),
		newTLS(),
		newQuota(),
		schemacmd.New(),
		newConfig(),
		newQuorum(),
		newUpgrade(),
		newBench(),
		logcmd.New(),
		newBackup(),
		newRestore(),
		newVersion(),
		newNode(),
		newMqadmin(),
	)
	for _, more := range moreCommands {
		root.AddCommand(more())
	}
	for _, cmd := range append(root.Commands(), root) {
		if cmd.RunE == nil { // a parent of subcommands
			cmd.Args, cmd.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkOutput(cmd); err != nil {
			return err
		}
		return cli.PrepareConnection(cmd)
	}
	root.Version = version
	root.SetVersionTemplate("duolog {{.Version}}\n")
	root.SetGlobalNormalizationFunc(suggest.NormalizeFlag)
	cli.AcceptDays(root)
	suggest.AddAliases(root)
	suggest.AddSuggestions(root)
	return root
}

// checkOutput rejects an unknown --output format.
func checkOutput(cmd *cobra.Command) error {
	if f := cmd.Flags().Lookup("output"); f != nil && f.Value.String() != "text" && f.Value.String() != "json" {
		return fmt.Errorf("%w: invalid --output %q; use text or json", admin.ErrUsage, f.Value)
	}
	return nil
}

func newVersion() *cobra.Command {
	out := &output.Printer{}
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return out.Printf(cmd.OutOrStdout(), map[string]string{"version": version}, "duolog %s", version)
		},
	}
	out.AddOutputFlag(cmd.Flags())
	return cmd
}
