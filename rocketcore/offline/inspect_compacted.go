package offline

import (
	"fmt"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// InspectCompacted shows the batches in the files of compacted queues, including their records if records is true. The
// shard should be stopped. Corruption is returned as an error that names the file.
func InspectCompacted(fs vfs.FS, dir string, records bool, show func(Description) error) error {
	return eachCompacted(fs, dir, func(name string, uid raftlog.UID) error {
		if err := show(Description{Name: "compacted", Fields: []Field{{Name: "file", Value: name}}}); err != nil {
			return err
		}
		shown := compacted.Part{}
		_, err := compacted.Check(fs, name, uid, func(p compacted.Part, b *compacted.Batch) error {
			if p != shown {
				shown = p
				if err := show(describePart(&p)); err != nil {
					return err
				}
			}
			return show(describeCompacted(b, records))
		})
		return err
	})
}

func eachCompacted(fs vfs.FS, dir string, visit func(name string, uid raftlog.UID) error) error {
	id, err := raftlog.ReadIdentity(fs, dir)
	if err != nil {
		return err
	}
	names, err := logoffline.MachineFiles(fs, dir)
	for i := 0; i < len(names) && err == nil; i++ {
		err = visit(names[i], id.UID)
	}
	return err
}

func describePart(p *compacted.Part) Description {
	return Description{Name: "part", Fields: []Field{
		{Name: "queue", Value: p.Queue}, {Name: "from", Value: p.From}, {Name: "to", Value: p.To},
		{Name: "made", Value: p.Made},
		{Name: "batches", Value: p.Batches}, {Name: "records", Value: p.Records}, {Name: "bytes", Value: p.Bytes},
		{Name: "horizon", Value: p.Horizon},
	}}
}

func describeCompacted(b *compacted.Batch, records bool) Description {
	d := Description{Name: "stored", Fields: []Field{
		{Name: "offset", Value: b.Base}, {Name: "count", Value: b.Count}, {Name: "records", Value: b.Records},
		{Name: "position", Value: b.Position.String()},
		{Name: "term", Value: b.Term}, {Name: "time", Value: b.Time}, {Name: "max-time", Value: b.MaxTime},
		{Name: "before", Value: b.Before},
		{Name: "horizon", Value: b.Horizon}, {Name: "due", Value: b.Due},
		{Name: "prepared", Value: b.Prepared.String()},
	}}
	command, err := state.Describe(state.KindAppend, state.Version, b.Append, nil, records)
	if err != nil {
		command.Fields = append(command.Fields, Field{Name: "problem", Value: err.Error()})
	}
	d.Parts = append(d.Parts, command)
	return d
}

// CompactedReport is the result of VerifyCompacted.
type CompactedReport struct {
	Files, Queues           int
	Batches, Records, Bytes int64
	Problems                []error
}

// VerifyCompacted checks the files of compacted queues in a shard's directory without modifying them: each batch must
// be intact, in order, and consistent with the file's metadata. The shard should be stopped. Corruption is listed in
// the report.
func VerifyCompacted(fs vfs.FS, dir string) (r CompactedReport, err error) {
	queues := map[uint64]bool{}
	err = eachCompacted(fs, dir, func(name string, uid raftlog.UID) error {
		r.Files++
		parts, problems := verifyCompactedFile(fs, name, uid)
		r.Problems = append(r.Problems, problems...)
		for _, p := range parts {
			queues[p.Queue] = true
			r.Batches += p.Batches
			r.Records += p.Records
			r.Bytes += p.Bytes
		}
		return nil
	})
	r.Queues = len(queues)
	return r, err
}

// VerifyCompactedFile is VerifyCompacted for one file. It returns the first problem.
func VerifyCompactedFile(fs vfs.FS, name string, uid raftlog.UID) error {
	if _, problems := verifyCompactedFile(fs, name, uid); len(problems) > 0 {
		return problems[0]
	}
	return nil
}

func verifyCompactedFile(fs vfs.FS, name string, uid raftlog.UID) (parts []compacted.Part, problems []error) {
	parts, err := compacted.Check(fs, name, uid, func(_ compacted.Part, b *compacted.Batch) error {
		a, err := state.ReadAppend(b.Append)
		if err == nil {
			if reason := state.Corruption(a.Batch, b.Records); reason != "" {
				err = &state.CorruptError{File: name, Reason: reason}
			}
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: the batch at offset %d: %w", name, b.Base, err))
		}
		return nil
	})
	if err != nil {
		problems = append(problems, err)
	}
	return parts, problems
}
