package mqttcompat

import (
	"strconv"

	"github.com/duolog/duolog/internal/metrics"
)

type counters struct {
	connections, subscriptions, catchingUp metrics.Gauge
	published, delivered                   [3]metrics.Counter // by QoS
	rejected, dropped, refused, closed     *metrics.CounterFamily
	wills, takeovers                       metrics.Counter
}

// Values of the label reason of duolog_mqtt_dropped_total.
const (
	dropExpired      = "expired"
	dropTooLarge     = "too_large"
	dropUnauthorized = "unauthorized"
	dropInvalidKey   = "invalid_key"
	dropRetention    = "retention"
	dropWill         = "will_rejected"
)

func newCounters(r *metrics.Registry) counters {
	c := counters{
		connections:   r.Gauge("duolog_mqtt_connections", "Connected MQTT clients."),
		subscriptions: r.Gauge("duolog_mqtt_subscriptions", "Subscriptions of connected MQTT clients."),
		catchingUp: r.Gauge("duolog_mqtt_catching_up",
			"Pairs of session and partition that are waiting for a read of older records."),
		rejected: r.Counters("duolog_mqtt_rejected_publishes_total", "Publishes that were not stored, by reason code.",
			"reason"),
		dropped: r.Counters("duolog_mqtt_dropped_total", "Messages that were not delivered, by cause.", "reason"),
		refused: r.Counters("duolog_mqtt_rejected_connections_total", "Rejected CONNECT packets, by reason code.",
			"reason"),
		closed: r.Counters("duolog_mqtt_server_disconnects_total", "Connections that the node closed, by reason code.",
			"reason"),
		wills:     r.Counter("duolog_mqtt_wills_total", "Will messages that were published."),
		takeovers: r.Counter("duolog_mqtt_takeovers_total", "Connections that replaced another with the same client id."),
	}
	published := r.Counters("duolog_mqtt_published_total", "Messages of MQTT clients that were stored, by QoS.", "qos")
	delivered := r.Counters("duolog_mqtt_delivered_total", "Messages sent to MQTT clients, by QoS.", "qos")
	for qos := range c.published {
		c.published[qos] = published.With(strconv.Itoa(qos))
		c.delivered[qos] = delivered.With(strconv.Itoa(qos))
	}
	return c
}
