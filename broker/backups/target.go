package backups

import (
	"context"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/vfs"
)

// chunkBytes is the size of a read from a node or a file.
const chunkBytes = 1 << 20

// Target is a place that holds backups: a Directory or a Bucket.
type Target interface {
	// List returns the complete backups, oldest first. It does not read their manifests.
	List(ctx context.Context) ([]Backup, error)
	// Open reads the manifest of a backup. The error wraps ErrCorrupt if the manifest is damaged.
	Open(ctx context.Context, b Backup) (*Contents, error)

	newWriter(j *Job) (writer, error)
}

// Backup is an entry of a target's listing.
type Backup struct {
	// ID is the time, and in a bucket also a hyphen and the series.
	ID     string
	Series string // only in a bucket
	Time   time.Time

	manifestBytes int64
}

// readFunc returns the next bytes of a file from an offset on: at least one, and none from end on.
type readFunc func(at, end int64) ([]byte, error)

// writer stores one backup. An attempt covers the logs of one offer, and keeps the logs of earlier attempts.
type writer interface {
	// begin starts an attempt.
	begin(ctx context.Context, m *Manifest) error
	// record announces the files of the attempt, so that a later run can resume it. It follows begin, and is repeated
	// when m has gained a log.
	record(ctx context.Context, m *Manifest) error
	// reset discards any files that the attempt has stored for a log.
	reset(l *Log) error
	// put stores a file, and sets its CRC if that is known. With reuse, it may take bytes from earlier backups.
	put(ctx context.Context, l *Log, f *File, read readFunc, reuse bool) (reused, error)
	// drop discards a file that has failed verification.
	drop(l *Log, f *File)
	files(ctx context.Context, l *Log) logFiles
	// sync makes the files of a log durable.
	sync(l *Log) error
	// publish makes the backup visible, and sets the name and the size of the upload in the result.
	publish(ctx context.Context, m *Manifest, result *Result) error
	close(ctx context.Context)
}

// reused describes the earlier data in a file that was stored.
type reused struct {
	any bool
	// from is the file's location in a complete backup, which is corrupt if the file is. It may be empty.
	from string
}

// logFiles gives the code that verifies replicas access to the stored files of a log.
type logFiles interface {
	vfs.FS
	// dir returns the log's directory.
	dir() string
	// verify runs check, and returns the checksum of the whole file even if check fails.
	verify(f *File, check func() error) (uint32, error)
	// failure returns the first error of the underlying storage since the last call of verify began.
	failure() error
}

// verifyFile verifies a file with check, and against its CRC if that is known. Otherwise it sets the CRC.
func verifyFile(files logFiles, f *File, known bool, check func() error) error {
	sum, err := files.verify(f, check)
	if !known {
		f.CRC = sum
	}
	if err == nil && sum != f.CRC {
		err = fmt.Errorf("%s is %w: its checksum is %08x, expected %08x", f.Name, ErrCorrupt, sum, f.CRC)
	}
	return err
}
