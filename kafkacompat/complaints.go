package kafkacompat

import (
	"log/slog"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/protocol/kafka"
)

// clientErrorLog logs client errors, at most one line per second, because a rejected producer retries immediately. Each
// line names the client's address and software, because the user often sees only a timeout.
type complaints struct {
	log   *slog.Logger
	now   func() time.Time
	limit loglimit.Limit
}

func (c *complaints) about(conn *kafka.Conn, what string, args ...any) {
	skipped, ok := c.limit.Allow(c.now())
	if !ok {
		return
	}
	c.log.Warn(what, append(args, "client", conn.RemoteAddr(), "client_info", conn.String(), "suppressed", skipped)...)
}
