package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Broker-wide admin requests (class AdminBrokerProcessor).

// Clean serves CLEAN_EXPIRED_CONSUMEQUEUE, CLEAN_UNUSED_TOPIC and DELETE_EXPIRED_COMMITLOG by running retention
// immediately. Retention also runs automatically.
func Clean(ctx context.Context, r *handler.Request) error {
	_, store, err := r.Led("")
	if err != nil {
		return err
	}
	return store.Space().Retain(ctx)
}

// DelayOffsets serves GET_ALL_DELAY_OFFSET. The table is empty, because delay levels have no queues of their own.
func DelayOffsets(r *handler.Request) *remoting.Command {
	return r.WithBody(remoting.EncodeBody(remoting.DelayOffsets{Offsets: map[int32]int64{}}), nil)
}

// TimerCheckPoint serves GET_TIMER_CHECK_POINT: the time up to which a broker has delivered delayed messages, in ms.
func TimerCheckPoint(r *handler.Request) *remoting.Command {
	_, store, err := r.Led("")
	if err != nil {
		return r.Fail(err)
	}
	return r.WithBody(remoting.AppendTimerCheckPoint(nil, store.Timers().DeliveredUntil()), nil)
}

// TimerMetrics serves GET_TIMER_METRICS: the number of pending delayed messages in each topic of a broker.
func TimerMetrics(r *handler.Request) *remoting.Command {
	img := r.Node.Image()
	_, store, err := r.Node.Router.Led(img, r.Caller.Endpoint, "")
	if err != nil {
		return r.Fail(err)
	}
	waiting := map[image.UUID]int64{}
	for _, s := range delayedQueues(store.Queues()) {
		waiting[image.UUID(s.Queue.Topic)] += s.Delayed
	}
	m, view := remoting.TimerMetrics{Topics: map[string]remoting.TimerMetric{}}, r.View()
	for id, n := range waiting {
		if t, ok := img.TopicByID(id); ok {
			if name, ok := t.RocketMQName(); ok && !view.HidesTopic(name) {
				m.Topics[name] = remoting.TimerMetric{Count: n}
			}
		}
	}
	return r.WithBody(remoting.EncodeBody(m), nil)
}

// delayedQueues returns the queues of a shard that have pending delayed messages.
func delayedQueues(queues *rocketcore.Queues) (sizes []rocketcore.Size) {
	queues.EachSize(func(s rocketcore.Size) {
		if s.Delayed > 0 {
			sizes = append(sizes, s)
		}
	})
	return sizes
}

// Followers serves GET_BROKER_HA_STATUS: the replication progress of a broker's followers (class HARuntimeInfo).
// Positions refer to log entries.
func Followers(r *handler.Request) *remoting.Command {
	shard, store, err := r.Led("")
	if err != nil {
		return r.Fail(err)
	}
	log := store.Log()
	last := log.Status().Last
	info := remoting.ReplicaInfo{
		Master: true, Last: int64(message.NewPosition(uint64(last), 0)), Followers: []remoting.Follower{},
	}
	for id, p := range log.Progress() {
		if id == log.Status().Replica {
			continue
		}
		at := int64(message.NewPosition(uint64(p.Match), 0))
		one := remoting.Follower{
			Address: fmt.Sprintf("replica %d", id), Acknowledged: at, Behind: info.Last - at,
			InSync: p.Active && !p.Learner && !slices.Contains(shard.Behind, uint64(id)),
		}
		info.Followers = append(info.Followers, one)
		if one.InSync {
			info.InSync++
		}
	}
	slices.SortFunc(info.Followers, func(a, b remoting.Follower) int { return strings.Compare(a.Address, b.Address) })
	return r.WithBody(remoting.EncodeBody(info), nil)
}

// NoUnits serves GET_UNIT_TOPIC_LIST and related requests with an empty list, because topics have no unit flags.
func NoUnits(r *handler.Request) *remoting.Command {
	return r.WithBody(remoting.EncodeTopicList(nil, ""), nil)
}

// ReleasePort serves DUOLOG_GIVE_UP_PORT for local clients. The node closes the port on which the request arrived, if
// that port exists only for old clients.
func ReleasePort(ctx context.Context, r *handler.Request) *remoting.Command {
	local := r.Conn.Local()
	if r.Conn.Remote().Addr().Unmap() != local.Addr().Unmap() || !r.Node.ReleasePort(ctx, int(local.Port())) {
		return r.Response(remoting.NoPermission, "this port cannot be released")
	}
	return r.OK()
}
