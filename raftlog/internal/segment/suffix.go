package segment

import (
	"slices"

	"github.com/duolog/duolog/internal/vfs"
)

// OpenSuffix opens the segments that hold the hard state and the entries after index, and ignores older ones, which may
// be corrupt. It modifies nothing. The result is read-only and must be closed with Abandon.
func OpenSuffix(o Options, index uint64) (*Log, Recovered, error) {
	all, err := list(o.FS, o.Dir)
	if err != nil {
		return nil, Recovered{}, err
	}
	from := len(all.segments) - 1
	for from > 0 && all.segments[from].first > index+1 {
		from--
	}
	view := withoutFiles{FS: o.FS}
	for _, n := range all.segments[:max(from, 0)] {
		view.hidden = append(view.hidden, n.name+logSuffix)
	}
	o.FS = view
	l := newLog(o.withDefaults())
	f, err := l.load(Floor{Index: index})
	if err != nil {
		l.Abandon()
		return nil, Recovered{}, err
	}
	return l, l.recovered(f, Floor{}), nil
}

// withoutFiles hides some names from directory listings.
type withoutFiles struct {
	vfs.FS
	hidden []string
}

func (w withoutFiles) List(dir string) ([]string, error) {
	names, err := w.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(w.hidden, name) }), err
}
