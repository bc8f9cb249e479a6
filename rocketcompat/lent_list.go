package rocketcompat

import (
	"encoding/json"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// listLeases serves DUOLOG_LIST_LENT: a broker's in-flight messages, for one group or for all.
func listLent(r *request) *remoting.Command {
	fields := r.Reader()
	broker, group := fields.OptionalString("bname"), fields.OptionalString("group")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	f, img := r.front, r.front.cluster.Image()
	_, store, err := f.led(img, r.via(), broker)
	if err != nil {
		return r.failure(err)
	}
	list := remoting.LentList{Queues: []remoting.LentQueue{}}
	for _, lent := range store.LentQueues(group) {
		t, ok := img.TopicByID(image.UUID(lent.Queue.Topic))
		if !ok || lent.Out == 0 {
			continue
		}
		var holders []remoting.LentHolder
		for _, h := range store.LeaseHolders(lent.Group, lent.Queue) {
			holders = append(holders, remoting.LentHolder{Member: h.Member, Out: h.Records, First: int64(h.First), Since: h.Since, Times: h.Times})
		}
		list.Queues = append(list.Queues, remoting.LentQueue{
			Group: lent.Group, Topic: t.Name, Partition: lent.Queue.Number, Out: lent.Out, Waiting: lent.Waiting, First: int64(lent.Settled), Since: lent.Since,
			Times: lent.Times, Holders: holders,
		})
	}
	return r.body(json.Marshal(&list))
}
