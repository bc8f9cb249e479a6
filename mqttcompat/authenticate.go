package mqttcompat

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
)

// authentication is the authentication state of a connection.
type authentication struct {
	method   string        // of MQTT 5.0's enhanced authentication, or ""
	exchange sasl.Exchange // nil unless a reauthentication is in progress
	timer    *time.Timer   // disconnects the client when its authentication expires
}

func (a *authentication) stopTimer() {
	if a.timer != nil {
		a.timer.Stop()
	}
}

// openLogin applies to the listeners that do not require authentication.
var openLogin = Login{Mechanisms: []string{scram.SHA256.String(), scram.SHA512.String()}, Delay: 100 * time.Millisecond}

func (s *session) login() Login {
	if l, required := s.front.options().Logins[s.caller.Listener]; required {
		return l
	}
	return openLogin
}

func (f *Front) credential(user string, m scram.Mechanism) (scram.Credential, bool) {
	return f.svc.Image().LoginCredential(user, m)
}

// authenticate sets the principal. A listener that does not require authentication ignores an unknown user name,
// because many clients always send one.
func (s *session) authenticate(p *mqtt.Connect, ack *mqtt.ConnAck) (err error) {
	required := s.conn.Listener().RequiresAuth()
	var user string
	var expires time.Time
	s.auth.method = p.Properties.AuthMethod
	// On an open listener, the name of an existing user still needs its password.
	namesUser := p.Username != nil && sasl.Users(s.front.credential).Has(*p.Username)
	switch {
	case s.auth.method != "":
		ack.Properties.AuthMethod = s.auth.method
		user, expires, ack.Properties.AuthData, err = s.exchangeAuth(p.Properties.AuthData)
	case required && p.Password == nil:
		return mqtt.Errorf(mqtt.NotAuthorized, "listener %s requires a user name and password, or a token",
			s.caller.Listener)
	case required || namesUser:
		user, expires, err = s.checkPassword(p)
	}
	if err != nil {
		return err
	}
	if user != "" {
		s.caller.Principal = "User:" + user
		s.conn.SetPrincipal(s.caller.Principal)
		s.expireAt(expires)
	}
	if err := access.CheckUser(s.front.svc.Image(), s.caller.Principal); err != nil {
		return err
	}
	s.front.svc.Guard.CloseIfRevoked(s, s.caller.Principal)
	return nil
}

// checkPassword verifies the password of a CONNECT, which may be a token if the listener accepts tokens.
func (s *session) checkPassword(p *mqtt.Connect) (user string, expires time.Time, err error) {
	l := s.login()
	isJWT := bytes.HasPrefix(p.Password, []byte("eyJ")) && bytes.Count(p.Password, []byte(".")) == 2
	meantAsToken := len(l.Mechanisms) == 1 || isJWT
	if slices.Contains(l.Mechanisms, sasl.OAuthBearer) && meantAsToken {
		user, expires, err = l.Tokens.User(string(p.Password))
		return user, expires, s.authFailure(err)
	}
	if p.Username != nil {
		user = *p.Username
	}
	_, err = s.step(sasl.Begin(sasl.Plain, s.front.credential), slices.Concat([]byte("\x00"+user+"\x00"), p.Password))
	return user, expires, s.authFailure(err)
}

// step limits the CPUs that hash passwords, because all clients of a failed node reconnect at once.
func (s *session) step(x sasl.Exchange, data []byte) ([]byte, error) {
	if s.auth.method == sasl.OAuthBearer { // it may wait for the key set
		return x.Next(data)
	}
	select {
	case s.front.hashing <- struct{}{}:
		defer func() { <-s.front.hashing }()
		return x.Next(data)
	case <-time.After(connectTimeout): // the client has probably given up
		return nil, errHashingBusy
	case <-s.ctx.Done():
		return nil, context.Cause(s.ctx)
	}
}

var errHashingBusy = fault.New(fault.Busy, "too many clients are authenticating; retry later")

