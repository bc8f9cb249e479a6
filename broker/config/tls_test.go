package config

import (
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/peer"
)

// PEM is accepted in the forms that editors, shells and configuration files produce.
func TestPEMEncodings(t *testing.T) {
	ca, err := authority.New("nodes")
	must.OK(t, err)
	certificate, key, err := ca.Issue("one", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	utf16 := func(text string) string {
		return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	}
	for name, saved := range map[string]func(string) string{
		"as it is":           func(text string) string { return text },
		"a byte-order mark":  func(text string) string { return "\xef\xbb\xbf" + text },
		"PowerShell's UTF16": utf16,
		"Windows":            func(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") },
		"old Macs":           func(text string) string { return strings.ReplaceAll(text, "\n", "\r") },
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMemory()
			for file, text := range map[string]string{"node.pem": key + certificate, "ca.pem": ca.PEM} {
				must.OK(t, vfs.WriteFile(fs, file, []byte(saved(text))))
			}
			mustSecure(t, &Options{
				FS:       fs,
				Security: SecurityOptions{TLS: TLS{Keystore: "node.pem", Truststore: "ca.pem"}},
			})
		})
	}
	for name, line := range map[string]func(string) string{
		"one line":   func(text string) string { return strings.ReplaceAll(text, "\n", " ") },
		"a \\n each": func(text string) string { return strings.ReplaceAll(text, "\n", `\n`) },
	} {
		t.Run(name, func(t *testing.T) {
			mustSecure(t, &Options{
				Security: SecurityOptions{
					TLS: TLS{Key: line(key), Chain: line(certificate), Authorities: line(ca.PEM)},
				},
			})
		})
	}
}

func mustSecure(t *testing.T, o *Options) {
	t.Helper()
	if _, err := peer.NewTLS(peer.TLSConfig{Read: func() (certificates.Credentials, error) {
		return o.Security.TLS.Credentials(o.FS)
	}}); err != nil {
		t.Error(err)
	}
}

// The protocol name enables TLS, each listener can have its own settings, and TLS settings without a TLS listener are
// rejected.
func TestTLSSettings(t *testing.T) {
	assemble := func(settings ...string) (Options, error) {
		given := []GivenSetting{{Name: "listeners", Value: "PLAINTEXT://:0,CONTROLLER://:0,SPARE://:0", Source: "p"}}
		for _, s := range settings {
			name, value, _ := strings.Cut(s, "=")
			given = append(given, GivenSetting{Name: name, Value: value, Source: "p"})
		}
		o, err := MergeSettings(given)
		return o, err
	}
	const nodes, all = "listener.security.protocol.map=CONTROLLER:SSL,SPARE:PLAINTEXT",
		"listener.security.protocol.map=CONTROLLER:SSL,SPARE:SSL"
	for _, test := range []struct {
		settings    string
		node, spare TLS // of the listeners CONTROLLER and SPARE
	}{
		{nodes + " listener.name.controller.ssl.keystore.location=node.pem ssl.client.auth=none " +
			"ssl.endpoint.identification.algorithm= ssl.protocol=TLSv1.3",
			TLS{Keystore: "node.pem", ClientAuth: "none", AnyHost: true}, TLS{ClientAuth: "none", AnyHost: true}},
		{all + " ssl.keystore.location=all.pem listener.name.SPARE.ssl.keystore.location=spare.p12 " +
			"listener.name.spare.ssl.keystore.password=x",
			TLS{Keystore: "all.pem"}, TLS{Keystore: "spare.p12", KeystorePassword: "x"}},
		// The global setting applies to clients and does not relax authentication between nodes.
		{all + " ssl.client.auth=none", TLS{}, TLS{ClientAuth: "none"}},
		{
			all + " ssl.client.auth=none listener.name.controller.ssl.keystore.location=node.pem",
			TLS{Keystore: "node.pem"}, TLS{ClientAuth: "none"},
		},
		{
			all + " ssl.client.auth=required listener.name.controller.ssl.client.auth=none", TLS{ClientAuth: "none"},
			TLS{ClientAuth: "required"},
		},
	} {
		o, err := assemble(strings.Fields(test.settings)...)
		if err != nil {
			t.Errorf("%s: %v", test.settings, err)
			continue
		}
		if node, spare := o.TLSOf(o.Listeners[1]), o.TLSOf(o.Listeners[2]); !o.Listeners[1].TLS || node != test.node ||
			spare != test.spare {
			t.Errorf("%s: nodes %+v, clients %+v", test.settings, node, spare)
		}
	}
	for _, test := range []struct{ want, settings string }{
		{"no listener uses TLS", "listener.security.protocol.map=SPARE:PLAINTEXT ssl.truststore.location=ca.pem"},
		{"listener SPARE has TLS settings", nodes + " listener.name.spare.ssl.keystore.location=a.pem"},
		{"with a certificate for each", "listener.security.protocol.map=CONTROLLER:SASL_SSL"},
		{"not allowed", nodes + " ssl.keystore.type=BKS"},
		{"versions before 1.2", all + " ssl.enabled.protocols=TLSv1.1"},
		{"ssl.principal.mapping.rules", all + " ssl.principal.mapping.rules=RULE:(/x/"},
		{"Unknown TLS setting", all + " ssl.engine.factory.class=a.B"},
	} {
		if _, err := assemble(strings.Fields(test.settings)...); err == nil ||
			!strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", test.settings, err)
		}
	}
	if _, err := assemble(nodes, "ssl.keystore.key=one", "ssl.keystore.key=two"); err == nil ||
		strings.Contains(err.Error(), "two in") {
		t.Errorf("want an error that does not reveal the key, got %v", err)
	}
}
