package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
)

// A removed or disabled user is rejected with a password, a certificate and a token, over Kafka's protocol and HTTP,
// and loses its connections and waiting reads.
func TestRevokedUserIsRejected(t *testing.T) {
	ca, err := authority.New("test")
	must.OK(t, err)
	certificate, key, err := ca.Issue("shop", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	own, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	must.OK(t, err)
	secure := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
	secure.RootCAs.AppendCertsFromPEM([]byte(ca.PEM))
	keys, token := tokenIssuer(t)
	root := start(t, "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,"+
		"HTTP://127.0.0.1:0,HTTPS://127.0.0.1:0,ROCKETMQ://127.0.0.1:0,NAMESRV://127.0.0.1:0", keys,
		"sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER", "connection.failed.authentication.delay.ms=0",
		"ssl.client.auth=requested", "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/", "http.api.access=open",
		"ssl.keystore.location="+writeFile(t, key+certificate), "ssl.truststore.location="+writeFile(t, ca.PEM),
		withAuthorizer, "super.users=User:shop;User:ANONYMOUS")
	root.want(200, `POST /topics {"name":"orders"}`)
	at := root.node.Addresses()
	byCertificate, byToken := root, root.with("Authorization", "Bearer "+token("shop", time.Hour))
	byCertificate.url, byCertificate.client = "https://"+at[4].Bound+prefix,
		&http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: secure}}
	kafka := map[string][]kgo.Opt{
		"certificate": {kgo.SeedBrokers(at[1].Bound), kgo.DialTLSConfig(secure)},
		"token": {kgo.SeedBrokers(at[2].Bound),
			kgo.SASL(oauth.Auth{Token: token("shop", time.Hour)}.AsMechanism())},
		"password": {kgo.SeedBrokers(at[2].Bound),
			kgo.SASL(scram.Auth{User: "shop", Pass: "pencil"}.AsSha256Mechanism())},
	}
	wantAccepted := func(when string, accepted ...string) {
		t.Helper()
		for method, options := range kafka {
			k, err := kgo.NewClient(append(options, kgo.RequestRetries(0))...)
			must.OK(t, err)
			t.Cleanup(k.Close) // its connection stays open
			_, err = k.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest())
			if (err == nil) != slices.Contains(accepted, method) {
				t.Errorf("%s, Kafka with a %s: %v", when, method, err)
			}
		}
		for method, c := range map[string]caller{
			"certificate": byCertificate, "token": byToken, "password": root.as("shop", "pencil"),
		} {
			if got := c.send("GET /topics"); (got.status == 200) != slices.Contains(accepted, method) {
				t.Errorf("%s, HTTP with a %s: %d %s", when, method, got.status, got.body)
			}
		}
	}
	setStatus := func(status string) {
		r := remoting.NewRequest(remoting.AuthUpdateUser).Field("username", "shop")
		r.Body = remoting.EncodeBody(remoting.AccessUser{Name: "shop", Status: status})
		root.rocketMQ(r)
	}
	add := func() { root.want(200, `POST /users {"user":"shop","password":"pencil"}`) }

	add()
	for _, tc := range []struct {
		name            string
		revoke, restore func()
	}{
		{"disabled", func() { setStatus("disable") }, func() { setStatus("enable") }},
		{"removed", func() { root.want(204, "DELETE /users?user=shop") }, add},
	} {
		wantAccepted("before it is "+tc.name, "certificate", "token", "password")
		var reader sync.WaitGroup
		reader.Go(func() { byToken.want(401, "GET /topics/orders/messages?from=latest&waitMs=25000", "login_failed") })
		awaitLongPoll(t)
		tc.revoke()
		reader.Wait()
		bubble.Eventually(t, func() bool { return root.send("GET /clients").is(200, []string{"!User:shop"}) })
		wantAccepted(tc.name)
		tc.restore()
	}

	// Kafka's tools delete credentials, for example after a move to certificates.
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		_, err := kadm.NewClient(root.kafka()).
			AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "shop", Mechanism: m}}, nil)
		must.OK(t, err)
	}
	wantAccepted("without credentials", "certificate", "token")
}
