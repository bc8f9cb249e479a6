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
