// Package health tracks the state that a node reports to its supervisor: the phase of its startup or shutdown, its
// failure, and why it is degraded.
package health

import (
	"cmp"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/duolog/duolog/raftlog/recovery"
)

// State is the state behind /healthz and /readyz.
type State struct {
	mu       sync.Mutex    // guards the fields below
	began    time.Time     // when the startup or shutdown began
	phase    string        // the current startup or shutdown phase; empty: ready
	progress func() string // describes the progress of the phase; may be nil
	failure  error
	degraded func() string // describes why the serving node is degraded; may be nil
	unready  func() string // describes why other nodes cannot rely on the serving node yet; may be nil
	unusable func() bool   // reports whether the node's own fault keeps it from serving clients; may be nil
}

// New returns the state of a node that is starting.
func New() *State { return &State{began: time.Now(), phase: "starting"} }

// SetPhase records the phase that keeps the node from being ready.
func (h *State) SetPhase(phase string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.phase, h.progress = phase, nil
}

// SetStopping records that the shutdown has begun.
func (h *State) SetStopping() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.phase = "stopping"
	h.progress = nil
	h.began = time.Now()
}

// elapsed returns the duration of the startup or shutdown so far.
func (h *State) elapsed() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.began)
}

// SetRecovering records that a shard's log is being opened.
func (h *State) SetRecovering(shard string, progress func() recovery.Progress) {
	began := time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.phase = "opening shard " + shard
	h.progress = func() string { return recoveryProgress(progress(), time.Since(began)) }
}

// recoveryProgress describes the progress of a log's recovery and the estimated time left, or returns "" if there is
// nothing to recover.
func recoveryProgress(p recovery.Progress, took time.Duration) string {
	done := p.Checked
	all := p.Bytes
	description := fmt.Sprintf("%.1f GiB checked", float64(p.Bytes)/(1<<30))
	if p.Entries > 0 {
		done = p.Applied
		all = p.Entries
		description = fmt.Sprintf("%d entries applied", p.Entries)
	}
	if all == 0 {
		return ""
	}
	text := fmt.Sprintf("node is recovering, %d %% of %s", 100*done/all, description)
	if done > 0 && done < all {
		text += fmt.Sprintf(", about %v left",
			(time.Duration(float64(took) * float64(all-done) / float64(done))).Round(time.Second))
	}
	return text
}

// SetReady ends the startup.
func (h *State) SetReady() { h.SetPhase("") }

// Fail records a fatal error.
func (h *State) Fail(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failure = err
}

// Phase returns the phase with its progress, or "" if the node is ready, and the fatal error.
func (h *State) Phase() (phase string, failure error) {
	h.mu.Lock()
	phase = h.phase
	describe := h.progress
	failure = h.failure
	h.mu.Unlock()
	if describe != nil {
		if progress := describe(); progress != "" {
			phase += ": " + progress
		}
	}
	return phase, failure
}

// SetDegradedCheck sets the function that describes why a serving node is degraded.
func (h *State) SetDegradedCheck(lacks func() string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.degraded = lacks
}

// SetReadinessCheck sets the functions that describe why a serving node cannot be relied on, and report whether it
// cannot even serve clients.
func (h *State) SetReadinessCheck(awaits func() string, unusable func() bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unready, h.unusable = awaits, unusable
}

func (h *State) isUnusable() bool {
	h.mu.Lock()
	check := h.unusable
	h.mu.Unlock()
	return check != nil && check()
}

// runCheck calls one of the check functions. It returns "" if the function is not set yet.
func (h *State) runCheck(which *func() string) string {
	h.mu.Lock()
	check := *which
	h.mu.Unlock()
	if check == nil {
		return ""
	}
	return check()
}

// Liveness reports whether the process is alive and has not failed. A supervisor should restart it otherwise.
func (h *State) Liveness() (status int, text string) {
	if _, failure := h.Phase(); failure != nil {
		return http.StatusServiceUnavailable, "failed: " + failure.Error()
	}
	text = "ok"
	if description := h.runCheck(&h.degraded); description != "" {
		text += ", but " + description
	}
	return http.StatusOK, text
}

// Readiness reports whether the node serves clients and, as far as this node is concerned, another node can safely be
// stopped. With clientsOnly it reports only the former: a supervisor that restarts unready nodes must not do so because
// other nodes are down or replicas are catching up.
func (h *State) Readiness(clientsOnly bool) (status int, text string) {
	phase, failure := h.Phase()
	if failure != nil {
		return http.StatusServiceUnavailable, "failed: " + failure.Error()
	}
	if phase != "" {
		text = fmt.Sprintf("not ready: %s, for %v so far", phase, h.elapsed().Round(time.Millisecond))
		if description := h.runCheck(&h.degraded); description != "" {
			text += "; " + description
		}
		return http.StatusServiceUnavailable, text
	}
	awaits := h.runCheck(&h.unready)
	lacks := h.runCheck(&h.degraded)
	switch {
	case awaits != "" && (!clientsOnly || h.isUnusable()):
		return http.StatusServiceUnavailable, "not ready: " + awaits
	case cmp.Or(lacks, awaits) != "":
		return http.StatusOK, "ready, but " + cmp.Or(lacks, awaits)
	}
	return http.StatusOK, "ready"
}

// Stopping reports whether the node is shutting down. It then logs no outage: the whole cluster may be shutting down,
// and otherwise the remaining nodes report it.
func (h *State) Stopping() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.phase == "stopping"
}
