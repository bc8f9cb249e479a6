package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// logCopier copies one log of an offer. Every file is verified, whatever its source. Replica errors are *backupFailure;
// other errors come from the backup's own disk.
type logCopier struct {
	*backup
	offer   *backupOffer
	offered *broker.BackupLog
	into    string // the log's directory
	checker *raftlog.CopyChecker
	reuse   bool // files of earlier backups may be used
	reused  bool
}

// takeLog copies log i of an offer below dir, and fills in the checksums of its files.
func (b *backup) takeLog(ctx context.Context, o *backupOffer, i int, dir string, log *backupLog) error {
	c := &logCopier{backup: b, offer: o, offered: &o.Logs[i], into: path.Join(dir, log.Log)}
	before := b.progress.done
	for c.reuse = true; ; c.reuse, c.reused = false, false {
		b.progress.done, b.progress.current = before, log.Log+" from "+o.nodeOf(c.offered)
		if err := c.takeFiles(ctx, log); err != nil {
			b.progress.done = before
			return err
		}
		err := c.checker.Finish()
		if err == nil {
			return errors.Join(syncTree(b.fs, c.into), b.fs.SyncDir(path.Dir(c.into)))
		}
		if !c.reused {
			return c.failure("", err)
		}
		// An intact file from an earlier backup can belong to a different log history if the cluster was restored
		// since.
		if err := b.fs.RemoveAll(c.into); err != nil {
			return err
		}
	}
}

func (c *logCopier) takeFiles(ctx context.Context, log *backupLog) (err error) {
	if c.checker, err = raftlog.NewCopyChecker(c.fs, c.into, &c.offered.Copy); err != nil {
		return c.failure("", err)
	}
	c.checker.MachineFile = rocketcore.VerifyCompactedFile
	for i := range log.Files {
		f := &log.Files[i]
		if err := c.fs.MkdirAll(path.Dir(path.Join(c.into, f.Name))); err != nil {
			return err
		}
		before := c.progress.done
		if err := c.takeFile(ctx, f, c.offered.Files[i].Text); err != nil {
			return err
		}
		c.progress.done = before
		c.progress.advance(f.Bytes)
	}
	return ctx.Err()
}

// takeFile creates one verified, durable file, reusing an earlier backup where possible and downloading the rest.
func (c *logCopier) takeFile(ctx context.Context, f *backupFile, text []byte) error {
	name := path.Join(c.into, f.Name)
	if text != nil {
		f.CRC = crc32c.Sum(text)
		c.progress.copied += int64(len(text))
		return vfs.WriteFile(c.fs, name, text)
	}
	if old, had := c.find(f); old != "" {
		err := c.reuseFile(ctx, f, old, had)
		if err == nil {
			c.reused = true
			return nil
		}
		if errors.Is(err, vfs.ErrNoSpace) || errors.As(err, new(*backupFailure)) || ctx.Err() != nil {
			return err
		}
		if had.Bytes == f.Bytes && !strings.HasSuffix(had.backup, partialSuffix) {
			c.progress.warn("earlier backup is corrupt, copying the file again: %s: %s", old, c.relative(err))
		}
	}
	if err := c.download(ctx, f, ""); err != nil {
		return err
	}
	damage := c.checker.File(f.Name)
	if damage == nil {
		return nil
	}
	c.offer.suspect(ctx, c.offered, f.Name)
	failure := c.failure(f.Name, damage)
	failure.Corrupt = true
	if c.repairing && raftlog.IsSegment(f.Name) {
		err := c.repair(ctx, f)
		if err == nil {
			c.failed(failure)
			c.progress.warn("%s: repaired %s with entries from another replica", c.offered.Log, f.Name)
		}
		if err == nil || errors.Is(err, vfs.ErrNoSpace) {
			return err
		}
	}
	return errors.Join(failure, c.fs.Remove(name))
}

// earlierFile is a file of an earlier backup.
type earlierFile struct {
	backupFile
	backup string
}

// find searches earlier backups for the file or for its longest prefix.
func (c *logCopier) find(f *backupFile) (name string, found earlierFile) {
	for _, e := range c.earlier {
		for _, l := range e.manifest.Logs {
			if !c.reuse || l.Log != c.offered.Log || l.Source != c.offered.Source {
				continue
			}
			i := slices.IndexFunc(l.Files, func(o backupFile) bool { return o.Name == f.Name })
			if i < 0 || l.Files[i].Bytes > f.Bytes || l.Files[i].Bytes < f.Bytes && !raftlog.IsSegment(f.Name) {
				continue
			}
			old := path.Join(e.dir, l.Log, f.Name)
			if n, err := c.fs.Size(old); err == nil && n == l.Files[i].Bytes && n > found.Bytes {
				name, found = old, earlierFile{l.Files[i], e.dir}
			}
		}
	}
	return name, found
}

