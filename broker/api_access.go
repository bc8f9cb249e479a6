package broker

import (
	"context"
	"fmt"
	"net/http"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/httpserver"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/service/route"
)

// Admit authenticates an API request and returns its caller, or the reason why the request is rejected.
func (a *API) Admit(r *http.Request) (route.Caller, error) {
	o := a.b.now()
	switch {
	case !a.ready.Load():
		return route.Caller{}, fmt.Errorf("%w: the node is starting or stopping", ErrNotReady)
	case o.HTTP.APIAccess == config.AccessOff:
		return route.Caller{}, fmt.Errorf("%w: http.api.access is off", ErrAPIClosed)
	case !httpserver.AllowsSource(o, r):
		advice := "run duolog config set http.api.access=login to allow authenticated users"
		if !o.Security.Permissions.On && len(o.KafkaLogins()) == 0 && !o.Security.Signatures.Required {
			advice += ", or set http.api.access=open to allow any client that can reach this port"
		}
		return route.Caller{}, fmt.Errorf("%w to remote clients, including a container's host: %s", ErrAPIClosed,
			advice)
	case r.TLS == nil && !o.KnowsHost(r.Host): // with TLS, the browser verifies the host name
		return route.Caller{},
			fmt.Errorf("%w %.100q: add it to http.api.hosts, or use the IP address", httpserver.ErrUnknownHost,
				r.Host)
	case !a.b.opts.IsBroker():
		return route.Caller{}, fmt.Errorf("%w: this node is only a controller; send the request to a broker",
			ErrNotReady)
	}
	return a.b.http.Identify(r)
}

// LoginRequired reports whether anonymous callers are rejected.
func (a *API) LoginRequired(r *http.Request) bool {
	o := a.b.now()
	return o.HTTP.APIAccess != config.AccessOpen &&
		(o.HTTP.APIAccess != config.AccessLocal || o.LoginRequired(httpserver.ListenerOf(r).Listener))
}

// LogIn verifies a token or, if there is none, a user's password.
func (a *API) LogIn(r *http.Request, user, password, token string) (login.Session, error) {
	return a.b.logins.LogIn(r, user, password, token)
}

// SessionValid reports whether a session is still valid. It becomes invalid when it or its token expires, its user is
// removed or disabled, or the password changes.
func (a *API) SessionValid(l *login.Session) bool { return a.b.logins.Valid(l) }

// UntilRevoked returns a context for a request that is canceled, with a cause that wraps login.ErrFailed, when the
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
	r.cancel(fmt.Errorf("%w: %w", login.ErrFailed, reason))
}
