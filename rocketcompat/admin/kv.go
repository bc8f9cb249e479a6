package admin

import (
	"cmp"
	"context"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Name server state for tools: KV configs and the brokers that are closed for writes. It is stored like the offsets of
// a group named records.KVSlot, on that group's coordinator shard, whose leader serves it. Package route distributes
// the parts that affect routes to all nodes.

// Bounds of KV configs.
const (
	maxKVName  = 255
	maxKVValue = 32 << 10
	maxKVs     = 10_000
)

// kvKey names one config.
type kvKey struct{ namespace, key string }

func (k kvKey) record() string { return records.RocketMQKV + k.namespace + "\x00" + k.key }

func (k kvKey) check() error {
	for _, name := range []string{k.namespace, k.key} {
		if name == "" || len(name) > maxKVName || strings.ContainsRune(name, 0) {
			return fault.New(fault.Invalid,
				"invalid KV config %q of namespace %q: names must have 1 to %d bytes and contain no NUL",
				fault.Clip(k.key), fault.Clip(k.namespace), maxKVName)
		}
	}
	return nil
}

// kvKeyOf reads the key of a request. A key in route.OrderNamespace is a topic, whose deny rules for the operation
// apply.
func kvKeyOf(r *handler.Request, o image.Operation) (kvKey, error) {
	fields := r.Reader()
	k := kvKey{fields.String("namespace"), fields.String("key")}
	if err := fields.Err(); err != nil || k.namespace != route.OrderNamespace {
		return k, err
	}
	return k, r.Node.Guard.AuthorizeUnlessDenied(&r.Caller, access.OnTopic(o, r.Resolve(k.key)))
}

// OfKVs returns the broker that stores the name server state.
func OfKVs(r *handler.Request) (route.Endpoint, string) {
	endpoint := r.Caller.Endpoint
	endpoint.Shard = r.Node.Image().Slot(records.KVSlot)
	return endpoint, ""
}

// PutKV serves PUT_KV_CONFIG (the name server's class DefaultRequestProcessor, like the other requests in this file).
func PutKV(ctx context.Context, r *handler.Request) error {
	fields := r.Reader()
	value := fields.String("value")
	k, err := kvKeyOf(r, image.AlterConfigs)
	if err := cmp.Or(err, fields.Err(), k.check()); err != nil {
		return err
	}
	if value == "" || len(value) > maxKVValue {
		return fault.New(fault.Invalid, "KV config %q: the value has %d bytes; it must have 1 to %d",
			k.key, len(value), maxKVValue)
	}
	store, err := r.Node.Router.CoordinatorStore(records.KVSlot)
	if err != nil {
		return err
	}
	if _, had := store.Records().Get(k.record()); !had {
		n := 0
		if err := store.Records().Each(records.RocketMQKV, func(string, []byte) error { n++; return nil }); err != nil {
			return err
		}
		if n >= maxKVs {
			return fault.New(fault.Busy, "there are %d KV configs, the limit is %d", n, maxKVs)
		}
	}
	return setRecord(ctx, r.Node, k.record(), []byte(value))
}

// setRecord stores a record of the name server state, or deletes it if value is nil.
func setRecord(ctx context.Context, f *handler.Node, key string, value []byte) error {
	store, err := f.Router.CoordinatorStore(records.KVSlot)
	if err != nil {
		return err
	}
	change := rocketcore.NewChange(0)
	if value == nil {
		change.Delete(key)
	} else {
		change.Put(key, value)
	}
	return store.Records().Write(ctx, change)
}

// GetKV serves GET_KV_CONFIG.
func GetKV(ctx context.Context, r *handler.Request) *remoting.Command {
	k, err := kvKeyOf(r, image.DescribeOp)
	if err != nil {
		return r.Fail(err)
	}
	store, err := currentKVs(ctx, r.Node)
	if err != nil {
		return r.Fail(err)
	}
	value, ok := store.Records().Get(k.record())
	if !ok {
		return r.Fail(fault.New(fault.NotFound, "namespace %q has no config %q", fault.Clip(k.namespace),
			fault.Clip(k.key)))
	}
	return r.OK().Field("value", string(value))
}

// DeleteKV serves DELETE_KV_CONFIG. Deleting an unknown config is not an error.
func DeleteKV(ctx context.Context, r *handler.Request) error {
	k, err := kvKeyOf(r, image.AlterConfigs)
	if err != nil {
		return err
	}
	return setRecord(ctx, r.Node, k.record(), nil)
}

// ListKVs serves GET_KVLIST_BY_NAMESPACE.
func ListKVs(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	namespace := fields.String("namespace")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	store, err := currentKVs(ctx, r.Node)
	if err != nil {
		return r.Fail(err)
	}
	table, prefix := map[string]string{}, records.RocketMQKV+namespace+"\x00"
	view := r.Node.Guard.ClusterView(&r.Caller)
	err = store.Records().Each(prefix, func(key string, value []byte) error {
		key = strings.TrimPrefix(key, prefix)
		if namespace != route.OrderNamespace || !view.HidesTopic(key) {
			table[key] = string(value)
		}
		return nil
	})
	if err == nil && len(table) == 0 {
		err = fault.New(fault.NotFound, "there are no KV configs of namespace %q", fault.Clip(namespace))
	}
	return r.WithBody(remoting.EncodeBody(remoting.KVTable{Table: table}), err)
}

// currentKVs returns the store of KV configs, after it has applied every change made before the call.
func currentKVs(ctx context.Context, f *handler.Node) (*rocketcore.Store, error) {
	store, err := f.Router.CoordinatorStore(records.KVSlot)
	if err != nil {
		return nil, err
	}
	if err = store.Barrier(ctx); err == nil && !store.Slots().View().Holds(records.KVSlot) {
		err = rocketcore.ErrSlotMoved
	}
	return store, err
}

// CloseBroker serves WIPE_WRITE_PERM_OF_BROKER: routes stop directing producers to the broker. Messages that are still
// sent to it are stored.
func CloseBroker(ctx context.Context, r *handler.Request) *remoting.Command {
	return setClosed(ctx, r, []byte{1}, "wipeTopicCount")
}

// OpenBroker serves ADD_WRITE_PERM_OF_BROKER.
func OpenBroker(ctx context.Context, r *handler.Request) *remoting.Command {
	return setClosed(ctx, r, nil, "addTopicCount")
}

// setClosed sets a broker's record, and responds with the number of topics on the broker, in the field named by count.
func setClosed(ctx context.Context, r *handler.Request, closed []byte, count string) *remoting.Command {
	fields := r.Reader()
	broker := fields.String("brokerName")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	img := r.Node.Image()
	s, ok := img.ShardByName(broker)
	if !ok {
		return r.Fail(fault.New(fault.Internal, "broker %q does not exist", fault.Clip(broker)))
	}
	if err := setRecord(ctx, r.Node, records.RocketMQClosed+broker, closed); err != nil {
		return r.Fail(err)
	}
	topics := 0
	for t := range img.Topics() {
		if controller.ServedOn(t, s) {
			topics++
		}
	}
	return r.OK().IntField(count, int64(topics))
}
