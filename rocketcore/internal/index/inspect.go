package index

import (
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
)

// Inspector receives the content of a file from Inspect. Nil functions are skipped.
type Inspector struct {
	Header func(Header)
	Run    func(r Run, children uint16) // children is the bitmap of a merged file's row
	Entry  func(r Run, e Entry)
	Moment func(Moment)
	Hidden func(Hidden)
	Ref    func(Ref)
	Ending func(Ending)
	Key    func(KeyRow) // key files only; has only the upper half of the hash
}

// Header is the header of an index file.
type Header struct {
	Name        Name
	First, Last uint64 // indexes of the log
	Origin      uint64
	Blocks      uint64
	Sections    []Section
}

// Section is one section of an index file.
type Section struct {
	Kind, RowBytes uint32
	Rows, Block    uint64
}

// List returns the index files in a directory, sidecars before merged files, each in order.
func List(fs vfs.FS, dir string) ([]Name, error) {
	files, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	var names []Name
	for level := range maxLevel + 1 {
		for _, f := range files {
			if n, ok := parseName(f); ok && n.Level == level {
				names = append(names, n)
			}
		}
	}
	return names, nil
}

// ListKeys returns the key files in a directory, in order.
func ListKeys(fs vfs.FS, dir string) ([]Name, error) {
	files, err := fs.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil, nil
	}
	var names []Name
	for _, f := range files {
		if sequence, ok := parseKeysName(f); ok {
			names = append(names, KeysName(sequence))
		}
	}
	return names, err
}

// File is the path of an index file.
func (n Name) File(dir string) string { return path.Join(dir, n.file()) }

// Inspect reads and verifies every block of an index file, without modifying it.
func Inspect(fs vfs.FS, dir string, uid [16]byte, n Name, in Inspector) error {
	f, err := openFile(fs, dir, uid, n, newBlockCache(16*blockBytes))
	if err != nil {
		return err
	}
	defer f.close()
	if in.Header != nil {
		h := Header{Name: n, First: f.head.first, Last: f.head.last, Origin: f.head.origin, Blocks: f.head.blocks()}
		for _, s := range f.head.sections {
			h.Sections = append(h.Sections, Section{s.kind, s.bytes, s.rows, s.block})
		}
		in.Header(h)
	}
	for i := range f.head.blocks() {
		if _, err := f.read(i); err != nil {
			return err
		}
	}
	if err := f.inspectRuns(in); err != nil {
		return err
	}
	s := f.head.section(sectionMoments)
	for i := range s.rows {
		row, err := f.row(s, i)
		if err != nil {
			return err
		}
		if in.Moment != nil {
			in.Moment(getMoment(row))
		}
	}
	if err := f.inspectEndings(in); err != nil {
		return err
	}
	if err := f.inspectHidden(in); err != nil {
		return err
	}
	return f.inspectKeys(in)
}

// inspectKeys visits the key rows and checks the filter's size. The filter's bits cannot be checked, because rows have
// only half of the hash.
func (f *file) inspectKeys(in Inspector) error {
	s := f.head.section(sectionKeys)
	if pages, want := f.head.section(sectionFilter).rows, (s.rows*FilterBits+pageBits-1)/pageBits; pages != want {
		return f.corruptf("%d key rows have %d filter pages, want %d", s.rows, pages, want)
	}
	var last KeyRow
	for i := range s.rows {
		row, err := f.row(s, i)
		if err != nil {
			return err
		}
		high, r := getKeyRow(row)
		r.Key = Key(high) << 32
		if i > 0 && (r.Key < last.Key || r.Key == last.Key && r.At < last.At) || r.At>>ordinalBits < f.head.first ||
			r.At>>ordinalBits > f.head.last {
			return f.corruptf("key row %d is out of order", i)
		}
		last = r
		if in.Key != nil {
			in.Key(r)
		}
	}
	return nil
}

func (f *file) inspectHidden(in Inspector) error {
	var last HiddenKey
	for i := range f.head.section(sectionHidden).rows {
		p, err := f.hidden(int(i))
		if err != nil {
			return err
		}
		if i > 0 && p.Key().Compare(last) <= 0 {
			return f.corruptf("hidden batch %d is out of order", i)
		}
		last = p.Key()
		if in.Hidden != nil {
			in.Hidden(p)
		}
	}
	s, at := f.head.section(sectionRefs), uint64(0)
	for i := range s.rows {
		row, err := f.row(s, i)
		if err != nil {
			return err
		}
		r := getRef(row)
		if r.At <= at {
			return f.corruptf("ref %d is out of order", i)
		}
		at = r.At
		if in.Ref != nil {
			in.Ref(r)
		}
	}
	return nil
}

func (f *file) inspectRuns(in Inspector) error {
	var last Run
	for c := (runCursor{file: f}); ; c.next() {
		r, ok, err := c.peek()
		if err != nil || !ok {
			return err
		}
		if r.Queue < last.Queue || r.Queue == last.Queue && r.Base != last.End || r.End < r.Base {
			return f.corruptf("run %d of queue %d is out of order", c.i, r.Queue)
		}
		last = r
		if in.Run != nil {
			in.Run(r, uint16(r.first))
		}
		if f.name.Level > 0 || in.Entry == nil {
			continue
		}
		r.file = f.id
		var part [64]Entry
		for at := 0; at < r.Count; {
			n, err := f.entries(r, at, part[:])
			if err != nil {
				return err
			}
			for _, e := range part[:n] {
				in.Entry(r, e)
			}
			at += n
		}
	}
}

// String returns a description of the file for users.
func (n Name) String() string {
	switch n.Level {
	case 0:
		return fmt.Sprintf("sidecar of segment %d", n.Number)
	case keysLevel:
		return fmt.Sprintf("keys of segment %d", n.Number)
	}
	first, last := n.segments()
	return fmt.Sprintf("fence of segments %d to %d", first, last)
}
