package broker

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// standardAuthorizer is the Apache Kafka class that authorizes with the ACLs in the metadata, as duolog does.
const standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// AuthorizerOptions configures client authorization.
type AuthorizerOptions struct {
	On                bool
	SuperUsers        string // principals, separated by semicolons: User:admin;User:backup
	AllowWithoutRules bool   // allow all clients to access resources without ACLs
}

// authorizerField accepts Apache Kafka's ACL authorizers, including those of older versions.
type authorizerField struct{}

func (authorizerField) kind() controller.ConfigType { return controller.TypeString }

func (authorizerField) get(o *Options) string {
	if o.Permissions.On {
		return standardAuthorizer
	}
	return ""
}

func (authorizerField) set(o *Options, text string) error {
	switch text {
	case "", standardAuthorizer, "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer":
		o.Permissions.On = text != ""
		return nil
	}
	return fmt.Errorf("authorizer %q is not supported because Java classes cannot be loaded; use %s", text,
		standardAuthorizer)
}

func (p *AuthorizerOptions) validate() error {
	if !p.On && p.SuperUsers != "" {
		return errors.New("super.users is set but authorizer.class.name is not, so all clients would have full access")
	}
	for _, principal := range authorizer.ParsePrincipals(p.SuperUsers) {
		if kind, name, ok := strings.Cut(principal, ":"); !ok || kind == "" || name == "" ||
			strings.Contains(name, ",User:") {
			return fmt.Errorf(
				"super.users contains %q; expected principals such as User:admin, separated by semicolons", principal)
		}
	}
	return nil
}

// newAuthorizer creates the authorizer shared by all client listeners.
func newAuthorizer(b *Broker) *authorizer.Authorizer {
	a := authorizer.New(authorizer.Options{Now: b.opts.Now, Logger: b.log, Metrics: b.metrics})
	p := b.opts.Permissions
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
		client := caller.client()
		client.Listener = listenerOf(r).Name
		if err != nil {
			writeText(w, http.StatusForbidden, err.Error())
			return
		}
		if !b.authorizer.Authorize(img, client, o, image.ClusterResource, image.ClusterName) {
			writeText(w, http.StatusForbidden,
				fmt.Sprintf("%q is not authorized to %v the cluster; run duolog acl explain for details",
					client.Principal, o))
			return
		}
		serve.ServeHTTP(w, r)
	})
}
