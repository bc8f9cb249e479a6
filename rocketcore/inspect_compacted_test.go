package rocketcore

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/offline"
)

// TestInspectCompacted writes compacted files for the start of a queue, and checks that the inspectors show them and
// report corruption.
func TestInspectCompacted(t *testing.T) {
	fs, q := vfs.NewFault(1), testQueue(1, 0)
	s := openStore(t, testConfig(fs))
	openQueues(t, s, q)
	for i := range 5 {
		mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, fmt.Sprint("value ", i))})
	}
	if err := s.Barrier(t.Context()); err != nil { // an append returns before the log publishes it as applied
		t.Fatal(err)
	}
	set, err := compacted.Open(s.log.Files(), compacted.Options{})
	if err != nil {
		t.Fatal(err)
	}
	last := s.log.Applied()
	err = set.Write(compacted.Span{Queue: 9, To: 5, Last: uint64(last)}, func(add func(*compacted.Batch) error) error {
		base := int64(0)
		return s.log.Scan(2, func(e *raftlog.Entry) error {
			for b := range state.Batches(e) {
				base++
				c := e.Commands[b.Command]
				err := add(&compacted.Batch{
					Base: base - 1, Count: 1, Records: 1, Position: b.At, Time: e.Time,
					Append: slices.Concat(c.Head, c.Body),
				})
				if err != nil {
					return err
				}
			}
			return nil
		})
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	set.Close()
	closeStore(t, s)
	r, err := offline.VerifyCompacted(fs, "shard")
	if err != nil || len(r.Problems) > 0 || r.Files != 1 || r.Queues != 1 || r.Records != 5 {
		t.Errorf("they are %+v, %v", r, err)
	}
	shown := ""
	err = offline.InspectCompacted(fs, "shard", true, func(d offline.Description) error {
		shown += fmt.Sprintln(d)
		return nil
	})
	if err != nil || !strings.Contains(shown, `"value 4"`) || strings.Count(shown, "{stored ") != 5 {
		t.Errorf("%v, shown is:\n%s", err, shown)
	}
	files, err := logoffline.MachineFiles(fs, "shard")
	if err != nil {
		t.Fatal(err)
	}
	if err := fs.FlipBit(files[0], 100, 1); err != nil {
		t.Fatal(err)
	}
	if r, err := offline.VerifyCompacted(fs, "shard"); err != nil || len(r.Problems) != 1 ||
		!strings.Contains(r.Problems[0].Error(), files[0]) {
		t.Errorf("a corrupt file: %+v, %v", r, err)
	}
}
