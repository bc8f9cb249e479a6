package kraft

import (
	"context"
	"errors"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// openRepaired opens the metadata log, repairing it from other nodes until it is no longer corrupt.
func openRepaired(ctx context.Context, config raftlog.Config) (*raftlog.Log, error) {
	for {
		log, corrupt := raftlog.Open(config)
		if !raftlog.IsCorrupt(corrupt) {
			return log, corrupt
		}
		if err := raftlog.Repair(ctx, config, corrupt); errors.Is(err, raftlog.ErrUnreplicated) {
			return nil, config.Options.WithDefaults().Integrity.Advise(corrupt)
		} else if err != nil {
			return nil, err
		}
	}
}

// Scrub verifies the files of the metadata log; see raftlog.Log.Scrub.
func (n *Node) Scrub(ctx context.Context, fs vfs.FS) error { return n.log.Scrub(ctx, fs) }

var _ raftlog.CheckpointRewriter = (*machine)(nil)

// AllRecords emits the whole frozen image.
func (m *machine) AllRecords(f raftlog.Frozen, emit func(key, value []byte) error) error {
	all := frozen{img: f.(*frozen).img, dirty: map[string]struct{}{}}
	for r := range all.img.Records() {
		all.dirty[string(image.RecordKey(r))] = struct{}{}
	}
	return all.Records(emit)
}
