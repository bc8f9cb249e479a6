package kafkacompat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// SaslHandshake, v0-v1, and SaslAuthenticate, v0-v2: respond with ILLEGAL_SASL_STATE, as Apache Kafka does on a
// listener without SASL. A client configured for SASL then reports that no mechanism is enabled, whereas a closed
// connection would look like a network failure.
//
// On SASL listeners, these handlers see only authenticated clients that may not reauthenticate yet. protocol/kafka
// handles all others.

func (f *Front) saslHandshake(r *kafka.Request) kafka.Reply {
	f.clientErrors.warn(r.Conn, "unexpected SASL handshake: listener has no SASL, or client is already authenticated",
		"listener", r.Conn.Listener(), "mechanism", r.Body.(*kmsg.SASLHandshakeRequest).Mechanism)
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.ErrorCode = illegalSASLState
	return kafka.Now(resp)
}

func (f *Front) saslAuthenticate(r *kafka.Request) kafka.Reply {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	err := faultf(illegalSASLState,
		"SASL is not enabled on this listener; set the client's security protocol to PLAINTEXT")
	if r.Conn.RequiresAuth() {
		err = faultf(illegalSASLState, "client is already authenticated")
	}
	resp.ErrorCode = codeOf(err)
	resp.ErrorMessage = errorMessage(err)
	return kafka.Now(resp)
}
