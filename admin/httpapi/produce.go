package httpapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/recordview"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// maxProduced limits the number of messages in a request.
const maxProduced = 1000

const defaultPartitioner = "murmur2"

type newMessage struct {
	Body       string             `json:"body,omitempty"`
	BodyBase64 []byte             `json:"bodyBase64,omitempty"`
	Key        string             `json:"key,omitempty"`
	Tag        string             `json:"tag,omitempty"`
	Headers    map[string]string  `json:"headers,omitempty"`
	Partition  *int32             `json:"partition,omitempty"`
	DelayMs    int64              `json:"delayMs,omitempty"`
	Record     *recordview.Record `json:"record,omitempty"`

	outgoing *admin.Outgoing // set by parse
}

// parse validates the message and converts it.
func (m *newMessage) parse() error {
	m.outgoing = &admin.Outgoing{
		Body: append(m.BodyBase64, m.Body...), Key: m.Key, Tag: m.Tag, Headers: m.Headers,
		Delay: time.Duration(m.DelayMs) * time.Millisecond, Partition: valueOr(m.Partition, admin.AllPartitions),
	}
	switch {
	case m.Body != "" && len(m.BodyBase64) > 0:
		return errors.New("a message may have body or bodyBase64, not both")
	case valueOr(m.Partition, 0) < 0:
		return errors.New("partition must not be negative")
	case m.DelayMs < 0 || m.DelayMs > math.MaxInt64/int64(time.Millisecond):
		return errors.New("delayMs is negative or too large")
	case m.Record == nil:
		return nil
	case len(m.outgoing.Body)+len(m.Key)+len(m.Tag)+len(m.Headers) > 0 || m.DelayMs > 0:
		return errors.New("record can be combined only with partition")
	case valueOr(m.Record.Timestamp, 0) < -1: // Kafka's value for "none"
		return errors.New("timestamp must not be less than -1")
	case m.Record.Timestamp != nil:
		m.outgoing.Born = time.UnixMilli(*m.Record.Timestamp)
	}
	record, err := message.FromView(m.Record)
	m.outgoing.Record = &record
	return err
}

type newMessages []newMessage

// decode enforces maxProduced while decoding: a body can hold millions of empty objects, which would take far more
// memory than the body itself.
func (b *newMessages) decode(d *json.Decoder) error {

	if first, err := d.Token(); err != nil || first != json.Delim('[') {
		return errors.New("messages must be an array")
	}
	for d.More() {
		var m newMessage
		switch err := d.Decode(&m); {
		case err != nil:
			return err
		case len(*b) == maxProduced:
			return fmt.Errorf("a request may have at most %d messages", maxProduced)
		}
		if err := m.parse(); err != nil {
			return err
		}
		*b = append(*b, m)
	}
	_, err := d.Token()
	return err
}

type produceBody struct {
	Messages    newMessages      `json:"messages"`
	Partitioner string           `json:"partitioner,omitempty"`
	KeySchema   *admin.SchemaRef `json:"keySchema,omitempty"`
	ValueSchema *admin.SchemaRef `json:"valueSchema,omitempty"`
}

// decode reads the body field by field. With an UnmarshalJSON method, encoding/json would scan each message twice more.
func (b *produceBody) decode(d *json.Decoder) error {
	_, err := d.Token()
	for err == nil && d.More() {
		var token json.Token
		token, err = d.Token()
		switch name, _ := token.(string); {
		case err != nil:
		case strings.EqualFold(name, "messages"):
			err = b.Messages.decode(d)
		case strings.EqualFold(name, "keySchema"):
			err = decodeSchemaRef(d, name, &b.KeySchema)
		case strings.EqualFold(name, "valueSchema"):
			err = decodeSchemaRef(d, name, &b.ValueSchema)
		case !strings.EqualFold(name, "partitioner"):
			err = fmt.Errorf("unknown field %q", name)
		case d.Decode(&b.Partitioner) != nil:
			err = errors.New("partitioner must be a string")
		}
	}
	if err == nil {
		_, err = d.Token()
	}
	return err
}

func decodeSchemaRef(d *json.Decoder, name string, into **admin.SchemaRef) error {
	if d.Decode(into) != nil {
		return fmt.Errorf("%s must be an object with the texts subject, guid and message, and the numbers version "+
			"and id, all of which are optional", name)
	}
	return nil
}

type produceRequest struct {
	ofTopic
	Body produceBody
}

func produceMessages(c *call, in produceRequest) ([]admin.Sent, error) {
	if err := c.encodeMessages(&in.Body); err != nil {
		return nil, err
	}
	b := batcher{store: c.store(), now: time.Now(), batches: map[client.Queue][]*batch{}}
	p, err := admin.NewProducer(c.ctx, b.store, c.rocketName(in.Topic), cmp.Or(in.Body.Partitioner, defaultPartitioner))
	if err != nil {
		return nil, err
	}
	p.Turn = int(uint16(c.turn.Add(1)))
	for _, m := range in.Body.Messages {
		q, out, err := p.Prepare(m.outgoing)
		if err == nil {
			err = b.add(q, out)
		}
		if err != nil {
			return b.flush(c.ctx, err)
		}
	}
	return b.flush(c.ctx, nil)
}

type resend struct {
	ofMessage
	To string `query:"to"`
}

func resendMessage(c *call, in resend) (admin.Sent, error) {
	m, err := getMessage(c, in.ofMessage)
	if err != nil {
		return admin.Sent{}, err
	}
	p, err := admin.NewProducer(c.ctx, c.store(), c.rocketName(cmp.Or(in.To, in.Topic)), defaultPartitioner)
	if err != nil {
		return admin.Sent{}, err
	}
	return p.Resend(c.ctx, &m.Message)
}
