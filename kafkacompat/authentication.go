package kafkacompat

import (
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/wire"
)

// Login configures SASL authentication for a listener that requires it.
type Login struct {
	Mechanisms []string      // SASL mechanism names, as in sasl.Mechanisms
	Session    time.Duration // time until a client must reauthenticate (connections.max.reauth.ms); 0: never
	// delay of the response to a failed authentication (connection.failed.authentication.delay.ms)
	Delay  time.Duration
	Tokens sasl.Tokens // for OAUTHBEARER
}

// LogIn is the wire.Handler that runs before Serve or another protocol's handler. If the listener requires
// authentication, it returns once the client has authenticated.
func (f *Front) LogIn(c *wire.Conn) error { return f.server.Authenticate(c) }

func (f *Front) loginsOf(listener string) kafka.SASLConfig {
	l := f.options().Logins[listener]
	return kafka.SASLConfig{
		Mechanisms: l.Mechanisms, Users: f.credential, Session: l.Session, Delay: l.Delay, Tokens: l.Tokens,
	}
}

// credential returns a user's stored SCRAM credential.
func (f *Front) credential(user string, m scram.Mechanism) (scram.Credential, bool) {
	return f.svc.Image().LoginCredential(user, m)
}
