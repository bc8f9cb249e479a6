package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/offline"
)

// Contents is a backup that can be read.
type Contents struct {
	*Manifest
	files func(ctx context.Context, l *Log) logFiles
}

// Plan is the shards and the tiered objects that a restore needs.
type Plan struct {
	Shards []Shard

	image   *image.Image
	objects []*object // by name
}

// Shard is a shard of a backup's metadata, with its files.
type Shard struct {
	kraft.RestoredShard
	Log *Log
}

// readMetadata reads the backup's metadata into a restoration.
func (c *Contents) readMetadata(ctx context.Context, r *kraft.Restoration) ([]kraft.RestoredShard, error) {
	files := c.files(ctx, c.log(kraft.MetadataDir))
	r.FromFS, r.From = files, files.dir()
	r.Rand = rand.Reader
	shards, err := r.Read()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.From, cmp.Or(files.failure(), err))
	}
	return shards, nil
}

// Plan reads the metadata into r, and the checkpoint of every shard. It writes nothing.
func (c *Contents) Plan(ctx context.Context, r *kraft.Restoration) (*Plan, error) {
	shards, err := c.readMetadata(ctx, r)
	if err != nil {
		return nil, err
	}
	p := &Plan{image: r.Image()}
	var ranges []offline.RemoteRange
	for _, s := range shards {
		log := c.log(path.Join(kraft.ShardsDir, fmt.Sprint(s.ID)))
		if log == nil {
			return nil, fmt.Errorf("shard %s is missing from the backup", s.Name)
		}
		p.Shards = append(p.Shards, Shard{s, log})
		if len(p.image.Histories()) == 0 {
			continue
		}
		files := c.files(ctx, log)
		more, err := offline.ReadRemoteRanges(files, files.dir())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", files.dir(), cmp.Or(files.failure(), err))
		}
		ranges = append(ranges, more...)
	}
	p.objects = groupByObject(ranges)
	return p, nil
}

// Verify reads every file, and returns the problems that would prevent a restore. progress receives each verified size.
// The error is set if the verification could not be completed. Plan and TieredChecker make the remaining checks.
func (c *Contents) Verify(ctx context.Context, progress func(bytes int64)) (problems []error, err error) {
	for i := range c.Logs {
		l := &c.Logs[i]
		if l.Log == ObjectsLog {
			continue
		}
		files := c.files(ctx, l)
		found := len(problems)
		checker, err := openChecker(files, l)
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", l.Log, err))
		}
		for j := range l.Files {
			f := &l.Files[j]
			err := verifyFile(files, f, true, func() error {
				if checker == nil {
					return nil
				}
				return checker.File(f.Name)
			})
			if IsOutage(files.failure()) {
				return problems, files.failure()
			}
			if err != nil {
				problems = append(problems, fmt.Errorf("%s: %w", path.Join(l.Log, f.Name), err))
			}
			progress(f.Bytes)
		}
		if len(problems) > found {
			continue
		}
		if err := checker.Finish(); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", l.Log, cmp.Or(files.failure(), err)))
		}
	}
	return problems, ctx.Err()
}

// openChecker returns the checker of a stored log.
func openChecker(files logFiles, l *Log) (*logoffline.CopyChecker, error) {
	c := &raftlog.Copy{Index: l.Index}
	for _, f := range l.Files {
		if strings.HasSuffix(f.Name, ".ckpt") {
			text, err := vfs.ReadFile(files, path.Join(files.dir(), f.Name), maxManifestBytes)
			if err != nil {
				return nil, err
			}
			c.Files = append(c.Files, raftlog.CopiedFile{Name: f.Name, Bytes: f.Bytes, Text: text})
		}
	}
	return newChecker(files, c)
}

// CopyLog copies a log's files below dir, and verifies them against the manifest. It keeps the correct bytes that an
// interrupted call has written.
func (c *Contents) CopyLog(ctx context.Context, l *Log, fs vfs.FS, dir string, progress func(bytes int64)) error {
	files := c.files(ctx, l)
	for i := range l.Files {
		f := &l.Files[i]
		if err := copyOut(ctx, files, f, fs, path.Join(dir, l.Log, f.Name), progress); err != nil {
			return fmt.Errorf("%s: %w", path.Join(l.Log, f.Name), err)
		}
	}
	return nil
}

func copyOut(ctx context.Context, files logFiles, f *File, fs vfs.FS, to string, progress func(int64)) error {
	if err := fs.MkdirAll(path.Dir(to)); err != nil {
		return err
	}
	at, sum := correctPrefix(ctx, fs, to, f)
	open := fs.OpenReadWrite
	if at == 0 {
		open = fs.Create
	}
	file, err := open(to)
	if err != nil {
		return err
	}
	progress(at)
	from := path.Join(files.dir(), f.Name)
	err = readChunks(ctx, files, from, at, f.Bytes, func(chunk []byte) error {
		_, err := file.WriteAt(chunk, at)
		sum = crc32c.Update(sum, chunk)
		at += int64(len(chunk))
		progress(int64(len(chunk)))
		return err
	})
	if err == nil && sum != f.CRC {
		err = fmt.Errorf("%s is %w: its checksum is %08x, expected %08x", from, ErrCorrupt, sum, f.CRC)
	}
	if err == nil {
		err = errors.Join(file.Truncate(f.Bytes), file.Sync())
	}
	return errors.Join(err, file.Close())
}

// correctPrefix returns the length and checksum of the parts at the start of an existing file that match f.
func correctPrefix(ctx context.Context, fs vfs.FS, name string, f *File) (length int64, sum uint32) {
	parts := f.Parts
	if parts == nil {
		parts = []Part{{Bytes: int(f.Bytes), CRC: f.CRC}}
	}
	for _, p := range parts {
		partSum, total := uint32(0), sum
		err := readChunks(ctx, fs, name, length, length+int64(p.Bytes), func(chunk []byte) error {
			partSum = crc32c.Update(partSum, chunk)
			total = crc32c.Update(total, chunk)
			return nil
		})
		if err != nil || partSum != p.CRC || length+int64(p.Bytes) > f.Bytes {
			break
		}
		length += int64(p.Bytes)
		sum = total
	}
	return length, sum
}
