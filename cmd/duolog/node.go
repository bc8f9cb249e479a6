package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/output"
)

func newNode() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "List, rebalance, drain and remove the nodes of the cluster",
	}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(newNodeList(env), newNodeDrain(env), newNodeRebalance(env), withNode(env, &cobra.Command{
		Use: "remove NODE", Example: "  duolog node remove 3",
		Short: "Unregister a permanently stopped node; its replicas and its vote move to other nodes",
	}, "is removed", func(ctx context.Context, c *admin.Client, id int32) error { return c.RemoveNode(ctx, id) }))
	return cmd
}

func newNodeList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List all nodes, including those not serving clients",
		Long: `List all nodes. SERVING is the cluster's view, which changes a few seconds after a node fails.
REACHABLE shows whether the node's Kafka address accepts a connection from this machine now.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				nodes, err := listNodes(ctx, c)
				if err != nil {
					return err
				}
				return env.Print(cmd.OutOrStdout(), nodes, func(w io.Writer) error { return writeNodes(w, nodes) })
			})
		},
	}
}

// listedNode is a node and the result of connecting to it. The cluster needs a few seconds to notice a failed node.
type listedNode struct {
	admin.Node
	Reachable *bool `json:"reachable,omitempty"` // from this machine; nil without a Kafka address
}

func (n *listedNode) address() string { return net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))) }

func listNodes(ctx context.Context, c *admin.Client) ([]listedNode, error) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	listed := make([]listedNode, len(nodes))
	var probes sync.WaitGroup
	for i, n := range nodes {
		listed[i].Node = n
		if n.Host != "" {
			probes.Go(func() { listed[i].Reachable = new(dial.Accepts(ctx, listed[i].address())) })
		}
	}
	probes.Wait()
	return listed, nil
}

func writeNodes(w io.Writer, nodes []listedNode) error {
	table := output.NewTable(w, "NODE", "ROLES", "RACK", "KAFKA ADDRESS", "SERVING", "REACHABLE")
	for _, n := range nodes {
		address, reachable := "-", "-"
		if n.Reachable != nil {
			address = n.address()
			reachable = output.YesNo(*n.Reachable)
		}
		table.Row(n.ID, output.OrDash(strings.Join(n.Roles, ",")), output.OrDash(n.Rack), address,
			output.YesNo(!n.Hidden), reachable)
	}
	return table.Flush()
}

// withNode completes cmd as a command that runs do on one node and then prints done.
func withNode(
	env *cli.Env, cmd *cobra.Command, done string, do func(context.Context, *admin.Client, int32) error,
) *cobra.Command {
	cmd.Args = cli.Exactly("a node id")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := nodeID(args[0])
		if err != nil {
			return err
		}
		return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
			if err := do(ctx, c, id); err != nil {
				return aboutNode(id, err)
			}
			return env.Printf(cmd.OutOrStdout(), map[string]any{"node": id, "now": done}, "node %d %s", id, done)
		})
	}
	return cmd
}

// aboutNode prefixes an error with the node id, unless it already starts with one.
func aboutNode(id int32, err error) error {
	if strings.HasPrefix(err.Error(), "node ") {
		return err
	}
	return fmt.Errorf("node %d: %w", id, err)
}

func nodeID(text string) (int32, error) {
	id, err := strconv.ParseInt(text, 10, 32)
	if err != nil || id < 0 {
		return 0, fmt.Errorf("%w: invalid node id %q", admin.ErrUsage, text)
	}
	return int32(id), nil
}
