package broker

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/route"
)

// Login is a session authenticated by a password or a token.
type Login struct {
	Principal string
	expires   time.Time
	user      string            // set for password authentication
	password  [sha256.Size]byte // see passwordOf
}

// maxLogin is the maximum lifetime of a Login.
const maxLogin = 12 * time.Hour

func listenerOf(r *http.Request) *listeners.Listener {
	return r.Context().Value(listenerKey{}).(*listeners.Listener)
}

func anonymous(r *http.Request) route.Caller {
	parse := func(address string) netip.AddrPort {
		a, _ := netip.ParseAddrPort(address) // formatted by net/http
		return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
	}
	return route.Caller{
		Principal: sasl.Anonymous, ClientID: APIClientID, Remote: parse(r.RemoteAddr), Endpoint: route.Endpoint{
			Listener: image.APIListener, Shard: image.NoShard,
			Local: parse(fmt.Sprint(r.Context().Value(http.LocalAddrContextKey))),
		},
	}
}

// identify authenticates a request by its Authorization header, or else by the client certificate. The header is
// not verified for sources that the API does not serve, so that they cannot guess passwords at /metrics.
func (b *Broker) identify(r *http.Request) (c route.Caller, err error) {
	c = anonymous(r)
	if r.Header.Get("Authorization") != "" && !hasEmptyCredentials(r) && apiAllowsSource(b.now(), r) {
		login, err := b.logInWithHeader(r)
		c.Principal = login.Principal
		return c, err
	}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		if c.Principal, err = b.listeners.Principal(listenerOf(r), r.TLS.PeerCertificates[0]); err != nil {
			return c, fmt.Errorf("%w: %w", ErrLoginFailed, err)
		}
	}
	return c, nil
}

// logInWithHeader verifies the password or token in a request's Authorization header.
func (b *Broker) logInWithHeader(r *http.Request) (Login, error) {
	user, password, _ := r.BasicAuth()
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		token = ""
	}
	return b.logIn(r, user, password, token)
}

// explainIgnoredCredentials logs and returns the reason why identify did not verify a request's Authorization header,
// or returns "". Prometheus shows only the status of a failed scrape, so the log is the operator's only hint.
func (b *Broker) explainIgnoredCredentials(r *http.Request) string {
	o := b.now()
	if r.Header.Get("Authorization") == "" || apiAllowsSource(o, r) {
		return ""
	}
	reason := fmt.Sprintf("the password or token was not verified, because http.api.access is %s; set "+
		"http.api.access=login to accept credentials from this client, or use a client certificate", o.HTTP.APIAccess)
	if skipped, ok := b.failedLogins.Allow(time.Now()); ok {
		b.log.Warn("HTTP authentication failed", "client", r.RemoteAddr, "reason", reason, "failed_since_last_line",
			skipped)
	}
	return reason
}

// LogIn verifies a token or, if there is none, a user's password.
func (a *API) LogIn(r *http.Request, user, password, token string) (Login, error) {
	return a.b.logIn(r, user, password, token)
}

// SessionValid reports whether a session is still valid. It becomes invalid when it or its token expires, its user is
// removed or disabled, or the password changes.
func (a *API) SessionValid(l *Login) bool { return a.b.sessionValid(l) }

func (b *Broker) sessionValid(l *Login) bool {
	return time.Now().Before(l.expires) && (l.user == "" || b.passwordOf(l.user) == l.password) &&
		b.checkUser(l.Principal) == nil
}

// UntilRevoked returns a context for a request that is canceled, with a cause that wraps ErrLoginFailed, when the
// caller's user is removed or disabled. ctx must be canceled at the end of the request.
func (a *API) UntilRevoked(ctx context.Context, c route.Caller) context.Context {
	r := &revocableRequest{}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	a.b.fronts.service.Guard.CloseIfRevoked(r, c.Principal)
	return r.ctx
}

type revocableRequest struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
}

func (r *revocableRequest) Context() context.Context { return r.ctx }
func (r *revocableRequest) Close(reason error) {
	r.cancel(fmt.Errorf("%w: %w", ErrLoginFailed, reason))
}

// logIn authenticates a client. The reason for a failure is logged but not returned to the client.
func (b *Broker) logIn(r *http.Request, user, password, token string) (l Login, err error) {
	o := b.now()
	l.expires = time.Now().Add(min(cmp.Or(max(o.Security.Logins.Session, 0), maxLogin), maxLogin))
	if token == "" {
		l.user, l.password = user, b.passwordOf(user)
		err = b.checkPassword(o, user, password)
	} else {
		var expires time.Time
		if user, expires, err = b.checkToken(o, token); expires.Before(l.expires) {
			l.expires = expires
		}
	}
	if err == nil {
		l.Principal = "User:" + user
		return l, nil
	}
	if skipped, ok := b.failedLogins.Allow(time.Now()); ok {
		b.log.Warn("HTTP authentication failed", "client", r.RemoteAddr, "reason", err, "failed_since_last_line",
			skipped)
	}
	select {
	case <-time.After(o.Security.Logins.Delay):
	case <-r.Context().Done():
	}
	return Login{}, fmt.Errorf("%w: invalid user name, password or token", ErrLoginFailed)
}

func (b *Broker) checkPassword(o *config.Options, user, password string) error {
	if !o.AcceptsPasswords() {
		return errors.New("password authentication is disabled because all other listeners require a certificate or " +
			"token; set http.api.access=login to allow it")
	}
	b.hashing.Lock()
	defer b.hashing.Unlock()
	_, err := sasl.Begin(sasl.Plain, b.credential).Next([]byte("\x00" + user + "\x00" + password))
	return err
}

// checkToken accepts a token that any listener would accept.
func (b *Broker) checkToken(o *config.Options, token string) (user string, expires time.Time, err error) {
	err = errors.New("no listener accepts tokens (sasl.enabled.mechanisms)")
	for _, l := range o.Listeners {
		if err != nil && o.Offers(l, sasl.OAuthBearer) {
			user, expires, err = b.checker(o.LoginsOf(l).Tokens).User(token)
		}
	}
	return user, expires, err
}

func (b *Broker) credential(user string, m scram.Mechanism) (scram.Credential, bool) {
	if meta := b.metadata.Load(); meta != nil {
		return meta.Image().LoginCredential(user, m)
	}
	return scram.Credential{}, false
}

// passwordOf returns a fingerprint that changes with a user's password.
func (b *Broker) passwordOf(user string) [sha256.Size]byte {
	short, _ := b.credential(user, scram.SHA256)
	long, _ := b.credential(user, scram.SHA512)
	return sha256.Sum256(slices.Concat([]byte(short.StoredKey), []byte(long.StoredKey)))
}