// authFailure logs the cause of a failed authentication, and returns an error that does not reveal it.
func (s *session) authFailure(err error) error {
	if err == nil || errors.Is(err, errHashingBusy) {
		return err
	}
	if skipped, ok := s.front.rejectLog.Allow(time.Now()); ok {
		s.front.svc.Log.Warn("MQTT authentication failed", "client", s.caller.Remote, "listener", s.caller.Listener,
			"reason", err, "suppressed", skipped)
	}
	cluster.Sleep(s.ctx, s.login().Delay)
	return mqtt.Errorf(mqtt.BadCredentials, "invalid user name, password or token")
}

func (s *session) beginAuth() (sasl.Exchange, error) {
	l := s.login()
	switch {
	case !slices.Contains(l.Mechanisms, s.auth.method):
		return nil, mqtt.Errorf(mqtt.BadAuthMethod, "listener %s supports the authentication methods %v",
			s.caller.Listener, l.Mechanisms)
	case s.auth.method == sasl.OAuthBearer:
		return sasl.BeginOAuth(l.Tokens), nil
	}
	return sasl.Begin(s.auth.method, s.front.credential), nil
}

func expiryOf(x sasl.Exchange) time.Time {
	if token, ok := x.(interface{ Expiry() time.Time }); ok {
		return token.Expiry()
	}
	return time.Time{}
}

func (s *session) sendAuth(reason mqtt.Reason, data []byte) {
	props := mqtt.Properties{AuthMethod: s.auth.method, AuthData: data}
	s.reply(&mqtt.Notice{Kind: mqtt.TypeAuth, Reason: reason, Properties: props}, nil)
}

// exchangeAuth runs the SASL exchange of a CONNECT. final is the data for CONNACK.
func (s *session) exchangeAuth(data []byte) (user string, expires time.Time, final []byte, err error) {
	x, err := s.beginAuth()
	for err == nil {
		if data, err = s.step(x, data); err != nil || x.User() != "" {
			return x.User(), expiryOf(x), data, s.authFailure(err)
		}
		s.sendAuth(mqtt.ContinueAuthentication, data)
		packet, frame, readErr := s.read()
		frame.Release()
		p, ok := packet.(*mqtt.Notice)
		switch {
		case readErr != nil:
			err = readErr
		case !ok || !s.auth.isContinuedBy(p):
			err = protocolError("expected an AUTH that continues the authentication")
		default:
			data = p.Properties.AuthData
		}
	}
	return "", expires, nil, err
}

// reauthenticate handles an AUTH after CONNACK. The user must stay the same.
func (s *session) reauthenticate(p *mqtt.Notice) (err error) {
	a := &s.auth
	switch {
	case a.method == "" || p.Properties.AuthMethod != a.method:
		return protocolError("AUTH must have the authentication method of CONNECT")
	case p.Reason == mqtt.Reauthenticate:
		if a.exchange, err = s.beginAuth(); err != nil {
			return err
		}
	case p.Reason != mqtt.ContinueAuthentication || a.exchange == nil:
		return protocolError("unexpected AUTH with %v", p.Reason)
	}
	data, err := s.step(a.exchange, p.Properties.AuthData)
	switch user := a.exchange.User(); {
	case err != nil:
		return s.authFailure(err)
	case user == "":
		s.sendAuth(mqtt.ContinueAuthentication, data)
		return nil
	case "User:"+user != s.caller.Principal:
		return mqtt.Errorf(mqtt.NotAuthorized, "reauthentication cannot change the user")
	}
	s.expireAt(expiryOf(a.exchange))
	a.exchange = nil
	s.sendAuth(mqtt.Success, data)
	return nil
}

func (a *authentication) isContinuedBy(p *mqtt.Notice) bool {
	return p.Kind == mqtt.TypeAuth && p.Reason == mqtt.ContinueAuthentication && p.Properties.AuthMethod == a.method
}

// expireAt limits the connection to a token's expiry, if that is not zero, and to connections.max.reauth.ms.
func (s *session) expireAt(token time.Time) {
	s.auth.stopTimer()
	limit := s.login().Session
	left := max(time.Until(token), time.Millisecond)
	tokenExpiresFirst := limit <= 0 || left < limit
	if !token.IsZero() && tokenExpiresFirst {
		limit = left
	}
	if limit > 0 {
		s.auth.timer = time.AfterFunc(limit, func() {
			s.Close(mqtt.Errorf(mqtt.MaximumConnectTime, "authentication expired"))
		})
	}
}
