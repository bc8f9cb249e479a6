package offline

import (
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Description is a decoded structure for inspection tools: a name, fields in encoding order, and nested parts.
type Description = state.Description

// Field is one named value.
type Field = state.Field

// DescribeCommand decodes a command of a shard's log, including its records if records is true. An error means that the
// command cannot be decoded; every replica applied it with the result rocketcore.ErrUndecodable.
func DescribeCommand(kind, version uint8, head, body []byte, records bool) (Description, error) {
	return state.Describe(kind, version, head, body, records)
}

// DescribeRecord decodes a record of a shard's checkpoint.
func DescribeRecord(key, value []byte) (Description, error) {
	if d, known, err := state.DescribeRecord(key, value); known {
		return d, err
	}
	sequence, n, err := state.ParsePieceKey(key)
	if err != nil {
		return Description{}, err
	}
	from, err := index.PieceFrom(value)
	if err != nil {
		return Description{}, err
	}
	return Description{Name: "index", Fields: []Field{{Name: "segment", Value: sequence},
		{Name: "piece", Value: uint32(n)}, {Name: "from", Value: from}, {Name: "bytes", Value: len(value)}}}, nil
}

// InspectIndex shows every row of the index files in a shard's directory. The shard should be stopped. Corruption is
// reported in the output; an error means that the directory cannot be read.
func InspectIndex(fs vfs.FS, dir string, show func(Description) error) error {
	id, err := raftlog.ReadIdentity(fs, dir)
	if err != nil {
		return err
	}
	for _, in := range []struct {
		dir  string
		list func(vfs.FS, string) ([]index.Name, error)
	}{{path.Join(dir, "index"), index.List}, {path.Join(dir, "keys"), index.ListKeys}} {
		names, err := in.list(fs, in.dir)
		for i := 0; i < len(names) && err == nil; i++ {
			err = inspectIndexFile(fs, in.dir, id.UID, names[i], show)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func inspectIndexFile(fs vfs.FS, dir string, uid raftlog.UID, n index.Name, show func(Description) error) error {
	var failed error
	emit := func(name string, fields ...Field) {
		failed = errors.Join(failed, show(Description{Name: name, Fields: fields}))
	}
	err := index.Inspect(fs, dir, uid, n, index.Inspector{
		Header: func(h index.Header) { failed = errors.Join(failed, show(describeHeader(dir, h))) },
		Run: func(r index.Run, children uint16) {
			emit("run", Field{Name: "queue-id", Value: r.Queue}, Field{Name: "base", Value: r.Base},
				Field{Name: "end", Value: r.End}, Field{Name: "entries", Value: r.Count},
				Field{Name: "max-time", Value: r.MaxTime}, Field{Name: "bytes", Value: r.Bytes},
				Field{Name: "bytes-before", Value: r.Before},
				Field{Name: "children", Value: fmt.Sprintf("%016b", children)})
		},
		Entry: func(r index.Run, e index.Entry) {
			emit("entry", Field{Name: "queue-id", Value: r.Queue}, Field{Name: "base", Value: e.Base},
				Field{Name: "count", Value: e.Count}, Field{Name: "offset", Value: e.Offset},
				Field{Name: "size", Value: e.Size}, Field{Name: "index", Value: e.Index},
				Field{Name: "ordinal", Value: e.Ordinal}, Field{Name: "max-time", Value: e.MaxTime},
				Field{Name: "rough", Value: e.Rough}, Field{Name: "dated", Value: e.Dated}, Field{Name: "has-tag",
					Value: e.HasTag}, Field{Name: "tag-hash", Value: e.Tag}, Field{Name: "refers", Value: e.Refers})
		},
		Moment: func(m index.Moment) {
			emit("time", Field{Name: "index", Value: m.Index}, Field{Name: "time", Value: m.Time})
		},
		Hidden: func(p index.Hidden) {
			emit("parked", append(state.KeyFields("", p.Key()), Field{Name: "queue-id", Value: p.Queue},
				Field{Name: "offset", Value: p.Offset}, Field{Name: "size", Value: p.Size},
				Field{Name: "records", Value: p.Count}, Field{Name: "has-tag", Value: p.HasTag},
				Field{Name: "tag-hash", Value: p.Tag}, Field{Name: "mark", Value: p.IDHash})...)
		},
		Ref: func(r index.Ref) {
			emit("reference", append(append([]Field{{Name: "position", Value: message.Position(r.At).String()}},
				state.KeyFields("to-", state.HiddenKey{Due: r.Due, At: r.Body})...),
				Field{Name: "queue-id", Value: r.Queue}, Field{Name: "base", Value: r.Base},
				Field{Name: "records", Value: r.Count})...)
		},
		Ending: func(e index.Ending) {
			emit("transaction", Field{Name: "queue-id", Value: e.Queue}, Field{Name: "producer", Value: e.Producer},
				Field{Name: "first", Value: e.First},
				Field{Name: "last", Value: e.Last}, Field{Name: "position", Value: message.Position(e.At).String()},
				Field{Name: "aborted", Value: e.Aborted})
		},
		Key: func(r index.KeyRow) {
			emit("key", Field{Name: "hash", Value: fmt.Sprintf("%08x", uint64(r.Key)>>32)},
				Field{Name: "queue", Value: r.Queue},
				Field{Name: "position", Value: message.Position(r.At).String()})
		},
	})
	if failed == nil && err != nil {
		failed = show(Description{Name: "damage", Fields: []Field{{Name: "error", Value: err.Error()}}})
	}
	return failed
}

func describeHeader(dir string, h index.Header) Description {
	d := Description{Name: h.Name.String(), Fields: []Field{
		{Name: "file", Value: h.Name.File(dir)}, {Name: "first", Value: h.First}, {Name: "last", Value: h.Last},
		{Name: "origin", Value: h.Origin}, {Name: "blocks", Value: h.Blocks},
	}}
	for _, s := range h.Sections {
		d.Parts = append(d.Parts, Description{Name: "section", Fields: []Field{
			{Name: "type", Value: s.Kind}, {Name: "row-bytes", Value: s.RowBytes}, {Name: "rows", Value: s.Rows},
			{Name: "block", Value: s.Block},
		}})
	}
	return d
}
