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

// SASLConfig configures SASL authentication for a listener.
type Logins struct {
	Mechanisms []string
	Users      sasl.Users
	Tokens     sasl.Tokens   // for OAUTHBEARER
	Session    time.Duration // time after which a client must re-authenticate (KIP-368); 0 means never
	Delay      time.Duration // delay of the response to a failed authentication
}

const (
	keySASLHandshake    = int16(kmsg.SASLHandshake)
	keySASLAuthenticate = int16(kmsg.SASLAuthenticate)

	errorUnsupportedMechanism = 33
	errorIllegalState         = 34
	errorLoginFailed          = 58

	// maxAuthBytes is the maximum frame size before authentication (sasl.server.max.receive.size).
	maxLoginBytes = 512 << 10
	// minSession is the minimum time between two authentications on a connection, as in Kafka.
	sessionLeast = time.Second
)

// authState is the SASL state of a connection. Only the reader goroutine accesses it.
type login struct {
	Logins
	mechanism string
	exchange  sasl.Exchange // nil if no exchange is in progress
	bare      bool          // SASL messages have no request headers (after SaslHandshake v0)
	user      string        // authenticated user
	since     time.Time
	ends      time.Time // token expiry; zero if none
}

// Authenticate serves a connection until its client has authenticated, if the listener requires that. Serve takes over
// afterwards.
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

// handleAuth handles SASL requests and rejects all other requests from an unauthenticated client. It returns false if
// the request should be served normally.
func (s *Server) logIn(conn *Conn, frame wire.Frame, row *served, h Header, body []byte) (taken bool, err error) {
	l, now := conn.login, time.Now()
	switch {
	case l.exchange != nil && h.Key == keySASLAuthenticate:
		return true, s.continueLogin(conn, frame, row, h, body)
	case l.exchange != nil && h.Key == int16(kmsg.Metadata):
		return true, s.refuseMetadata(conn, frame, row, h, body)
	case l.exchange != nil, l.user == "" && h.Key != keyApiVersions && h.Key != keySASLHandshake:
		return true, fmt.Errorf("%w: client sent %s before authenticating; check that its security protocol uses SASL", wire.ErrLogin, row.api.Key.Name())
	case h.Key == keySASLHandshake && (l.user == "" || l.session() > 0 && now.Sub(l.since) >= sessionLeast):
		return true, s.beginLogin(conn, frame, row, h, body)
	case l.user != "":
		return false, l.check()
	}
	return false, nil
}

// rejectMetadata fails, with Kafka's error code, an exchange that the client wrongly considers complete. kafkajs sends
// Metadata after its token is rejected, and would reconnect forever without a response.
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
	_, why := conn.login.exchange.Next(nil) // every mechanism rejects an empty message; a rejected token yields its reason
	return cmp.Or(s.queue(frame, row, h, &Request{Conn: conn, Received: time.Now()}, Now(response)), fmt.Errorf("%w: SASL exchange incomplete: %w", wire.ErrLogin, why))
}

// check returns an error if the session is no longer valid. A password change does not invalidate sessions, because the
// user's clients pick up the new password one at a time.
func (l *login) check() error {
	if session := l.session(); session > 0 && time.Since(l.since) > session {
		return fmt.Errorf("%w: session of %s expired without re-authentication (connections.max.reauth.ms)", wire.ErrLogin, l.user)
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
		err = fmt.Errorf("%w: unsupported SASL mechanism %.64q; listener %s accepts %s (sasl.enabled.mechanisms)", wire.ErrLogin, asked, conn.Listener(), strings.Join(l.Mechanisms, ", "))
	} else if l.exchange, l.bare = l.begin(asked), h.Version == 0; l.user != "" && asked != l.mechanism {
		l.exchange = sasl.Refuse(fmt.Sprintf("cannot change SASL mechanism from %s to %s during re-authentication", l.mechanism, asked))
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

// session returns the session lifetime, or 0 if it is unlimited.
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

// handleRawToken continues an exchange whose messages have no request headers. On failure the connection is closed
// without a response.
func (s *Server) takeBare(conn *Conn, frame wire.Frame) error {
	answer, err := conn.login.next(conn, frame.Bytes)
	frame.Release()
	if err != nil {
		return err
	}
	return conn.wire.Send(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer)
}

// next processes one message of the current exchange. An error is returned after the listener's failure delay and
// closes the connection.
func (l *login) next(conn *Conn, message []byte) ([]byte, error) {
	answer, err := l.exchange.Next(message)
	user := l.exchange.User()
	if err == nil && user != "" && l.user != "" && user != l.user {
		err = sasl.Refusal(fmt.Sprintf("cannot change user from %s to %s during re-authentication", l.user, user))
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
