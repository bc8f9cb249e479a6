package sealed

import (
	"math"
	"path"

	"github.com/duolog/duolog/internal/vfs"
)

// Seed returns the initial value of a file's checksums. It is derived from the name, so it is known even for a corrupt
// file.
func Seed(file string, uid [16]byte) uint32 {
	number, _, _ := parseName(path.Base(file))
	return seed(uid, number)
}

// Rewrite stages a replacement for a corrupt file. write must create exactly one file in the given directory. That file
// gets the old one's number, so it supersedes the same files.
func Rewrite(fs *vfs.Staged, file string, uid [16]byte, write func(*Dir) error) error {
	memory := vfs.NewMemory()
	d, err := Open(Config{FS: memory, Dir: "rewritten", UID: uid})
	if err != nil {
		return err
	}
	d.next, _, _ = parseName(path.Base(file))
	if err := write(d); err != nil {
		return err
	}
	names := d.Names()
	if len(names) != 1 {
		return corruptError(file, "rewrite produced %d files", len(names))
	}
	data, err := vfs.ReadFile(memory, d.Path(names[0]), math.MaxUint32)
	if err != nil {
		return err
	}
	return fs.StageReplace(file, path.Join(path.Dir(file), names[0]), data)
}

// IntactPage returns the rows of a table page from the bytes of the whole file, or nil if the page is corrupt.
func (c *Content) IntactPage(data []byte, number int64) []byte {
	page := data[c.Body+number*pageBytes:][:pageBytes]
	if le.Uint32(page[pageBytes-4:]) != pageSum(seed(c.uid, c.Number), number, page) {
		return nil
	}
	return page[:min(c.PerPage(), c.Rows-number*c.PerPage())*int64(c.RowBytes)]
}

// BeginsTable reports whether b begins with the intact first page of a table.
func BeginsTable(b []byte, seed uint32) bool {
	return len(b) >= pageBytes && le.Uint32(b[pageBytes-4:]) == pageSum(seed, 0, b)
}
