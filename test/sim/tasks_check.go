package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// task is the clients' knowledge of one record.
type task struct {
	number     int
	stored     bool // acknowledged to its producer
	deliveries []*delivery
	acceptSent bool      // with or without a response
	rejectSent bool      // with or without a response
	accepted   time.Time // when an acknowledgement was first confirmed
	dead       []int     // delivery count in each of its dead letters
}

// isPoison reports whether a task is never acknowledged.
func (t *task) isPoison() bool { return t.number%8 == 5 }

// delivery is a record that a consumer received. The lease began between requested and received.
type delivery struct {
	task                *task
	attempt             int
	requested, received time.Time
	// no other consumer may get the record before this; zero in a share group, where a lost connection ends the
	// lease
	until time.Time
}

// logTick is the resolution of log time.
const logTick = time.Millisecond

// delivered adds a delivery to the history, and checks it against the earlier ones.
func (t *tasks) delivered(value string, d *delivery) *delivery {
	t.mu.Lock()
	defer t.mu.Unlock()
	number, err := strconv.Atoi(value)
	if err != nil || number < 0 || number >= len(t.all) {
		t.c.w.violate("leases: found a record that no client sent: %q", value)
		d.task = &task{}
		return d
	}
	d.task, d.received = t.all[number], time.Now()
	if wrong := d.violation(t.c.w.profile.clockError == 0); wrong != "" {
		t.c.w.violate("leases: task %d %s", number, wrong)
	}
	d.task.deliveries = append(d.task.deliveries, d)
	return d
}

func (d *delivery) violation(trueClocks bool) string {
	if at := d.task.accepted; !at.IsZero() && d.requested.After(at) {
		return "is delivered after it was acknowledged"
	}
	if d.attempt < 1 || d.attempt > maxAttempts {
		return fmt.Sprintf("is miscounted: attempt %d of %d", d.attempt, maxAttempts)
	}
	for _, other := range d.task.deliveries {
		later := d.requested.After(other.received) // otherwise their responses may have been reordered
		switch {
		case later && d.attempt < other.attempt, d.attempt == other.attempt:
			return fmt.Sprintf("is miscounted: attempt %d after attempt %d", d.attempt, other.attempt)
		case trueClocks && d.attempt > other.attempt && d.received.Add(2*logTick).Before(other.until):
			return fmt.Sprintf("is delivered while another consumer has it for %v more", other.until.Sub(d.received))
		}
	}
	return ""
}

// accept acknowledges a delivery with send, and records the outcome.
func (t *tasks) accept(d *delivery, send func() error) error {
	t.update(func() { d.task.acceptSent = true })
	err := send()
	t.update(func() {
		if err == nil && d.task.accepted.IsZero() {
			d.task.accepted = time.Now()
		}
	})
	return err
}

// check verifies the invariants that need the whole history.
func (t *tasks) check() {
	t.mu.Lock()
	defer t.mu.Unlock()
	deliveries, dead := 0, 0
	for _, one := range t.all {
		seen, counted := map[int]bool{}, slices.Max(append([]int{0}, one.dead...))
		for _, d := range one.deliveries {
			seen[d.attempt], counted = true, max(counted, d.attempt)
		}
		switch {
		case len(one.dead) > 1:
			t.c.w.violate("leases: task %d has %d dead letters", one.number, len(one.dead))
		case len(one.dead) == 1 && !one.rejectSent && one.dead[0] != maxAttempts:
			t.c.w.violate("leases: task %d is a dead letter after %d attempts of %d", one.number, one.dead[0],
				maxAttempts)
		case counted > len(seen)+t.lost:
			t.c.w.violate("leases: task %d is miscounted: %d attempts, of which %d were seen and %d may be lost",
				one.number, counted, len(seen), t.lost)
		}
		deliveries, dead = deliveries+len(one.deliveries), dead+len(one.dead)
	}
	t.c.w.event("leases: %d tasks, %d deliveries, %d dead letters, %d acquisitions without a response", len(t.all),
		deliveries, dead, t.lost)
}
