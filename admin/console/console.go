// Package console serves the web console: a few static files that are embedded in the binary. The files hold no data
// and need no login. The browser gets everything else from the HTTP API.
//
//	mux.Handle("/", console.Handler())
//
// The sources are in web/. `make console` compiles them to dist/, which is committed, so that building the binary needs
// Go alone. docs/decisions/console.md gives the reasons.
package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

//go:embed dist
var dist embed.FS

// contentSecurityPolicy allows only the console's own files and requests to its own node. With Trusted Types required
// and no policy defined, the browser rejects every call that would parse a string as HTML, so stored data stays text
// even if a page has a bug.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src " +
	"'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types " +
	"'none'"

// Handler serves the page at / and its files under /assets/. Other paths return 404: the console keeps its routes in
// the URL fragment.
func Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /{$}", serve("index.html", "text/html; charset=utf-8"))
	mux.Handle("GET /assets/console.js", serve("assets/console.js", "text/javascript; charset=utf-8"))
	mux.Handle("GET /assets/console.css", serve("assets/console.css", "text/css; charset=utf-8"))
	mux.Handle("GET /assets/icon.svg", serve("assets/icon.svg", "image/svg+xml"))
	return mux
}

// serve compresses a file on its first request, so that node startup does not pay for it.
func serve(name, contentType string) http.HandlerFunc {
	loadOnce := sync.OnceValues(func() (file, error) { return load(name) })
	return func(w http.ResponseWriter, r *http.Request) {
		f, err := loadOnce()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		h := w.Header()
		h.Set("Content-Type", contentType)
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-cache") // browsers revalidate, so an upgraded node shows its new console at once
		h.Set("ETag", f.etag)
		h.Set("Vary", "Accept-Encoding")
		body := f.plain
		if acceptsGzip(r.Header.Get("Accept-Encoding")) {
			h.Set("Content-Encoding", "gzip")
			body = f.gzipped
		}
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
	}
}

type file struct {
	plain, gzipped []byte
	etag           string // weak, because both encodings share it
}

func load(name string) (file, error) {
	plain, err := dist.ReadFile("dist/" + name)
	if err != nil {
		return file{}, err
	}
	var gzipped bytes.Buffer
	w := gzip.NewWriter(&gzipped)
	if _, err := w.Write(plain); err != nil {
		return file{}, err
	}
	if err := w.Close(); err != nil {
		return file{}, err
	}
	sum := sha256.Sum256(plain)
	return file{plain, gzipped.Bytes(), fmt.Sprintf(`W/"%x"`, sum[:12])}, nil
}

func acceptsGzip(acceptEncoding string) bool {
	for entry := range strings.SplitSeq(strings.ToLower(strings.ReplaceAll(acceptEncoding, " ", "")), ",") {
		if coding, weight, weighted := strings.Cut(entry, ";q="); coding == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64) // a malformed weight counts as 0
			return !weighted || q > 0
		}
	}
	return false
}
