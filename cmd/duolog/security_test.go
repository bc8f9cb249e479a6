package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/cmd/duolog/doctor"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// requestWith sends a GET request with the given header names and values, and returns the status and the body.
func requestWith(t *testing.T, url string, headers ...string) (int, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	must.OK(t, err)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	must.OK(t, err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	must.OK(t, err)
	return response.StatusCode, string(body)
}

func TestToolsOnSecuredNode(t *testing.T) {
	password := tempFile(t, "pencil")
	args := []string{
		"--data-dir", t.TempDir(), "--listeners", freePorts + ",SASL_PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
		authorizerFlag, "--rocketmq-password-key-file", tempFile(t, "the key of this test"),
		"--log-disk-high-watermark", "100",
	}
	n := startNode(t, append(args, "--super-users", "User:ANONYMOUS")...)
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("user", "add", "admin", "--rocketmq", "--password-file", password)
	v.ok("user", "add", "bob", "--password-file", password)
	v.ok("user", "add", "carol")
	v.ok("acl", "add", "user:bob", "describe,describeconfigs", "cluster")
	c, err := rocketclient.Dial(t.Context(), n.addresses["ROCKETMQ"])
	must.OK(t, err)
	disable := remoting.NewRequest(remoting.AuthUpdateUser).Field("username", "carol")
	disable.Body = []byte(`{"userStatus":"disable"}`)
	_, err = c.Call(t.Context(), disable)
	must.OK(t, err)
	must.OK(t, c.Close())
	if got := get(t, "http://"+n.addresses["HTTP"]+"/api/v1/users"); strings.Count(got, `"disabled":true`) != 1 {
		t.Errorf("users over HTTP: %s", got)
	}
	n.stop()

	n = startNode(t, append(args, "--super-users", "User:admin;user:ops", "--authenticationEnabled")...)
	login := func(user string) []string {
		return []string{"--login", user, "--login-password-file", password, "-b", n.addresses["SASL_PLAINTEXT"]}
	}
	for _, user := range []string{"admin", "bob"} { // bob cannot sign RocketMQ requests
		found := findings(t, 0, login(user)...)
		for check, want := range map[string]doctor.Verdict{
			"listener ROCKETMQ": doctor.OK, "listener NAMESRV": doctor.OK, "memory": doctor.OK,
			"node authentication": doctor.Warning, "super.users": doctor.Warning,
		} {
			if got := found["node 1, "+check]; got.Verdict != want {
				t.Errorf("%s, %s: %+v in %+v", user, check, got, found)
			}
		}
	}
	anonymous := findings(t, 0, "-b", n.addresses["PLAINTEXT"])
	if got := anonymous["metadata quorum"]; !strings.Contains(got.Remedy, "--login") {
		t.Errorf("doctor without credentials: %+v", got)
	}
	_, users, stderr := command(t, append([]string{"user", "list"}, login("admin")...)...)
	if !strings.HasSuffix(fields(users, "carol"), "disabled") || strings.Count(users, "disabled") != 1 {
		t.Errorf("user list: %s%s", users, stderr)
	}
	for _, noun := range []string{"topic", "delay"} {
		cliRunner{t, n.addresses["PLAINTEXT"]}.fails(1, "does not use SASL", noun, "list", "--login", "admin",
			"--login-password-file", password)
	}
	const adminPencil = "Basic YWRtaW46cGVuY2ls"
	if status, body := requestWith(t, "http://"+n.addresses["HTTP"]+"/metrics", "Authorization", adminPencil,
		"X-Forwarded-For", "192.0.2.1"); status != http.StatusForbidden || !strings.Contains(body, "http.api.access") {
		t.Errorf("remote scrape: %d %.200s", status, body)
	}
	_, log := n.stop()
	for _, want := range []string{"http.api.access=login", "matches no user", "CONTROLLER listener"} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %q: %s", want, log)
		}
	}
}

func TestDoctorNodeAuthentication(t *testing.T) {
	dir := t.TempDir()
	command(t, "tls", "generate", "127.0.0.1", "--dir", dir)
	for setting, want := range map[string]string{
		"controller-tls-mode=enforcing": "", "controller-tls-mode=permissive": "enforcing",
		"ssl-client-auth=none": "ssl.client.auth=required",
	} {
		n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts+",CONTROLLER://127.0.0.1:0",
			authorizerFlag, "--super-users", "User:ANONYMOUS", "--log-disk-high-watermark", "100",
			"--listener-security-protocol-map", "CONTROLLER:SSL", "--"+setting, "--ssl-keystore-location",
			filepath.Join(dir, "127.0.0.1.pem"), "--ssl-truststore-location", filepath.Join(dir, "ca.pem"))
		got := findings(t, 0, "-b", n.addresses["PLAINTEXT"])["node 1, node authentication"]
		_, log := n.stop()
		if (got.Verdict == doctor.OK) != (want == "") || !strings.Contains(got.Remedy, want) ||
			strings.Contains(log, "CONTROLLER listener") != (want != "") {
			t.Errorf("%s: %+v; log: %s", setting, got, log)
		}
	}
}

func TestSecretsInURLsAreHidden(t *testing.T) {
	issuer := httptest.NewServer(http.NotFoundHandler())
	defer issuer.Close()
	url := strings.Replace(issuer.URL, "://", "://user:CANARY@", 1) + "/keys?key=CANARY"
	file := filepath.Join(t.TempDir(), "server.properties")
	must.OK(t, input.ReplaceFile(file, []byte("listeners="+freePorts+",SASL_PLAINTEXT://127.0.0.1:0\n"+
		"sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url="+url), 0o600))
	n := startNode(t, "--data-dir", t.TempDir(), "--config", file)
	check := func(where, output string) {
		t.Helper()
		if strings.Contains(output, "CANARY") || !strings.Contains(output, "[hidden]") {
			t.Errorf("%s: %.3000s", where, output)
		}
	}
	for _, args := range [][]string{
		{"config", "get", "-b", n.addresses["PLAINTEXT"]}, {"config", "check", file}, {"start", "--listeners", url},
		{"health", "--http", url, "-o", "json"},
	} {
		_, stdout, stderr := command(t, args...)
		check(strings.Join(args[:2], " "), stdout+stderr)
	}
	c, err := rocketclient.Dial(t.Context(), n.addresses["ROCKETMQ"])
	must.OK(t, err)
	response, err := c.Call(t.Context(), remoting.NewRequest(remoting.GetBrokerConfig))
	must.OK(t, err)
	check("broker config", string(response.Body))
	must.OK(t, c.Close())
	requestWith(t, "http://"+n.addresses["HTTP"]+"/api/v1/topics", "Authorization",
		"Bearer eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJ4In0.AAAA")
	_, log := n.stop()
	check("log", log)
}
