package offline

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/raftlib"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Salvage repairs a stopped replica without a peer: corrupt data is discarded, and everything else keeps its location.
// All changes are staged and verified before any is made. They are ordered so that a crash between two of them leaves a
// directory that Salvage accepts again.

// ErrReplicated means that Salvage would make the replica's log differ from those of its peers.
var ErrReplicated = errors.New("log has other replicas and would diverge from them")

// ErrUnknownEffect means that a corrupt entry is newer than the checkpoint, so the offsets of later records depend on
// lost data. SalvageOptions.Truncate discards those records.
var ErrUnknownEffect = errors.New("entry is newer than the checkpoint, and its effect is unknown")

// SalvageMachine interprets the commands of a log for Salvage. The metadata log needs none, because its checkpoint
// holds all relevant state.
type SalvageMachine interface {
	// Restore is called first, with the last entry and the records of the checkpoint that the replica will start from.
	Restore(last entry.Index, records func(yield func(key, value []byte) error) error) error
	// Sections lists the parts of an entry that have their own checksums.
	Sections(*entry.Entry) []Section
	// Blank replaces the corrupt sections of an entry with placeholders, in place.
	Blank(*entry.Entry) error
	// Rebuild reconstructs the commands of a corrupt entry from the machine's index. ok is false if the index does not
	// cover the entry.
	Rebuild(sequence uint64, index entry.Index, segment []byte) (e RebuiltEntry, ok bool)
	// RebuildPack does the same for the commands that a pack has lost.
	RebuildPack(*CorruptPack) ([]RebuiltEntry, error)
	// Truncate reports that the log will be truncated within a segment. Dropped is called for each intact entry that is
	// discarded.
	Truncate(sequence uint64)
	Dropped(*entry.Entry)
	// If any file has changed, Entry is called for every entry of the salvaged log. Files is then called with the files
	// of Log.Files.
	Entry(*entry.Entry) error
	Files(fs *vfs.Staged, names []string) error
}

// SalvageConfig specifies the replica to salvage.
type SalvageConfig struct {
	FS      *vfs.Staged
	Dir     string
	Machine SalvageMachine // may be nil
	SalvageOptions
}

// SalvageOptions allow changes that Salvage rejects by default.
type SalvageOptions struct {
	// Diverge allows the loss of applied entries although the log has other replicas.
	Diverge bool
	// Truncate truncates the log before an entry of unknown effect. It requires a Machine.
	Truncate bool
}

// salvage is one run of Salvage.
type salvage struct {
	SalvageConfig
	id         layout.Identity
	generation string
	from       *checkpoint.Snapshot
	restarted  bool // from is the empty state at the beginning of the log
	replicated bool
	fellBack   bool // a newer checkpoint is corrupt
	// rebuilt is set if entries up to the checkpoint are replaced, and blanked if later entries are replaced or
	// dropped.
	rebuilt, blanked bool
	notes            []string
}

// Salvage stages the repair of a replica and describes it in notes. After an error the staged changes are incomplete
// and must be discarded.
func Salvage(cfg SalvageConfig) (notes []string, err error) {
	s := &salvage{SalvageConfig: cfg}
	if s.id, err = layout.ReadIdentity(cfg.FS, cfg.Dir); err != nil {
		return nil, err
	}
	s.generation = path.Join(cfg.Dir, strconv.Itoa(s.id.Generation))
	inventory, err := s.chooseCheckpoint()
	if err == nil {
		err = s.salvageFiles(inventory)
	}
	if err == nil {
		err = s.check()
	}
	needsPeers := s.replicated && !cfg.Diverge
	if err != nil && needsPeers && !errors.Is(err, ErrReplicated) {
		err = fmt.Errorf("%w: %w", ErrReplicated, err)
	}
	return s.notes, err
}

