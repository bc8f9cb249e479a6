package rocketcompat

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// follower is node 2, which shares a test node's metadata and has no replicas.
type follower struct{ *testNode }

func (follower) ID() image.NodeID                              { return 2 }
func (follower) Store(image.ShardID) (*rocketcore.Store, bool) { return nil, false }

// openFollower returns a leader, and the service layer of a node that forwards to it. A legacy leader does not serve
// typed calls.
func openFollower(t *testing.T, legacy bool) (*testNode, *service.Service) {
	leader := openPeer(t, vfs.NewMemory(), nil,
		func(context.Context, image.NodeID, uint8, bool, []byte) ([]byte, error) {
			return nil, rocketcore.ErrNotLeader
		})
	calls := rpc.New(2, leader.Image,
		func(ctx context.Context, _ image.NodeID, channel uint8, _ bool, b []byte) ([]byte, error) {
			if legacy && channel == rpc.Channel {
				return nil, rpc.ErrLegacyNode
			}
			return leader.service.Calls.Serve(ctx, 2, channel, b)
		})
	s, err := service.New(service.Config{
		Config:  env.Config{Node: follower{leader}, Calls: calls, Log: leader.service.Log},
		Options: env.DefaultOptions(),
	})
	must.OK(t, err)
	registry := clients.New(s, nil)
	New(Config{Service: s, Clients: registry})
	t.Cleanup(func() {
		registry.Close()
		s.Close()
	})
	return leader, s
}

// Every operation has the same result on a leader that serves typed calls and on one that does not.
func TestOperationsReachTheLeader(t *testing.T) {
	for name, legacy := range map[string]bool{"typed": false, "legacy": true} {
		t.Run(name, func(t *testing.T) {
			leader, s := openFollower(t, legacy)
			leader.topic("T", 1)
			ctx := t.Context()
			ref := route.QueueRef{Topic: s.Router.Resolve(s.Image(), "T"), Target: route.Target{
				Broker: "broker-a", Caller: route.Caller{Principal: "User:alice", Endpoint: testEndpoint("ROCKETMQ")},
			}}
			send := func(batch bool, items ...produce.Item) produce.Sent {
				t.Helper()
				sent,
					err := s.Send.Do(ctx, &produce.Send{QueueRef: ref, ProducerGroup: "p", Batch: batch, Items: items})
				must.OK(t, err)
				return sent
			}
			want := func(what string, got, want any, err error) {
				t.Helper()
				if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("%s is %v, %v; want %v", what, got, err, want)
				}
			}
			const binary = "KEYS\x01k\x02raw\x01\xff\x02"
			send(true, produce.Item{Body: []byte("a")}, produce.Item{Body: []byte("b")})
			third := send(false, produce.Item{Body: []byte("c"), Properties: binary})
			want("the third offset", third.QueueOffset, 2, nil)

			half := send(false, produce.Item{Body: []byte("d"), Properties: "TRAN_MSG\x01true\x02"})
			_, err := s.EndTransaction.Do(ctx, &produce.EndTransaction{
				QueueRef: ref, Group: "p", Number: half.QueueOffset, Position: int64(half.Position),
				Decision: rocketfmt.SysTransactionCommit,
			})
			must.OK(t, err)
			delayed := send(false,
				produce.Item{Body: []byte("e"), Properties: "UNIQ_KEY\x01U\x02TIMER_DELAY_SEC\x01999\x02"})
			id, err := s.Recall.Do(ctx, &produce.Recall{QueueRef: ref, Handle: delayed.RecallHandle})
			want("the recalled id", id, "U", err)
			end, err := s.Seek.Do(ctx, &consume.Seek{QueueRef: ref, Boundary: consume.End})
			want("the end offset", end, 4, err)

			pulled, err := s.Pull.Do(ctx, &consume.Pull{Read: consume.Read{QueueRef: ref, Group: "g"}, Offset: 2})
			want("the pull", []any{len(pulled.Copies), pulled.Next}, []any{2, 4}, err)
			// The remoting protocol replaces invalid UTF-8.
			want("the binary property is intact", bytes.HasPrefix(pulled.Copies[0].Table, []byte(binary)), !legacy, nil)
			found, err := s.Query.Do(ctx, &consume.Query{QueueRef: ref, Key: "k", End: math.MaxInt64})
			want("the number of messages with the key", len(found.Messages), 1, err)
			viewed, err := s.View.Do(ctx, &consume.View{QueueRef: ref, Position: third.Position})
			want("the viewed body", string(viewed.Body), "c", err)

			_, err = s.Committed.Do(ctx, &consume.GroupOffset{QueueRef: ref, Group: "g"})
			want("the kind of a missing offset", fault.KindOf(err), fault.NotFound, nil)
			_, err = s.Commit.Do(ctx, &consume.GroupOffset{QueueRef: ref, Group: "g", Offset: 2})
			must.OK(t, err)
			popped, err := s.Pop.Do(ctx,
				&consume.Pop{Read: consume.Read{QueueRef: ref, Group: "g", MaxMessages: 1}, Invisible: time.Hour,
					FromEnd: true})
			want("the number of popped messages", len(popped.Copies), 1, err)
			_, err = s.SendBack.Do(ctx,
				&deadletter.SendBack{QueueRef: ref, Group: "g", Position: int64(popped.Copies[0].Position), Level: -1})
			want("the dead letter",
				string(pullAll(t, dial(t, leader.broker(), remoting.EncodingJSON), "%DLQ%g", 1)[0].Body), "c", err)
			popped.Handle.Retry, popped.Handle.Broker = rocketfmt.PopNormal, ref.Broker
			for _, extend := range []bool{true, false} {
				_, err = s.Acknowledge.Do(ctx,
					&consume.Ack{QueueRef: ref, Group: "g", Handle: popped.Handle, Offsets: []int64{2}, Extend: extend,
						Invisible: time.Hour})
				must.OK(t, err)
			}
			committed, err := s.Committed.Do(ctx, &consume.GroupOffset{QueueRef: ref, Group: "g"})
			want("the committed offset", committed, 3, err)

			leader.authorizer.Configure(authorizer.Settings{On: true})
			_, err = s.Seek.Do(ctx, &consume.Seek{QueueRef: ref})
			want("a denial by the leader", []any{fault.KindOf(err), strings.HasPrefix(fmt.Sprint(err), "User:alice")},
				[]any{fault.Unauthorized, true}, nil)
		})
	}
}
