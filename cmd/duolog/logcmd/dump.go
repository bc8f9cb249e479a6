package logcmd

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/offline"
)

// A field is one named value of a line.
type field struct {
	name  string
	value any
}

// printer writes lines as text ("kind a=1 b=2") or as one JSON object each. It keeps the first write error.
type printer struct {
	w    io.Writer
	json bool
	err  error
}

func newPrinter(w io.Writer, output string) *printer { return &printer{w: w, json: output == "json"} }

// line writes one line. Leading spaces in kind appear only in text output.
func (p *printer) line(kind string, fields ...field) {
	var b bytes.Buffer
	if p.json {
		b.WriteString(`{"what":`)
		p.value(&b, strings.TrimSpace(kind))
		for _, f := range fields {
			b.WriteByte(',')
			p.value(&b, f.name)
			b.WriteByte(':')
			p.value(&b, f.value)
		}
		b.WriteByte('}')
	} else {
		b.WriteString(kind)
		for _, f := range fields {
			fmt.Fprintf(&b, " %s=%s", f.name, text.Escape(fmt.Sprint(f.value)))
		}
	}
	b.WriteByte('\n')
	if _, err := p.w.Write(b.Bytes()); err != nil && p.err == nil {
		p.err = err
	}
}

func (p *printer) value(b *bytes.Buffer, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		text, _ = json.Marshal(fmt.Sprint(v)) // marshaling a string cannot fail
	}
	b.Write(text)
}

// dumper implements duolog log dump.
type dumper struct {
	*logs
	out        *printer
	from, to   uint64
	payload    bool
	records    bool
	checkpoint bool
	index      bool
}

// errStopDump stops an inspection early.
var errStopDump = errors.New("dump stopped")

// log prints one log, or its newest checkpoint.
func (d *dumper) log(name string) error {
	dir := path.Join(d.dataDir, name)
	switch {
	case d.checkpoint:
		return d.checkpointOf(name, dir)
	case d.index && name == metadataLog:
		return nil // the metadata log has no index
	case d.index:
		return d.indexOf(name, dir)
	}
	err := logoffline.Inspect(d.fs, dir, logoffline.Inspector{
		Identity: func(id raftlog.Identity) {
			d.out.line("log "+name, field{"uid", id.UID.String()}, field{"replica", id.Replica},
				field{"generation", id.Generation})
		},
		Pack: func(file string, g raftlog.SegmentInfo) {
			d.out.line("pack", field{"file", file}, field{"sequence", g.Sequence}, field{"first", g.First},
				field{"last", g.Last},
				field{"first-time", clock(g.FirstTime)}, field{"last-time", clock(g.LastTime)}, field{"bytes", g.Bytes})
		},
		PackedEntry: func(_ string, e *raftlog.Entry) error { return d.packed(name, e) },
		Segment:     d.segment,
		Frame:       func(f logoffline.InspectedFrame) error { return d.frame(name, f) },
		End: func(file string, stop logoffline.FrameStop) {
			d.out.line("  end", field{"offset", stop.Offset}, field{"why", stop.Reason}, field{"torn", stop.Torn},
				field{"damaged", stop.Corrupt})
		},
	})
	if err == nil && name != metadataLog {
		err = offline.InspectCompacted(d.fs, dir, d.records, func(description offline.Description) error {
			depth := 1
			if description.Name == "compacted" {
				depth = 0
			}
			d.described(depth, description)
			return d.out.err
		})
	}
	if errors.Is(err, errStopDump) {
		err = nil
	}
	return errors.Join(err, d.out.err)
}

func (d *dumper) segment(file string, h logoffline.SegmentHeader) {
	d.out.line("segment", field{"file", file}, field{"sequence", h.Sequence}, field{"first", h.First},
		field{"created", clock(h.Created)}, field{"first-time", clock(h.FirstTime)}, field{"term-before", h.TermBefore},
		field{"term", h.Hard.Term}, field{"vote", h.Hard.Vote}, field{"commit", h.Hard.Commit}, field{"boot", h.BootID},
		field{"written-through", h.WrittenThrough}, field{"previous-sequence", h.PreviousSequence},
		field{"previous-end", h.PreviousEnd},
		field{"previous-last", h.PreviousLast}, field{"previous-time", clock(h.PreviousTime)},
		field{"previous-link", hex32(h.PreviousLink)},
		field{"crc", hex32(h.HeadCRC)})
}

// packed prints an entry stored in a pack.
func (d *dumper) packed(name string, e *raftlog.Entry) error {
	if d.out.err != nil {
		return errStopDump
	}
	if uint64(e.Index) < d.from || uint64(e.Index) > d.to {
		return nil
	}
	d.out.line("  packed", field{"index", e.Index}, field{"term", e.Term}, field{"time", clock(e.Time)},
		field{"commands", len(e.Commands)})
	for i := range e.Commands {
		d.command(name, &e.Commands[i])
	}
	return nil
}

