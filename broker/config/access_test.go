package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// Loopback listeners and listeners that require authentication count as protected.
func TestUnprotectedListeners(t *testing.T) {
	for _, test := range []struct{ settings, want string }{
		{"", ""},
		{"listeners=PLAINTEXT://localhost:1,ROCKETMQ://[::1]:2,NAMESRV://127.0.0.9:3,HTTP://:4", ""},
		{
			"listeners=PLAINTEXT://:1,ROCKETMQ://0.0.0.0:2,NAMESRV://10.0.0.1:3,HTTP://:4,CONTROLLER://:5",
			"PLAINTEXT ROCKETMQ NAMESRV",
		},
		{"listeners=SASL_PLAINTEXT://:1,PLAINTEXT://127.0.0.1:2", ""},
		{"listeners=SSL://:1 ssl.keystore.location=node.pem", "SSL"},
		{
			"listeners=SSL://:1 ssl.keystore.location=node.pem ssl.truststore.location=ca.pem ssl.client.auth=required",
			"",
		},
		{"listeners=ROCKETMQ://:1 tls.server.need.client.auth=require", "ROCKETMQ"},
		// unverified certificates are accepted
		{"listeners=ROCKETMQ://:1 tls.server.need.client.auth=require tls.server.mode=enforcing", "ROCKETMQ"},
		{
			"listeners=ROCKETMQ://:1 tls.server.need.client.auth=require tls.server.mode=enforcing " +
				"tls.server.authClient=true", "",
		},
		{"listeners=ROCKETMQ://:1,GRPC://:2 authenticationEnabled=true rocketmq.password.key.file=key", ""},
		{
			"listeners=PLAINTEXT://:1 super.users=User:ANONYMOUS authorizer.class.name=" + standardAuthorizer,
			"PLAINTEXT",
		},
		{"listeners=PLAINTEXT://:1 authorizer.class.name=" + standardAuthorizer, ""},
	} {
		var given []GivenSetting
		for _, s := range strings.Fields(test.settings) {
			name, value, _ := strings.Cut(s, "=")
			given = append(given, GivenSetting{Name: name, Value: value, Source: "p"})
		}
		o, err := MergeSettings(given)
		must.OK(t, err)
		if got := o.UnprotectedListeners(); !slices.Equal(got, strings.Fields(test.want)) {
			t.Errorf("%s: %v, want %s", test.settings, got, test.want)
		}
	}
}

// By default, the HTTP listener is at least as protected as the client listeners.
func TestAPIRequiresAuthentication(t *testing.T) {
	for listeners, want := range map[string]bool{
		"HTTP://127.0.0.1:1,PLAINTEXT://127.0.0.1:2,SASL_PLAINTEXT://:3": false,
		"HTTP://:1,PLAINTEXT://:2":                                       false,
		"HTTP://:1,PLAINTEXT://127.0.0.1:2,SASL_PLAINTEXT://:3":          true,
		"HTTP://127.0.0.1:1,SASL_PLAINTEXT://:3,CONTROLLER://:4":         true,
	} {
		o, err := MergeSettings([]GivenSetting{{Name: "listeners", Value: listeners}})
		must.OK(t, err)
		o = o.WithDefaults()
		if got := o.LoginRequired(o.Listeners[0]); got != want {
			t.Errorf("%s: %v, want %v", listeners, got, want)
		}
	}
}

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
		if p := o.Security.Permissions; !p.On || !p.AllowWithoutRules {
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
