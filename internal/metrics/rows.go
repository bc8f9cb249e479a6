package metrics

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Family is a metric whose series (rows) are read at scrape time from existing state, such as that of topics and
// groups. There may be very many rows, so they are streamed and not stored.
type Family struct {
	Name, Help string
	Labels     []string
	Counts     bool // a counter if set, otherwise a gauge
}

// Show writes one row of a family, with the values in the order of its labels. Values may be untrusted names. Of rows
// with identical escaped labels, only the first is written. The text format requires all rows of a family to be
// consecutive.
type Show func(f *Family, value float64, labels ...string)

// Rows registers read to write, at every scrape, the rows of families that no other source writes. read must be safe
// for concurrent use and must bound its output.
func (r *Registry) Rows(read func(show Show)) {
	if r == nil {
		return
	}
	r.rows.mu.Lock()
	defer r.rows.mu.Unlock()
	r.rows.read = append(r.rows.read, read)
}

// readers holds the functions registered by Rows.
type readers struct {
	mu   sync.Mutex
	read []func(Show) // guarded by mu
}

// Handler serves the registry in the Prometheus text format. An invalid row is dropped without failing the scrape.
func (r *Registry) Handler() http.Handler { return r.FilteredHandler(nil) }

// Filter reports whether a scrape must omit the rows that have a label with the given value.
type Filter func(label, value string) bool

// FilteredHandler is like Handler, with a filter for each scrape. It applies to the families of Rows, which are the
// only ones with names of topics and groups.
func (r *Registry) FilteredHandler(filterOf func(*http.Request) Filter) http.Handler {
	library := promhttp.HandlerFor(r.prometheus,
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, DisableCompression: true})
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		out := io.Writer(w)
		if acceptsGzip(request) {
			w.Header().Set("Content-Encoding", "gzip")
			packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
			defer func() { _ = packed.Close() }()               // an error means the scraper is gone
			out = packed
		}
		plain := request.Clone(request.Context())
		plain.Header = http.Header{} // force the text format, in which the rows are appended
		library.ServeHTTP(&body{w, out}, plain)
		p := &page{out: bufio.NewWriterSize(out, pageBuffer), only: request.URL.Query()["name[]"]}
		if filterOf != nil {
			p.omit = filterOf(request)
		}
		r.rows.mu.Lock()
		read := slices.Clone(r.rows.read)
		r.rows.mu.Unlock()
		for _, show := range read {
			show(p.row)
		}
		_ = p.out.Flush() // an error means the scraper is gone
	})
}

func acceptsGzip(r *http.Request) bool {
	for _, encoding := range strings.Split(r.Header.Get("Accept-Encoding"), ",") {
		if name, quality, _ := strings.Cut(strings.ReplaceAll(encoding, " ", ""), ";"); name == "gzip" {
			return quality == "" || strings.Trim(quality, "q=0.") != "" // q=0 means not acceptable
		}
	}
	return false
}

// body is a ResponseWriter that writes its body to out.
type body struct {
	http.ResponseWriter
	out io.Writer
}

func (b *body) Write(p []byte) (int, error) { return b.out.Write(p) }

const pageBuffer = 64 << 10

// page writes rows in Prometheus's text format.
type page struct {
	out    *bufio.Writer
	only   []string // metric names to include; empty means all
	omit   Filter   // may be nil
	family *Family
	hidden bool
	order  []int // label indexes, sorted by name
	alike  map[string]bool
	line   []byte
}

// altered holds the characters of which every value changed by label contains at least one. Only rows with such values
// can collide.
const altered = `\#`

func (p *page) row(f *Family, value float64, names ...string) {
	if f != p.family {
		p.begin(f)
	}
	if p.hidden {
		return
	}
	for i, name := range f.Labels {
		if p.omit != nil && p.omit(name, names[i]) {
			return
		}
	}
	line := append(p.line[:0], f.Name...)
	open := byte('{')
	ambiguous := false
	for _, at := range p.order {
		value := label(names[at])
		ambiguous = ambiguous || strings.ContainsAny(value, altered)
		line = append(append(append(line, open), f.Labels[at]...), `="`...)
		line = append(escaped(line, value), '"')
		open = ','
	}
	if len(p.order) > 0 {
		line = append(line, '}')
	}
	if ambiguous {
		if p.alike[string(line)] {
			return
		}
		p.alike[string(line)] = true
	}
	line = append(strconv.AppendFloat(append(line, ' '), value, 'g', -1, 64), '\n')
	p.line = line
	_, _ = p.out.Write(line) // errors surface in Flush
}

func (p *page) begin(f *Family) {
	p.family, p.hidden = f, len(p.only) > 0 && !slices.Contains(p.only, f.Name)
	if p.hidden {
		return
	}
	p.order, p.alike = make([]int, len(f.Labels)), map[string]bool{}
	for i := range p.order {
		p.order[i] = i
	}
	slices.SortFunc(p.order, func(i, j int) int { return cmp.Compare(f.Labels[i], f.Labels[j]) })
	kind := "gauge"
	if f.Counts {
		kind = "counter"
	}
	help := strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(f.Help)
	for _, part := range []string{"# HELP ", f.Name, " ", help, "\n# TYPE ", f.Name, " ", kind, "\n"} {
		_, _ = p.out.WriteString(part) // errors surface in Flush
	}
}

// escaped appends a label value, escaped for use between quotes.
func escaped(line []byte, value string) []byte {
	for i := range len(value) {
		switch c := value[i]; c {
		case '\\', '"':
			line = append(line, '\\', c)
		case '\n':
			line = append(line, '\\', 'n')
		default:
			line = append(line, c)
		}
	}
	return line
}
