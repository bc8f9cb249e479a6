package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/vfs"
)

// headBytes is the size of a segment's header. It is kept for each file, because a log's last check reads all headers.
const headBytes = 4096

// bucketFiles is the logFiles of a Bucket. It downloads whole parts, and returns only bytes that match their checksum.
type bucketFiles struct {
	vfs.FS // nil: nothing is written
	ctx    context.Context
	store  objectstore.Store
	log    *Log
	byPath map[string]*File
	heads  map[*File][]byte
	failed error
	// The last download is kept, because readers open a file several times.
	lastPart Part
	lastData []byte

	// The checksum of the file in verify grows while its parts are downloaded, so that each is downloaded once.
	verifying *File
	summed    int // parts
	sum       uint32
}

func (b *Bucket) files(ctx context.Context, l *Log) logFiles {
	files := &bucketFiles{ctx: ctx, store: b.Store, log: l, byPath: map[string]*File{}, heads: map[*File][]byte{}}
	for i := range l.Files {
		files.byPath[path.Join(l.Log, l.Files[i].Name)] = &l.Files[i]
	}
	return files
}

func (b *bucketFiles) dir() string    { return b.log.Log }
func (b *bucketFiles) failure() error { return b.failed }

func (b *bucketFiles) verify(f *File, check func() error) (uint32, error) {
	b.verifying = f
	b.summed = 0
	b.sum = 0
	b.failed = checkParts(f)
	delete(b.heads, f)
	b.lastPart = Part{}
	if b.failed != nil {
		return 0, b.failed
	}
	err := check()
	for b.summed < len(f.Parts) && b.failed == nil {
		_, _ = b.download(f, b.summed) // sets b.failed
	}
	return b.sum, cmp.Or(b.failed, err)
}

// checkParts checks that all parts but the last are full, which lets a reader find the part of an offset.
func checkParts(f *File) error {
	var sizes []int
	for _, size := range f.partRanges {
		sizes = append(sizes, size)
		if len(sizes) > len(f.Parts) {
			break
		}
	}
	if !slices.EqualFunc(sizes, f.Parts, func(size int, p Part) bool { return size == p.Bytes }) {
		return fmt.Errorf("the manifest is %w: the parts of %s do not add up to %d bytes", ErrCorrupt, f.Name, f.Bytes)
	}
	return nil
}

func (b *bucketFiles) download(f *File, i int) ([]byte, error) {
	p := f.Parts[i]
	if p == b.lastPart && (f != b.verifying || i != b.summed) {
		return b.lastData, nil
	}
	data, err := b.store.Get(b.ctx, p.Object, 0, p.Bytes)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("object %s is %w: it has fewer than %d bytes", p.Object, ErrCorrupt, p.Bytes)
	} else if err == nil && crc32c.Sum(data) != p.CRC {
		err = fmt.Errorf("object %s is %w: it does not match its checksum", p.Object, ErrCorrupt)
	}
	if err != nil {
		b.failed = cmp.Or(b.failed, err)
		return nil, err
	}
	b.lastPart, b.lastData = p, data
	if i == 0 {
		b.heads[f] = bytes.Clone(data[:min(len(data), headBytes)])
	}
	if f == b.verifying && i == b.summed {
		b.sum = crc32c.Update(b.sum, data)
		b.summed++
	}
	return data, nil
}

func (b *bucketFiles) find(name string) (*File, error) {
	if f := b.byPath[name]; f != nil {
		return f, nil
	}
	return nil, &fs.PathError{Op: "open", Path: name, Err: vfs.ErrNotExist}
}

func (b *bucketFiles) Open(name string) (vfs.File, error) {
	f, err := b.find(name)
	if err == nil {
		err = checkParts(f)
	}
	if err != nil {
		return nil, err
	}
	return &bucketFile{files: b, file: f}, nil
}

func (b *bucketFiles) Size(name string) (int64, error) {
	f, err := b.find(name)
	if err != nil {
		return 0, err
	}
	return f.Bytes, nil
}

func (b *bucketFiles) List(dir string) (names []string, err error) {
	for name := range b.byPath {
		if rest, ok := strings.CutPrefix(name, path.Clean(dir)+"/"); ok {
			entry, _, _ := strings.Cut(rest, "/")
			names = append(names, entry)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func (b *bucketFiles) MkdirAll(string) error { return nil }

// bucketFile is an open file. It holds one part in memory.
type bucketFile struct {
	vfs.File // nil: nothing is written
	files    *bucketFiles
	file     *File
	data     []byte
	at       int64 // of data
}

func (f *bucketFile) ReadAt(buffer []byte, offset int64) (n int, err error) {
	if f.data == nil {
		f.data = f.files.heads[f.file]
	}
	for n < len(buffer) {
		at := offset + int64(n)
		if at < 0 || at >= f.file.Bytes {
			return n, io.EOF
		}
		if at < f.at || at >= f.at+int64(len(f.data)) {
			data, err := f.files.download(f.file, int(at/partBytes))
			if err != nil {
				return n, err
			}
			f.data, f.at = data, at-at%partBytes
		}
		n += copy(buffer[n:], f.data[at-f.at:])
	}
	return n, nil
}

func (f *bucketFile) Size() (int64, error) { return f.file.Bytes, nil }
func (f *bucketFile) Close() error         { return nil }

func (f *bucketFile) DataRanges(from, to int64) ([]vfs.Range, error) {
	return []vfs.Range{{From: from, To: min(to, f.file.Bytes)}}, nil
}
