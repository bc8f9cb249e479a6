package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
)

func newNode() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "List the nodes of the cluster, empty them, and remove those that have stopped for good",
	}
	d := newDial(cmd)
	cmd.AddCommand(d.listNodes(), d.drainNode(), d.withNode(&cobra.Command{
		Use: "remove NODE", Example: "  duolog node remove 3",
		Short: "Forget a node that has stopped for good; its replicas go to other nodes",
	}, "is forgotten", func(ctx context.Context, c *admin.Client, id int32) error { return c.RemoveNode(ctx, id) }))
	return cmd
}

func (d *dial) listNodes() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the nodes, those too that clients are not led to",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				nodes, err := c.Nodes(ctx)
				if err != nil {
					return fmt.Errorf("the nodes of the cluster: %w", err)
				}
				return d.print(cmd.OutOrStdout(), nodes, func(w writer) error {
					table := newTable(w, "NODE", "ROLES", "RACK", "KAFKA ADDRESS", "SERVES")
					for _, n := range nodes {
						address := "-"
						if n.Host != "" {
							address = net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port)))
						}
						roles, rack := cmp.Or(strings.Join(n.Roles, ","), "-"), cmp.Or(n.Rack, "-")
						table.row(n.ID, roles, rack, address, yesNo(!n.Hidden))
					}
					return table.flush()
				})
			})
		},
	}
}

func (d *dial) drainNode() *cobra.Command {
	var wait time.Duration
	var callBack bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move a node's replicas to other nodes, so that it can be stopped for good",
		Long: `Move a node's replicas to other nodes, so that it can be stopped for good, and wait until they have arrived.

Afterwards stop the node and say "duolog node remove". Until they have arrived, they can be called back.`,
		Example: "  duolog node drain 2\n  duolog node drain 2 --cancel",
		Args:    exactly("a node's id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := nodeID(args[0])
			if err != nil {
				return err
			}
			moving := 0
			err = d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				if callBack {
					moving, err = c.CallBack(ctx, id)
				} else {
					moving, err = c.Drain(ctx, id)
				}
				return err
			})
			if err != nil {
				return fmt.Errorf("node %d: %w", id, err)
			}
			if callBack {
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s stay on node %d\n", count(moving, "partition"), id)
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s of node %d on their way to other nodes\n", count(moving, "partition"), id)
			return d.awaitMoved(cmd, id, wait)
		},
	}
	cmd.Flags().BoolVar(&callBack, "cancel", false, "have those stay that are still on their way")
	cmd.Flags().DurationVar(&wait, "wait", time.Hour, "how long to wait until they have arrived; 0: not at all")
	return cmd
}

// awaitMoved returns when no partition is on its way any more.
func (d *dial) awaitMoved(cmd *cobra.Command, id int32, wait time.Duration) error {
	for until := time.Now().Add(wait); wait > 0; {
		moving := 0
		err := d.call(cmd, func(ctx context.Context, c *admin.Client) (err error) {
			moving, err = c.Moving(ctx)
			return err
		})
		switch {
		case err != nil:
			return err
		case moving == 0:
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "node %d can be stopped, and then removed\n", id)
			return err
		case time.Now().After(until):
			return fmt.Errorf("%s are still on their way after %v; they go on", count(moving, "partition"), wait)
		}
		select {
		case <-time.After(time.Second):
		case <-cmd.Context().Done():
			return cmd.Context().Err()
		}
	}
	return nil
}

// withNode makes a verb of what is done with one node, and says that it is done.
func (d *dial) withNode(cmd *cobra.Command, done string, do func(context.Context, *admin.Client, int32) error) *cobra.Command {
	cmd.Args = exactly("a node's id")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := nodeID(args[0])
		if err != nil {
			return err
		}
		return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
			err := do(ctx, c, id)
			if err != nil && !strings.HasPrefix(err.Error(), "node ") { // it may name the node by itself
				err = fmt.Errorf("node %d: %w", id, err)
			}
			if err != nil {
				return err
			}
			return d.say(cmd.OutOrStdout(), map[string]any{"node": id, "now": done}, "node %d %s", id, done)
		})
	}
	return cmd
}

func nodeID(text string) (int32, error) {
	id, err := strconv.ParseInt(text, 10, 32)
	if err != nil || id < 0 {
		return 0, fmt.Errorf("%w: %q is no node's id", errUsage, text)
	}
	return int32(id), nil
}
