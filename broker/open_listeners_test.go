package broker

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
		if got := o.unprotectedListeners(); !slices.Equal(got, strings.Fields(test.want)) {
			t.Errorf("%s: %v, want %s", test.settings, got, test.want)
		}
	}
}
