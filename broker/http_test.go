package broker

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/recovery"
)

func TestProbes(t *testing.T) {
	h := newHealth()
	probe := func(path string) (int, string) {
		w := httptest.NewRecorder()
		if path == "/healthz" {
			h.serveHealthz(w, httptest.NewRequest("GET", path, nil))
		} else {
			h.serveReadyz(w, httptest.NewRequest("GET", path, nil))
		}
		return w.Code, w.Body.String()
	}
	steps := []struct {
		name            string
		change          func()
		healthy, served int
		says            string
	}{
		{"new", func() {}, 200, 503, "starting"},
		{"busy", func() { h.setPhase("opening shard broker-0") }, 200, 503, "opening shard broker-0"},
		{"checking", func() {
			h.setRecovering("broker-0", halfChecked)
		}, 200, 503, "node is recovering, 62 % of 8.1 GiB checked, about "},
		{"applying", func() {
			h.setRecovering("broker-0", halfApplied)
		}, 200, 503, "node is recovering, 50 % of 900 entries applied"},
		{"ready", h.ready, 200, 200, "ready"},
		{"stopping", h.setStopping, 200, 503, "stopping"},
		{"failed", func() { h.fail(errors.New("no disk")) }, 503, 503, "no disk"},
	}
	for _, step := range steps {
		step.change()
		if code, text := probe("/healthz"); code != step.healthy {
			t.Errorf("%s: /healthz returned %d: %s", step.name, code, text)
		}
		if code, text := probe("/readyz"); code != step.served || !strings.Contains(text, step.says) {
			t.Errorf("%s: /readyz returned %d: %s", step.name, code, text)
		}
	}
}

func TestReadyzReportsDurationOfStop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newHealth()
		time.Sleep(time.Hour)
		h.setStopping()
		time.Sleep(3 * time.Second)
		w := httptest.NewRecorder()
		h.serveReadyz(w, httptest.NewRequest("GET", "/readyz", nil))
		if text := w.Body.String(); !strings.Contains(text, "stopping, for 3s so far") {
			t.Errorf("/readyz returned %q", text)
		}
	})
}

func halfChecked() recovery.Progress {
	const bytes = 81 << 30 / 10
	return recovery.Progress{Checked: bytes/100*62 + 100, Bytes: bytes}
}

func halfApplied() recovery.Progress { return recovery.Progress{Applied: 450, Entries: 900} }

// A log that must be verified and replayed reports its progress and its completion.
func TestRecoveryProgressIsReported(t *testing.T) {
	fs := vfs.NewFault(1)
	b := open(t, testOptions(fs))
	topic := ensure(t, b, "orders", 1)
	for range 20 {
		must.OK(t, put(t, b, topic, 0))
	}
	killed := fs.Copy(vfs.Loss{}) // a clean stop would leave nothing to apply
	must.OK(t, b.Close())
	b = open(t, testOptions(killed))
	recovery := b.shards.opening.Progress()
	if recovery.Checked == 0 || recovery.Checked != recovery.Bytes || recovery.Entries < 20 ||
		recovery.Applied != recovery.Entries {
		t.Errorf("recovery progress of an opened log is %+v", recovery)
	}
}

// A gRPC client on the HTTP port gets an error that names the right port, and other clients can use HTTP/2.
func TestGRPCOnTheHTTPListener(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	address := ""
	for _, a := range b.Addresses() {
		if a.Protocol == config.HTTP {
			address = "http://" + a.Bound
		}
	}
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols}
	defer transport.CloseIdleConnections()
	for kind, want := range map[string]string{"application/grpc": "gRPC clients must use port", "": ""} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address+"/healthz", nil)
		must.OK(t, err)
		request.Header.Set("Content-Type", kind)
		response, err := transport.RoundTrip(request)
		must.OK(t, err)
		_ = response.Body.Close()
		if got := response.Header.Get("Grpc-Message"); response.StatusCode != http.StatusOK ||
			!strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q returned %d, %q", kind, response.StatusCode, got)
		}
	}
}
