package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// clientTimeout is the overall timeout of a client command.
const clientTimeout = 30 * time.Second

// Env is the state that the subcommands of a client command share: how to reach the cluster, and how to print results.
// The flags fill it, and prepareConnection completes it before a command runs.
type Env struct {
	Dialer
	Printer
	// If onDemand is set, the profile and the environment apply only with a connection flag on the command line.
	onDemand bool

	profile   string
	arguments []string       // repeat the connection settings in suggested commands
	root      *cobra.Command // identifies the suggested commands
}

// newEnv adds the flags shared by a command's subcommands.
func newEnv(cmd *cobra.Command) *Env {
	env := &Env{}
	env.addFlags(cmd.PersistentFlags())
	return env
}

// addFlags adds the connection and output flags.
func (env *Env) addFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&env.bootstrap, "bootstrap", "b", "", bootstrapUsage+localByDefault)
	env.addOutputFlag(flags)
	env.addSecurity(flags)
}

const (
	bootstrapUsage = "address of any listener of any node, or a list: a:9092,b:9092"
	localByDefault = " (default: the local node)"
)

// call runs a command on a connection to the broker.
func (env *Env) call(cmd *cobra.Command, do func(ctx context.Context, c *admin.Client) error) error {
	_, stop := startActivity(cmd, "waiting for the cluster")
	defer stop()
	ctx, cancel := context.WithTimeout(cmd.Context(), clientTimeout)
	defer cancel()
	c, err := env.connect(ctx)
	if err != nil {
		return withDialHint(err)
	}
	defer c.Close()
	return do(ctx, c)
}

// callRocketMQ is call for a command that uses the RocketMQ protocol.
func (env *Env) callRocketMQ(cmd *cobra.Command, run func(ctx context.Context, c *rocketclient.Client) error) error {
	_, stop := startActivity(cmd, "waiting for the cluster")
	defer stop()
	ctx, cancel := context.WithTimeout(cmd.Context(), clientTimeout)
	defer cancel()
	c, err := env.connectRocketMQ(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // all responses have been read
	return run(ctx, c)
}

// callRegistry runs a command on the cluster's schema registry.
func (env *Env) callRegistry(cmd *cobra.Command, do func(context.Context, *admin.Registry) error) error {
	return env.call(cmd, func(ctx context.Context, c *admin.Client) error {
		r, err := c.Registry()
		if err != nil {
			return err
		}
		defer r.Close()
		return do(ctx, r)
	})
}

// Printer prints the results of a command in the format of --output.
type Printer struct {
	output string
	// rewrite, if set, is applied to the whole of a text.
	rewrite func(string) string
}

// addOutputFlag adds --output.
func (p *Printer) addOutputFlag(flags *pflag.FlagSet) {
	flags.StringVarP(&p.output, "output", "o", "text", "text or json")
}

// print writes a value as JSON, or as text by the given function.
func (p *Printer) print(w io.Writer, value any, text func(w io.Writer) error) error {
	switch {
	case p.output == "json":
		return writeJSON(w, value, "  ")
	case p.rewrite == nil:
		return text(w)
	}
	var report strings.Builder
	err := text(&report)
	_, writeErr := io.WriteString(w, p.rewrite(report.String()))
	return cmp.Or(err, writeErr)
}

// printf writes value as JSON, or a formatted line in text mode.
func (p *Printer) printf(w io.Writer, value any, format string, args ...any) error {
	return p.print(w, value, resultf(value, format, args...).text)
}

// result is the output of a command in both formats.
type result struct {
	value any
	text  func(w io.Writer) error
}

// resultf returns a result whose text is one formatted line.
func resultf(value any, format string, args ...any) result {
	return result{value, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, format+"\n", args...)
		return err
	}}
}
