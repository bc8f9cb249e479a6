package tiering

import (
	"context"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

// LegacyMarker returns the marker of a cluster whose feature level has no store identity: its own heartbeat.
func LegacyMarker(history string) string { return usersPrefix(history) + history }

// WriteLegacyMarker writes a cluster's first heartbeat. interval is that of its sweeps.
func WriteLegacyMarker(ctx context.Context, store objectstore.Store, history string, interval time.Duration) error {
	c := Collector{Store: store, Histories: []string{history}, Delay: interval}
	return c.Beat(ctx)
}
