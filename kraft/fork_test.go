package kraft

import (
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
)

// Directories copied at different times form one quorum that tolerates the loss of any node. The replica with the
// latest copy adopts the log of the majority that continued without it.
func TestDivergedCopiesConverge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		all := []image.NodeID{1, 2, 3}
		c.start(t, all...)
		copies := map[image.NodeID]*vfs.Fault{}
		for _, id := range all {
			leader, _ := c.leader(t)
			must.OK(t, create(t.Context(), leader, fmt.Sprint("before-copy-", id), 1))
			<-time.After(time.Second) // virtual time
			copies[id] = c.disks[id].Copy(vfs.DropUnsynced)
		}
		for _, id := range all {
			c.kill(t, id)
		}
		c.disks = copies
		c.start(t, 1, 2)
		must.OK(t, create(t.Context(), c.nodes[1], "later", 1))
		c.start(t, 3)
		odd := c.nodes[3]
		if _, ok := odd.Image().Topic("later"); !ok {
			t.Error("the node with the newest copy lacks a topic that the other nodes have")
		}
		if _, ok := odd.Image().Topic("before-copy-3"); ok {
			t.Error("the node has a topic that the other nodes lack")
		}
		for range 600 {
			leader, _ := c.leader(t)
			if s := leader.Status(); len(s.Voters) == 3 && len(s.Learners) == 0 && s.Voters[2] == odd.Status().Replica {
				break
			}
			<-time.After(100 * time.Millisecond)
		}
		c.kill(t, 1)
		if err := create(t.Context(), odd, "without-another", 1); err != nil {
			t.Errorf("the quorum does not survive the end of another node: %v", err)
		}
	})
}
