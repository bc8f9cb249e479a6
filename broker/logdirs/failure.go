package logdirs

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"syscall"
	"time"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
)

// A failed log directory goes offline until the next start. Its replicas are closed, get new ids, and are copied from
// their shards' leaders into the other directories. A failure of the data directory stops the node, because the
// metadata log is there.

const (
	// ProbeInterval is the period at which a directory is written to, so that an idle disk's failure is noticed.
	ProbeInterval = 5 * time.Second
	// ProbeFile is the file in a directory that Probe writes.
	ProbeFile = "probe"
)

// Probe returns an error if a directory's disk has failed or was unmounted.
func (l *Set) Probe(d *Dir) error {
	err := d.Activity.Track(func() error { return l.writeProbe(d) })
	for _, exhausted := range []error{vfs.ErrNoSpace, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if errors.Is(err, exhausted) {
			return nil
		}
	}
	return err
}

// writeProbe overwrites the probe file in place, so that its sync costs as much as that of a log.
func (l *Set) writeProbe(d *Dir) error {
	fs, name := l.opts.FS, path.Join(d.Path, ProbeFile)
	if _, err := fs.Size(path.Join(d.Path, lockFile)); err != nil {
		return err
	}
	file, err := fs.OpenReadWrite(name)
	if errors.Is(err, vfs.ErrNotExist) {
		file, err = fs.Create(name)
	}
	if err != nil {
		return err
	}
	_, err = file.WriteAt([]byte("written to detect a failed disk\n"), 0)
	if err == nil {
		err = d.Activity.Sync(file.SyncData)
	}
	return errors.Join(err, file.Close())
}

// FailsWith takes a directory offline if its disk is the cause of err, and reports whether it is offline.
func (l *Set) FailsWith(d *Dir, err error) bool {
	if d != l.all[0] && !d.Offline() && (errors.Is(err, syscall.EIO) || l.Probe(d) != nil) {
		l.SetOffline(d, err)
	}
	return d.Offline()
}

// SetOffline takes a directory offline until the next start.
func (l *Set) SetOffline(d *Dir, cause error) {
	if d.failure.CompareAndSwap(nil, &cause) {
		l.log.Error("log directory is offline; replace its disk and restart the node", "dir", d.Path, "err", cause)
	}
}

// Problem describes the offline directories, or returns "".
func (l *Set) Problem() string {
	var problems []string
	for _, d := range l.all {
		if cause := d.failure.Load(); cause != nil {
			problems = append(problems, fmt.Sprintf("log directory %s is offline: %v", d.Path, *cause))
		}
	}
	return strings.Join(problems, "; ")
}

// FullDisks describes the directories whose disks reject writes for lack of space, or returns "".
func (l *Set) FullDisks() string {
	var reasons []string
	for _, d := range l.all {
		if !d.Offline() && d.Disk.Full() != nil {
			reasons = append(reasons, fmt.Sprintf("the disk of log directory %s is full", d.Absolute))
		}
	}
	return strings.Join(reasons, "; ")
}

// Missing returns an error if a replica has existed on this node and is in no online directory.
func (l *Set) Missing(id image.ShardID, replica image.Replica) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, stored := l.located[id], l.manifest.Replicas[id]
	existed := l.tracked && stored.ID == replica.ID
	present := at.dir != nil && !at.dir.Offline() && at.replica >= replica.ID
	if !existed || present {
		return nil
	}
	return fmt.Errorf("the replica was in log directory %s, which is offline, empty or no longer configured",
		stored.Dir)
}
