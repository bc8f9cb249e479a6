package metrics

import (
	"strings"
	"testing"
	"time"
)

// TestQuantilesUseRecentWindow checks that old observations remain in the sum but leave the quantiles.
func TestQuantilesUseRecentWindow(t *testing.T) {
	r, now := New(), time.Unix(1000, 0)
	f := r.Histograms("duolog_test_seconds", "Time.", []float64{.001, .01, .1, 1}, "api")
	r.Mirrored(f, Mirror{
		Name: "other_ms", Help: "Time.", Label: "request", Spell: Lower, Scale: 1000, Quantiles: []float64{.5},
		Now: func() time.Time { return now },
	})
	r.Mirrored(f, Mirror{Name: "other_seconds", Help: "Time.", Label: "request", Scale: 1})
	f.With("Idle")
	for range 100 {
		f.With("Fetch").Observe(.5)
	}
	if text := scrape(t, r); !strings.Contains(text, `other_ms{request="fetch",quantile="0.5"} 550`) ||
		!strings.Contains(text, `other_seconds_bucket{request="Fetch",le="1"} 100`) ||
		strings.Contains(text, `request="idle"`) {
		t.Errorf("at first: %s", text)
	}
	for range 3 {
		now = now.Add(mirrorWindow)
		for range 10 {
			f.With("Fetch").Observe(.005)
		}
		scrape(t, r)
	}
	if text := scrape(t, r); !strings.Contains(text, `other_ms{request="fetch",quantile="0.5"} 5.5`) ||
		!strings.Contains(text, `other_ms_count{request="fetch"} 130`) {
		t.Errorf("later: %s", text)
	}
}
