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

// Options are what an Authorizer needs; zero values mean the defaults.
type Options struct {
	Now     func() time.Time
	Logger  *slog.Logger
	Metrics *metrics.Registry
}

// Authorizer is what the fronts ask. It is safe for concurrent use.
type Authorizer struct {
	settings atomic.Pointer[Settings]
	now      func() time.Time
	log      *slog.Logger
	refusals *metrics.CounterFamily

	seed    maphash.Seed
	limits  [auditLines]loglimit.Limit // by hash of the principal
	changes [auditLines]loglimit.Limit // of lines about changes
}

// auditLines bounds the lines of a second: each principal has one, which it may have to share.
const auditLines = 32

// changeLines is how many changes of a principal are logged in a second. A script makes many, and each of them matters.
const changeLines = 100

// New makes an authorizer that is off.
func New(o Options) *Authorizer {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	a := &Authorizer{now: o.Now, log: o.Logger, seed: maphash.MakeSeed()}
	a.refusals = o.Metrics.Counters("duolog_authorization_refusals_total", "What clients wanted to do and may not.", "listener", "operation", "resource")
	a.settings.Store(&Settings{})
	return a
}

// Configure sets what holds from now on.
func (a *Authorizer) Configure(s Settings) { a.settings.Store(&s) }

// Settings are what holds now.
func (a *Authorizer) Settings() *Settings { return a.settings.Load() }

// May says whether a client may do something with a resource, and makes a note of it if not.
func (a *Authorizer) May(img *image.Image, c Client, o image.Operation, t image.ResourceType, name string) bool {
	return a.Ask(img, c, o, t, name).Allowed
}

// Ask is May with the reason.
func (a *Authorizer) Ask(img *image.Image, c Client, o image.Operation, t image.ResourceType, name string) Decision {
	d := a.Settings().Decide(img, c, o, t, name)
	if !d.Allowed {
		a.refused(c, o, t, name, d)
	}
	return d
}

// MayAny says so for any resource of a kind.
func (a *Authorizer) MayAny(img *image.Image, c Client, o image.Operation, t image.ResourceType) bool {
	d := a.Settings().DecideAny(img, c, o, t)
	if !d.Allowed {
		a.refused(c, o, t, image.Wildcard, d)
	}
	return d.Allowed
}

// Sees says whether a client may do something, for lists from which the rest is left out: nobody has asked for that, so it is no refusal.
func (a *Authorizer) Sees(img *image.Image, c Client, o image.Operation, t image.ResourceType, name string) bool {
	return a.Settings().Decide(img, c, o, t, name).Allowed
}

// Changes notes that a client asks for a change of the cluster, and the decision that allows it, where permissions are on.
func (a *Authorizer) Changes(c Client, request, about string, granted Decision) {
	if !a.Settings().On {
		return
	}
	limit := &a.changes[maphash.String(a.seed, c.Principal)%auditLines]
	if skipped, ok := limit.AllowUpTo(a.now(), changeLines); ok {
		a.log.Info("a client changes the cluster", "principal", c.Principal, "client", c.Address, "listener", c.Listener, "request", request,
			"about", text.Short(about, text.MaxName), "why", granted.String(), "not_told_since_last_line", skipped)
	}
}

// refused counts a refusal, and logs it unless the principal has had its line of this second.
func (a *Authorizer) refused(c Client, o image.Operation, t image.ResourceType, name string, d Decision) {
	a.refusals.With(c.Listener, o.String(), t.String()).Inc()
	limit := &a.limits[maphash.String(a.seed, c.Principal)%auditLines]
	skipped, ok := limit.Allow(a.now())
	if !ok {
		return
	}
	a.log.Warn("a client may not do what it wants", "principal", c.Principal, "client", c.Address, "listener", c.Listener, "operation", o.String(),
		"resource", t.String(), "name", text.Short(name, text.MaxName), "why", d.String(), "refused_since_last_line", skipped)
}
