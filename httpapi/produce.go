package httpapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// maxProduced limits the number of messages in a request.
const maxProduced = 1000

const defaultPartitioner = "murmur2"

type newMessage struct {
	Body       string            `json:"body,omitempty"`
	BodyBase64 []byte            `json:"bodyBase64,omitempty"`
	Key        string            `json:"key,omitempty"`
	Tag        string            `json:"tag,omitempty"`
	Headers    map[string]string `json:"headers,omitempty"`
	Partition  *int32            `json:"partition,omitempty"`
	DelayMs    int64             `json:"delayMs,omitempty"`
}

type batch []newMessage

// UnmarshalJSON enforces maxProduced while decoding: a body can hold millions of empty objects, which would take far
// more memory than the body itself.
func (b *batch) UnmarshalJSON(data []byte) error {
	d := strictDecoder(data)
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
		case m.Body != "" && len(m.BodyBase64) > 0:
			return errors.New("a message may have body or bodyBase64, not both")
		case valueOr(m.Partition, 0) < 0:
			return errors.New("partition must not be negative")
		case m.DelayMs < 0 || m.DelayMs > math.MaxInt64/int64(time.Millisecond):
			return errors.New("delayMs is negative or too large")
		}
		*b = append(*b, m)
	}
	return nil
}

type produceBody struct {
	Messages    batch  `json:"messages"`
	Partitioner string `json:"partitioner,omitempty"`
}

type produceRequest struct {
	ofTopic
	Body produceBody
}

func produce(c *call, r *client.Client, in produceRequest) ([]admin.Sent, error) {
	p, err := admin.NewProducer(c.ctx, r, c.rocketName(in.Topic), cmp.Or(in.Body.Partitioner, defaultPartitioner))
	if err != nil {
		return nil, err
	}
	p.Turn = int(uint16(c.turn.Add(1)))
	var all []admin.Sent
	for _, m := range in.Body.Messages {
		sent, err := p.Send(c.ctx, &admin.Outgoing{
			Body: append(m.BodyBase64, m.Body...), Key: m.Key, Tag: m.Tag, Headers: m.Headers,
			Delay: time.Duration(m.DelayMs) * time.Millisecond, Partition: valueOr(m.Partition, admin.AllPartitions),
		})
		if err != nil {
			return nil, fmt.Errorf("%w (%s already stored)", err, text.Count(len(all), "message"))
		}
		all = append(all, sent)
	}
	return all, nil
}

type resend struct {
	ofMessage
	To string `query:"to"`
}

func resendMessage(c *call, r *client.Client, in resend) (admin.Sent, error) {
	m, err := getMessage(c, r, in.ofMessage)
	if err != nil {
		return admin.Sent{}, err
	}
	p, err := admin.NewProducer(c.ctx, r, c.rocketName(cmp.Or(in.To, in.Topic)), defaultPartitioner)
	if err != nil {
		return admin.Sent{}, err
	}
	return p.Resend(c.ctx, &m.Message)
}
