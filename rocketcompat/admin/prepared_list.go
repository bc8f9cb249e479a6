package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// maxPreparedPage limits the page size of ListPrepared, which reads each message from disk.
const maxPreparedPage = 256

// ListPrepared serves DUOLOG_LIST_HALF_MESSAGES: a broker's undecided transactional messages, for one producer group or
// for all. The field after holds the previous page's Next.
func ListPrepared(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	broker := h.OptionalString("bname")
	group := h.OptionalString("group")
	after := h.OptionalString("after")
	page := int(h.OptionalInt32("limit", 0))
	f, img := r.Node, r.Node.Image()
	shard, store, err := r.Led(broker)
	if err := cmp.Or(h.Err(), err); err != nil {
		return r.Fail(err)
	}
	var from message.Position
	if after != "" {
		if from, err = message.ParsePosition(after); err != nil {
			return r.Fail(fault.New(fault.Invalid,
				"invalid cursor %q for the list of transactional messages", fault.Clip(after)))
		}
	}
	if page <= 0 || page > maxPreparedPage {
		page = maxPreparedPage
	}
	list := &remoting.PreparedList{Messages: []remoting.PreparedMessage{}}
	found := readablePrepared(r, img, store.HalfMessages(), from, page)
	for _, h := range found {
		if group != "" && h.Group != group {
			continue
		}
		d, err := f.Produce.ReadPrepared(ctx, img, shard, store, h)
		if produce.IsDecided(err) {
			continue // decided, or its topic deleted, in the meantime
		}
		if err != nil {
			return r.Fail(err)
		}
		list.Messages = append(list.Messages, remoting.PreparedMessage{
			Position: h.Position.String(), Topic: d.Topic, QueueID: d.QueueID, Partition: &h.Key.Number, Group: h.Group,
			Prepared: h.Prepared, Checks: h.Checks,
			Bytes: h.Size, UniqKey: d.UniqKey(), Keys: strings.Join(d.Keys(), " "), Tag: d.Tag(),
			CommitLogOffset: int64(h.Position), TranStateTableOffset: h.Number,
		})
	}
	if len(found) == page {
		list.Next = found[len(found)-1].Position.String()
	}
	return r.WithBody(json.Marshal(list))
}

// readablePrepared returns a page of the half messages that the user may read, so that its cursor reveals no others.
func readablePrepared(
	r *handler.Request, img *image.Image, halves *rocketcore.HalfMessages, after message.Position, limit int,
) (found []rocketcore.PreparedMessage) {
	for {
		some := halves.List(after, maxPreparedPage)
		for _, h := range some {
			after = h.Position
			if len(found) < limit && canRead(r, img, h.Key) {
				found = append(found, h)
			}
		}
		if len(found) == limit || len(some) < maxPreparedPage {
			return found
		}
	}
}

// ResumeChecks serves RESUME_CHECK_HALF_MESSAGE. It prepares a message again that was discarded as undecided, so that
// transaction checks resume. As in Apache RocketMQ, the copy in the discard topic remains.
func ResumeChecks(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	id := fields.String("msgId")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	shard, at, err := route.ShardOfID(r.Node.Image(), id)
	if err != nil {
		return failWithID(r, err)
	}
	_, store, err := r.Led(shard.Name)
	if err != nil {
		return r.Fail(err)
	}
	return r.Done(r.Node.Produce.ResumeChecks(ctx, &r.Caller, store, at))
}
