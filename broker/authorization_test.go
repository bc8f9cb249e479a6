package broker

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestAuthorizerSettings(t *testing.T) {
	merge := func(lines ...string) (Options, error) {
		var given []GivenSetting
		for _, line := range lines {
			name, value, _ := strings.Cut(line, "=")
			given = append(given, GivenSetting{Name: name, Value: value, Source: "p (line 1)"})
		}
		return MergeSettings(given)
	}
	for _, class := range []string{standardAuthorizer, "kafka.security.authorizer.AclAuthorizer"} {
		o, err := merge("authorizer.class.name="+class, "super.users= User:admin; User:CN=ops ;",
			"allow.everyone.if.no.acl.found=true")
		must.OK(t, err)
		if p := o.Permissions; !p.On || !p.AllowWithoutRules {
			t.Errorf("%s: %+v", class, p)
		}
	}
	for _, test := range []struct{ settings, want string }{
		{"authorizer.class.name=com.example.Authorizer", "Java classes cannot be loaded"},
		{"super.users=User:admin", "authorizer.class.name is not"},
		{"authorizer.class.name=" + standardAuthorizer + " super.users=admin", `"admin"; expected principals`},
		{"authorizer.class.name=" + standardAuthorizer + " super.users=User:a,User:b", "separated by semicolons"},
	} {
		if _, err := merge(strings.Fields(test.settings)...); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", test.settings, err)
		}
	}
}
