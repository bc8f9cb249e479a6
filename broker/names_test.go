package broker

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A group whose name is invalid UTF-8 only loses its metrics row, and such a setting value is rejected with an error
// message.
func TestInvalidUTF8Names(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	ensure(t, b, "orders", 1)
	admin := operate(t, b)
	for _, group := range []string{"caf\xe9", "a\nb\x1b[2J", "plain"} {
		offsets := kadm.Offsets{}
		offsets.AddOffset("orders", 0, 0, -1)
		if responses, err := admin.CommitOffsets(testContext(t), group, offsets); err != nil ||
			responses.Error() != nil {
			t.Fatalf("group %q: %v, %v", group, err, responses.Error())
		}
		if had, err := admin.FetchOffsets(testContext(t), group); err != nil || had["orders"][0].At != 0 {
			t.Errorf("group %q has committed %+v, %v", group, had, err)
		}
	}
	want := `{group="a\\nb\\x1b[2J",topic="orders"} 0 {group="caf�",topic="orders"} 0 {group="plain",topic="orders"} 0`
	if got := strings.Join(rowsOf(b, "duolog_group_lag_records"), " "); got != want {
		t.Errorf("lag %s, want %s", got, want)
	}
	for _, setting := range []string{"cluster.name=caf\xe9", "cluster.name=a\nb", "rocketmq.advertised.host=caf\xe9"} {
		if err := admin.set([]string{setting}, 1); err == nil ||
			!strings.Contains(err.Error(), strings.SplitN(setting, "=", 2)[0]) {
			t.Errorf("%q: %v", setting, err)
		}
	}
}

// Builds before 0.1.0 stored client-supplied names unvalidated. A node with such names starts and serves its metrics.
func TestStoredInvalidUTF8Names(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	b := open(t, o)
	topic := ensure(t, b, "orders", 1)
	store, _ := node{b}.Store(topic.Queues[0].Shard)
	for i, group := range []string{"caf\xe9", "caf\xe8"} {
		committed := []rocketcore.CommittedOffset{
			{Queue: queue(topic, 0), Offset: message.Offset(5 - i), LeaderEpoch: -1},
		}
		must.OK(t, store.Offsets().Commit(testContext(t), group, committed))
	}
	name := "caf\xe9"
	change := &controller.AlterNodeSettings{
		Nodes: []controller.ConfigChange{{Ops: []controller.ConfigOp{{Name: "cluster.name", Value: &name}}}},
	}
	if _, err := b.meta.Propose(testContext(t), change); err != nil {
		t.Fatal(err)
	}
	must.OK(t, b.Close())
	b = open(t, o)
	admin := operate(t, b)
	offsetOf := func() int64 {
		had, err := admin.FetchOffsets(testContext(t), "caf\xe9")
		must.OK(t, err)
		if at, ok := had.Lookup("orders", 0); ok {
			return at.At
		}
		return -1
	}
	offsetOf() // waits until the coordinator has loaded its groups
	page := httptest.NewRecorder()
	b.metrics.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	if page.Code != 200 {
		t.Errorf("/metrics returned %d: %.200s", page.Code, page.Body)
	}
	if got := strings.Join(rowsOf(b, "duolog_group_members"), " "); got != `{group="caf�"} 0` {
		t.Errorf("groups %s", got)
	}
	if got := b.now().Cluster.Name; got != "duolog" {
		t.Errorf("the cluster is called %q", got)
	}
	if shown := admin.describe("cluster.name"); !strings.HasPrefix(shown, "caf� ") {
		t.Errorf("cluster.name is shown as %q", shown)
	}
	// The group keeps its offsets and can be deleted.
	if at := offsetOf(); at != 4 { // the later of the two
		t.Errorf("the group is at %d", at)
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 2, -1)
	if responses, err := admin.CommitOffsets(testContext(t), "caf\xe9", offsets); err != nil ||
		responses.Error() != nil {
		t.Fatal(err, responses.Error())
	}
	if at := offsetOf(); at != 2 {
		t.Errorf("the group has committed 2 and is at %d", at)
	}
	if deleted, err := admin.DeleteGroups(testContext(t), "caf\xe9"); err != nil || deleted.Error() != nil {
		t.Fatal(err, deleted.Error())
	}
	if at := offsetOf(); at != -1 {
		t.Errorf("the deleted group is at %d", at)
	}
}
