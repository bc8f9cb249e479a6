package metrics

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestRowsAreReadAtTheScrape(t *testing.T) {
	r := New()
	things := &Family{Name: "duolog_things", Help: "Things.", Labels: []string{"what", "how"}}
	made := &Family{Name: "duolog_made_total", Help: "Made.", Counts: true}
	n := 0.0
	r.Rows(func(show Show) {
		n++
		show(things, n, "a", "b")
		show(made, 2*n)
	})
	scrape(t, r)
	if text := scrape(t, r); !strings.Contains(text, `duolog_things{how="b",what="a"} 2`) ||
		!strings.Contains(text, "# TYPE duolog_made_total counter\nduolog_made_total 4") {
		t.Error(text)
	}
}

// TestRowsFollowTheRequest checks gzip compression and filtering by metric name.
func TestRowsFollowTheRequest(t *testing.T) {
	r := New()
	r.Counter("duolog_test_total", "Counted.").Inc()
	a, b := &Family{Name: "duolog_a", Help: "A."}, &Family{Name: "duolog_b", Help: "B."}
	r.Rows(func(show Show) {
		show(a, 1)
		show(b, 1)
	})
	for _, c := range []struct {
		encoding string
		packed   bool
	}{{"", false}, {"gzip", true}, {"br, gzip;q=0.5", true}, {"gzip;q=0", false}, {"deflate", false}} {
		request := httptest.NewRequest("GET", "/metrics?name[]=duolog_b&name[]=duolog_test_total", nil)
		request.Header.Set("Accept-Encoding", c.encoding)
		w := httptest.NewRecorder()
		r.Handler().ServeHTTP(w, request)
		body := io.Reader(w.Body)
		if packed := w.Header().Get("Content-Encoding") == "gzip"; packed != c.packed {
			t.Errorf("Accept-Encoding %q: compressed %v", c.encoding, packed)
		} else if packed {
			unpacked, err := gzip.NewReader(body)
			must.OK(t, err)
			body = unpacked
		}
		page, err := io.ReadAll(body)
		const want = "# HELP duolog_test_total Counted.\n# TYPE duolog_test_total counter\nduolog_test_total 1\n" +
			"# HELP duolog_b B.\n# TYPE duolog_b gauge\nduolog_b 1\n"
		if err != nil || string(page) != want {
			t.Errorf("Accept-Encoding %q: %q, %v", c.encoding, page, err)
		}
	}
}

// discard is a ResponseWriter that discards the body.
type discard struct{ header http.Header }

func (d discard) Header() http.Header         { return d.header }
func (d discard) Write(p []byte) (int, error) { return len(p), nil }
func (d discard) WriteHeader(int)             {}

// TestNoRowIsKept checks that a scrape's memory use does not grow with the number of rows.
func TestNoRowIsKept(t *testing.T) {
	const rows, each = 100_000, 64
	r := New()
	lag := &Family{Name: "duolog_lag", Help: "Lag.", Labels: []string{"group", "topic"}}
	r.Rows(func(show Show) {
		for i := range rows {
			show(lag, float64(i), "billing", "orders")
		}
	})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r.Handler().ServeHTTP(discard{http.Header{}}, httptest.NewRequest("GET", "/metrics", nil))
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; taken > rows*each {
		t.Errorf("a page of %d rows takes %d bytes", rows, taken)
	}
}