func (s *salvage) note(format string, args ...any) {
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

func (s *salvage) sub(name string) string { return path.Join(s.generation, name) }

// chooseCheckpoint finds the newest intact checkpoint. If there is none, a log that is still complete can be replayed
// from its beginning.
func (s *salvage) chooseCheckpoint() (*checkpoint.Inventory, error) {
	inventory, err := checkpoint.TakeInventory(s.FS, s.sub(layout.CheckpointPrefix))
	if err != nil {
		return nil, err
	}
	none := errors.Join(append([]error{errors.New("no checkpoint is intact")}, inventory.Corrupt...)...)
	conf := &raftpb.ConfState{}
	if inventory.Newest == nil || proto.Unmarshal(inventory.Newest.Members, conf) != nil {
		return nil, none
	}
	s.replicated = !raftlib.SoleVoter(conf, s.id.Replica)
	if len(inventory.Intact) == 0 {
		segments, err := segment.Files(s.FS, s.sub(layout.LogPrefix))
		if err != nil {
			return nil, err
		}
		salvaged, err := segment.Salvaged(s.FS, s.sub(layout.LogPrefix))
		complete := len(segments) > 0 && strings.HasPrefix(segments[0], fmt.Sprintf("%020d-", layout.Genesis+1))
		replayable := complete && !salvaged && !s.replicated
		if err != nil || !replayable {
			return nil, errors.Join(none, err)
		}
		s.restarted = true
		err = inventory.StageEmpty(s.FS, checkpoint.Meta{
			UID: s.id.UID, Replica: uint64(s.id.Replica), Top: inventory.Newest.Top,
			Index: layout.Genesis, Term: layout.Genesis, Members: inventory.Newest.Members,
		})
		if err != nil {
			return nil, err
		}
	}
	s.from = inventory.Intact[0]
	if len(inventory.Corrupt) > 0 {
		s.fellBack = true
		s.note("a checkpoint is corrupt; the next start replays the log from entry %d", s.from.Index+1)
		inventory.Keep(s.FS, 2)
	}
	if s.Machine == nil {
		return inventory, nil
	}
	return inventory, s.Machine.Restore(entry.Index(s.from.Index), s.from.Records)
}

func (s *salvage) salvageFiles(inventory *checkpoint.Inventory) error {
	floor := segment.Floor{Index: s.from.Index, Term: s.from.Term}
	err := segment.Salvage(s.FS, s.id.UID, s.sub(layout.LogPrefix), floor, func(h *segment.Hole) ([]byte, error) {
		payload, err := s.repairEntry(h)
		if s.rebuilt {
			// before the segment changes: a start from an older checkpoint would apply the entry
			inventory.Keep(s.FS, 1)
		}
		return payload, err
	}, func(f Frame) {
		commands := decodeFrame("", f).Commands
		s.Machine.Dropped(&entry.Entry{Index: entry.Index(f.Index), Time: f.Time, Commands: commands})
	})
	if err == nil {
		err = packs.Salvage(s.FS, s.sub(layout.PackPrefix), s.sub(layout.MergedDir), s.id.UID, s.repairPack)
	}
	if err != nil {
		return err
	}
	names, err := MachineFiles(s.FS, s.Dir)
	if err != nil {
		return err
	}
	var files VerifyReport
	files.Identity = s.id
	if err := files.verifyFiles(s.FS, s.Dir); err != nil {
		return err
	}
	if len(s.FS.Changes()) == 0 && len(files.Problems) == 0 {
		return nil
	}
	if err := s.replay(); err != nil || s.Machine == nil {
		return err
	}
	return s.Machine.Files(s.FS, names)
}

// replay passes every entry that is not superseded to the machine, in order.
func (s *salvage) replay() error {
	segments, err := segment.Files(s.FS, s.sub(layout.LogPrefix))
	if err != nil {
		return err
	}
	first, err := segment.ReadHeader(s.FS, path.Join(s.sub(layout.LogPrefix), segments[0]))
	if err != nil {
		return err
	}
	show := func(e *entry.Entry) error {
		if s.Machine == nil || len(e.Commands) == 0 || e.Commands[0].Kind >= entry.FirstInternalKind {
			return nil
		}
		return s.Machine.Entry(e)
	}
	var sequence uint64
	var pending []entry.Entry // not known to be committed: a later frame may supersede them
	flush := func(upTo entry.Index) (err error) {
		for ; len(pending) > 0 && pending[0].Index <= upTo && err == nil; pending = pending[1:] {
			err = show(&pending[0])
		}
		return err
	}
	err = Inspect(s.FS, s.Dir, Inspector{
		PackedEntry: func(_ string, e *entry.Entry) error {
			if uint64(e.Index) >= first.First {
				return nil // a crash left both the pack and its segment
			}
			return show(e)
		},
		Segment: func(_ string, h SegmentHeader) { sequence = h.Sequence },
		Frame: func(f InspectedFrame) error {
			if f.Kind != segment.KindEntry {
				return nil
			}
			if f.Type == entry.TypeConfChange && f.Index > s.from.Index {
				s.replicated = true
			}
			e := entry.Entry{Index: entry.Index(f.Index), Term: entry.Term(f.Term), Time: f.Time}
			if len(f.Commands) > 0 && f.Undecodable == nil {
				e.Commands, _ = entry.ParseCommands(nil, bytes.Clone(f.Payload),
					segment.Location{Segment: sequence, Offset: uint32(f.PayloadOffset())})
			}
			pending = append(slices.DeleteFunc(pending, func(p entry.Entry) bool { return p.Index >= e.Index }), e)
			return flush(entry.Index(f.Commit))
		},
	})
	return errors.Join(err, flush(1<<64-1))
}

// check verifies the staged replica and decides whether the changes are allowed.
func (s *salvage) check() error {
	if len(s.FS.Changes()) == 0 {
		return nil
	}
	differs := slices.ContainsFunc(s.FS.Changes(), func(c vfs.Change) bool { return !c.Removed })
	switch {
	case s.replicated && s.restarted:
		return errors.New("no checkpoint is intact, and the log's membership has changed since its creation")
	case s.replicated && differs && !s.Diverge:
		return ErrReplicated
	case s.replicated && s.blanked:
		return errors.New("entries after the checkpoint are corrupt, and other replicas may still need them")
	}
	r, err := Verify(s.FS, s.Dir)
	return errors.Join(append(r.Problems, err)...)
}
