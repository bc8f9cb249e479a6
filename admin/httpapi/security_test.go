package httpapi

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
)

const withAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// eachRoute makes a well-formed request for every route that is not public.
func eachRoute(do func(r endpoint, request string)) {
	const group, set = "?group=g", ` {"set":{"retention.ms":"1"}}`
	handle := base64.URLEncoding.EncodeToString([]byte("v1 orders broker-0 9999999999999 X"))
	rest := map[string]string{
		"PATCH /settings": ` {"set":{"num.partitions":"2"}}`, "DELETE /clients": "?node=1&address=127.0.0.1:1",
		"POST /topics": ` {"name":"new"}`, "PATCH /topics/orders": set,
		"POST /topics/orders/messages": ` {"messages":[{}]}`, "GET /trace": "?key=a",
		"PATCH /group/configs": group + set, "POST /group/reset": group + ` {"to":"latest"}`,
		"POST /group/commit":      group + ` {"topic":"orders","cursor":"0-1"}`,
		"GET /group/running-info": group + "&client=c",
		"POST /dlq/resend":        group + " {}", "POST /delayed/recall": ` {"handles":["` + handle + `"]}`,
		"POST /topics/orders/moves":  ` {"partitions":[0],"node":1}`,
		"POST /delayed/deliver":      ` {"topic":"orders"}`,
		"POST /transactions/resolve": ` {"position":"1","decision":"commit"}`,
		"POST /transactions/abort":   ` {"transactionalId":"x"}`,
		"POST /users":                ` {"user":"x"}`, "DELETE /users": "?user=admin",
		"POST /acls": ` {"user":"x","action":"all","resource":"cluster"}`, "DELETE /acls": "?user=x",
		"GET /acls/explain": "?user=x&action=read&resource=cluster",
		"PATCH /quotas":     ` {"entity":{"user":"x"},"set":{"producer_byte_rate":1}}`,
		"GET /mqtt/session": "?client=c", "DELETE /mqtt/session": "?client=c",
		"DELETE /mqtt/subscription": "?client=c&filter=a", "DELETE /mqtt/retained": "?name=a",
		"POST /mirrors":             ` {"name":"old","source":{"protocol":"kafka","addresses":[]}}`,
		"GET /schemas/template":     "?subject=orders-value",
		"PATCH /mirrors/old":        ` {"bytesPerSecond":1}`,
		"POST /mirrors/old/reverse": ` {"dryRun":true}`,
	}
	names := strings.NewReplacer("{topic}", "orders", "{node}", "1", "{partition}", "0", "{offset}", "0",
		"{mirror}", "old")
	for _, r := range routes() {
		request := r.method + " " + names.Replace(r.path)
		if r.in == reflect.TypeFor[ofGroup]() {
			request += group
		}
		if !r.public {
			do(r, request+rest[request])
		}
	}
}

// secured starts a node with authentication and authorization. Alice has no ACLs.
func secured(t *testing.T) (anonymous, root, alice caller) {
	c := start(t, plainListeners, withAuthorizer, "super.users=User:admin;User:ANONYMOUS")
	c.want(200, `POST /users {"user":"admin","password":"secret"}`, "!secret")
	c.want(200, `POST /users {"user":"alice","password":"pencil"}`)
	c.want(200, `POST /topics {"name":"orders"}`)
	c.want(200, `POST /topics/orders/messages {"messages":[{"body":"one"}]}`)
	c.want(204, `POST /group/commit?group=g {"topic":"orders","cursor":"0-0"}`)
	c.want(204, `PATCH /settings {"set":{"http.api.access":"login"}}`)
	c.await(200, "GET /session", `"loginRequired":true`, `"bootstrap":""`)
	return c, c.as("admin", "secret"), c.as("alice", "pencil")
}

