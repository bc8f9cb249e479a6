package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/raftlog/recovery"
)

func TestProbes(t *testing.T) {
	h := New()
	steps := []struct {
		name            string
		change          func()
		healthy, served int
		says            string
	}{
		{"new", func() {}, 200, 503, "starting"},
		{"busy", func() { h.SetPhase("opening shard broker-0") }, 200, 503, "opening shard broker-0"},
		{"checking", func() {
			h.SetRecovering("broker-0", halfChecked)
		}, 200, 503, "node is recovering, 62 % of 8.1 GiB checked, about "},
		{"applying", func() {
			h.SetRecovering("broker-0", halfApplied)
		}, 200, 503, "node is recovering, 50 % of 900 entries applied"},
		{"ready", h.SetReady, 200, 200, "ready"},
		{"stopping", h.SetStopping, 200, 503, "stopping"},
		{"failed", func() { h.Fail(errors.New("no disk")) }, 503, 503, "no disk"},
	}
	for _, step := range steps {
		step.change()
		if code, text := h.Liveness(); code != step.healthy {
			t.Errorf("%s: /healthz returned %d: %s", step.name, code, text)
		}
		if code, text := h.Readiness(false); code != step.served || !strings.Contains(text, step.says) {
			t.Errorf("%s: /readyz returned %d: %s", step.name, code, text)
		}
	}
}

func TestReadyzReportsDurationOfStop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := New()
		time.Sleep(time.Hour)
		h.SetStopping()
		time.Sleep(3 * time.Second)
		if _, text := h.Readiness(false); !strings.Contains(text, "stopping, for 3s so far") {
			t.Errorf("/readyz returned %q", text)
		}
	})
}

func halfChecked() recovery.Progress {
	const bytes = 81 << 30 / 10
	return recovery.Progress{Checked: bytes/100*62 + 100, Bytes: bytes}
}

func halfApplied() recovery.Progress { return recovery.Progress{Applied: 450, Entries: 900} }

func TestConditionLogsLastingReasonsOnce(t *testing.T) {
	var c Condition
	var logged []string
	for i, reason := range []string{"a", "a", "", "a", "b", "b", "b", "c", "", ""} {
		if raised, cleared := c.Update(reason, 3); raised || cleared {
			logged = append(logged, fmt.Sprint(i, ":", reason))
		}
	}
	if want := []string{"5:b", "7:c", "8:"}; !slices.Equal(logged, want) {
		t.Errorf("logged %v, want %v", logged, want)
	}
}

func TestReadinessForClientsIgnoresOtherNodes(t *testing.T) {
	for _, test := range []struct {
		degraded, unready     string
		unusable, clientsOnly bool
		want                  string
	}{
		{want: "200 ready"},
		{degraded: "no quorum", want: "200 ready, but no quorum"},
		{unready: "catching up", want: "503 not ready: catching up"},
		{unready: "catching up", clientsOnly: true, want: "200 ready, but catching up"},
		{unready: "disk is hung", unusable: true, clientsOnly: true, want: "503 not ready: disk is hung"},
	} {
		h := New()
		h.SetDegradedCheck(func() string { return test.degraded })
		h.SetReadinessCheck(func() string { return test.unready }, func() bool { return test.unusable })
		h.SetReady()
		if status, text := h.Readiness(test.clientsOnly); fmt.Sprint(status, " ", text) != test.want {
			t.Errorf("%+v: got %d %s", test, status, text)
		}
	}
}
