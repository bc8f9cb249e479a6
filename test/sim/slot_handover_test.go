package sim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// tour moves a name's slot through all shards, and calls check during and after each move.
func tour(w *World, name string, check func() error) {
	for shard := range len(w.nodes()) {
		target := fmt.Sprint("broker-", shard)
		w.operator.until("move "+name, func(ctx context.Context, c admin.Cluster) error {
			_, err := c.MoveCoordinator(ctx, name, target)
			return err
		})
		for pause := time.Millisecond; pause < 5*time.Second; pause *= 2 { // beyond the handover
			if err := check(); err != nil {
				w.violate("on the way to %s: %v", target, err)
			}
			if !w.sleep(pause) {
				return
			}
		}
		w.operator.until("arrival", func(ctx context.Context, c admin.Cluster) error {
			at, err := c.CoordinatorOf(ctx, name)
			if err == nil && at.Shard != target {
				w.violate("%s is in %s, not in %s", name, at.Shard, target)
			}
			return err
		})
	}
}

func TestKafkaMemberSurvivesSlotMoves(t *testing.T) {
	script(t, func(w *World, c *clients) {
		member := newConsumer(c, 11, "billing")
		defer member.kafka.close()
		join := kmsg.NewPtrJoinGroupRequest()
		join.Version, join.Group, join.ProtocolType, join.SessionTimeoutMillis = 3, "billing", "test", 10_000
		join.RebalanceTimeoutMillis = 10_000
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p"}}
		response, err := member.request(join)
		if err != nil {
			w.violate("join: %v", err)
			return
		}
		joined, sync := response.(*kmsg.JoinGroupResponse), kmsg.NewPtrSyncGroupRequest()
		sync.Version, sync.Group, sync.MemberID, sync.Generation = 2, "billing", joined.MemberID, joined.Generation
		sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: joined.MemberID, MemberAssignment: []byte("mine")},
		}
		// A stable group answers SyncGroup with the stored assignment.
		assigned := func() error {
			response, err := member.request(sync)
			if err != nil {
				return err
			}
			synced := response.(*kmsg.SyncGroupResponse)
			switch err := kerr.ErrorForCode(synced.ErrorCode); {
			case kerr.IsRetriable(err):
				member.coordinator = ""
			case err != nil || string(synced.MemberAssignment) != "mine":
				return fmt.Errorf("the member has %q, %v", synced.MemberAssignment, err)
			default:
				sync.GroupAssignment = nil
			}
			return nil
		}
		if err := assigned(); err != nil || sync.GroupAssignment != nil {
			w.violate("sync: %v", err)
		}
		tour(w, "billing", assigned)
	})
}

// TestRocketMQGroupSurvivesSlotMoves checks that no node drops a member, and that one-way and synchronous commits keep
// their order.
func TestRocketMQGroupSurvivesSlotMoves(t *testing.T) {
	script(t, func(w *World, c *clients) {
		r := newRocket(c, "consumer", 1)
		defer r.close()
		call := func(address string, request *remoting.Command) (response *remoting.Command, err error) {
			err = r.with(address, func(ctx context.Context, b *client.Client) error {
				response, err = b.Call(ctx, request)
				return err
			})
			return response, err
		}
		queues, err := r.queues(topic)
		if err != nil {
			w.violate("route: %v", err)
			return
		}
		q, offset := queues[0], int64(0)
		raw, err := r.net.Dial(w.ctx, q.Address())
		if err != nil {
			w.violate("dial: %v", err)
			return
		}
		defer func() { _ = raw.Close() }() // nothing is pending
		about := func(code remoting.RequestCode) *remoting.Command {
			return remoting.NewRequest(code).Field("consumerGroup", "billing").Field("topic", topic).
				IntField("queueId", int64(q.Number)).Field("bname", q.Broker)
		}
		beat := remoting.NewRequest(remoting.HeartBeat)
		beat.Body = []byte(`{"clientID":"only-member","consumerDataSet":[{"groupName":"billing",` +
			`"consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING"}]}`)
		if _, err := call(addressOf(1, rocketPort).String(), beat); err != nil || !w.sleep(2*time.Second) {
			w.violate("heartbeat: %v", err)
		}
		tour(w, "billing", func() error {
			for _, host := range w.hosts() {
				members, err := call(addressOf(host, rocketPort).String(), about(remoting.GetConsumerListByGroup))
				if err != nil || !strings.Contains(string(members.Body), "only-member") {
					return fmt.Errorf("node %d does not list the member: %v", host, err)
				}
			}
			stored, err := call(q.Address(), about(remoting.QueryConsumerOffset))
			if offset > 0 && (err != nil || stored.Reader().Int64("offset") != offset) {
				return fmt.Errorf("committed %d, but got %v, %v", offset, stored, err)
			}
			offset += 2
			_, err = call(q.Address(), about(remoting.UpdateConsumerOffset).IntField("commitOffset", offset-1))
			oneWay := about(remoting.UpdateConsumerOffset).IntField("commitOffset", offset)
			oneWay.Flag |= remoting.FlagOneWay
			frame, encodeErr := remoting.AppendFrame(nil, oneWay)
			_, writeErr := raw.Write(frame)
			w.sleep(2 * w.profile.delay) // it arrives before the next query
			return errors.Join(err, encodeErr, writeErr)
		})
	})
}
