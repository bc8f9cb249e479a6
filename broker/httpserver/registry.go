package httpserver

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/registry"
	"github.com/duolog/duolog/service/route"
)

// registryConn authenticates the schema registry requests of one connection, which arrive one at a time.
type registryConn struct {
	now    func() *config.Options
	logins *login.Authenticator
	server *registry.Server
	conn   *wire.Conn
	// listener is nil for duolog's tools, which have passed the authentication of a Kafka listener.
	listener *config.Listener

	// The last accepted Authorization header, so that a password is hashed once per connection.
	header string
	login  login.Session
}

// ServeRegistry serves the schema registry on a connection. l is nil for duolog's tools.
func (s *Server) ServeRegistry(c *wire.Conn, l *config.Listener, schemas *registry.Server) error {
	return c.ServeRequests(&registryConn{now: s.now, logins: s.logins, server: schemas, conn: c, listener: l})
}

func (rc *registryConn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	principal, status, err := rc.admit(r)
	if err != nil {
		if status == http.StatusUnauthorized && !strings.HasPrefix(r.UserAgent(), "Mozilla/") {
			w.Header().Set("WWW-Authenticate", `Basic realm="duolog", charset="UTF-8"`)
		}
		rc.server.Reject(w, r, status, err)
		return
	}
	rc.server.Serve(w, r, route.Caller{
		Principal: principal, Remote: rc.conn.RemoteAddr(),
		Endpoint: route.Endpoint{Listener: rc.conn.Listener().Name(), Local: rc.conn.LocalAddr(), Shard: image.NoShard},
	})
}

// admit returns a request's principal, or the status and the reason of its rejection.
func (rc *registryConn) admit(r *http.Request) (principal string, status int, err error) {
	if rc.listener == nil {
		return rc.conn.Principal(), http.StatusUnauthorized, rc.conn.CheckAuth()
	}
	var origins http.CrossOriginProtection
	if origins.Check(r) != nil {
		return "", http.StatusForbidden, errors.New("cross-origin requests may not make changes")
	}
	if header := r.Header.Get("Authorization"); header != "" && !hasEmptyCredentials(r) {
		if header != rc.header || !rc.logins.Valid(&rc.login) {
			rc.header = ""
			if rc.login, err = rc.logins.LogInWithHeader(r); err != nil {
				return "", http.StatusUnauthorized, err
			}
			rc.header = header
		}
		return rc.login.Principal, 0, nil
	}
	switch o := rc.now(); {
	case rc.conn.Principal() != sasl.Anonymous: // by its certificate
	case o.RegistryLoginRequired(*rc.listener):
		return "", http.StatusUnauthorized,
			errors.New("authentication required: use a user name and password, a token or a certificate")
	case !o.KnowsRegistryHost(r.Host):
		return "", http.StatusForbidden, fmt.Errorf("%w %.100q: add it to http.api.hosts, or use the IP address",
			ErrUnknownHost, r.Host)
	}
	return rc.conn.Principal(), 0, nil
}
