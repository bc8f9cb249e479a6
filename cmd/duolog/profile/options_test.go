package profile

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
)

func parseOptions(list string) Options {
	o := Options{}
	for word := range strings.FieldsSeq(list) {
		name, value, _ := strings.Cut(word, "=")
		o[name] = value
	}
	return o
}

func TestOverrideDropsObsoleteOptions(t *testing.T) {
	for _, test := range []struct{ lower, higher, want string }{
		{"login=a login-password=p", "login=a", "login=a login-password=p"},
		{"login=a login-password=p", "login=b", "login=b"},
		{"login=a login-password-file=f", "login=b", "login=b"},
		{"login-password=p", "login=b", "login=b login-password=p"},
		{"login=a login-password=p", "login-password-file=f", "login=a login-password-file=f"},
		{"tls-ca=ca tls-cert=c bootstrap=b", "tls=false", "tls=false bootstrap=b"},
		{"tls-ca=ca tls-cert=c tls-key=k", "tls-cert=d", "tls-ca=ca tls-cert=d"},
		{"tls-ca-pem=x tls-ca-password=p", "tls-ca=ca", "tls-ca=ca"},
	} {
		got := parseOptions(test.lower)
		got.Override(parseOptions(test.higher))
		if !maps.Equal(got, parseOptions(test.want)) {
			t.Errorf("%+v: %v", test, got)
		}
	}
}

func TestSecurityRejectsIncompleteOptions(t *testing.T) {
	for options, want := range map[string]string{
		"login=a": "--login requires --login-password-file FILE or DUOLOG_LOGIN_PASSWORD",
		"login=a login-password=p login-mechanism=gssapi": `invalid --login-mechanism "gssapi"`,
		"login=a login-password-file=-":                   "works only in duolog profile set",
		"tls=true tls-key-pem=key":                        "--tls-key requires --tls-cert",
	} {
		_, err := parseOptions(options).Security()
		if !errors.Is(err, admin.ErrUsage) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want the usage error %q", options, err, want)
		}
	}
}

func TestPropertiesBecomeOptions(t *testing.T) {
	for content, want := range map[string]string{
		"metadata.broker.list=a:1\nacks=all":              "bootstrap=a:1",
		"security.protocol=plaintext\nssl.ca.location=ca": "tls=false login=",
		"security.protocol=SSL\nssl.ca.location=ca\nenable.ssl.certificate.verification=false": "tls=true login= " +
			"tls-ca=ca tls-insecure=true",
		"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=plain\nsasl.jaas.config=M required username='a' " +
			`password="p;";`: "tls=false login=a login-mechanism=PLAIN login-password=p;",
	} {
		file := filepath.Join(t.TempDir(), "client.properties")
		must.OK(t, os.WriteFile(file, []byte(content), 0o600))
		if got, err := FromProperties(file); err != nil || !maps.Equal(got, parseOptions(want)) {
			t.Errorf("%q: %v, %v; want %s", content, got, err, want)
		}
	}
}