// reuseFile links or extends a file of an earlier backup. The recorded checksum is not sufficient: builds before 0.1.0
// computed it over unverified bytes, and a partial backup has none.
func (c *logCopier) reuseFile(ctx context.Context, f *backupFile, old string, had earlierFile) (err error) {
	name := path.Join(c.into, f.Name)
	if had.Bytes == f.Bytes && c.fs.Link(old, name) == nil {
		f.CRC = 0
		err = readParts(c.fs, name, func(p []byte) error {
			f.CRC = crc32c.Update(f.CRC, p)
			c.progress.advance(int64(len(p)))
			return ctx.Err()
		})
	} else {
		err = c.download(ctx, f, old)
	}
	if err == nil {
		err = c.checker.File(f.Name)
	}
	if err == nil && had.Bytes == f.Bytes && had.CRC != 0 && had.CRC != f.CRC {
		err = fmt.Errorf("checksum is %08x, expected %08x", f.CRC, had.CRC)
	}
	if err != nil {
		_ = c.fs.Remove(name) // it may not exist; a download replaces it by a rename
	}
	return err
}

// download writes a file: the bytes of old, if that is set, and the rest from the node. It never writes into an
// existing name, which may be a hard link.
func (c *logCopier) download(ctx context.Context, f *backupFile, old string) error {
	name := path.Join(c.into, f.Name)
	file, err := c.fs.Create(name + ".tmp")
	if err != nil {
		return err
	}
	at := int64(0)
	f.CRC = 0
	put := func(p []byte) error {
		_, err := file.WriteAt(p, at)
		f.CRC, at = crc32c.Update(f.CRC, p), at+int64(len(p))
		c.progress.advance(int64(len(p)))
		return err
	}
	if old != "" {
		err = readParts(c.fs, old, put)
	}
	for err == nil && at < f.Bytes {
		var part []byte
		if part, err = c.read(ctx, c.offer, c.offered, f.Name, at, f.Bytes); err == nil {
			err = put(part)
		} else if !c.offer.lost() {
			c.offer.suspect(ctx, c.offered, f.Name) // an unreadable or truncated file needs repair, too
		}
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		_ = c.fs.Remove(name + ".tmp") // it is never reused
		return err
	}
	return c.fs.Rename(name+".tmp", name)
}

// read returns the next part of a file that ends at byte end, within the rate limit.
func (b *backup) read(ctx context.Context, o *backupOffer, l *broker.BackupLog, file string, at, end int64) ([]byte,
	error) {
	bytes := min(b.progress.chunk(), end-at)
	if err := b.progress.throttle(ctx, bytes); err != nil {
		return nil, err
	}
	part, err := o.read(ctx, l, file, at, bytes)
	if err == nil && (len(part) == 0 || int64(len(part)) > bytes) {
		err = fmt.Errorf("the node returned %d bytes instead of %d", len(part), bytes)
	}
	if err != nil {
		return nil, o.failure(l, file, fmt.Sprintf("read at byte %d: %v", at, err))
	}
	b.progress.copied += int64(len(part))
	return part, nil
}

func (c *logCopier) failure(file string, err error) *backupFailure {
	return c.offer.failure(c.offered, file, c.relative(err))
}

// relative strips the partial directory from the paths in an error, because the corruption is at the source.
func (c *logCopier) relative(err error) string {
	return strings.ReplaceAll(err.Error(), c.into+"/", "")
}

// syncTree syncs a directory and its subdirectories.
func syncTree(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return nil // a file
	}
	for _, name := range names {
		if err := syncTree(fs, path.Join(dir, name)); err != nil {
			return err
		}
	}
	return fs.SyncDir(dir)
}

// readParts passes a file's contents to put, chunk by chunk.
func readParts(fs vfs.FS, name string, put func([]byte) error) error {
	file, err := fs.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // read-only
	buf := make([]byte, backupChunk)
	for at := int64(0); ; {
		n, err := file.ReadAt(buf, at)
		if n > 0 {
			if err := put(buf[:n]); err != nil {
				return err
			}
		}
		if at += int64(n); errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
