package console

import (
	"bytes"
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// maxDownloadBytes limits the total download size of the console.
const maxDownloadBytes = 300 << 10

func request(method, path string, header http.Header) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
	r.Header = header
	Handler().ServeHTTP(w, r)
	return w
}

func TestEveryFileIsServedWithinTheSizeBound(t *testing.T) {
	total := 0
	err := fs.WalkDir(dist, "dist", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		path := strings.TrimSuffix(strings.TrimPrefix(name, "dist"), "index.html")
		w := request("GET", path, http.Header{"Accept-Encoding": {"gzip"}})
		total += w.Body.Len()
		if policy := w.Header().Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") ||
			strings.Contains(policy, "unsafe") {
			t.Errorf("%s has the policy %q", path, policy)
		}
		body, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatalf("%s, status %d: %v", path, w.Code, err)
		}
		got, err := io.ReadAll(body)
		if want, _ := dist.ReadFile(name); !bytes.Equal(got, want) {
			t.Errorf("%s differs from %s", path, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d KiB compressed", total>>10)
	if total > maxDownloadBytes {
		t.Errorf("the console has %d bytes compressed, and may have %d", total, maxDownloadBytes)
	}
}

func TestRequests(t *testing.T) {
	etag := request("GET", "/", nil).Header().Get("ETag")
	for _, c := range []struct {
		method, path string
		header       http.Header
		status       int
		encoding     string
	}{
		{"GET", "/", nil, 200, ""},
		{"HEAD", "/", nil, 200, ""},
		{"GET", "/", http.Header{"Accept-Encoding": {"br, GZIP; q=0.5"}}, 200, "gzip"},
		{"GET", "/", http.Header{"Accept-Encoding": {"gzip;q=0"}}, 200, ""},
		{"GET", "/", http.Header{"If-None-Match": {etag}}, 304, ""},
		{"GET", "/assets/console.js", http.Header{"If-None-Match": {etag}}, 200, ""},
		{"GET", "/assets/", nil, 404, ""},
		{"GET", "/topics", nil, 404, ""},
		{"POST", "/", nil, 405, ""},
	} {
		w := request(c.method, c.path, c.header)
		if encoding := w.Header().Get("Content-Encoding"); w.Code != c.status || encoding != c.encoding {
			t.Errorf("%s %s %v: got %d %q, want %d %q", c.method, c.path, c.header, w.Code, encoding, c.status,
				c.encoding)
		}
	}
}
