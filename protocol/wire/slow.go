package wire

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
)

// RequestTiming is the time breakdown of one request. The goroutines that serve the request fill it in sequentially.
type RequestTiming struct {
	// RequestedWait is time that the client asked to wait, as in a long poll. It does not count towards a slow request.
	RequestedWait time.Duration
	// Append is the slowest of the request's appends.
	Append
}

// Append is the time breakdown of one append.
type Append struct {
	Topic  string
	Bytes  int
	Queued time.Duration // until the log started to process it
	Stored time.Duration // from then until it was synced, committed and applied
}

// RecordAppend records an append, keeping only the slowest.
func (s *RequestTiming) RecordAppend(a Append) {
	if a.Queued+a.Stored > s.Queued+s.Stored {
		s.Append = a
	}
}

// SlowLog counts slow requests and logs at most one per second. It is safe for concurrent use.
type SlowLog struct {
	after func() time.Duration
	log   *slog.Logger
	count metrics.Counter
	limit loglimit.Limit
}

// NewSlowLog returns a SlowLog for a protocol. A request is slow if it takes longer than the current result of after.
// If after is nil or returns 0, no request is slow.
func NewSlowLog(protocol string, after func() time.Duration, log *slog.Logger, r *metrics.Registry) *SlowLog {
	if after == nil {
		after = func() time.Duration { return 0 }
	}
	return &SlowLog{
		after: after, log: log,
		count: r.Counters("duolog_slow_requests_total",
			"Requests that took longer than slow.request.ms, excluding long-poll waits.",
			"protocol").With(protocol),
	}
}

// CompletedRequest describes a request whose response is ready.
type CompletedRequest struct {
	Name          string       // API name
	Client        fmt.Stringer // sender of the request
	Took          time.Duration
	ResponseQueue time.Duration // part of Took spent waiting for earlier responses on the connection
	RequestTiming
}

// IsSlow reports whether a request was slow, given its duration and the part of it that the client asked to wait.
func (s *SlowLog) IsSlow(took, requestedWait time.Duration) bool {
	after := s.after()
	return after > 0 && took-requestedWait > after
}

// Observe counts and logs a request if it was slow.
func (s *SlowLog) Observe(r *CompletedRequest) {
	if !s.IsSlow(r.Took, r.RequestedWait) {
		return
	}
	s.count.Inc()
	skipped, ok := s.limit.Allow(time.Now())
	if !ok {
		return
	}
	rest := r.Took - r.RequestedWait - r.ResponseQueue - r.Queued - r.Stored
	attrs := []any{
		"request", r.Name, "client", r.Client, "took", round(r.Took - r.RequestedWait), "response_queue",
		round(r.ResponseQueue),
		"log_queue", round(r.Queued), "log_store", round(r.Stored), "elsewhere", round(max(rest, 0)),
	}
	if r.Topic != "" {
		attrs = append(attrs, "topic", r.Topic, "bytes", r.Bytes)
	}
	s.log.Warn("slow request", append(attrs, "suppressed", skipped)...)
}

// round rounds a duration for the log, keeping short durations distinguishable from zero.
func round(d time.Duration) time.Duration {
	const step = 100 * time.Microsecond
	if d < step {
		return d.Round(time.Microsecond)
	}
	return d.Round(step)
}
