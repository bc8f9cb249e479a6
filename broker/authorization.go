package broker

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/auth/tokens"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

// newAuthorizer creates the authorizer shared by all client listeners.
func newAuthorizer(b *Broker) *authorizer.Authorizer {
	a := authorizer.New(authorizer.Options{Now: b.opts.Now, Logger: b.log, Metrics: b.metrics})
	p := b.opts.Security.Permissions
	super := authorizer.ParsePrincipals(p.SuperUsers)
	a.Configure(authorizer.Settings{On: p.On, SuperUsers: super, AllowWithoutRules: p.AllowWithoutRules})
	if p.On && len(super) == 0 && !p.AllowWithoutRules {
		b.log.Warn("authorization is enabled without super.users, so no client can create ACLs")
	}
	return a
}

// requireClusterOp wraps an HTTP handler with an authorization check for an operation on the cluster.
func (b *Broker) requireClusterOp(o image.Operation, serve http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !b.authorizer.Settings().On {
			serve.ServeHTTP(w, r)
			return
		}
		img := new(image.Image) // there are no ACLs until the metadata is open
		if meta := b.metadata.Load(); meta != nil {
			img = meta.Image()
		}
		caller, err := b.identify(r)
		client := caller.AuthClient()
		client.Listener = listenerOf(r).Name
		if err != nil {
			writeText(w, http.StatusForbidden, err.Error())
			return
		}
		if !b.authorizer.Authorize(img, client, o, image.ClusterResource, image.ClusterName) {
			advice := cmp.Or(b.explainIgnoredCredentials(r), explainAdvice(client.Principal, o))
			writeText(w, http.StatusForbidden,
				fmt.Sprintf("%q is not authorized to %v the cluster; %s", client.Principal, o, advice))
			return
		}
		serve.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, &caller)))
	})
}

// explainAdvice suggests the command that explains the denial of an operation on the cluster.
func explainAdvice(principal string, o image.Operation) string {
	return "for details, run duolog acl explain " + shell.Join(principal, strings.ToLower(o.String()), "cluster")
}

// callerKey is the context key of the caller that requireClusterOp has authorized.
type callerKey struct{}

// metricsFilter omits the series of topics and groups that a deny rule hides from the scraper.
func (b *Broker) metricsFilter(r *http.Request) metrics.Filter {
	caller, ok := r.Context().Value(callerKey{}).(*route.Caller)
	if !ok {
		return nil
	}
	// Such series exist only after the service layer has started.
	view := sync.OnceValue(func() *access.View { return new(b.fronts.service.Guard.ClusterView(caller)) })
	hidden := map[[2]string]bool{} // a name occurs in many series
	return func(label, value string) bool {
		hides, known := hidden[[2]string{label, value}]
		switch {
		case known:
			return hides
		case label == "topic":
			hides = view().HidesTopic(value)
		case label == "group", label == "consumergroup", label == "consumer_group":
			hides = view().HidesGroup(value)
		}
		hidden[[2]string{label, value}] = hides
		return hides
	}
}

// checker returns the token validator. Listeners with the same settings share one, because it caches the keys.
func (b *Broker) checker(t config.TokenOptions) sasl.Tokens {
	c, _ := b.tokens.LoadOrStore(t, tokens.New(t.Checker(b.opts.FS)))
	return func(token string) (user string, expiry time.Time, err error) {
		if user, expiry, err = c.(*tokens.Checker).Check(token); err == nil {
			err = b.checkUser("User:" + user)
		}
		return user, expiry, err
	}
}

// checkUser returns an error if a principal's user is removed or disabled.
func (b *Broker) checkUser(principal string) error {
	if meta := b.metadata.Load(); meta != nil {
		return access.CheckUser(meta.Image(), principal)
	}
	return nil
}
