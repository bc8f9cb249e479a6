package leader

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
)

type request struct{ Number int }

// testCluster has three nodes. Node 1 leads shard 1, shard 2 has no leader, and shard 3 is led by node 3, which is
// unreachable.
type testCluster struct {
	nodes    map[image.NodeID]*Services
	services map[image.NodeID]*Service[request, string]
}

func newTestCluster(t *testing.T) *testCluster {
	t.Helper()
	replicas := []image.Replica{{Node: 1, ID: 1}, {Node: 2, ID: 2}, {Node: 3, ID: 3}}
	img, err := new(image.Image).Apply(
		&image.Shard{ID: 1, Name: "a", Replicas: replicas, Leader: 1, Term: 1},
		&image.Shard{ID: 2, Name: "b", Replicas: replicas, Leader: image.NoNode},
		&image.Shard{ID: 3, Name: "c", Replicas: replicas, Leader: 3, Term: 1})
	must.OK(t, err)
	w := &testCluster{map[image.NodeID]*Services{}, map[image.NodeID]*Service[request, string]{}}
	for id := image.NodeID(1); id <= 3; id++ {
		w.nodes[id] = New(id, func() *image.Image {
			return img
		}, func(ctx context.Context, to image.NodeID, message []byte) ([]byte, error) {
			if to == 3 {
				return nil, errors.New("out of reach")
			}
			return w.nodes[to].Serve(ctx, message)
		})
		w.services[id] = Provide(w.nodes[id], "double",
			func(_ context.Context, shard image.ShardID, q *request) (string, error) {
				if q.Number < 0 {
					return "", errors.New("too low")
				}
				return fmt.Sprintf("node %d, shard %d: %d", id, shard, 2*q.Number), nil
			})
	}
	return w
}

// The leader handles a request from any node. CallAny falls back to another replica.
func TestCallReachesLeader(t *testing.T) {
	w := newTestCluster(t)
	for _, tt := range []struct {
		from   image.NodeID
		shard  image.ShardID
		any    bool
		number int
		want   string
		fails  string
	}{
		{1, 1, false, 4, "node 1, shard 1: 8", ""},
		{2, 1, false, 4, "node 1, shard 1: 8", ""},
		{2, 1, true, 4, "node 1, shard 1: 8", ""},
		{2, 1, false, -1, "", "too low"},
		{2, 2, false, 4, "", "no leader"},
		{2, 2, true, 4, "node 1, shard 2: 8", ""},
		{2, 3, false, 4, "", "out of reach"},
		{2, 3, true, 4, "node 1, shard 3: 8", ""},
		{2, 9, false, 4, "", "no leader"},
		{2, 9, true, 4, "", "shard 9 does not exist"},
	} {
		service := func() (string, error) {
			return w.services[tt.from].Call(t.Context(), tt.shard, &request{tt.number})
		}
		if tt.any {
			service = func() (string, error) {
				return w.services[tt.from].CallAny(t.Context(), tt.shard, time.Minute, &request{tt.number})
			}
		}
		got, err := service()
		if got != tt.want || (err == nil) != (tt.fails == "") ||
			err != nil && !strings.Contains(err.Error(), tt.fails) {
			t.Errorf("%+v: %q, %v", tt, got, err)
		}
	}
}

// A malformed message or an unknown service is an error.
func TestBadMessages(t *testing.T) {
	w := newTestCluster(t)
	for _, message := range []string{"", "{", `{"service":"halve","shard":1,"request":{}}`,
		`{"service":"double","shard":1,"request":[]}`, `{"service":"double","shard":1}`} {
		if response, err := w.nodes[1].Serve(t.Context(), []byte(message)); err == nil {
			t.Errorf("%s returned %s", message, response)
		}
	}
}

// A node without peers serves the shards that it leads.
func TestCallWithoutPeers(t *testing.T) {
	w := newTestCluster(t)
	alone := New(1, w.nodes[1].image, nil)
	service := Provide(alone, "count", func(context.Context, image.ShardID, *request) (int, error) { return 7, nil })
	if n, err := service.Call(t.Context(), 1, &request{}); n != 7 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
	if _, err := service.Call(t.Context(), 3, &request{}); !errors.Is(err, ErrNone) {
		t.Errorf("a shard of another node: %v", err)
	}
}
