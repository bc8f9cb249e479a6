package httpapi

import (
	"slices"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/auth/scram"
)

// commandConnection tells a command-line tool how to connect as the caller.
type commandConnection struct {
	Address   string `json:"address"`
	Kafka     bool   `json:"kafka"`
	TLS       bool   `json:"tls"`
	User      string `json:"user,omitempty"`
	Mechanism string `json:"mechanism,omitempty"`
}

// commandConnection chooses the listener that fits the caller best: a Kafka listener that authenticates the caller in
// the same way as this request, or else any other.
func (c *call) commandConnection() (best commandConnection) {
	user := ""
	if c.caller.Principal != sasl.Anonymous {
		user = strings.TrimPrefix(c.caller.Principal, "User:")
	}
	const usesTLS, notKafka, otherLogin = 1, 2, 4
	lowest := -1
	for _, a := range c.node.Addresses() {
		if !slices.Contains([]config.Protocol{config.Kafka, config.NameServer, config.RocketMQ}, a.Protocol) {
			continue
		}
		candidate := commandConnection{Address: a.Advertised, Kafka: a.Protocol == config.Kafka, TLS: a.TLS}
		if user != "" && a.SASL {
			candidate.User, candidate.Mechanism = user, c.mechanismFor(user, a)
		}
		penalty := 0
		if a.TLS {
			penalty += usesTLS
		}
		if !candidate.Kafka {
			penalty += notKafka
		}
		if a.SASL != (user != "") || a.SASL && candidate.Mechanism == "" {
			penalty += otherLogin
		}
		if lowest < 0 || penalty < lowest {
			best, lowest = candidate, penalty
		}
	}
	if !best.Kafka { // RocketMQ requests are signed
		best.User = user
	}
	return best
}

// mechanismFor returns a password mechanism that a listener offers and the user has a credential for, or "".
func (c *call) mechanismFor(user string, a listeners.Address) string {
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		if _, ok := c.node.Image().LoginCredential(user, m); ok && c.node.OffersMechanism(a.Name, m.String()) {
			return m.String()
		}
	}
	if c.node.OffersMechanism(a.Name, sasl.Plain) {
		return sasl.Plain
	}
	return ""
}
