package rocketcompat

import (
	"context"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
)

// closeBroker serves WIPE_WRITE_PERM_OF_BROKER: routes stop directing producers to the broker. Messages that are still
// sent to it are stored.
func closeBroker(ctx context.Context, r *request) *remoting.Command {
	return setWritable(ctx, r, false, "wipeTopicCount")
}

// openBroker serves ADD_WRITE_PERM_OF_BROKER.
func openBroker(ctx context.Context, r *request) *remoting.Command {
	return setWritable(ctx, r, true, "addTopicCount")
}

// setWritable responds with the number of topics on the broker, in the field named by count.
func setWritable(ctx context.Context, r *request, writable bool, count string) *remoting.Command {
	fields := r.Reader()
	broker := fields.String("brokerName")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	img := r.front.cluster.Image()
	s, ok := img.ShardByName(broker)
	if !ok {
		return r.failure(reject(remoting.SystemError, "broker %q does not exist", clip(broker)))
	}
	store, err := r.front.coordinator(kvSlot)
	if err != nil {
		return r.failure(err)
	}
	change := rocketcore.NewChange(0)
	if writable {
		change.Delete(closed + broker)
	} else {
		change.Put(closed+broker, []byte{1})
	}
	if err := store.Coordinate(ctx, change); err != nil {
		return r.failure(err)
	}
	topics := 0
	for t := range img.Topics() {
		if controller.ServedOn(t, s) {
			topics++
		}
	}
	return r.ok().IntField(count, int64(topics))
}
