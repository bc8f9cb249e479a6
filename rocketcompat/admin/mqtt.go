package admin

import (
	"context"
	"encoding/json"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
)

// ListMQTTSessions serves DUOLOG_LIST_MQTT_SESSIONS.
func ListMQTTSessions(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	prefix := h.OptionalString("prefix")
	after := h.OptionalString("after")
	limit := h.OptionalInt32("limit", 0)
	return withJSON(r, h, func() (any, error) { return r.Node.MQTT.Sessions(ctx, prefix, after, int(limit)) })
}

// DescribeMQTTSession serves DUOLOG_DESCRIBE_MQTT_SESSION.
func DescribeMQTTSession(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	client := h.String("clientId")
	return withJSON(r, h, func() (any, error) { return r.Node.MQTT.Session(ctx, client) })
}

// DeleteMQTTSession serves DUOLOG_DELETE_MQTT_SESSION.
func DeleteMQTTSession(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	client := h.String("clientId")
	if err := h.Err(); err != nil {
		return r.Fail(err)
	}
	return r.Done(r.Node.MQTT.DeleteSession(ctx, client))
}

// DeleteMQTTSubscription serves DUOLOG_DELETE_MQTT_SUBSCRIPTION.
func DeleteMQTTSubscription(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	client := h.String("clientId")
	filter := h.String("filter")
	if err := h.Err(); err != nil {
		return r.Fail(err)
	}
	return r.Done(r.Node.MQTT.DeleteSubscription(ctx, client, filter))
}

// ListMQTTRetained serves DUOLOG_LIST_MQTT_RETAINED.
func ListMQTTRetained(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	filter := h.String("filter")
	after := h.OptionalString("after")
	limit := h.OptionalInt32("limit", 0)
	return withJSON(r, h, func() (any, error) { return r.Node.MQTT.Retained(ctx, &r.Caller, filter, after, int(limit)) })
}

// DeleteMQTTRetained serves DUOLOG_DELETE_MQTT_RETAINED.
func DeleteMQTTRetained(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	name := h.String("mqttTopic")
	if err := h.Err(); err != nil {
		return r.Fail(err)
	}
	return r.Done(r.Node.MQTT.DeleteRetained(ctx, &r.Caller, name))
}

// withJSON responds with the result of query, unless a field of the request is invalid.
func withJSON(r *handler.Request, fields *remoting.FieldReader, query func() (any, error)) *remoting.Command {
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	result, err := query()
	if err != nil {
		return r.Fail(err)
	}
	return r.WithBody(json.Marshal(result))
}
