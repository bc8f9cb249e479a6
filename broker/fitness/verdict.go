package fitness

import (
	"sync"
	"time"

	"github.com/duolog/duolog/broker/stats"
)

// verdict is the debounced result of a periodic fitness check. The zero value is fit.
type verdict struct {
	mu           sync.Mutex // guards the fields below
	problem      stats.Problem
	measurement  string // the evidence for problem; may be empty
	passed       int    // consecutive checks without a problem
	probation    time.Duration
	probationEnd time.Time
}

// State is a snapshot of a verdict.
type State struct {
	Problem     stats.Problem // its cause is empty if there is none
	measurement string
	Persists    bool          // the latest check found the problem
	probation   time.Duration // time left; 0 while there is a problem
}

func (s State) unfit() bool { return s.Problem.Cause != "" }

func (v *verdict) state() State {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.problem.Cause == "" {
		return State{probation: max(time.Until(v.probationEnd), 0)}
	}
	return State{Problem: v.problem, measurement: v.measurement, Persists: v.passed == 0}
}

// fail records a check that found a problem, and reports whether the problem is new.
func (v *verdict) fail(p stats.Problem, measurement string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.problem.Cause == "" {
		switch healthy := time.Since(v.probationEnd); {
		case healthy > maxProbation:
			v.probation = minProbation
		case healthy > 0:
			v.probation = min(2*v.probation, maxProbation)
		}
	}
	changed := p != v.problem
	v.problem = p
	v.measurement = measurement
	v.passed = 0
	return changed
}

// pass records a check that found no problem. It returns the problem that thereby ends, if any.
func (v *verdict) pass() (ended stats.Problem, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.passed++
	if v.problem.Cause == "" || v.passed < recoveryChecks {
		return ended, false
	}
	ended = v.problem
	v.problem, v.measurement = stats.Problem{}, ""
	v.probationEnd = time.Now().Add(v.probation)
	return ended, true
}
