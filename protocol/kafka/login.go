package kafka

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/sasl"
	"github.com/duolog/duolog/protocol/wire"
)

// Logins say how clients of a listener log in (SASL).
type Logins struct {
	Mechanisms []string
	Users      sasl.Users
	Tokens     sasl.Tokens   // for OAUTHBEARER
	Session    time.Duration // after which a client has to log in again (KIP-368); 0: never
	Delay      time.Duration // of the answer to a login that has failed
}

const (
	keySASLHandshake    = int16(kmsg.SASLHandshake)
	keySASLAuthenticate = int16(kmsg.SASLAuthenticate)

	errorUnsupportedMechanism = 33
	errorIllegalState         = 34
	errorLoginFailed          = 58

	// maxLoginBytes is what a frame may have of a client that has not logged in (sasl.server.max.receive.size).
	maxLoginBytes = 512 << 10
	// sessionLeast is the least time between two logins of a connection, as Kafka has it.
	sessionLeast = time.Second
)

// login is how far the client of a connection has come with logging in. It belongs to the reading goroutine.
type login struct {
	Logins
	mechanism string
	exchange  sasl.Exchange // nil: none is under way
	bare      bool          // its messages have no headers, as after SaslHandshake v0
	user      string        // who has logged in
	since     time.Time
	ends      time.Time // the login, as its token says; zero: it does not
}

// LogIn serves a connection until its client has logged in, where its listener asks for that. Serve goes on then.
func (s *Server) LogIn(w *wire.Conn) error {
	conn := s.connOf(w)
	if conn.login == nil {
		return nil
	}
	for conn.login.user == "" {
		if err := s.serveNext(conn); err != nil {
			return err
		}
	}
	return nil
}

// logIn takes a request that belongs to a login, and lets no other one pass of a client that is not in. It returns false for those that are to be
// served as any.
func (s *Server) logIn(conn *Conn, frame wire.Frame, row *served, h Header, body []byte) (taken bool, err error) {
	l, now := conn.login, time.Now()
	switch {
	case l.exchange != nil && h.Key == keySASLAuthenticate:
		return true, s.continueLogin(conn, frame, row, h, body)
	case l.exchange != nil && h.Key == int16(kmsg.Metadata):
		return true, s.refuseMetadata(conn, frame, row, h, body)
	case l.exchange != nil, l.user == "" && h.Key != keyApiVersions && h.Key != keySASLHandshake:
		return true, fmt.Errorf("%w: the client sends %s, and has yet to log in; is it set to a security protocol with SASL?", wire.ErrLogin, row.api.Key.Name())
	case h.Key == keySASLHandshake && (l.user == "" || l.session() > 0 && now.Sub(l.since) >= sessionLeast):
		return true, s.beginLogin(conn, frame, row, h, body)
	case l.user != "":
		return false, l.check()
	}
	return false, nil
}

// refuseMetadata ends a login that the client takes for finished, with Kafka's code. kafkajs does so after its token was refused, and would connect
// again and again if it got no answer.
func (s *Server) refuseMetadata(conn *Conn, frame wire.Frame, row *served, h Header, body []byte) error {
	decoded, _, err := decodeBody(h, body)
	if err != nil {
		return err
	}
	response := kmsg.NewPtrMetadataResponse()
	response.ErrorCode = errorIllegalState
	for _, t := range decoded.(*kmsg.MetadataRequest).Topics {
		response.Topics = append(response.Topics, kmsg.MetadataResponseTopic{ErrorCode: errorIllegalState, Topic: cmp.Or(t.Topic, new("")), TopicID: t.TopicID})
	}
	_, why := conn.login.exchange.Next(nil) // no mechanism takes an empty message, and a refused token has its reason
	return cmp.Or(s.queue(frame, row, h, &Request{Conn: conn, Received: time.Now()}, Now(response)), fmt.Errorf("%w: it has not finished: %w", wire.ErrLogin, why))
}

// check says why a login holds no longer. A new password ends none: the user's clients get it one after the other.
func (l *login) check() error {
	if session := l.session(); session > 0 && time.Since(l.since) > session {
		return fmt.Errorf("%w: %s has not done so again in time (connections.max.reauth.ms)", wire.ErrLogin, l.user)
	}
	if l.mechanism != sasl.OAuthBearer && !l.Users.Has(l.user) {
		return fmt.Errorf("%w: user %s was removed or disabled", wire.ErrLogin, l.user)
	}
	return nil
}

