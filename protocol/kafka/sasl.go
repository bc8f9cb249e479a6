package kafka

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/protocol/wire"
)

// SASLConfig configures SASL authentication for a listener.
type SASLConfig struct {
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
	errorAuthFailed           = 58

	// maxAuthBytes is the maximum frame size before authentication (sasl.server.max.receive.size).
	maxAuthBytes = 512 << 10
	// maxRejectedBytes limits the requests that rejectMetadata decodes, because they are not charged to the budget.
	maxRejectedBytes = 16 << 10
	// minSession is the minimum time between two authentications on a connection, as in Kafka.
	minSession = time.Second
)

// authState is the SASL state of a connection. Only the reader goroutine accesses it.
type authState struct {
	SASLConfig
	mechanism string
	exchange  sasl.Exchange // nil if no exchange is in progress
	raw       bool          // SASL messages have no request headers (after SaslHandshake v0)
	user      string        // authenticated user
	since     time.Time
	expires   time.Time // token expiry; zero if none
}

// Authenticate serves a connection until its client has authenticated, if the listener requires that. Serve takes over
// afterwards.
func (s *Server) Authenticate(w *wire.Conn) error {
	conn := s.connOf(w)
	if conn.auth == nil {
		return nil
	}
	for conn.auth.user == "" {
		if err := s.serveNext(conn); err != nil {
			return err
		}
	}
	return nil
}

// handleAuth handles SASL requests and rejects all other requests from an unauthenticated client. It returns false if
// the request should be served normally.
func (s *Server) handleAuth(
	conn *Conn, frame wire.Frame, row *servedAPI, h Header, body []byte,
) (handled bool, err error) {
	l, now := conn.auth, time.Now()
	switch {
	case l.exchange != nil && h.Key == keySASLAuthenticate:
		return true, s.handleSASLAuthenticate(conn, frame, row, h, body)
	case l.exchange != nil && h.Key == int16(kmsg.Metadata) && len(body) <= maxRejectedBytes:
		return true, s.rejectMetadata(conn, frame, row, h, body)
	case l.exchange != nil, l.user == "" && h.Key != keyApiVersions && h.Key != keySASLHandshake:
		return true, fmt.Errorf("%w: client sent %s before authenticating; check that its security protocol uses SASL",
			wire.ErrAuth, row.api.Key.Name())
	case h.Key == keySASLHandshake && (l.user == "" || l.session() > 0 && now.Sub(l.since) >= minSession):
		return true, s.handleSASLHandshake(conn, frame, row, h, body)
	case l.user != "":
		return false, l.check()
	}
	return false, nil
}

// rejectMetadata fails, with Kafka's error code, an exchange that the client wrongly considers complete. kafkajs sends
// Metadata after its token is rejected, and would reconnect forever without a response.
func (s *Server) rejectMetadata(conn *Conn, frame wire.Frame, row *servedAPI, h Header, body []byte) error {
	decoded, _, err := decodeBody(h, body)
	if err != nil {
		return err
	}
	response := kmsg.NewPtrMetadataResponse()
	response.ErrorCode = errorIllegalState
	for _, t := range decoded.(*kmsg.MetadataRequest).Topics {
		response.Topics = append(response.Topics, kmsg.MetadataResponseTopic{
			ErrorCode: errorIllegalState, Topic: cmp.Or(t.Topic, new("")), TopicID: t.TopicID,
		})
	}
	// every mechanism rejects an empty message; a rejected token yields its reason
	_, cause := conn.auth.exchange.Next(nil)
	return cmp.Or(s.queue(frame, row, h, &Request{Conn: conn, Received: time.Now()}, Now(response)),
		fmt.Errorf("%w: SASL exchange incomplete: %w", wire.ErrAuth, cause))
}

// check returns an error if the session is no longer valid. A password change does not invalidate sessions, because the
// user's clients pick up the new password one at a time.
func (l *authState) check() error {
	if session := l.session(); session > 0 && time.Since(l.since) > session {
		return fmt.Errorf("%w: session of %s expired without re-authentication (connections.max.reauth.ms)",
			wire.ErrAuth, l.user)
	}
	if l.mechanism != sasl.OAuthBearer && !l.Users.Has(l.user) {
		return fmt.Errorf("%w: user %s was removed or disabled", wire.ErrAuth, l.user)
	}
	return nil
}

