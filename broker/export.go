package broker

import (
	"path"
	"strconv"
	"sync"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
)

// exportDir is the subdirectory of the data directory for files exported at an operator's request. The node never reads
// them.
const exportDir = "export"

// exporter writes export files, one at a time.
type exporter struct {
	fs      vfs.FS
	dataDir string
	mu      sync.Mutex
}

func (e *exporter) write(shard image.ShardID, name string, content []byte) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	dir := path.Join(e.dataDir, exportDir, strconv.Itoa(int(shard)))
	if err := e.fs.MkdirAll(dir); err != nil {
		return err
	}
	return vfs.ReplaceFile(e.fs, path.Join(dir, name), content)
}
