package admin

import (
	"cmp"
	"encoding/json"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
)

// ListLeases serves DUOLOG_LIST_LENT: a broker's in-flight messages, for one group or for all.
func ListLeases(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	broker := fields.OptionalString("bname")
	group := fields.OptionalString("group")
	img := r.Node.Image()
	_, store, err := r.Led(broker)
	if err := cmp.Or(fields.Err(), err); err != nil {
		return r.Fail(err)
	}
	list, view := remoting.LeaseList{Queues: []remoting.LeasedQueue{}}, r.View()
	for _, leases := range store.Leases().ListProgress(group) {
		t, ok := img.TopicByID(image.UUID(leases.Queue.Topic))
		if !ok || leases.InFlight == 0 || view.HidesGroup(leases.Group) || view.HidesTopic(t.Name) {
			continue
		}
		var holders []remoting.LeaseHolder
		for _, h := range store.Leases().Holders(leases.Group, leases.Queue) {
			holders = append(holders, remoting.LeaseHolder{
				Member: h.Member, InFlight: h.Records, First: int64(h.First), Since: h.Since,
				DeliveryCount: h.DeliveryCount,
			})
		}
		list.Queues = append(list.Queues, remoting.LeasedQueue{
			Group: leases.Group, Topic: t.Name, Partition: leases.Queue.Number, InFlight: leases.InFlight,
			Waiting: leases.Waiting, First: int64(leases.Acknowledged), Since: leases.Since,
			DeliveryCount: leases.DeliveryCount, Holders: holders,
		})
	}
	return r.WithBody(json.Marshal(&list))
}
