package httpapi

import (
	"fmt"
	"net"
	"strconv"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/kraft/upgrade"
	"github.com/duolog/duolog/service/route"
)

type cluster struct {
	ID           string       `json:"id"`
	FeatureLevel int32        `json:"featureLevel"`
	Nodes        []node       `json:"nodes"`
	Shards       []shard      `json:"shards"`
	Quorum       admin.Quorum `json:"quorum"`
	Moving       int          `json:"moving"`
	// Placement is absent while the metadata quorum has no leader.
	Placement *placement.Report `json:"placement,omitempty"`
	// Upgrade is absent while the metadata quorum has no leader.
	Upgrade *upgrade.Status `json:"upgrade,omitempty"`
}

type node struct {
	ID           int32      `json:"id"`
	Roles        []string   `json:"roles"`
	Rack         string     `json:"rack"`
	Up           bool       `json:"up"`
	Drained      bool       `json:"drained"`
	Listeners    []listener `json:"listeners"`
	Version      string     `json:"version"`
	Started      int64      `json:"started"`
	DataDir      string     `json:"dataDir"`
	DiskFree     int64      `json:"diskFree"`
	DiskTotal    int64      `json:"diskTotal"`
	DiskDaysLeft float64    `json:"diskDaysLeft,omitempty"`
	Clients      int        `json:"clients"`
}

type listener struct {
	Name     string `json:"name"`
	Protocol string `json:"protocol"`
	Address  string `json:"address"`
}

type shard struct {
	Name       string         `json:"name"`
	Leader     image.NodeID   `json:"leader"`
	Replicas   []image.NodeID `json:"replicas"`
	InSync     []image.NodeID `json:"inSync"`
	Partitions int            `json:"partitions"`
}

func getCluster(c *call, k *admin.Client, _ none) (cluster, error) {
	reports, err := c.node.Nodes(c.ctx, c.caller)
	if err != nil {
		return cluster{}, err
	}
	img := c.node.Image()
	out := cluster{
		ID: img.ClusterID(), FeatureLevel: img.FeatureLevel(), Nodes: nodesOf(img, reports), Shards: shardsOf(img),
	}
	for s := range img.Shards() {
		if s.Before != nil {
			out.Moving += img.QueuesOn(s.ID)
		}
	}
	for t := range img.TopicsWithMoves() {
		for _, m := range t.Moves {
			if p, ok := route.PartitionOf(img, t, m.Partition); ok && p.Shard.Before == nil {
				out.Moving++
			}
		}
	}
	if out.Quorum, err = k.Quorum(c.ctx); len(out.Quorum.Voters) > 0 {
		err = nil // the result shows that there is no leader
	}
	if err == nil && out.Quorum.Leader >= 0 {
		out.Placement, _ = k.Placement(c.ctx, false) // the rest is useful without it
		out.Upgrade, _ = k.Cluster.UpgradeStatus(c.ctx)
	}
	return out, err
}

func nodesOf(img *image.Image, reports []stats.NodeStats) []node {
	all, byID := []node{}, map[int32]stats.NodeStats{}
	for _, f := range reports {
		byID[f.ID] = f
	}
	for n := range img.Nodes() {
		f, up := byID[int32(n.ID)]
		out := node{
			ID: int32(n.ID), Roles: []string{}, Rack: n.Rack, Up: up, Drained: n.Drained, Listeners: []listener{},
			Started: n.Registered,
			Version: f.Version, DataDir: f.DataDir, DiskFree: f.DiskFree, DiskTotal: f.DiskTotal,
			DiskDaysLeft: f.DiskDaysLeft, Clients: f.Clients,
		}
		if n.Role != image.ControllerRole {
			out.Roles = append(out.Roles, "broker")
		}
		if votes(img, n.ID) {
			out.Roles = append(out.Roles, "controller")
		}
		for _, l := range n.Listeners {
			if image.BaseListener(l.Name) == l.Name {
				out.Listeners = append(out.Listeners,
					listener{l.Name, l.Protocol, net.JoinHostPort(l.Host, strconv.Itoa(l.Port))})
			}
		}
		all = append(all, out)
	}
	return all
}

func votes(img *image.Image, id image.NodeID) bool {
	q, ok := img.Quorum()
	if !ok {
		return true // a single-node cluster
	}
	m, _ := q.Member(id)
	return m.Voter
}

func shardsOf(img *image.Image) []shard {
	all := []shard{}
	for s := range img.Shards() {
		out := shard{Name: s.Name, Leader: s.Leader, InSync: array(img.InSync(s)), Partitions: img.QueuesOn(s.ID)}
		for _, r := range s.Replicas {
			out.Replicas = append(out.Replicas, r.Node)
		}
		all = append(all, out)
	}
	return all
}

// checkNode rejects the id of an unregistered node.
func (c *call) checkNode(id int32) error {
	if _, ok := c.node.Image().Node(image.NodeID(id)); !ok {
		return fmt.Errorf("node %d %w", id, broker.ErrNotFound)
	}
	return nil
}

type ofNode struct {
	Node int32 `path:"node"`
}

type moved struct {
	Partitions int `json:"partitions"`
}

func drainNode(c *call, k *admin.Client, in ofNode) (out moved, err error) {
	out.Partitions, err = k.Drain(c.ctx, in.Node)
	return out, err
}

func cancelDrain(c *call, k *admin.Client, in ofNode) (moved, error) {
	n, err := k.CancelDrain(c.ctx, in.Node)
	return moved{n}, err
}

func removeNode(c *call, k *admin.Client, in ofNode) (none, error) {
	return none{}, k.RemoveNode(c.ctx, in.Node)
}

func addVoter(c *call, k *admin.Client, in ofNode) (none, error) {
	return none{}, k.SetVoter(c.ctx, in.Node, true)
}

func removeVoter(c *call, k *admin.Client, in ofNode) (none, error) {
	return none{}, k.SetVoter(c.ctx, in.Node, false)
}
