package produce

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// storeFailedCopy stores a message that is sent to a group's retry topic; see deadletter.Copy.
func (p *Service) storeFailedCopy(ctx context.Context, s *Send, group string) (Sent, error) {
	if err := route.CheckGroup(group); err != nil {
		return Sent{}, err
	}
	img := p.env.Image()
	shard, store, err := p.router.Led(img, s.Caller.Endpoint, s.Broker)
	if err != nil {
		return Sent{}, err
	}
	host := p.router.ShardHost(img, s.Caller.Endpoint, shard)
	c := &deadletter.Copy{
		Group: group, Caller: &s.Caller, Shard: shard, Limit: s.MaxReconsumeTimes, FromKafka: s.FromKafka,
	}
	if err = p.buildCopy(s, c, host); err == nil && s.Orderly != nil {
		c.Orderly, err = s.Orderly(ctx, shard, store, group)
	}
	if err != nil {
		return Sent{}, err
	}
	stored, queueID, err := p.dead.StoreCopy(ctx, c)
	return Sent{
		MessageID: rocketfmt.OffsetMessageID(host, int64(stored.Position)), QueueID: queueID, Position: stored.Position,
		QueueOffset: max(int64(stored.BaseOffset), 0), TransactionID: c.Message.UniqKey(),
	}, err
}

// buildCopy builds the message to store from the client's send. It assigns no new UNIQ_KEY, because deduplication
// relies on the original's key or its absence.
func (p *Service) buildCopy(s *Send, c *deadletter.Copy, host netip.AddrPort) error {
	if err := p.CheckSize(s, &image.Topic{Name: s.Topic.Name}); err != nil {
		return err
	}
	m := message.Message{
		Attributes: message.Attributes{
			Flag: s.Items[0].Flag, SysFlag: s.SysFlag &^ delivery.ServerFlags,
			BornTime: s.BornTime, BornHost: s.Caller.Remote, StoreHost: host, ReconsumeTimes: max(s.ReconsumeTimes, 0),
		},
		Body: s.Items[0].Body,
	}
	size := p.env.Options().DeliveryBytes()
	for name, value := range rocketfmt.Properties(s.Items[0].Properties) {
		if name == message.PropertyDelay && !s.FromKafka {
			level, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
			if err != nil {
				return fault.New(fault.InvalidMessage, "%s is %q, not a delay level", name, fault.Clip(value))
			}
			c.Level = int32(level)
		}
		// The copy keeps the delay properties and the source of the delivered message.
		if name == delivery.RealTopic || name == delivery.RealQueue || name == delivery.SourceTopic ||
			!delivery.IsReserved(name) && name != "TRAN_MSG" {
			m.Properties = append(m.Properties, message.Property{Name: name, Value: value})
			size += rocketfmt.PropertySize(name, value)
		}
	}
	if err := rocketfmt.CheckProperties(size); err != nil {
		return err
	}
	if err := m.Expand(p.env.Options().MaxExpandedBytes); err != nil {
		return fmt.Errorf("%w: limit %s bytes", err, text.Number(p.env.Options().MaxExpandedBytes))
	}
	c.Message = m
	return nil
}
