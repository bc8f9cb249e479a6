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

// standardAuthorizer is the class of Apache Kafka's that decides by the rules of the metadata, as nodes do.
const standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// Permissions say whether clients need permissions, and who has them all.
type Permissions struct {
	On                bool
	SuperUsers        string // principals, separated by semicolons: User:admin;User:backup
	AllowWithoutRules bool   // everybody may use what no rule is about
}

// authorizerField takes the authorizers of Apache Kafka that decide by the cluster's rules, those of old versions, too.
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
	return fmt.Errorf("authorizer %q is not served, because Java classes are not run; %s is", text, standardAuthorizer)
}

func (p *Permissions) validate() error {
	if !p.On && p.SuperUsers != "" {
		return errors.New("super.users says who may do everything, but permissions are not served without authorizer.class.name: everybody might")
	}
	for _, principal := range authorizer.ParsePrincipals(p.SuperUsers) {
		if kind, name, ok := strings.Cut(principal, ":"); !ok || kind == "" || name == "" || strings.Contains(name, ",User:") {
			return fmt.Errorf("super.users has %q, must be principals as User:admin, separated by semicolons", principal)
		}
	}
	return nil
}

// newAuthorizer makes what all listeners for clients ask.
func newAuthorizer(b *Broker) *authorizer.Authorizer {
	a := authorizer.New(authorizer.Options{Now: b.opts.Now, Logger: b.log, Metrics: b.metrics})
	p := b.opts.Permissions
	super := authorizer.ParsePrincipals(p.SuperUsers)
	a.Configure(authorizer.Settings{On: p.On, SuperUsers: super, AllowWithoutRules: p.AllowWithoutRules})
	if p.On && len(super) == 0 && !p.AllowWithoutRules {
		b.log.Warn("clients need permissions, and nobody may give them: super.users names who may")
	}
	return a
}

// permitted serves HTTP clients that may do something with the cluster.
func (b *Broker) permitted(o image.Operation, serve http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !b.authorizer.Settings().On {
			serve.ServeHTTP(w, r)
			return
		}
		img := new(image.Image) // until the metadata is open there are no rules
		if meta := b.metadata.Load(); meta != nil {
			img = meta.Image()
		}
		caller, err := b.identify(r)
		who := caller.client()
		who.Listener = listenerOf(r).Name
		if err != nil {
			answer(w, http.StatusForbidden, err.Error())
			return
		}
		if !b.authorizer.May(img, who, o, image.ClusterResource, image.ClusterName) {
			answer(w, http.StatusForbidden, fmt.Sprintf("%q may not %v the cluster; duolog acl explain says why", who.Principal, o))
			return
		}
		serve.ServeHTTP(w, r)
	})
}
