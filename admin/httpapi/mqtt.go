package httpapi

import (
	"cmp"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/protocol/mqtt/report"
	"github.com/duolog/duolog/protocol/remoting/client"
)

type mqttSessionQuery struct {
	limited
	Prefix string `query:"prefix"`
	After  string `query:"after"`
}

func listMQTTSessions(c *call, r *client.Client, in mqttSessionQuery) (report.SessionPage, error) {
	return admin.MQTTSessions(c.ctx, r, in.Prefix, in.After, in.limit())
}

type ofMQTTSession struct {
	Client string `query:"client,required"`
}

func getMQTTSession(c *call, r *client.Client, in ofMQTTSession) (report.SessionDetails, error) {
	return admin.MQTTSession(c.ctx, r, in.Client)
}

func deleteMQTTSession(c *call, r *client.Client, in ofMQTTSession) (none, error) {
	return none{}, admin.DeleteMQTTSession(c.ctx, r, in.Client)
}

type ofMQTTSubscription struct {
	ofMQTTSession
	Filter string `query:"filter,required"`
}

func deleteMQTTSubscription(c *call, r *client.Client, in ofMQTTSubscription) (none, error) {
	return none{}, admin.DeleteMQTTSubscription(c.ctx, r, in.Client, in.Filter)
}

type retainedQuery struct {
	limited
	Filter string `query:"filter"`
	After  string `query:"after"`
}

type retainedList struct {
	Messages []retained `json:"messages"`
	Next     string     `json:"next,omitempty"`
}

type retained struct {
	report.Retained
	Operations operations `json:"operations"` // on the topic
}

func listRetained(c *call, r *client.Client, in retainedQuery) (retainedList, error) {
	page, err := admin.MQTTRetained(c.ctx, r, cmp.Or(in.Filter, "#"), in.After, in.limit())
	out := retainedList{[]retained{}, page.Next}
	for _, m := range page.Messages {
		out.Messages = append(out.Messages, retained{m, c.topicOperations(m.Topic)})
	}
	return out, err
}

type ofRetained struct {
	Name string `query:"name,required"`
}

func deleteRetained(c *call, r *client.Client, in ofRetained) (none, error) {
	return none{}, admin.DeleteMQTTRetained(c.ctx, r, in.Name)
}
