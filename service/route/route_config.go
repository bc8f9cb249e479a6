package route

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/rpc"
)

// OrderNamespace is the KV namespace whose keys are topics, and whose values appear in their routes.
const OrderNamespace = "ORDER_TOPIC_CONFIG"

// Routes include the order config of topics and reflect which brokers are closed for writes. Both are stored with the
// KV configs. A node without a replica of that shard polls its leader for them.

// orderRecords hold the configs of order topics, "broker:queues;…" by topic.
const orderRecords = records.RocketMQKV + OrderNamespace + "\x00"

// routeConfig caches that state on a node without a replica.
type routeConfig struct {
	service *rpc.Method[noRequest, map[string][]byte]
	last    atomic.Pointer[map[string][]byte] // by record key; nil until the first fetch
}

type noRequest struct{}

const (
	// routeConfigInterval is the polling interval. Clients refresh routes every thirty seconds.
	routeConfigInterval = 5 * time.Second
	// maxRouteConfigBytes limits the size of the state. Entries beyond it are missing from the routes of such a node.
	maxRouteConfigBytes = 4 << 20
)

// orderConf returns the order config of a topic, or "" if there is none.
func (r *Router) orderConf(topic string) string {
	if r.Options().NoOrderRoutes {
		return ""
	}
	return r.routeConfigValue(orderRecords + topic)
}

// IsWritable reports whether routes direct producers to a broker.
func (r *Router) IsWritable(broker string) bool {
	return r.routeConfigValue(records.RocketMQClosed+broker) == ""
}

// routeConfigValue returns one record's value, or "" if it is absent or unknown.
func (r *Router) routeConfigValue(record string) string {
	if store, err := r.CoordinatorStore(records.KVSlot); err == nil {
		value, _ := store.Records().Get(record)
		return string(value)
	}
	if notes := r.config.last.Load(); notes != nil {
		return string((*notes)[record])
	}
	return ""
}

// serveRouteConfig returns all such records in this node's replica to another node.
func (r *Router) serveRouteConfig(_ context.Context, from rpc.Origin, _ *noRequest) (map[string][]byte, error) {
	shard := from.Shard
	store, ok := r.Store(shard)
	if !ok {
		return nil, fmt.Errorf("this node has no replica of shard %d", shard)
	}
	notes := map[string][]byte{}
	size := 0
	slots := store.Slots().View()
	for _, prefix := range []string{records.RocketMQClosed, orderRecords} {
		if err := store.Records().Each(prefix, func(record string, value []byte) error {
			size += len(record) + len(value)
			if size <= maxRouteConfigBytes {
				notes[record] = value
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	if store.Slots().View() != slots || !slots.Holds(records.KVSlot) {
		return nil, rocketcore.ErrSlotMoved
	}
	return notes, nil
}

// fetchRouteConfig polls for the records while this node has no replica.
func (r *Router) fetchRouteConfig(ctx context.Context) {
	if _, err := r.CoordinatorStore(records.KVSlot); err == nil {
		return
	}
	notes, err := r.config.service.CallAny(ctx, r.Image().Slot(records.KVSlot), rpc.Timeout, &noRequest{})
	if err != nil {
		r.Log.Debug("failed to fetch order configs and closed brokers for routes", "err", err)
		return
	}
	r.config.last.Store(&notes)
}
