// Package login verifies the passwords of HTTP clients, and the tokens and user states of all clients.
package login

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/auth/tokens"
	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
)

// ErrFailed means that a client could not be authenticated, or that its user has been removed or disabled since.
var ErrFailed = errors.New("authentication failed")

// Authenticator verifies credentials against the metadata and the node's settings. It is safe for concurrent use.
type Authenticator struct {
	now      func() *config.Options
	metadata func() *image.Image
	log      *slog.Logger

	tokens   sync.Map       // config.TokenOptions → *tokens.Checker
	failures loglimit.Limit // limits log lines about failed HTTP authentication
	// held while a password is verified, so that brute-force attempts use at most one CPU
	hashing sync.Mutex
}

// New returns an Authenticator. metadata returns an empty image until the metadata log is open.
func New(now func() *config.Options, metadata func() *image.Image, log *slog.Logger) *Authenticator {
	return &Authenticator{now: now, metadata: metadata, log: log}
}

// Session is a client that was authenticated by a password or a token.
type Session struct {
	Principal string
	expires   time.Time
	user      string            // set for password authentication
	password  [sha256.Size]byte // see passwordOf
}

// maxSession is the maximum lifetime of a Session.
const maxSession = 12 * time.Hour

// LogInWithHeader verifies the password or token in a request's Authorization header.
func (a *Authenticator) LogInWithHeader(r *http.Request) (Session, error) {
	user, password, _ := r.BasicAuth()
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		token = ""
	}
	return a.LogIn(r, user, password, token)
}

// Valid reports whether a session is still valid. It becomes invalid when it or its token expires, its user is removed
// or disabled, or the password changes.
func (a *Authenticator) Valid(l *Session) bool {
	return time.Now().Before(l.expires) && (l.user == "" || a.passwordOf(l.user) == l.password) &&
		a.CheckUser(l.Principal) == nil
}

// LogIn authenticates a client. The reason for a failure is logged but not returned to the client.
func (a *Authenticator) LogIn(r *http.Request, user, password, token string) (l Session, err error) {
	o := a.now()
	l.expires = time.Now().Add(min(cmp.Or(max(o.Security.Logins.Session, 0), maxSession), maxSession))
	if token == "" {
		l.user, l.password = user, a.passwordOf(user)
		err = a.checkPassword(o, user, password)
	} else {
		var expires time.Time
		if user, expires, err = a.checkToken(o, token); expires.Before(l.expires) {
			l.expires = expires
		}
	}
	if err == nil {
		l.Principal = "User:" + user
		return l, nil
	}
	a.WarnFailure(r, err)
	select {
	case <-time.After(o.Security.Logins.Delay):
	case <-r.Context().Done():
	}
	return Session{}, fmt.Errorf("%w: invalid user name, password or token", ErrFailed)
}

func (a *Authenticator) checkPassword(o *config.Options, user, password string) error {
	if !o.AcceptsPasswords() {
		return errors.New("password authentication is disabled because all other listeners require a certificate or " +
			"token; set http.api.access=login to allow it")
	}
	a.hashing.Lock()
	defer a.hashing.Unlock()
	_, err := sasl.Begin(sasl.Plain, a.credential).Next([]byte("\x00" + user + "\x00" + password))
	return err
}

// checkToken accepts a token that any listener would accept.
func (a *Authenticator) checkToken(o *config.Options, token string) (user string, expires time.Time, err error) {
	err = errors.New("no listener accepts tokens (sasl.enabled.mechanisms)")
	for _, l := range o.Listeners {
		if err != nil && o.Offers(l, sasl.OAuthBearer) {
			user, expires, err = a.Tokens(o.LoginsOf(l).Tokens).User(token)
		}
	}
	return user, expires, err
}

func (a *Authenticator) credential(user string, m scram.Mechanism) (scram.Credential, bool) {
	return a.metadata().LoginCredential(user, m)
}

// passwordOf returns a fingerprint that changes with a user's password.
func (a *Authenticator) passwordOf(user string) [sha256.Size]byte {
	short, _ := a.credential(user, scram.SHA256)
	long, _ := a.credential(user, scram.SHA512)
	return sha256.Sum256(slices.Concat([]byte(short.StoredKey), []byte(long.StoredKey)))
}

// Tokens returns the token validator. Listeners with the same settings share one, because it caches the keys.
func (a *Authenticator) Tokens(t config.TokenOptions) sasl.Tokens {
	c, _ := a.tokens.LoadOrStore(t, tokens.New(t.Checker(a.now().FS)))
	return func(token string) (user string, expiry time.Time, err error) {
		if user, expiry, err = c.(*tokens.Checker).Check(token); err == nil {
			err = a.CheckUser("User:" + user)
		}
		return user, expiry, err
	}
}

// CheckUser returns an error if a principal's user is removed or disabled.
func (a *Authenticator) CheckUser(principal string) error {
	return access.CheckUser(a.metadata(), principal)
}

// WarnFailure logs why a request was not authenticated, unless too many others were logged recently.
func (a *Authenticator) WarnFailure(r *http.Request, reason any) {
	if skipped, ok := a.failures.Allow(time.Now()); ok {
		a.log.Warn("HTTP authentication failed", "client", r.RemoteAddr, "reason", reason, "failed_since_last_line",
			skipped)
	}
}
