package rocketsource

import (
	"bytes"
	"compress/zlib"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// Destination implements source.Destination and source.MessageWriter.
type Destination struct {
	*Source
	masters sync.Map // broker name → *broker; a failed request removes it
}

// NewDestination returns a destination, which connects on first use.
func NewDestination(c source.Config) *Destination { return &Destination{Source: New(c)} }

func (d *Destination) master(ctx context.Context, name string) (*broker, error) {
	if cached, ok := d.masters.Load(name); ok {
		return cached.(*broker), nil
	}
	brokers, err := d.brokers(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(brokers, func(b broker) bool { return b.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("broker %q is not registered with the name server", name)
	}
	d.masters.Store(name, &brokers[i])
	return &brokers[i], nil
}

// forgetOn removes the cached address of a broker if a request has failed.
func (d *Destination) forgetOn(err *error, name string) {
	if *err != nil {
		d.masters.Delete(name)
	}
}

// hasCode reports whether the broker has responded with one of the codes.
func hasCode(err error, codes ...remoting.ResponseCode) bool {
	response, ok := errors.AsType[*client.ResponseError](err)
	return ok && slices.Contains(codes, response.Code)
}

// needs adds the right that a denied request may lack. Brokers use the same code for a topic without write permission.
func needs(err error, right string) error {
	if hasCode(err, remoting.NoPermission) {
		return fmt.Errorf("the source's user needs %s: %w", right, err)
	}
	return err
}

// Layout implements source.Destination.
func (d *Destination) Layout(ctx context.Context, topics []string) (*source.Layout, error) {
	brokers, err := d.brokers(ctx)
	if err != nil {
		return nil, err
	}
	layout := &source.Layout{Topics: map[string][]source.Partition{}}
	for _, b := range brokers {
		layout.Brokers = append(layout.Brokers, b.Name)
		table, err := topicTable.read(ctx, b.call)
		if err != nil {
			return nil, err
		}
		for _, name := range topics {
			for id := range int32(min(table.Topics[name].ReadQueues, image.MaxQueues)) {
				p := source.Partition{Queue: source.Queue{Broker: b.Name, Number: id}}
				if p.End, err = b.offset(ctx, remoting.GetMaxOffset, name, id); err != nil {
					return nil, err
				}
				layout.Topics[name] = append(layout.Topics[name], p)
			}
		}
	}
	return layout, nil
}

// MissingRights implements source.Destination. A broker discloses the permissions of its topics, but not of a user.
func (d *Destination) MissingRights(ctx context.Context, topics, _ []string) (missing []string, _ error) {
	brokers, err := d.brokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers {
		table, err := topicTable.read(ctx, b.call)
		if err != nil {
			return nil, err
		}
		for _, name := range topics {
			if t, ok := table.Topics[name]; ok && t.Perm&rocketfmt.PermWrite == 0 {
				missing = append(missing, fmt.Sprintf("topic %q lacks the write permission on broker %q (perm=%d); "+
					"allow writes with mqadmin updateTopicPerm", name, b.Name, t.Perm))
			}
		}
	}
	return missing, nil
}

// Grow implements source.Destination.
func (d *Destination) Grow(ctx context.Context, topic string, queues []source.Queue, s *image.Settings) error {
	counts := map[string]int{}
	for _, q := range queues {
		counts[q.Broker] = max(counts[q.Broker], int(q.Number)+1)
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if err := d.growOn(ctx, name, topic, counts[name], s); err != nil {
			return needs(err, fmt.Sprintf("Create and Update on topic %q", topic))
		}
	}
	return nil
}

func (d *Destination) growOn(ctx context.Context, name, topic string, count int, s *image.Settings) (err error) {
	defer d.forgetOn(&err, name)
	b, err := d.master(ctx, name)
	if err != nil {
		return err
	}
	table, err := topicTable.read(ctx, b.call)
	if err != nil {
		return err
	}
	t, exists := table.Topics[topic]
	if min(t.ReadQueues, t.WriteQueues) >= count {
		return nil
	}
	r := remoting.NewRequest(remoting.UpdateAndCreateTopic)
	if !exists {
		t.Perm, t.Filter = rocketfmt.PermRead|rocketfmt.PermWrite, "SINGLE_TAG"
	}
	typed := s.MessageType != "" && s.MessageType != image.NormalMessages && !image.GroupTopic(topic)
	if !exists && typed {
		r.Field("attributes", "+message.type="+s.MessageType)
	}
	_, err = b.call(ctx, r.Field("topic", topic).Field("defaultTopic", templateTopic).
		IntField("readQueueNums", int64(max(t.ReadQueues, count))).
		IntField("writeQueueNums", int64(max(t.WriteQueues, count))).IntField("perm", int64(t.Perm)).
		Field("topicFilterType", t.Filter).IntField("topicSysFlag", int64(t.SysFlag)).BoolField("order", t.Order))
	return err
}

// Scan implements source.Destination.
func (d *Destination) Scan(ctx context.Context, at source.Address, from int64) (_ *source.Page, err error) {
	defer d.forgetOn(&err, at.Queue.Broker)
	b, err := d.master(ctx, at.Queue.Broker)
	if err != nil {
		return nil, err
	}
	reader := &lane{broker: *b}
	response, err := reader.pull(ctx, &source.Cursor{Topic: at.Topic, Queue: at.Queue}, from, pullMessages, 0)
	if err != nil {
		return nil, needs(err, fmt.Sprintf("Sub on topic %q", at.Topic))
	}
	defer response.Memory.Release()
	fields := response.Reader()
	page := &source.Page{Next: from, Start: fields.Int64("minOffset"), End: fields.Int64("maxOffset")}
	next := fields.Int64("nextBeginOffset")
	if err := fields.Err(); err != nil {
		return nil, err
	}
	if page.End < from { // a broker that throttles the pull reports 0
		page.End, err = b.offset(ctx, remoting.GetMaxOffset, at.Topic, at.Queue.Number)
		return page, err
	}
	if page.Start > from {
		return page, nil
	}
	for rest := response.Body; len(rest) > 0; {
		var m remoting.Message
		if m, rest, err = remoting.DecodeMessage(rest); err != nil {
			return nil, fmt.Errorf("a message at or after offset %d: %w", from, err)
		}
		batch, err := convert(&m)
		if err != nil {
			return nil, fmt.Errorf("the message at offset %d: %w", m.QueueOffset, err)
		}
		page.Batches = append(page.Batches, batch)
	}
	page.Next = max(from, min(next, page.End))
	return page, nil
}

const (
	templateTopic = "TBW102"
	producerGroup = "DUOLOG_MIRROR_REVERSE"
	// compressFrom is the body size from which Java producers compress. Bodies are stored expanded here, so a message
	// may fit the source's limit only when it is compressed again.
	compressFrom = 4 << 10
)

// Send implements source.MessageWriter.
func (d *Destination) Send(ctx context.Context, at source.Address, m *message.Message) (_ int64, err error) {
	defer d.forgetOn(&err, at.Queue.Broker)
	b, err := d.master(ctx, at.Queue.Broker)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", source.ErrRejected, err)
	}
	// With these codes, the master has stored the message.
	stored := []remoting.ResponseCode{remoting.FlushDiskTimeout, remoting.FlushSlaveTimeout, remoting.SlaveNotAvailable}
	response, err := b.call(ctx, sendRequest(at, m), stored...)
	if group, ok := strings.CutPrefix(at.Topic, image.RetryPrefix); ok &&
		hasCode(err, remoting.SubscriptionGroupNotExist) {
		if err = b.createGroup(ctx, new(remoting.NewSubscriptionGroup(group))); err == nil {
			response, err = b.call(ctx, sendRequest(at, m), stored...)
		}
	}
	switch {
	case hasCode(err, remoting.MessageIllegal):
		return 0, fmt.Errorf("%w: the body has %d bytes; check the source's maxMessageSize: %w", source.ErrRejected,
			len(m.Body), err)
	case hasCode(err, remoting.NoPermission, remoting.TopicNotExist):
		return 0, fmt.Errorf("%w: %w", source.ErrRejected, needs(err, fmt.Sprintf("Pub on topic %q", at.Topic)))
	case err != nil:
		if errors.Is(ctx.Err(), context.DeadlineExceeded) { // the request must not wait in the connection any longer
			b.client.Disconnect(b.Broker)
		}
		return 0, err
	}
	fields := response.Reader()
	offset := fields.Int64("queueOffset")
	return offset, fields.Err()
}

func sendRequest(at source.Address, m *message.Message) *remoting.Command {
	var properties []byte
	for _, p := range m.Properties {
		properties = rocketfmt.AppendProperty(properties, p.Name, p.Value)
	}
	body, flags := m.Body, m.SysFlag
	if len(body) == 0 || len(body) >= compressFrom { // brokers reject an empty body
		var compressed bytes.Buffer
		w := zlib.NewWriter(&compressed)
		_, _ = w.Write(body) // a buffer never fails
		_ = w.Close()
		if len(body) == 0 || compressed.Len() < len(body) {
			body, flags = compressed.Bytes(), flags|rocketfmt.SysCompressed
		}
	}
	// The retry limit keeps a broker from diverting the message to the dead-letter topic. Without a template, it does
	// not create a missing topic.
	r := remoting.NewRequest(remoting.SendMessage).Field("producerGroup", producerGroup).Field("topic", at.Topic).
		Field("defaultTopic", at.Topic).IntField("defaultTopicQueueNums", 0).
		IntField("queueId", int64(at.Queue.Number)).IntField("sysFlag", int64(flags)).
		IntField("bornTimestamp", m.BornTime).IntField("flag", int64(m.Flag)).Field("properties", string(properties)).
		IntField("reconsumeTimes", int64(m.ReconsumeTimes)).IntField("maxReconsumeTimes", math.MaxInt32)
	r.Body = body
	return r
}

func (b *broker) createGroup(ctx context.Context, g *remoting.SubscriptionGroup) (err error) {
	r := remoting.NewRequest(remoting.UpdateAndCreateSubscriptionGroup)
	if r.Body, err = json.Marshal(g); err != nil {
		return err
	}
	_, err = b.call(ctx, r)
	return needs(err, fmt.Sprintf("Create on group %q", g.Name))
}

// Tools implements source.Destination. Only duolog serves the requests about mirrors.
func (d *Destination) Tools(ctx context.Context, _ []string, assume bool) (*client.Client, error) {
	brokers, err := d.brokers(ctx)
	if err != nil {
		return nil, err
	}
	if len(brokers) == 0 {
		return nil, errors.New("the name server knows no broker")
	}
	_, err = brokers[0].call(ctx, remoting.NewRequest(remoting.DescribeMirrors))
	if rejected(err) && !assume {
		return nil, source.ErrNotDuolog
	}
	if err != nil {
		return nil, needs(err, "Alter on the cluster")
	}
	as := client.Identity{AccessKey: d.config.User, Secret: d.config.Password}
	return client.DialAs(ctx, d.config.Dial, as, brokers[0].Address())
}