func TestEveryRouteIsGuarded(t *testing.T) {
	anonymous, root, alice := secured(t)
	filtered := map[string]string{
		"GET /topics": `"total":0`, "GET /groups": `"total":0`, "GET /dlq": `"total":0`,
		"GET /delayed/due": `"counts":[0,0,`, "GET /mqtt/retained": `"messages":[]`,
	}
	eachRoute(func(r endpoint, request string) {
		anonymous.want(401, request, "login_required")
		root.with("Host", "elsewhere.example").want(403, request, "unknown_host")
		if r.method != http.MethodGet {
			root.with("Sec-Fetch-Site", "same-site").want(403, request, "cross_site")
			root.with("Origin", "http://elsewhere.example").want(403, request, "cross_site")
		}
		if empty, ok := filtered[request]; ok {
			alice.want(200, request, empty)
		} else {
			alice.want(403, request, "forbidden")
		}
	})
	root.with("Content-Type", "text/plain").want(415, `POST /topics {"name":"new"}`)
	root.want(200, "GET /topics", `"records":1`, `"total":1`)
}

func TestACLsAreEnforced(t *testing.T) {
	_, root, alice := secured(t)
	root.want(200, `POST /acls {"user":"alice","action":"read","resource":"group:g"}`)
	alice.want(200, "GET /groups", `"topics":0,"lag":0`)
	root.want(200, `POST /acls {"user":"alice","action":"read","resource":"topic:ord*","host":"127.0.0.1"}`)
	root.want(200, `POST /acls {"user":"alice","action":"write","resource":"topic:orders","host":"192.0.2.1"}`)
	alice.want(200, "GET /groups", `"topics":1,"lag":1`)
	alice.want(200, "GET /topics", "orders", `"retentionMs":0`)
	alice.want(200, "GET /topics/orders")
	alice.want(200, "GET /topics/orders/messages?group=g", `"one"`)
	alice.want(204, `POST /group/commit?group=g {"topic":"orders","cursor":"0-1"}`)
	alice.want(403, `POST /topics/orders/messages {"messages":[{}]}`, "User:alice")
	root.want(200, "GET /acls/explain?user=alice&action=write&resource=topic:orders&from=192.0.2.1", `"allowed":true`)
	root.want(200, "DELETE /acls?user=alice&host=127.0.0.1&permission=Allow", "ord*", "!group:g")
	root.want(200, "GET /acls", "!ord*", "group:g")
	alice.want(403, "GET /topics/orders/messages")
	root.want(204, `PATCH /quotas {"entity":{"user":"alice"},"set":{"producer_byte_rate":1024}}`)
	root.want(200, "GET /quotas", "1024")

	alice.url = alice.node.ConsoleURL()
	alice.want(403, "GET metrics")
	root.want(200, `POST /acls {"user":"alice","action":"describe","resource":"cluster"}`)
	alice.want(200, "GET metrics", `duolog_http_api_requests_total{route="GET /quotas",status="200"} 1`)
}

func TestSessions(t *testing.T) {
	c, root, _ := secured(t)
	if wrong, unknown := c.as("alice", "pen").want(401, "GET /topics"),
		c.as("bob", "pen").want(401, "GET /topics"); wrong.body != unknown.body {
		t.Errorf("responses reveal whether a user exists: %s%s", wrong.body, unknown.body)
	}
	c.want(401, "POST /session {}", "login_failed")
	for _, end := range []func(browser caller){
		func(browser caller) { browser.want(204, "DELETE /session") },
		func(caller) { root.want(200, `POST /users {"user":"alice"}`, `"password"`) },
		func(caller) { root.want(204, "DELETE /users?user=alice") },
	} {
		root.want(200, `POST /users {"user":"alice","password":"pencil"}`)
		cookie, err := http.ParseSetCookie(c.want(200, `POST /session {"user":"alice","password":"pencil"}`).
			header.Get("Set-Cookie"))
		if err != nil || !cookie.HttpOnly || cookie.SameSite != http.SameSiteStrictMode {
			t.Fatalf("the cookie is %v, %v", cookie, err)
		}
		browser := c.with("Cookie", cookie.Name+"="+cookie.Value)
		browser.want(200, "GET /session", "User:alice")
		end(browser)
		browser.want(401, "GET /topics")
	}
	root.want(200, "GET /users", "admin", "!alice")
}

