package health

// Condition debounces the log messages of a periodic check. Counting checks instead of time keeps a paused process
// from reporting the transient state that it sees when it resumes.
type Condition struct {
	checks int    // consecutive unhealthy checks
	logged string // the reason that was logged last; "" if there is none
}

// Update takes the result of a check, "" for healthy. It reports whether to log a new reason, or the recovery.
func (c *Condition) Update(reason string, after int) (raised, cleared bool) {
	if reason == "" {
		cleared = c.logged != ""
		*c = Condition{}
		return false, cleared
	}
	c.checks++
	if c.checks < after || reason == c.logged {
		return false, false
	}
	c.logged = reason
	return true, false
}

// Restart discards the checks so far, so that a new reason must persist from now on.
func (c *Condition) Restart() { c.checks = 0 }
