package metrics

import (
	"fmt"
	"hash/fnv"

	"github.com/duolog/duolog/internal/text"
)

// label converts an untrusted name to a safe label value. Invalid UTF-8 is escaped, because the library rejects it and
// one rejected series would fail the whole scrape. Unprintable characters are escaped as in a Go string, because the
// page is read in terminals. A name longer than text.MaxName is truncated and gets a distinguishing hash.
func label(name string) string {
	if len(name) <= text.MaxName && text.IsPrintable(name) {
		return name
	}
	shown := name
	if len(name) > text.MaxName {
		h := fnv.New32a()
		_, _ = h.Write([]byte(name)) // never fails
		shown = fmt.Sprintf("%s #%08x", text.Short(name, text.MaxName), h.Sum32())
	}
	return text.Escape(shown)
}

func labels(names []string) []string {
	shown := make([]string, len(names))
	for i, name := range names {
		shown[i] = label(name)
	}
	return shown
}
