package admin

import (
	"unicode/utf8"

	"github.com/duolog/duolog/protocol/remoting/client"
)

// Message is a message as JSON, whose body is text where it is text.
type Message struct {
	client.Message
	Body       *string `json:"body,omitempty"`
	BodyBase64 []byte  `json:"bodyBase64,omitempty"`
	CutFrom    int     `json:"cutFrom,omitempty"` // the size of the whole body, after Cut
}

// Show gives a message that form.
func Show(m client.Message) Message {
	if utf8.Valid(m.Body) {
		return Message{Message: m, Body: new(string(m.Body))}
	}
	return Message{Message: m, BodyBase64: m.Body}
}

// ShowAll is Show of each.
func ShowAll(found []client.Message) []Message {
	out := make([]Message, len(found))
	for i := range found {
		out[i] = Show(found[i])
	}
	return out
}

// Cut shortens the body to so many bytes at most. Text is cut between characters.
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

// Story is a story as JSON, with the message as other verbs show it.
type Story struct {
	Message *Message `json:"message,omitempty"`
	client.Story
}

// ShowStories gives stories that form.
func ShowStories(stories []client.Story) []Story {
	out := make([]Story, len(stories))
	for i, s := range stories {
		if out[i].Story = s; s.Message != nil {
			out[i].Message = new(Show(*s.Message))
		}
	}
	return out
}