func TestAccess(t *testing.T) {
	c := start(t, plainListeners, "http.api.hosts=broker.example")
	fromAfar := func() int { // no socket is involved: the request only claims this address
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", c.url+"/topics", nil)
		r.RemoteAddr = "192.0.2.1:1234"
		c.handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey,
			&net.TCPAddr{IP: net.IPv4(192, 0, 2, 2)})))
		return w.Code
	}
	for host, status := range map[string]int{"localhost:1": 200, "[::1]:1": 200, "Broker.Example": 200,
		"localhost.example": 403, "127.0.0.1.example": 403} {
		c.with("Host", host).want(status, "GET /topics")
	}
	proxy := c.with("X-Forwarded-For", "192.0.2.1")
	proxy.want(403, "GET /topics", "api_closed", "http.api.access")
	closed := fromAfar()
	c.want(204, `PATCH /settings {"set":{"http.api.access":"open"}}`)
	proxy.await(200, "GET /topics")
	if opened := fromAfar(); closed != 403 || opened != 200 {
		t.Errorf("another machine gets %d by default, and %d from an open node", closed, opened)
	}
	c.want(204, `PATCH /settings {"set":{"http.api.access":"off"}}`)
	c.await(403, "GET /topics", "api_closed")
}

func writeFile(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	must.OK(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

// When client certificates are required, the API accepts neither anonymous callers nor passwords.
func TestCertificates(t *testing.T) {
	ca, err := authority.New("test")
	must.OK(t, err)
	certificate, key, err := ca.Issue("ops", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	plain := start(t, "listeners=SSL://127.0.0.1:0,HTTP://127.0.0.1:0,HTTPS://127.0.0.1:0", "ssl.client.auth=required",
		"ssl.keystore.location="+writeFile(t, key+certificate), "ssl.truststore.location="+writeFile(t, ca.PEM))
	own, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	must.OK(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
	config.RootCAs.AppendCertsFromPEM([]byte(ca.PEM))
	ops := plain
	ops.url, ops.client = "https://"+plain.node.Addresses()[2].Bound+prefix,
		&http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}}
	ops.want(200, "GET /session", "User:CN=ops")
	ops.want(200, `POST /users {"user":"alice","password":"pencil"}`)
	plain.want(401, "GET /topics", "login_required")
	plain.as("alice", "pencil").want(401, "GET /topics", "login_failed")
}

// tokenIssuer returns the setting with an issuer's keys, and a function that issues tokens.
func tokenIssuer(t *testing.T) (setting string, issue func(user string, left time.Duration) string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(t, err)
	point, err := key.PublicKey.Bytes()
	must.OK(t, err)
	encode := base64.RawURLEncoding.EncodeToString
	keys := fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","kid":"k","x":"%s","y":"%s"}]}`, encode(point[1:33]),
		encode(point[33:]))
	setting = "sasl.oauthbearer.jwks.endpoint.url=file://" + writeFile(t, keys)
	return setting, func(user string, left time.Duration) string {
		signed := encode([]byte(`{"alg":"ES256","kid":"k"}`)) + "." +
			encode(fmt.Appendf(nil, `{"sub":"%s","exp":%d}`, user, time.Now().Add(left).Unix()))
		sum := sha256.Sum256([]byte(signed))
		r, s, err := ecdsa.Sign(rand.Reader, key, sum[:])
		must.OK(t, err)
		return signed + "." + encode(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
	}
}

func TestTokens(t *testing.T) {
	keys, token := tokenIssuer(t)
	c := start(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0,HTTP://127.0.0.1:0", "sasl.enabled.mechanisms=OAUTHBEARER",
		keys)
	c.want(401, "GET /topics", "login_required")
	c.with("Authorization", "Bearer "+token("alice", -time.Hour)).want(401, "GET /topics", "login_failed")
	c.with("Authorization", "Bearer "+token("alice", time.Hour)).
		want(200, `POST /topics/orders/messages {"messages":[{}]}`)
	for _, unfit := range []string{strings.Repeat("a", 256), `ali\u0000ce`} {
		c.with("Authorization", "Bearer "+token(unfit, time.Hour)).want(401, "GET /topics", "login_failed")
	}
	c.want(200, `POST /session {"token":"`+token("alice", time.Hour)+`"}`, "User:alice")
}
