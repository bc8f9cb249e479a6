package system

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

// duolog runs a CLI command against a node.
func (c *cluster) duolog(m *member, args ...string) string {
	c.t.Helper()
	return string(duolog(c.t, append(args, "--bootstrap", m.kafka)...))
}

// votes reports whether exactly these nodes are the metadata quorum's voters and are reachable.
func (c *cluster) votes(ctx context.Context, observer *member, ids ...int32) bool {
	c.t.Helper()
	var quorum struct {
		Voters []struct {
			ID     int32 `json:"id"`
			Active bool  `json:"active"`
		} `json:"voters"`
	}
	text := c.duolog(observer, "quorum", "status", "-o", "json")
	must.OK(c.t, json.Unmarshal([]byte(text), &quorum))
	var active []int32
	for _, v := range quorum.Voters {
		if v.Active {
			active = append(active, v.ID)
		}
	}
	slices.Sort(active)
	return slices.Equal(active, ids)
}

// join starts another node as an observer of the quorum.
func (c *cluster) join(ctx context.Context, id int32) *member {
	c.t.Helper()
	first := c.members[0]
	m := &member{id: id, log: first.log, options: node.Options{
		DataDir: c.t.TempDir(), Log: first.log, Args: slices.Clone(first.options.Args),
	}}
	listeners, err := node.FreeListeners()
	must.OK(c.t, err)
	controller, err := node.FreeAddresses(1)
	must.OK(c.t, err)
	m.options.Listeners = listeners + ",CONTROLLER://" + controller[0]
	set := func(flag, value string) {
		i := slices.Index(m.options.Args, flag)
		m.options.Args[i+1] = value
	}
	set("--node-id", fmt.Sprint(id))
	set("--advertised-listeners", "CONTROLLER://"+controller[0])
	must.OK(c.t, m.start(ctx))
	c.members = append(c.members, m)
	return m
}

// awaitReplicas waits until every partition has three in-sync replicas, none of them on node without.
func (c *cluster) awaitReplicas(ctx context.Context, observer *member, without int32) {
	c.t.Helper()
	whole := false
	c.pollPartitions(ctx, observer, func(partitions []kmsg.MetadataResponseTopicPartition) bool {
		whole = !slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return len(p.Replicas) != members || len(p.ISR) != members || slices.Contains(p.Replicas, without)
		})
		return whole
	})
	if !whole {
		c.t.Fatalf("without node %d, not all partitions have %d replicas that are in step", without, members)
	}
}

// TestNodesJoinAndLeave runs under load: a node returns with an empty disk, a fourth joins, another is drained, and an
// original node is killed and removed. After each step the quorum and the shards must have three replicas again.
func TestNodesJoinAndLeave(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 12*time.Minute)
	defer cancel()
	c := startCluster(ctx, t)
	c.startLoad(ctx)
	c.awaitWrites(ctx, "at first")
	first, second, third := c.members[0], c.members[1], c.members[2]

	c.load.Note("node 3 loses its disk")
	third.node.Kill()
	must.OK(t, os.RemoveAll(third.options.DataDir))
	if err := third.start(ctx); err != nil {
		t.Fatalf("with an empty disk: %v", err)
	}
	eventually(ctx, t, "node 3 votes again", func() bool { return c.votes(ctx, first, 1, 2, 3) })

	c.load.Note("node 4 joins")
	fourth := c.join(ctx, 4)
	c.duolog(second, "quorum", "add", "4")
	eventually(ctx, t, "node 4 votes", func() bool { return c.votes(ctx, second, 1, 2, 3, 4) })

	c.load.Note("node 2 is emptied")
	c.duolog(second, "node", "drain", "2")
	c.awaitReplicas(ctx, fourth, 2)
	if !c.votes(ctx, fourth, 1, 3, 4) {
		t.Error("the drained node still votes")
	}
	c.duolog(second, "node", "drain", "2", "--cancel")

	c.load.Note("node 1 dies for good")
	first.node.Kill()
	eventually(ctx, t, "node 1 is hidden", func() bool {
		return !strings.Contains(c.duolog(fourth, "node", "list"), first.kafka+"   yes")
	})
	c.duolog(fourth, "node", "remove", "1")
	c.awaitReplicas(ctx, fourth, 1)
	c.awaitWrites(ctx, "without node 1")
	c.checkHistory(ctx)
}
