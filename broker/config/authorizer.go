package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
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
var authorizerField = field{controller.TypeString, func(o *Options) string {
	if o.Security.Permissions.On {
		return standardAuthorizer
	}
	return ""
}, func(o *Options, text string) error {
	switch text {
	case "", standardAuthorizer, "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer":
		o.Security.Permissions.On = text != ""
		return nil
	}
	return fmt.Errorf("authorizer %q is not supported because Java classes cannot be loaded; use %s", text,
		standardAuthorizer)
}}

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

// secondPrincipal matches a principal that follows another one without a semicolon.
var secondPrincipal = regexp.MustCompile(`(?i)\Wuser\s*:`)

// SuperUserProblems describes the entries of super.users that are probably mistakes, because no client has such a
// principal. Commas are valid in the distinguished name of a certificate.
func SuperUserProblems(list string) (problems []string) {
	for _, principal := range authorizer.ParsePrincipals(list) {
		kind, name, _ := strings.Cut(principal, ":")
		parts := strings.Split(strings.NewReplacer(`\,`, "", "，", ",", "；", ",").Replace(name), ",")
		var advice string
		switch {
		case kind != "User":
			advice = "a principal starts with User:, which is case-sensitive"
		case secondPrincipal.MatchString(name),
			len(parts) > 1 && slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(p, "=") }):
			advice = "separate principals with semicolons, as in User:admin;User:ops"
		case name != strings.Trim(name, " \t\"'"):
			advice = "remove the spaces or quotes around the name"
		case name == "*":
			advice = "wildcards are not supported"
		default:
			continue
		}
		problems = append(problems, fmt.Sprintf("super.users entry %q matches no user: %s", principal, advice))
	}
	return problems
}
