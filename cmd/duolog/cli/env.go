// Package cli holds the parts that the client commands share: the connection and output flags, argument checks, shell
// completion, the selection of names, and the connection flags in suggested commands.
package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/output"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// Timeout is the overall timeout of a client command.
const Timeout = 30 * time.Second

// Env is the state that the subcommands of a client command share: how to reach the cluster, and how to print results.
// The flags fill it, and PrepareConnection completes it before a command runs.
type Env struct {
	dial.Dialer
	output.Printer
	// If OnDemand is set, the profile and the environment apply only with a connection flag on the command line.
	OnDemand bool

	profile   string
	arguments []string       // repeat the connection settings in suggested commands
	root      *cobra.Command // identifies the suggested commands
}

// NewEnv adds the flags shared by a command's subcommands.
func NewEnv(cmd *cobra.Command) *Env {
	env := &Env{}
	env.AddFlags(cmd.PersistentFlags())
	return env
}

// AddFlags adds the connection and output flags.
func (env *Env) AddFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&env.Bootstrap, "bootstrap", "b", "", BootstrapUsage+LocalByDefault)
	env.AddOutputFlag(flags)
	env.AddSecurityFlags(flags)
}

const (
	BootstrapUsage = "address of any listener of any node, or a list: a:9092,b:9092"
	LocalByDefault = " (default: the local node)"
)

// Call runs a command on a connection to the broker.
func (env *Env) Call(cmd *cobra.Command, do func(ctx context.Context, c *admin.Client) error) error {
	_, stop := output.StartActivity(cmd, "waiting for the cluster")
	defer stop()
	ctx, cancel := context.WithTimeout(cmd.Context(), Timeout)
	defer cancel()
	c, err := env.Connect(ctx)
	if err != nil {
		return dial.WithHint(err)
	}
	defer c.Close()
	return do(ctx, c)
}

// CallRocketMQ is Call for a command that uses the RocketMQ protocol.
func (env *Env) CallRocketMQ(cmd *cobra.Command, run func(ctx context.Context, c *rocketclient.Client) error) error {
	_, stop := output.StartActivity(cmd, "waiting for the cluster")
	defer stop()
	ctx, cancel := context.WithTimeout(cmd.Context(), Timeout)
	defer cancel()
	c, err := env.ConnectRocketMQ(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // all responses have been read
	return run(ctx, c)
}

// CallRegistry runs a command on the cluster's schema registry.
func (env *Env) CallRegistry(cmd *cobra.Command, do func(context.Context, *admin.Registry) error) error {
	return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
		r, err := c.Registry()
		if err != nil {
			return err
		}
		defer r.Close()
		return do(ctx, r)
	})
}
