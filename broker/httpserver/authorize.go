package httpserver

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

// requireClusterOp wraps an HTTP handler with an authorization check for an operation on the cluster.
func (s *Server) requireClusterOp(o image.Operation, serve http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.authorizer.Settings().On {
			serve.ServeHTTP(w, r)
			return
		}
		img := s.image()
		caller, err := s.Identify(r)
		client := caller.AuthClient()
		client.Listener = ListenerOf(r).Name
		if err != nil {
			writeText(w, http.StatusForbidden, err.Error())
			return
		}
		if !s.authorizer.Authorize(img, client, o, image.ClusterResource, image.ClusterName) {
			advice := cmp.Or(s.explainIgnoredCredentials(r), ExplainAdvice(client.Principal, o))
			writeText(w, http.StatusForbidden,
				fmt.Sprintf("%q is not authorized to %v the cluster; %s", client.Principal, o, advice))
			return
		}
		serve.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, &caller)))
	})
}

// ExplainAdvice suggests the command that explains the denial of an operation on the cluster.
func ExplainAdvice(principal string, o image.Operation) string {
	return "for details, run duolog acl explain " + shell.Join(principal, strings.ToLower(o.String()), "cluster")
}

// callerKey is the context key of the caller that requireClusterOp has authorized.
type callerKey struct{}

// metricsFilter omits the series of topics and groups that a deny rule hides from the scraper.
func (s *Server) metricsFilter(r *http.Request) metrics.Filter {
	caller, ok := r.Context().Value(callerKey{}).(*route.Caller)
	if !ok {
		return nil
	}
	// Such series exist only after the service layer has started.
	view := sync.OnceValue(func() *access.View { return new(s.service().Guard.ClusterView(caller)) })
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
