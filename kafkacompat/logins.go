package kafkacompat

import (
	"time"

	"github.com/duolog/duolog/internal/sasl"
	"github.com/duolog/duolog/internal/scram"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/wire"
)

// Login says how clients of a listener log in that serves nobody else.
type Login struct {
	Mechanisms []string      // by the names that clients have for them, as sasl.Mechanisms
	Session    time.Duration // after which a client has to log in again (connections.max.reauth.ms); 0: never
	Delay      time.Duration // of the answer to a login that has failed (connection.failed.authentication.delay.ms)
	Tokens     sasl.Tokens   // for OAUTHBEARER
}

// LogIn is the wire.Handler that comes before Serve, or before that of another protocol. It returns once the client of a connection has logged in, where
// the listener asks for that.
func (f *Front) LogIn(c *wire.Conn) error { return f.server.LogIn(c) }

func (f *Front) loginsOf(listener string) kafka.Logins {
	l := f.options().Logins[listener]
	return kafka.Logins{Mechanisms: l.Mechanisms, Users: f.credential, Session: l.Session, Delay: l.Delay, Tokens: l.Tokens}
}

// credential finds what the cluster keeps of a user's password.
func (f *Front) credential(user string, m scram.Mechanism) (scram.Credential, bool) {
	return f.node.Image().LoginCredential(user, m)
}
