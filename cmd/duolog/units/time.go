package units

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
)

// ParseMillis parses an RFC 3339 time or Unix milliseconds.
func ParseMillis(text string) (int64, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return n, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil || t.UnixMilli() < 0 {
		return 0, fmt.Errorf("%w: invalid --to-time %q; use a time such as 2026-11-25T09:00:00Z or Unix milliseconds",
			admin.ErrUsage, text)
	}
	return t.UnixMilli(), nil
}

// CheckZone rejects an unknown time zone, for which Go would silently use UTC.
func CheckZone(tz string) error {
	tz = strings.TrimPrefix(tz, ":")
	if _, err := time.LoadLocation(tz); err != nil && !strings.HasPrefix(tz, "/") {
		return fmt.Errorf("cannot interpret a local time: TZ=%q is not a time zone name such as Asia/Shanghai", tz)
	}
	return nil
}
