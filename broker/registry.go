package broker

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/route"
)

// registryConn authenticates the schema registry requests of one connection, which arrive one at a time.
type registryConn struct {
	b    *Broker
	conn *wire.Conn
	// listener is nil for duolog's tools, which have passed the authentication of a Kafka listener.
	listener *config.Listener

	// The last accepted Authorization header, so that a password is hashed once per connection.
	header string
	login  Login
}

// serveRegistry serves the schema registry on a connection.
func (b *Broker) serveRegistry(c *wire.Conn, l *config.Listener) error {
	b.fronts.service.Guard.CloseIfRevoked(c, c.Principal())
	return c.ServeRequests(&registryConn{b: b, conn: c, listener: l})
}

// grpcOrRegistry serves a connection to a gRPC listener, whose default port is also that of Confluent's registry. gRPC
// clients use HTTP/2, and the registry's clients HTTP/1.
func (b *Broker) grpcOrRegistry(c *wire.Conn, l *config.Listener) error {
	isHTTP, err := c.SpeaksHTTP()
	switch {
	case err != nil:
		return err
	case isHTTP:
		return b.serveRegistry(c, l)
	}
	return b.fronts.grpc.Serve(c)
}

func (rc *registryConn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	server := rc.b.fronts.registry
	principal, status, err := rc.admit(r)
	if err != nil {
		if status == http.StatusUnauthorized && !strings.HasPrefix(r.UserAgent(), "Mozilla/") {
			w.Header().Set("WWW-Authenticate", `Basic realm="duolog", charset="UTF-8"`)
		}
		server.Reject(w, r, status, err)
		return
	}
	server.Serve(w, r, route.Caller{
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
		if header != rc.header || !rc.b.sessionValid(&rc.login) {
			rc.header = ""
			if rc.login, err = rc.b.logInWithHeader(r); err != nil {
				return "", http.StatusUnauthorized, err
			}
			rc.header = header
		}
		return rc.login.Principal, 0, nil
	}
	switch o := rc.b.now(); {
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

// hasEmptyCredentials reports whether a request has Basic credentials without a name and a password. Some clients send
// them when they are configured with none, so they count as none.
func hasEmptyCredentials(r *http.Request) bool {
	if strings.EqualFold(strings.TrimSpace(r.Header.Get("Authorization")), "Basic") { // not even a colon
		return true
	}
	user, password, ok := r.BasicAuth()
	return ok && user == "" && password == ""
}

// ServeRegistry serves a schema registry request of an admitted caller. Its path must be relative to the registry.
func (a *API) ServeRegistry(w http.ResponseWriter, r *http.Request, c route.Caller) {
	a.b.fronts.registry.Serve(w, r, c)
}
