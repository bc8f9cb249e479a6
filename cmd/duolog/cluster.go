package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

func newCluster() *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Short: "Show an overview of the cluster"}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(&cobra.Command{
		Use:   "info",
		Short: "Show the cluster's id, nodes and totals",
		Long: `Show the cluster's id, its nodes, and the number of topics, partitions and groups that the user may
describe. A dash stands for a value that is unavailable. duolog doctor checks the cluster's health in depth.`,
		Example: "  duolog cluster info -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				info, err := describeCluster(ctx, c)
				if err != nil {
					return err
				}
				return env.Print(cmd.OutOrStdout(), info, info.write)
			})
		},
	})
	return cmd
}

// clusterInfo is the output of duolog cluster info. Numbers are -1 if they are unavailable.
type clusterInfo struct {
	ID              string       `json:"id"`
	QuorumLeader    int64        `json:"quorumLeader"`
	Topics          int          `json:"topics"`
	Partitions      int          `json:"partitions"`
	UnderReplicated int          `json:"underReplicatedPartitions"`
	Unavailable     int          `json:"unavailablePartitions"` // for writes
	Groups          int64        `json:"groups"`
	Nodes           []listedNode `json:"nodes"`
}

func describeCluster(ctx context.Context, c *admin.Client) (*clusterInfo, error) {
	members, errMembers := c.Members(ctx)
	nodes, errNodes := listNodes(ctx, c)
	topics, errTopics := c.Topics(ctx)
	if err := cmp.Or(errMembers, errNodes, errTopics); err != nil {
		return nil, err
	}
	info := &clusterInfo{ID: members.ClusterID, QuorumLeader: -1, Groups: -1, Nodes: nodes}
	for _, t := range topics {
		if cli.IsSystemTopic(t) {
			continue
		}
		info.Topics++
		info.Partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			if len(p.InSync) < len(p.Replicas) {
				info.UnderReplicated++
			}
			if p.Leader < 0 || !p.Writable() {
				info.Unavailable++
			}
		}
	}
	if q, err := c.Quorum(ctx); err == nil {
		info.QuorumLeader = int64(q.Leader)
	}
	if groups, err := c.Groups(ctx); err == nil {
		info.Groups = int64(len(groups))
	}
	return info, nil
}

func (i *clusterInfo) write(w io.Writer) error {
	fmt.Fprintf(w, "cluster         %s\nquorum leader   %s\ntopics          %d\n"+
		"partitions      %d (%d under-replicated, %d unavailable)\ngroups          %s\n\n",
		text.Name(i.ID), output.OrNone(i.QuorumLeader), i.Topics, i.Partitions, i.UnderReplicated, i.Unavailable,
		output.OrNone(i.Groups))
	return writeNodes(w, i.Nodes)
}
