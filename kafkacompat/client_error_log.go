package kafkacompat

import (
	"log/slog"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/protocol/kafka"
)

// clientErrorLog logs client errors, at most one line per second, because a rejected producer retries immediately. Each
// line names the client's address and software, because the user often sees only a timeout.
type clientErrorLog struct {
	log   *slog.Logger
	now   func() time.Time
	limit loglimit.Limit
}

func (c *clientErrorLog) warn(conn *kafka.Conn, msg string, args ...any) {
	skipped, ok := c.limit.Allow(c.now())
	if !ok {
		return
	}
	c.log.Warn(msg, append(args, "client", conn.RemoteAddr(), "client_info", conn.String(), "suppressed", skipped)...)
}