func (s *Server) beginLogin(conn *Conn, frame wire.Frame, row *served, h Header, body []byte) error {
	decoded, _, err := decodeBody(h, body)
	if err != nil {
		return err
	}
	l, asked := conn.login, decoded.(*kmsg.SASLHandshakeRequest).Mechanism
	response := kmsg.NewPtrSASLHandshakeResponse()
	response.SupportedMechanisms = l.Mechanisms
	if !slices.Contains(l.Mechanisms, asked) {
		response.ErrorCode = errorUnsupportedMechanism
		err = fmt.Errorf("%w: the client wants to do so by %.64q, and listener %s takes %s (sasl.enabled.mechanisms)", wire.ErrLogin, asked, conn.Listener(), strings.Join(l.Mechanisms, ", "))
	} else if l.exchange, l.bare = l.begin(asked), h.Version == 0; l.user != "" && asked != l.mechanism {
		l.exchange = sasl.Refuse(fmt.Sprintf("a session that began by %s can't be renewed by %s", l.mechanism, asked))
	} else {
		l.mechanism = asked
	}
	return cmp.Or(s.queue(frame, row, h, &Request{Conn: conn, Received: time.Now()}, Now(response)), err)
}

func (l *login) begin(mechanism string) sasl.Exchange {
	if mechanism == sasl.OAuthBearer {
		return sasl.BeginOAuth(l.Tokens)
	}
	return sasl.Begin(mechanism, l.Users)
}

// session is how long the client may go on without logging in again; 0: as long as it likes.
func (l *login) session() time.Duration {
	if l.ends.IsZero() {
		return l.Session
	}
	left := max(l.ends.Sub(l.since), sessionLeast)
	if l.Session > 0 {
		return min(l.Session, left)
	}
	return left
}

func (s *Server) continueLogin(conn *Conn, frame wire.Frame, row *served, h Header, body []byte) error {
	decoded, _, err := decodeBody(h, body)
	if err != nil {
		return err
	}
	response := kmsg.NewPtrSASLAuthenticateResponse()
	response.SASLAuthBytes, err = conn.login.next(conn, decoded.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
	if err != nil {
		response.ErrorCode = errorLoginFailed
		response.ErrorMessage = new(sasl.Told(err, conn.login.mechanism))
	} else if conn.login.exchange == nil {
		response.SessionLifetimeMillis = conn.login.session().Milliseconds()
	}
	return cmp.Or(s.queue(frame, row, h, &Request{Conn: conn, Received: time.Now()}, Now(response)), err)
}

// takeBare goes on with a login whose messages have no headers. One that fails ends the connection without a word.
func (s *Server) takeBare(conn *Conn, frame wire.Frame) error {
	answer, err := conn.login.next(conn, frame.Bytes)
	frame.Release()
	if err != nil {
		return err
	}
	return conn.wire.Send(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer)
}

// next takes a message of the login under way. An error comes as late as the listener wants it, and is the end of the connection.
func (l *login) next(conn *Conn, message []byte) ([]byte, error) {
	answer, err := l.exchange.Next(message)
	user := l.exchange.User()
	if err == nil && user != "" && l.user != "" && user != l.user {
		err = sasl.Refusal(fmt.Sprintf("a session of %s can't be renewed by %s", l.user, user))
	}
	if err != nil {
		select {
		case <-time.After(l.Delay):
		case <-conn.Context().Done():
		case <-conn.Draining():
		}
		return nil, fmt.Errorf("%w: %w", wire.ErrLogin, err)
	}
	if user != "" {
		l.ends = time.Time{}
		if bounded, ok := l.exchange.(interface{ Ends() time.Time }); ok {
			l.ends = bounded.Ends()
		}
		l.user, l.exchange, l.since = user, nil, time.Now()
		conn.wire.SetPrincipal("User:" + user)
		conn.wire.CheckLoginBy(l.check)
		conn.wire.LimitFrames(0)
	}
	if answer == nil {
		answer = []byte{}
	}
	return answer, nil
}
