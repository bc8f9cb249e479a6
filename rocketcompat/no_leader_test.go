package rocketcompat

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

// loseMajority adds a nonexistent second voter to the shard, calls meanwhile before the leader notices, and waits until
// it does.
func (n *testNode) loseMajority(meanwhile func()) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	must.OK(n.t, n.store.Log().AddLearner(ctx, 2))
	must.OK(n.t, n.store.Log().Promote(ctx, 2))
	meanwhile()
	for !n.store.Log().NoMajority() {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			n.t.Fatal("a replica leads without a majority")
		}
	}
}

// TestWithoutAMajority checks that a replica without a leader, which may be behind the others, does not rewind a
// consumer whose offset is beyond its end. Producers get a timely error: the message is not stored, or the outcome is
// unknown.
func TestWithoutAMajority(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("orders", 1)
	n.topic("empty", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(sendV2("orders", 0, "x", "")), remoting.Success)
	rejected := func(request *remoting.Command, remark string) {
		t.Helper()
		response := c.call(request)
		wantCode(t, response, remoting.SystemError) // a code that clients retry
		if !strings.Contains(response.Remark, "in-sync replicas not enough") ||
			!strings.Contains(response.Remark, remark) {
			t.Errorf("the remark is %q, want %q in it", response.Remark, remark)
		}
	}
	n.loseMajority(func() { rejected(sendV2("orders", 0, "x", ""), "may or may not be stored") })
	rejected(sendV2("orders", 0, "x", ""), "start them")
	wantCode(t, c.call(pullRequest("orders", 0, 0)), remoting.Success)
	rejected(pullRequest("orders", 0, 7), "start them")
	rejected(pullRequest("empty", 0, 7), "start them")
}
