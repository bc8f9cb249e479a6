package admin

import (
	"context"
	"encoding/base64"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/recordview"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// MessageStore reads and writes messages. The command line uses a *client.Client, which documents the methods. The HTTP
// API uses the service layer of its node.
type MessageStore interface {
	Queues(ctx context.Context, topic string) ([]client.Queue, error)
	QueuesFor(ctx context.Context, topic string) ([]client.Queue, error)
	Bounds(ctx context.Context, q client.Queue) (first, end int64, err error)
	OffsetAt(ctx context.Context, q client.Queue, at time.Time) (int64, error)
	Pull(ctx context.Context, q client.Queue, o client.PullOptions) (client.Page, error)
	Find(ctx context.Context, topic string, q client.Query) ([]client.Message, error)
	View(ctx context.Context, id string) (client.Message, error)
	Send(ctx context.Context, q client.Queue, m *client.Outgoing) (int64, error)
}

// Message is the JSON form of a message. A valid UTF-8 body is a string; any other body is base64.
type Message struct {
	client.Message
	Body       *string `json:"body,omitempty"`
	BodyBase64 []byte  `json:"bodyBase64,omitempty"`
	CutFrom    int     `json:"cutFrom,omitempty"` // original body size, set by Cut

	Decoded *Decoded `json:"decoded,omitempty"`
}

// Show converts a message to its JSON form.
func Show(m client.Message) Message {
	if m.Record == nil {
		m.Record = recordOf(&m)
	}
	out := Message{Message: m}
	out.setBody(m.Body, utf8.Valid(m.Body))
	return out
}

// setBody sets the body and, unless it is null, the record's value.
func (m *Message) setBody(body []byte, isText bool) {
	r := *m.Record
	if isText {
		m.Body = new(string(body))
		r.Value = m.Body
	} else {
		m.BodyBase64 = body
		r.Value, r.ValueEncoding = new(base64.StdEncoding.EncodeToString(body)), recordview.Base64
	}
	if m.Record.Value != nil {
		m.Record = &r
	}
}

// addedOnDelivery are the properties that a broker adds for RocketMQ consumers. They are not stored.
var addedOnDelivery = []string{"CLUSTER", "MSG_REGION", "TRACE_ON", "TRAN_MSG", "__transactionId__", "TIMER_DEQUEUE_MS"}

// recordOf reconstructs the record of a message that was read over the remoting protocol.
func recordOf(m *client.Message) *recordview.Record {
	stored := message.Message{Body: m.Body, Attributes: message.Attributes{BornTime: m.Born.UnixMilli()}}
	for _, p := range m.Ordered {
		if !slices.Contains(addedOnDelivery, p.Name) {
			stored.Properties = append(stored.Properties, message.Property(p))
		}
	}
	r, _, _ := message.ToRecord(stored) // fails only for a value with a separator, which brokers do not store
	return r.View()
}

// ShowAll converts messages to their JSON form.
func ShowAll(found []client.Message) []Message {
	out := make([]Message, len(found))
	for i := range found {
		out[i] = Show(found[i])
	}
	return out
}

// Cut truncates the body and the record's value to at most size bytes. Text is truncated at a character boundary.
func (m *Message) Cut(size int) {
	whole := m.Message.Body
	if len(whole) <= size {
		return
	}
	for m.Body != nil && !utf8.RuneStart(whole[size]) {
		size--
	}
	m.CutFrom = len(whole)
	m.setBody(whole[:size], m.Body != nil)
}

// Trace is the JSON form of a message trace.
type Trace struct {
	Message *Message `json:"message,omitempty"`
	client.Trace
}

// ShowTraces converts traces to their JSON form.
func ShowTraces(traces []client.Trace) []Trace {
	out := make([]Trace, len(traces))
	for i, s := range traces {
		out[i].Trace = s
		if s.Message != nil {
			out[i].Message = new(Show(*s.Message))
		}
	}
	return out
}
