package admin

import (
	"unicode/utf8"

	"github.com/duolog/duolog/protocol/remoting/client"
)

// Message is the JSON form of a message. A valid UTF-8 body is a string; any other body is base64.
type Message struct {
	client.Message
	Body       *string `json:"body,omitempty"`
	BodyBase64 []byte  `json:"bodyBase64,omitempty"`
	CutFrom    int     `json:"cutFrom,omitempty"` // original body size, set by Cut
}

// Show converts a message to its JSON form.
func Show(m client.Message) Message {
	if utf8.Valid(m.Body) {
		return Message{Message: m, Body: new(string(m.Body))}
	}
	return Message{Message: m, BodyBase64: m.Body}
}

// ShowAll converts messages to their JSON form.
func ShowAll(found []client.Message) []Message {
	out := make([]Message, len(found))
	for i := range found {
		out[i] = Show(found[i])
	}
	return out
}

// Cut truncates the body to at most size bytes. Text is truncated at a character boundary.
func (m *Message) Cut(size int) {
	whole := m.Message.Body
	if len(whole) <= size {
		return
	}
	if m.CutFrom = len(whole); m.Body == nil {
		m.BodyBase64 = whole[:size]
		return
	}
	for !utf8.RuneStart(whole[size]) {
		size--
	}
	m.Body = new(string(whole[:size]))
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
		if out[i].Trace = s; s.Message != nil {
			out[i].Message = new(Show(*s.Message))
		}
	}
	return out
}
