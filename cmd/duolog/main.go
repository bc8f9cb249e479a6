package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	_ "time/tzdata" // what TZ names, where the system has no files of zones, as in an image

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/text"
)

// version is set by the linker. A binary that go install made has the module's.
var version string

func init() {
	if build, ok := debug.ReadBuildInfo(); version == "" && ok {
		version = strings.Trim(build.Main.Version, "()") // "(devel)" where nobody knows
	}
	version = cmp.Or(version, "devel")
}

// errUsage marks a command line that makes no sense, as opposed to one that failed.
var errUsage = admin.ErrUsage

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // the first signal asks, the second one does not
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run executes one command line and returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr writer) int {
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	fmt.Fprintln(stderr, "duolog: "+text.Escape(strings.ReplaceAll(err.Error(), "\n", "; ")))
	if errors.Is(err, errUsage) {
		return 2
	}
	return 1
}

// moreCommands are those that only some builds have.
var moreCommands []func() *cobra.Command

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "duolog",
		Short: "One message broker for Kafka clients and RocketMQ clients",
		Long: "One message broker for Kafka clients and RocketMQ clients, and its tools.\n\n" +
			"Exit status: 0 it is done, 1 it failed and one line says why, 2 the command line makes no sense.",
		Example:       "  duolog start\n  duolog produce hello world\n  duolog tail hello\n  duolog doctor",
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddCommand(
		newStart(),
		newDemo(),
		newHealth(),
		newDoctor(),
		newTopic(),
		newProduce(),
		newTail(),
		newGet(),
		newTrace(),
		newGroup(),
		newDLQ(),
		newDelay(),
		newTxn(),
		newUser(),
		newACL(),
		newQuota(),
		newConfig(),
		newQuorum(),
		newBench(),
		newLog(),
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
		if cmd.RunE == nil { // its verbs have the work
			cmd.Args, cmd.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
	root.PersistentPreRunE = checkOutput
	root.Version = version
	root.SetVersionTemplate("duolog {{.Version}}\n")
	root.SetGlobalNormalizationFunc(otherFlag)
	takeOtherVerbs(root)
	nameMistakes(root)
	return root
}

// checkOutput refuses a form of output that no command has.
func checkOutput(cmd *cobra.Command, _ []string) error {
	if f := cmd.Flags().Lookup("output"); f != nil && f.Value.String() != "text" && f.Value.String() != "json" {
		return fmt.Errorf("%w: --output is %q, allowed is text or json", errUsage, f.Value)
	}
	return nil
}

func newVersion() *cobra.Command {
	d := &dial{}
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.say(cmd.OutOrStdout(), map[string]string{"version": version}, "duolog %s", version)
		},
	}
	cmd.Flags().StringVarP(&d.output, "output", "o", "text", "text or json")
	return cmd
}