func (s *Server) handleSASLHandshake(conn *Conn, frame wire.Frame, row *servedAPI, h Header, body []byte) error {
	decoded, _, err := decodeBody(h, body)
	if err != nil {
		return err
	}
	l, requested := conn.auth, decoded.(*kmsg.SASLHandshakeRequest).Mechanism
	response := kmsg.NewPtrSASLHandshakeResponse()
	response.SupportedMechanisms = l.Mechanisms
	if !slices.Contains(l.Mechanisms, requested) {
		response.ErrorCode = errorUnsupportedMechanism
		err = fmt.Errorf("%w: unsupported SASL mechanism %.64q; listener %s accepts %s (sasl.enabled.mechanisms)",
			wire.ErrAuth, requested, conn.Listener(), strings.Join(l.Mechanisms, ", "))
	} else {
		l.exchange, l.raw = l.begin(requested), h.Version == 0
		if l.user != "" && requested != l.mechanism {
			l.exchange = sasl.Reject(fmt.Sprintf("cannot change SASL mechanism from %s to %s during re-authentication",
				l.mechanism, requested))
		} else {
			l.mechanism = requested
		}
	}
	return cmp.Or(s.queue(frame, row, h, &Request{Conn: conn, Received: time.Now()}, Now(response)), err)
}

func (l *authState) begin(mechanism string) sasl.Exchange {
	if mechanism == sasl.OAuthBearer {
		return sasl.BeginOAuth(l.Tokens)
	}
	return sasl.Begin(mechanism, l.Users)
}

// session returns the session lifetime, or 0 if it is unlimited.
func (l *authState) session() time.Duration {
	if l.expires.IsZero() {
		return l.Session
	}
	left := max(l.expires.Sub(l.since), minSession)
	if l.Session > 0 {
		return min(l.Session, left)
	}
	return left
}

func (s *Server) handleSASLAuthenticate(conn *Conn, frame wire.Frame, row *servedAPI, h Header, body []byte) error {
	decoded, _, err := decodeBody(h, body)
	if err != nil {
		return err
	}
	response := kmsg.NewPtrSASLAuthenticateResponse()
	response.SASLAuthBytes, err = conn.auth.next(conn, decoded.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
	if err != nil {
		response.ErrorCode = errorAuthFailed
		response.ErrorMessage = new(sasl.ClientMessage(err, conn.auth.mechanism))
	} else if conn.auth.exchange == nil {
		response.SessionLifetimeMillis = conn.auth.session().Milliseconds()
	}
	return cmp.Or(s.queue(frame, row, h, &Request{Conn: conn, Received: time.Now()}, Now(response)), err)
}

// handleRawToken continues an exchange whose messages have no request headers. On failure the connection is closed
// without a response.
func (s *Server) handleRawToken(conn *Conn, frame wire.Frame) error {
	challenge, err := conn.auth.next(conn, frame.Bytes)
	frame.Release()
	if err != nil {
		return err
	}
	return conn.wire.Send(binary.BigEndian.AppendUint32(nil, uint32(len(challenge))), challenge)
}

// next processes one message of the current exchange. An error is returned after the listener's failure delay and
// closes the connection.
func (l *authState) next(conn *Conn, message []byte) ([]byte, error) {
	challenge, err := l.exchange.Next(message)
	user := l.exchange.User()
	if err == nil && user != "" && l.user != "" && user != l.user {
		err = sasl.Rejection(fmt.Sprintf("cannot change user from %s to %s during re-authentication", l.user, user))
	}
	if err != nil {
		select {
		case <-time.After(l.Delay):
		case <-conn.Context().Done():
		case <-conn.Draining():
		}
		return nil, fmt.Errorf("%w: %w", wire.ErrAuth, err)
	}
	if user != "" {
		l.expires = time.Time{}
		if bounded, ok := l.exchange.(interface{ Expiry() time.Time }); ok {
			l.expires = bounded.Expiry()
		}
		l.user = user
		l.exchange = nil
		l.since = time.Now()
		conn.wire.SetPrincipal("User:" + user)
		conn.wire.SetAuthCheck(l.check)
		conn.wire.LimitFrames(0)
	}
	if challenge == nil {
		challenge = []byte{}
	}
	return challenge, nil
}
