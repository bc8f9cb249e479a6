package logdirs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
)

// EmptyDirAdvice is the advice for a node whose data directory the cluster does not accept.
const EmptyDirAdvice = "start it with an empty data directory"

// WithCommand appends the shell command to a message that contains EmptyDirAdvice. The message may come from another
// node, which does not know the directory.
func (l *Set) WithCommand(msg string) string {
	if !strings.Contains(msg, EmptyDirAdvice) {
		return msg
	}
	var commands []string
	for _, d := range l.all {
		commands = append(commands, fmt.Sprintf("mv %s %[1]s.old", d.Absolute))
	}
	return fmt.Sprintf("%s (%s)", msg, strings.Join(commands, "; "))
}

// ExplainStaleDirectory adds advice to the error of a metadata log that has lost acknowledged entries. Shard replicas
// recover from this automatically.
func (l *Set) ExplainStaleDirectory(err error) error {
	if !errors.Is(err, raftlog.ErrUnclean) {
		return err
	}
	return fmt.Errorf("metadata log: %w; while the other nodes are running, %s: it will replicate their data",
		raftlog.ErrUnclean, l.WithCommand(EmptyDirAdvice))
}

// lockFile is the file in the data directory that a running node locks.
const lockFile = "lock"

// lockDirectory creates a log directory if necessary and locks it.
func (l *Set) lockDirectory(dir string) (io.Closer, error) {
	if err := l.opts.FS.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("cannot create data directory %s as user %d: %w%s", dir, os.Getuid(), err,
			permissionHint(dir, err))
	}
	note := fmt.Sprintf("pid %d since %s", os.Getpid(), time.Now().Format("2006-01-02 15:04:05"))
	lock, err := l.opts.FS.Lock(path.Join(dir, lockFile), note)
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("data directory %s is in use: %w", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot write to data directory %s as user %d: %w%s", dir, os.Getuid(), err,
			permissionHint(dir, err))
	}
	return lock, nil
}

// permissionHint returns advice for a data directory that the node's user cannot write, which is common for volumes
// created by a container engine.
func permissionHint(dir string, err error) string {
	if !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	return fmt.Sprintf("; create it and make that user its owner (chown %d %s; for a mounted volume or directory, "+
		"run this on the host), or set data.dir to another directory", os.Getuid(), dir)
}
