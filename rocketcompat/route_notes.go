package rocketcompat

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/leader"
)

// Routes say which queues of a topic are ordered, and which brokers take no messages for a while. Both stand beside the KV configs. A node without a
// replica of their shard asks its leader for them every now and then.

// routeNotes are what such a node was told last.
type routeNotes struct {
	service *leader.Service[noRequest, map[string][]byte]
	last    atomic.Pointer[map[string][]byte] // by record; nil: nothing yet
}

type noRequest struct{}

const (
	// routeNotesInterval is how often they are asked for. Clients ask for routes every thirty seconds.
	routeNotesInterval = 5 * time.Second
	// maxRouteNotes bounds them, in bytes. What is beyond stands in no route of such a node.
	maxRouteNotes = 4 << 20
)

// orderConf is what was set for an order topic, "" if nothing was.
func (f *Front) orderConf(topic string) string {
	if f.options().NoOrderRoutes {
		return ""
	}
	return f.routeNote(kvKey{orderNamespace, topic}.record())
}

// takesMessages says whether routes lead producers to a broker.
func (f *Front) takesMessages(broker string) bool { return f.routeNote(closed+broker) == "" }

// routeNote is one of them, "" if there is none or none is known.
func (f *Front) routeNote(record string) string {
	if store, err := f.coordinator(kvSlot); err == nil {
		value, _ := store.State(record)
		return string(value)
	}
	if notes := f.notes.last.Load(); notes != nil {
		return string((*notes)[record])
	}
	return ""
}

// answerRouteNotes tells another node all that stand in this one's replica.
func (f *Front) answerRouteNotes(_ context.Context, shard image.ShardID, _ *noRequest) (map[string][]byte, error) {
	store, ok := f.cluster.Store(shard)
	if !ok {
		return nil, fmt.Errorf("this node has no replica of shard %d", shard)
	}
	notes, size := map[string][]byte{}, 0
	for _, prefix := range []string{closed, kvKey{orderNamespace, ""}.record()} {
		if err := store.States(prefix, func(record string, value []byte) error {
			if size += len(record) + len(value); size <= maxRouteNotes {
				notes[record] = value
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return notes, nil
}

// followRouteNotes asks for them, on a node that has no replica.
func (f *Front) followRouteNotes() {
	defer f.stopped.Done()
	f.learnRouteNotes()
	for range ticks.Every(f.ctx, routeNotesInterval) {
		f.learnRouteNotes()
	}
}

func (f *Front) learnRouteNotes() {
	if _, err := f.coordinator(kvSlot); err == nil {
		return
	}
	notes, err := f.notes.service.AskAny(f.ctx, f.cluster.Image().Slot(kvSlot), peerTimeout, &noRequest{})
	if err != nil {
		f.log.Debug("what routes say of order and closed brokers is not in reach", "err", err)
		return
	}
	f.notes.last.Store(&notes)
}
