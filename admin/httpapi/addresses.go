package httpapi

import (
	"slices"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
)

// clientAddress is an address with which a client of one service is configured.
type clientAddress struct {
	Service   string `json:"service"`
	Listener  string `json:"listener"`
	Address   string `json:"address"`
	TLS       bool   `json:"tls"`
	SASL      bool   `json:"sasl"`
	WebSocket bool   `json:"webSocket"`
}

// clientAddresses lists the advertised addresses by service, and then in the order of the listeners.
func clientAddresses(bound []listeners.Address) []clientAddress {
	routes := config.NameServer
	if !slices.ContainsFunc(bound, func(a listeners.Address) bool { return a.Protocol == routes }) {
		routes = config.RocketMQ // it serves the same requests
	}
	all := []clientAddress{}
	for _, service := range []struct {
		name     string
		protocol config.Protocol
	}{
		{"kafka", config.Kafka}, {"nameServer", routes}, {"grpc", config.GRPC}, {"mqtt", config.MQTT},
		{"registry", config.Registry}, {"registry", config.GRPC},
	} {
		for _, a := range bound {
			if a.Protocol == service.protocol {
				all = append(all, clientAddress{
					Service: service.name, Listener: a.Name, Address: a.Advertised, TLS: a.TLS || a.RocketMQTLS,
					SASL: a.SASL, WebSocket: a.WebSocket,
				})
			}
		}
	}
	return all
}
