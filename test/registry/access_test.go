package registry

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// test/isolation checks that no route reveals a hidden subject.

func as(user, password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(user, password) }
}

func TestPermissions(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	must.OK(t, os.WriteFile(key, []byte("a key of at least sixteen bytes\n"), 0o600))
	b := embedded.Open(t, config.Options{
		DataDir: t.TempDir(),
		Storage: config.StorageOptions{SegmentBytes: 16 << 20},
		Security: config.SecurityOptions{
			Signatures:  config.Signatures{Required: true, KeyFile: key},
			Permissions: config.AuthorizerOptions{On: true, SuperUsers: "User:ANONYMOUS;User:root"},
		},
	})
	c, err := admin.Dial(t.Context(), b.Kafka, "test")
	must.OK(t, err)
	defer c.Close()
	for user, actions := range map[string]string{"root": "", "reader": "read", "writer": "write", "owner": "all"} {
		must.OK(t, c.SetPassword(t.Context(), user, "secret", 4096))
		if actions != "" {
			_, err := c.AddRules(t.Context(), user, actions, "topic:orders", "*", false)
			must.OK(t, err)
		}
	}
	const denied = `^403 .*40301`
	// The gRPC listener authenticates its clients, although the Kafka listener does not.
	play(t, b.GRPC, []step{{"GET /subjects", `^401 .*authentication required`}})
	play(t, b.GRPC, []step{
		{"POST /subjects/money/versions" + body(money), `"id":1`},
		{"POST /subjects/orders-value/versions" + body(price, toMoney), `"id":2`},
	}, as("root", "secret"))
	play(t, b.GRPC, []step{
		{"GET /subjects", `^200 \["orders-value"\]$`},
		{"GET /schemas/ids/2", `^200`},
		{"GET /schemas/ids/1", denied},
		{"GET /schemas/ids/2?format=resolved", denied},
		{"POST /subjects/orders-value" + body(inlinedPrice), `40403`},
		{"POST /subjects/orders-key/versions" + body(`"int"`), denied},
	}, as("reader", "secret"))
	play(t, b.GRPC, []step{
		{"POST /subjects/orders-key/versions" + body(`"int"`), `^200`},
		{"POST /subjects/other-key/versions" + body(`"int"`), denied},
		{`PUT /config/orders-key {"compatibility":"NONE"}`, denied},
		{"DELETE /subjects/orders-key", denied},
		{"POST /subjects/orders-key/versions?force=true" + body(`"string"`), denied},
	}, as("writer", "secret"))
	play(t, b.GRPC, []step{
		{`PUT /config/orders-key {"compatibility":"NONE"}`, `^200`},
		{"DELETE /subjects/orders-key", `^200`},
		{`PUT /config {"compatibility":"NONE"}`, denied},
		{`PUT /mode/orders-key {"mode":"IMPORT"}`, denied},
		{`POST /sync {"subject":"orders-key","settings":{}}`, denied},
		{`PUT /config/orders-key {"alias":"money"}`, `^200`},
		{"GET /subjects/orders-key/versions/1", denied},
	}, as("owner", "secret"))

	// A connection that has logged in does not outlive the password.
	must.OK(t, c.SetPassword(t.Context(), "owner", "changed", 4096))
	play(t, b.GRPC, []step{{"GET /subjects", `^401`}}, as("owner", "secret"))
	play(t, b.GRPC, []step{{"GET /subjects", `^200`}}, as("owner", "changed"))
}

func TestClientCertificate(t *testing.T) {
	ca, err := authority.New("shop")
	must.OK(t, err)
	dir, roots := t.TempDir(), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca.PEM))
	certificate, key, err := ca.Issue("node", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	must.OK(t, os.WriteFile(filepath.Join(dir, "node.pem"), []byte(key+certificate), 0o600))
	must.OK(t, os.WriteFile(filepath.Join(dir, "ca.pem"), []byte(ca.PEM), 0o600))
	b := embedded.Open(t, config.Options{
		DataDir:   filepath.Join(dir, "data"),
		Listeners: []config.Listener{{Name: "REGISTRY_SSL", Protocol: config.Registry, TLS: true, Host: "127.0.0.1"}},
		Storage:   config.StorageOptions{SegmentBytes: 16 << 20},
		Security: config.SecurityOptions{
			TLS: config.TLS{
				Keystore: filepath.Join(dir, "node.pem"), Truststore: filepath.Join(dir, "ca.pem"),
				ClientAuth: "required",
			},
			Permissions: config.AuthorizerOptions{On: true, SuperUsers: "User:CN=alice"},
		},
	})
	for user, want := range map[string]int{"alice": http.StatusNotFound, "bob": http.StatusForbidden} {
		certificate, key, err := ca.Issue(user, "127.0.0.1", time.Now().Add(time.Hour))
		must.OK(t, err)
		own, err := tls.X509KeyPair([]byte(certificate), []byte(key))
		must.OK(t, err)
		transport := &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}, ForceAttemptHTTP2: true,
		}
		defer transport.CloseIdleConnections()
		r, err := http.NewRequest(http.MethodGet, "https://"+b.Address("REGISTRY_SSL")+"/subjects/a/versions", nil)
		must.OK(t, err)
		r.Header.Set("Accept", "application/json")
		response, err := transport.RoundTrip(r)
		must.OK(t, err)
		must.OK(t, response.Body.Close())
		if kind := response.Header.Get("Content-Type"); response.StatusCode != want || kind != "application/json" {
			t.Errorf("%s: status %d with %s, want %d", user, response.StatusCode, kind, want)
		}
	}
}
