package wire

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
)

// Spending says where the time of one request went. The goroutines that serve the request fill it one after another.
type Spending struct {
	// Asked is waiting that the client asked for, as a long poll does. It makes no request slow.
	Asked time.Duration
	// Append is the slowest of the appends that the request brought.
	Append
}

// Append is where the time of an append went.
type Append struct {
	Topic  string
	Bytes  int
	Queued time.Duration // until the log took it up
	Stored time.Duration // from then until it was synced, committed and applied
}

// Appended notes an append; the slowest one stays.
func (s *Spending) Appended(a Append) {
	if a.Queued+a.Stored > s.Queued+s.Stored {
		s.Append = a
	}
}

// Slow counts the requests that took too long, and writes a line about one of them a second. It is safe for concurrent use.
type Slow struct {
	after func() time.Duration
	log   *slog.Logger
	count metrics.Counter
	limit loglimit.Limit
}

// NewSlow makes a Slow for a protocol. Requests are slow that take longer than after says at that moment; with 0, or without after, none
// are.
func NewSlow(protocol string, after func() time.Duration, log *slog.Logger, r *metrics.Registry) *Slow {
	if after == nil {
		after = func() time.Duration { return 0 }
	}
	return &Slow{
		after: after, log: log,
		count: r.Counters("duolog_slow_requests_total", "Requests that took longer than slow.request.ms, asked-for waits left out.",
			"protocol").With(protocol),
	}
}

// Served is a request that was answered.
type Served struct {
	Name   string       // of its API
	Client fmt.Stringer // who asked
	Took   time.Duration
	Turn   time.Duration // how much of it the answer waited for earlier ones of its connection
	Spending
}

// Is says whether a request was slow, given how long it took and how much of that the client had asked for.
func (s *Slow) Is(took, asked time.Duration) bool {
	after := s.after()
	return after > 0 && took-asked > after
}

// Look counts a request, and tells of it, if it was slow.
func (s *Slow) Look(r *Served) {
	if !s.Is(r.Took, r.Asked) {
		return
	}
	s.count.Inc()
	skipped, ok := s.limit.Allow(time.Now())
	if !ok {
		return
	}
	rest := r.Took - r.Asked - r.Turn - r.Queued - r.Stored
	about := []any{
		"request", r.Name, "client", r.Client, "took", round(r.Took - r.Asked), "behind_earlier_answers", round(r.Turn),
		"log_queue", round(r.Queued), "log_store", round(r.Stored), "elsewhere", round(max(rest, 0)),
	}
	if r.Topic != "" {
		about = append(about, "topic", r.Topic, "bytes", r.Bytes)
	}
	s.log.Warn("slow request", append(about, "slow_since_last_line", skipped)...)
}

// round shortens a time for the log. A short one stays apart from none at all.
func round(d time.Duration) time.Duration {
	const step = 100 * time.Microsecond
	if d < step {
		return d.Round(time.Microsecond)
	}
	return d.Round(step)
}
