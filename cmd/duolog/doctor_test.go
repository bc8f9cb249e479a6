package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/cmd/duolog/doctor"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
)

// findings runs duolog doctor and returns its findings by check name.
func findings(t *testing.T, wantCode int, args ...string) map[string]doctor.Finding {
	t.Helper()
	code, stdout, stderr := command(t, append([]string{"doctor", "-o", "json"}, args...)...)
	if code != wantCode {
		t.Errorf("code %d, want %d: %s", code, wantCode, stderr)
	}
	var all []doctor.Finding
	if err := json.Unmarshal([]byte(stdout), &all); err != nil {
		t.Fatalf("%v\n%s", err, stdout)
	}
	found := map[string]doctor.Finding{}
	for _, f := range all {
		found[f.Check] = f
	}
	return found
}

// TestDoctorHealthyNode checks that every listener responds in its protocol and that the node's metrics are read.
func TestDoctorHealthyNode(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--log-disk-high-watermark", "100")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	found := findings(t, 0, "--bootstrap", v.bootstrap)
	for _, description := range []string{"bootstrap address", "node 1, listener PLAINTEXT", "node 1, listener ROCKETMQ",
		"node 1, listener NAMESRV",
		"node 1, listener HTTP", "node 1, clock", "node 1, disk", "node 1, file limit", "node 1, memory",
		"metadata quorum", "consumers"} {
		if f, ok := found[description]; !ok || f.Verdict == doctor.Wrong || f.Message == "" {
			t.Errorf("%s: %+v", description, f)
		}
	}
	if text := v.ok("doctor"); !strings.Contains(text, "✔ node 1, listener PLAINTEXT") ||
		!strings.Contains(text, " 0 failed") {
		t.Error(text)
	}
}

// TestDoctorUnreachableListener checks that an unreachable address is reported with the affected clients and the fix.
func TestDoctorUnreachableListener(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts+",OUTSIDE://127.0.0.1:0",
		"--listener-security-protocol-map", "OUTSIDE:PLAINTEXT",
		"--advertised-listeners", "OUTSIDE://no-such-host.invalid:9092,ROCKETMQ://127.0.0.1:1")
	found := findings(t, 1, "--bootstrap", n.addresses["PLAINTEXT"])
	if f := found["node 1, listener OUTSIDE"]; f.Verdict != doctor.Wrong ||
		!strings.Contains(f.Message, "Kafka clients") ||
		!strings.Contains(f.Message, "does not resolve on this machine") ||
		!strings.Contains(f.Remedy, "OUTSIDE://"+n.addresses["OUTSIDE"]) {
		t.Errorf("%+v", f)
	}
	if f := found["node 1, listener NAMESRV"]; f.Verdict != doctor.Wrong ||
		!strings.Contains(f.Message, "routes include broker") ||
		!strings.Contains(f.Message, "the connection was refused") {
		t.Errorf("%+v", f)
	}
	if f := found["node 1, listener PLAINTEXT"]; f.Verdict != doctor.OK {
		t.Errorf("%+v", f)
	}
}

// TestDoctorUnreachableNode checks that only the unreachable node is reported, not the nodes that advertise it.
func TestDoctorUnreachableNode(t *testing.T) {
	listeners := freePorts + ",CONTROLLER://127.0.0.1:0"
	one := startNode(t, "--data-dir", t.TempDir(), "--listeners", listeners)
	startNode(t, "--node-id", "2", "--data-dir", t.TempDir(), "--listeners", listeners,
		"--controller-quorum-voters", "1@"+one.addresses["CONTROLLER"], "--advertised-listeners",
		"PLAINTEXT://127.0.0.1:1")
	found := findings(t, 1, "--bootstrap", one.addresses["PLAINTEXT"])
	if f := found["node 2"]; f.Verdict != doctor.Wrong || !strings.Contains(f.Message, "the connection was refused") ||
		!strings.Contains(f.Remedy, "start the node") {
		t.Errorf("%+v", f)
	}
	if f := found["node 1, listener PLAINTEXT"]; f.Verdict != doctor.OK {
		t.Errorf("%+v", f)
	}
}

