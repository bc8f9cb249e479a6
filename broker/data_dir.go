package broker

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// emptyDirAdvice is the advice for a node whose data directory the cluster does not accept.
const emptyDirAdvice = "start it with an empty data directory"

// withCommand appends the shell command to a message that contains emptyDirAdvice. The message may come from another
// node, which does not know the directory.
func (b *Broker) withCommand(msg string) string {
	if !strings.Contains(msg, emptyDirAdvice) {
		return msg
	}
	var commands []string
	for _, d := range b.dirs.all {
		commands = append(commands, fmt.Sprintf("mv %s %[1]s.old", d.absolute))
	}
	return fmt.Sprintf("%s (%s)", msg, strings.Join(commands, "; "))
}

// explainStaleDirectory adds advice to the error of a metadata log that has lost acknowledged entries. Shard replicas
// recover from this automatically.
func (b *Broker) explainStaleDirectory(err error) error {
	if !errors.Is(err, raftlog.ErrUnclean) {
		return err
	}
	return fmt.Errorf("metadata log: %w; while the other nodes are running, %s: it will replicate their data",
		raftlog.ErrUnclean, b.withCommand(emptyDirAdvice))
}

// lockFile is the file in the data directory that a running node locks.
const lockFile = "lock"

// lockDirectory creates a log directory if necessary and locks it.
func (b *Broker) lockDirectory(dir string) (io.Closer, error) {
	if err := b.opts.FS.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("cannot create data directory %s as user %d: %w%s", dir, os.Getuid(), err,
			permissionHint(dir, err))
	}
	note := fmt.Sprintf("pid %d since %s", os.Getpid(), time.Now().Format("2006-01-02 15:04:05"))
	lock, err := b.opts.FS.Lock(path.Join(dir, lockFile), note)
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

// exportDir is the subdirectory of the data directory for files exported at an operator's request. The node never reads
// them.
const exportDir = "export"

// exporter writes export files, one at a time.
type exporter struct {
	b  *Broker
	mu sync.Mutex
}

func (e *exporter) write(shard image.ShardID, name string, content []byte) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	fs, dir := e.b.opts.FS, path.Join(e.b.opts.DataDir, exportDir, strconv.Itoa(int(shard)))
	if err := fs.MkdirAll(dir); err != nil {
		return err
	}
	return vfs.ReplaceFile(fs, path.Join(dir, name), content)
}