func (d *dumper) frame(name string, f logoffline.InspectedFrame) error {
	if d.out.err != nil {
		return errStopDump
	}
	isEntry := len(f.Commands) > 0 || f.Change != "" || f.Hard == nil && f.BootID == "" && f.Wall == 0
	if isEntry && (f.Index < d.from || f.Index > d.to) {
		return nil
	}
	fields := []field{{"offset", f.Offset}, {"bytes", f.Bytes}, {"index", f.Index}, {"term", f.Term},
		{"time", clock(f.Time)},
		{"commit", f.Commit}, {"synced", f.Synced}, {"type", f.Type}, {"crc", hex32(f.CRC)}, {"link", hex32(f.Link)},
		{"payload", len(f.Payload)}, {"payload-crc", hex32(f.Check)}}
	if f.Hard != nil {
		fields = append(fields, field{"hard-term", f.Hard.Term}, field{"vote", f.Hard.Vote},
			field{"hard-commit", f.Hard.Commit})
	}
	if f.BootID != "" {
		fields = append(fields, field{"boot", f.BootID}, field{"cut", f.Cut})
	}
	if f.Wall != 0 {
		fields = append(fields, field{"wall", clock(f.Wall)})
	}
	d.out.line("  "+f.Kind, fields...)
	if f.Change != "" {
		d.out.line("    membership", field{"change", f.Change})
	}
	if f.Undecodable != nil {
		d.out.line("    undecodable", field{"error", f.Undecodable.Error()})
	}
	for i := range f.Commands {
		d.command(name, &f.Commands[i])
	}
	return nil
}

// command prints one command of an entry, decoded for the log's state machine.
func (d *dumper) command(name string, c *raftlog.Applied) {
	data := append(append([]byte(nil), c.Head...), c.Body...)
	secret := name == metadataLog && controller.Kind(c.Kind) == controller.KindAlterUsers
	if name == metadataLog {
		d.metadataCommand(c)
	} else {
		d.shardCommand(c)
	}
	if d.payload && !secret {
		d.out.line("      data", field{"hex", hex.EncodeToString(data)})
	}
}

func (d *dumper) metadataCommand(c *raftlog.Applied) {
	fields := []field{{"kind", c.Kind}, {"version", c.Version}, {"bytes", len(c.Body)}}
	cmd, err := controller.DecodeCommand(c.Kind, c.Version, c.Body) // the head only identifies the proposing node
	if err != nil {
		d.out.line("    command", append(fields, field{"error", err.Error()})...)
		return
	}
	name := strings.TrimPrefix(fmt.Sprintf("%T", cmd), "*controller.")
	d.out.line("    "+name, append(fields, field{"command", readable(cmd)})...)
}

// idBytes matches a UUID formatted with %v: sixteen numbers in brackets.
var idBytes = regexp.MustCompile(`\[(?:\d+ ){15}\d+\]`)

// readable formats a command with all its fields, and UUIDs in Kafka's notation.
func readable(cmd controller.Command) string {
	return idBytes.ReplaceAllStringFunc(fmt.Sprintf("%+v", cmd), func(numbers string) string {
		var id image.UUID
		for i, n := range strings.Fields(strings.Trim(numbers, "[]")) {
			b, err := strconv.ParseUint(n, 10, 8)
			if err != nil {
				return numbers // not a byte array
			}
			id[i] = byte(b)
		}
		return image.FormatUUID(id)
	})
}

func (d *dumper) shardCommand(c *raftlog.Applied) {
	described, err := offline.DescribeCommand(c.Kind, c.Version, c.Head, c.Body, d.records)
	if err != nil {
		d.out.line("    command", field{"kind", c.Kind}, field{"version", c.Version},
			field{"bytes", len(c.Head) + len(c.Body)}, field{"error", err.Error()})
		return
	}
	d.described(2, described)
}

// described prints a decoded engine structure, with its parts indented below it.
func (d *dumper) described(depth int, description offline.Description) {
	var fields []field
	for _, f := range description.Fields {
		fields = append(fields, field{f.Name, f.Value})
	}
	d.out.line(strings.Repeat("  ", depth)+description.Name, fields...)
	for _, part := range description.Parts {
		d.described(depth+1, part)
	}
}

// indexOf prints the index files of a shard.
func (d *dumper) indexOf(name, dir string) error {
	d.out.line("index of " + name)
	return offline.InspectIndex(d.fs, dir, func(description offline.Description) error {
		d.described(1, description)
		return d.out.err
	})
}

// checkpointOf prints the records of the newest checkpoint.
func (d *dumper) checkpointOf(name, dir string) error {
	d.out.line("checkpoint of " + name)
	index, err := logoffline.InspectCheckpoint(d.fs, dir, func(key, value []byte) error {
		if name == metadataLog {
			if record, err := image.DecodeRecord(key, value); err == nil {
				d.out.line("  " + image.Describe(record))
				return d.out.err
			}
			if len(key) > 0 && image.Kind(key[0]) == image.KindUser {
				value = nil // hide credentials in an unknown format
			}
		} else if described, err := offline.DescribeRecord(key, value); err == nil {
			d.described(1, described)
			return d.out.err
		}
		d.out.line("  record", field{"key", hex.EncodeToString(key)}, field{"value", hex.EncodeToString(value)})
		return d.out.err
	})
	if err != nil {
		return err
	}
	d.out.line("  end", field{"index", index})
	return d.out.err
}

// clock formats a Unix time in milliseconds; 0 is printed as 0.
func clock(ms int64) string {
	if ms == 0 {
		return "0"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

func hex32(n uint32) string { return fmt.Sprintf("%08x", n) }
