package raftlog

import (
	"path"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Scan calls fn for every applied entry at or after from that carries state machine commands. Entries are read from
// disk and verified. State machines use it to rebuild derived data. The entry's bytes are valid until fn returns.
func (l *Log) Scan(from Index, fn func(e *Entry) error) error {
	applied := l.applied.Load()
	return l.scanLog(from, Index(applied), fn)
}

// errScanDone ends a scan early.
var errScanDone = &scanDoneError{}

type scanDoneError struct{}

func (*scanDoneError) Error() string { return "scan complete" }

// scanLog is Scan up to and including entry to.
func (l *Log) scanLog(from, to Index, fn func(e *Entry) error) error {
	var e Entry
	err := l.seg().Scan(uint64(from), func(s segment.Entry, location Location) error {
		if s.Index > uint64(to) {
			return errScanDone
		}
		var ok bool
		if e, ok = decodeMachineEntry(&s, location, e.Commands); ok {
			return fn(&e)
		}
		return nil
	})
	if err == errScanDone {
		return nil
	}
	return err
}

// decodeMachineEntry decodes an entry that carries state machine commands, reusing the slice earlier. It returns false
// for other entries, which the applier skips too.
func decodeMachineEntry(s *segment.Entry, location Location, earlier []Applied) (Entry, bool) {
	if s.Type != frameNormal || s.Len() == 0 {
		return Entry{Commands: earlier}, false
	}
	e, err := decodeEntry(s, location, earlier[:0])
	return e, err == nil && len(e.Commands) > 0 && e.Commands[0].Kind < firstInternalKind
}

func (l *Log) segmentPath(name string) string {
	return path.Join(l.segmentOptions(l.files.Load().generation).Dir, name)
}

// describeChange formats a membership change for inspection tools.
func describeChange(b []byte) string {
	change := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(b, change); err != nil {
		return "undecodable: " + err.Error()
	}
	return change.String()
}
