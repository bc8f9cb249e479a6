package rocketcompat

import (
	"context"
	"strings"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
)

// Name server state for tools: KV configs and the brokers that are closed for writes. It is stored like the offsets of
// a group named kvSlot, on that group's coordinator shard, whose leader serves it. route_config.go distributes the
// parts that affect routes to all nodes.

const (
	kvSlot    = "rocketmq.kv"
	kvRecords = "rocketmq.kv/"     // followed by namespace, NUL and key
	closed    = "rocketmq.closed/" // followed by a broker name
)

// orderNamespace holds the configs of order topics, "broker:queues;…" by topic
// (NamesrvUtil.NAMESPACE_ORDER_TOPIC_CONFIG).
const orderNamespace = "ORDER_TOPIC_CONFIG"

// Bounds of KV configs.
const (
	maxKVName  = 255
	maxKVValue = 32 << 10
	maxKVs     = 10_000
)

// kvKey names one config.
type kvKey struct{ namespace, key string }

func (k kvKey) record() string { return kvRecords + k.namespace + "\x00" + k.key }

func (k kvKey) check() error {
	for _, name := range []string{k.namespace, k.key} {
		if name == "" || len(name) > maxKVName || strings.ContainsRune(name, 0) {
			return reject(remoting.InvalidParameter,
				"invalid KV config %q of namespace %q: names must have 1 to %d bytes and contain no NUL",
				clip(k.key), clip(k.namespace), maxKVName)
		}
	}
	return nil
}

func kvKeyOf(fields *remoting.FieldReader) kvKey {
	return kvKey{fields.String("namespace"), fields.String("key")}
}

// ofKVs returns the broker that stores the name server state.
func ofKVs(r *request) (Endpoint, string) {
	endpoint := r.endpoint()
	endpoint.Shard = r.front.cluster.Image().Slot(kvSlot)
	return endpoint, ""
}

// putKV serves PUT_KV_CONFIG (the name server's class DefaultRequestProcessor, like the other requests in this file).
func putKV(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	k, value := kvKeyOf(fields), fields.String("value")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	if err := k.check(); err != nil {
		return r.failure(err)
	}
	if value == "" || len(value) > maxKVValue {
		return r.failure(reject(remoting.InvalidParameter, "KV config %q: the value has %d bytes; it must have 1 to %d",
			k.key, len(value), maxKVValue))
	}
	store, err := r.front.coordinator(kvSlot)
	if err != nil {
		return r.failure(err)
	}
	if _, had := store.State(k.record()); !had {
		n := 0
		if err := store.States(kvRecords, func(string, []byte) error { n++; return nil }); err != nil {
			return r.failure(err)
		}
		if n >= maxKVs {
			return r.failure(reject(remoting.SystemBusy, "there are %d KV configs, the limit is %d", n, maxKVs))
		}
	}
	change := rocketcore.NewChange(0)
	change.Put(k.record(), []byte(value))
	return r.done(store.Coordinate(ctx, change))
}

// getKV serves GET_KV_CONFIG.
func getKV(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	k := kvKeyOf(fields)
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	store, err := r.front.currentKVs(ctx)
	if err != nil {
		return r.failure(err)
	}
	value, ok := store.State(k.record())
	if !ok {
		return r.failure(reject(remoting.QueryNotFound, "namespace %q has no config %q", clip(k.namespace),
			clip(k.key)))
	}
	return r.ok().Field("value", string(value))
}

// deleteKV serves DELETE_KV_CONFIG. Deleting an unknown config is not an error.
func deleteKV(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	k := kvKeyOf(fields)
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	store, err := r.front.coordinator(kvSlot)
	if err != nil {
		return r.failure(err)
	}
	change := rocketcore.NewChange(0)
	change.Delete(k.record())
	return r.done(store.Coordinate(ctx, change))
}

// listKVs serves GET_KVLIST_BY_NAMESPACE.
func listKVs(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	namespace := fields.String("namespace")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	store, err := r.front.currentKVs(ctx)
	if err != nil {
		return r.failure(err)
	}
	table, prefix := map[string]string{}, kvRecords+namespace+"\x00"
	err = store.States(prefix, func(key string, value []byte) error {
		table[strings.TrimPrefix(key, prefix)] = string(value)
		return nil
	})
	if err == nil && len(table) == 0 {
		err = reject(remoting.QueryNotFound, "there are no KV configs of namespace %q", clip(namespace))
	}
	return r.body(remoting.EncodeBody(remoting.KVTable{Table: table}), err)
}

// currentKVs returns the store of KV configs, after it has applied every change made before the call.
func (f *Front) currentKVs(ctx context.Context) (*rocketcore.Store, error) {
	store, err := f.coordinator(kvSlot)
	if err != nil {
		return nil, err
	}
	return store, store.Barrier(ctx)
}
