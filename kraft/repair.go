package kraft

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/integrity"
)

// openRepaired opens the metadata log, repairing it from other nodes until it is no longer corrupt. corrupt is the
// corruption that stopped the log when it was last open, or nil.
func openRepaired(ctx context.Context, config raftlog.Config, corrupt error) (*raftlog.Log, error) {
	for {
		if corrupt != nil {
			err := raftlog.Repair(ctx, config, corrupt)
			if errors.Is(err, raftlog.ErrUnreplicated) {
				return nil, config.Options.WithDefaults().Integrity.Advise(corrupt)
			}
			if err != nil {
				return nil, err
			}
		}
		log, err := raftlog.Open(config)
		if !integrity.IsCorrupt(err) {
			return log, err
		}
		corrupt = err
	}
}

// beginRepaired runs begin, and reopens the log for as long as it has diverged or is corrupt. Entries are replayed only
// once the quorum has confirmed them, so the replay can find corruption that opening the log did not.
func (n *Node) beginRepaired(ctx context.Context) error {
	for {
		err := n.begin(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case errors.Is(err, errForked):
			err = n.rejoin(ctx)
		case integrity.IsCorrupt(n.log.Failed()):
			err = n.reopenLog(ctx, n.log.Failed())
		}
		if err != nil {
			return err
		}
	}
}

// reopenLog closes the metadata log and opens it again; see openRepaired for corrupt.
func (n *Node) reopenLog(ctx context.Context, corrupt error) error {
	if err := n.log.Close(); err != nil {
		return fmt.Errorf("metadata log: %w", err)
	}
	return n.openLog(ctx, corrupt)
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
