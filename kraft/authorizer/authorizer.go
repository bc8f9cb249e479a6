package authorizer

import (
	"hash/maphash"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

// Options holds an Authorizer's dependencies. Zero values select the defaults.
type Options struct {
	Now     func() time.Time
	Logger  *slog.Logger
	Metrics *metrics.Registry
}

// Authorizer authorizes requests for the fronts. It is safe for concurrent use.
type Authorizer struct {
	settings atomic.Pointer[Settings]
	now      func() time.Time
	log      *slog.Logger
	denials  *metrics.CounterFamily

	seed    maphash.Seed
	limits  [auditLines]loglimit.Limit // by hash of the principal
	changes [auditLines]loglimit.Limit // the same, for audit lines about changes
}

// auditLines limits the denials logged per second: each principal hashes to one of these slots.
const auditLines = 32

// changeLines is how many changes of a principal are logged per second. A script makes many, and each of them matters.
const changeLines = 100

// New returns a disabled authorizer.
func New(o Options) *Authorizer {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	a := &Authorizer{now: o.Now, log: o.Logger, seed: maphash.MakeSeed()}
	a.denials = o.Metrics.Counters("duolog_authorization_refusals_total", "Denied client operations.", "listener",
		"operation", "resource")
	a.settings.Store(&Settings{})
	return a
}

// Configure replaces the settings.
func (a *Authorizer) Configure(s Settings) { a.settings.Store(&s) }

// Settings returns the current settings.
func (a *Authorizer) Settings() *Settings { return a.settings.Load() }

// Authorize reports whether a client is allowed an operation on a resource, and records a denial.
func (a *Authorizer) Authorize(img *image.Image, c Client, o image.Operation, t image.ResourceType, name string) bool {
	return a.AuthorizeWithReason(img, c, o, t, name).Allowed
}

// AuthorizeWithReason is like Authorize but returns the full decision.
func (a *Authorizer) AuthorizeWithReason(
	img *image.Image, c Client, o image.Operation, t image.ResourceType, name string,
) Decision {
	d := a.Settings().Decide(img, c, o, t, name)
	if !d.Allowed {
		a.recordDenial(c, o, t, name, d)
	}
	return d
}

// AuthorizeAny is like Authorize for at least one resource of a type.
func (a *Authorizer) AuthorizeAny(img *image.Image, c Client, o image.Operation, t image.ResourceType) bool {
	d := a.Settings().DecideAny(img, c, o, t)
	if !d.Allowed {
		a.recordDenial(c, o, t, image.Wildcard, d)
	}
	return d.Allowed
}

// AuthorizeSilently is like Authorize but records no denial. It is for filtering listings, where the client did not
// request the resource.
func (a *Authorizer) AuthorizeSilently(
	img *image.Image, c Client, o image.Operation, t image.ResourceType, name string,
) bool {
	return a.Settings().Decide(img, c, o, t, name).Allowed
}

// AuditChange logs a client's request to change the cluster and the decision that allowed it, if authorization is
// enabled.
func (a *Authorizer) AuditChange(c Client, request, about string, granted Decision) {
	if !a.Settings().On {
		return
	}
	limit := &a.changes[maphash.String(a.seed, c.Principal)%auditLines]
	if skipped, ok := limit.AllowUpTo(a.now(), changeLines); ok {
		a.log.Info("cluster change authorized", "principal", c.Principal, "client", c.Address, "listener", c.Listener,
			"request", request,
			"about", text.Short(about, text.MaxName), "why", granted.String(), "suppressed_since_last_line", skipped)
	}
}

// recordDenial counts a denial, and logs it unless the principal has already had a log line in this second.
func (a *Authorizer) recordDenial(c Client, o image.Operation, t image.ResourceType, name string, d Decision) {
	a.denials.With(c.Listener, o.String(), t.String()).Inc()
	limit := &a.limits[maphash.String(a.seed, c.Principal)%auditLines]
	skipped, ok := limit.Allow(a.now())
	if !ok {
		return
	}
	a.log.Warn("authorization denied", "principal", c.Principal, "client", c.Address, "listener", c.Listener,
		"operation", o.String(),
		"resource", t.String(), "name", text.Short(name, text.MaxName), "why", d.String(), "denied_since_last_line",
		skipped)
}