// TestDoctorCertificateExpiry checks the warning before a certificate expires, and that a new one is reloaded.
func TestDoctorCertificateExpiry(t *testing.T) {
	ca, err := authority.New("nodes")
	must.OK(t, err)
	file, roots := filepath.Join(t.TempDir(), "node.pem"), filepath.Join(t.TempDir(), "ca.pem")
	writeFile(t, roots, ca.PEM)
	last := func(days int) {
		t.Helper()
		certificate, key, err := ca.Issue("node", "127.0.0.1", time.Now().Add(time.Duration(days)*24*time.Hour))
		must.OK(t, err)
		writeFile(t, file, key+certificate)
	}
	last(10)
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts+",CONTROLLER://127.0.0.1:0",
		"--listener-security-protocol-map", "CONTROLLER:SSL",
		"--ssl-keystore-location", file, "--ssl-truststore-location", roots)
	for _, step := range []struct {
		days int
		want doctor.Verdict
	}{{10, doctor.Warning}, {100, doctor.OK}} {
		last(step.days)
		if f := findings(t, 0, "--bootstrap", n.addresses["PLAINTEXT"])["node 1, certificate"]; f.Verdict != step.want {
			t.Errorf("with %d days left: %+v", step.days, f)
		}
	}
}

// TestDoctorWithoutANode checks the data directory findings, with no node and with a node at another address.
func TestDoctorWithoutANode(t *testing.T) {
	dir := t.TempDir()
	nowhere := []string{"--bootstrap", "127.0.0.1:1", "--data-dir", dir}
	if f := findings(t, 1, nowhere...); f["bootstrap address"].Verdict != doctor.Wrong ||
		!strings.Contains(f["data directory"].Message, "contains no node data") {
		t.Errorf("%+v", f)
	}
	n := startNode(t, "--data-dir", dir, "--listeners", freePorts)
	if f := findings(t, 1, nowhere...)["data directory"]; f.Verdict != doctor.Warning ||
		!strings.Contains(f.Message, "a node is running on") || !strings.Contains(f.Message, "pid") {
		t.Errorf("%+v", f)
	}
	n.stop()
	if f := findings(t, 1, nowhere...)["data directory"]; f.Verdict != doctor.OK ||
		!strings.Contains(f.Message, "not in use by a node") {
		t.Errorf("%+v", f)
	}
	startNode(t, "--data-dir", dir, "--listeners", freePorts) // doctor must have left the directory usable
}

// TestDoctorCertificateChain checks the certificate findings, including on a listener for which doctor has no
// credentials.
func TestDoctorCertificateChain(t *testing.T) {
	ca, err := authority.New("shop")
	must.OK(t, err)
	file := filepath.Join(t.TempDir(), "node.pem")
	show := func(by *authority.Authority, host string, days time.Duration) {
		certificate, key, err := by.Issue("node", host, time.Now().Add(days*24*time.Hour))
		must.OK(t, err)
		writeFile(t, file, key+certificate)
	}
	show(ca, "127.0.0.1", -1)
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts+",SASL_SSL://127.0.0.1:0",
		"--ssl-keystore-location", file, "--log-disk-high-watermark", "100")
	look := func(code int, want doctor.Verdict, message string) {
		t.Helper()
		if f := findings(t, code, "--bootstrap",
			n.addresses["PLAINTEXT"])["node 1, listener SASL_SSL, certificate"]; f.Verdict != want ||
			!strings.Contains(f.Message, message) {
			t.Errorf("%+v, want %v with %q", f, want, message)
		}
	}
	look(1, doctor.Wrong, "validity check failed")
	show(ca, "shop.example", 100)
	look(0, doctor.Warning, "No subject alternative names")
	show(ca, "127.0.0.1", 100)
	look(0, doctor.OK, "must trust CN=shop")
}
