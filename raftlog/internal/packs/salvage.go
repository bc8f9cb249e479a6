package packs

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
)

// Recovered is the data of one segment that can be recovered from a corrupt pack.
type Recovered struct {
	Info
	// Guessed means that Info was lost and has been derived from the commands.
	Guessed bool
	// Commands are the intact commands, in segment order.
	Commands []Command
	// Corrupt are commands that are listed in the table but fail their checksum. Only Index, Offset and Bytes are set.
	Corrupt []Command
	// Incomplete means that further commands may be lost, because the table is corrupt too.
	Incomplete bool
}

// RepairFunc completes the commands of a segment, and Info if it is guessed.
type RepairFunc func(*Recovered) error

// Salvage stages a replacement for each corrupt pack in dir and mergedDir.
func Salvage(fs *vfs.Staged, dir, mergedDir string, uid [16]byte, repair RepairFunc) error {
	names, err := Files(fs, dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		file := path.Join(dir, name)
		if _, corruption := Check(fs, file, uid, nil); corruption != nil {
			if err := salvageSingle(fs, file, uid, repair); err != nil {
				return errors.Join(corruption, err)
			}
		}
	}
	if names, err = sealed.List(fs, mergedDir); err != nil {
		return err
	}
	for _, name := range names {
		file := path.Join(mergedDir, name)
		if corruption := sealed.Check(fs, file, uid); corruption != nil {
			if err := salvageMerged(fs, file, uid, repair); err != nil {
				return errors.Join(corruption, err)
			}
		}
	}
	return nil
}

var errNoIntactCommands = errors.New("pack has no intact commands")

// findCommands collects the intact commands in data[from:to], keyed by offset. After corruption it tries every byte
// offset. skipped reports whether any bytes before the last command were skipped; end is the offset after that command.
func findCommands(data []byte, from, to int64, front, lengthAt int, seed uint32, decode func([]byte) Command) (
	found map[int64]Command, skipped bool, end int64,
) {
	found, end = map[int64]Command{}, from
	for at := from; at+int64(front) <= to; at++ {
		b := data[at:to]
		size := int64(front) + int64(le.Uint32(b[lengthAt:]))
		if b[4] == 0 || b[5] == 0 || size > int64(len(b)) || crc32c.Update(seed, b[4:size]) != le.Uint32(b) {
			continue
		}
		found[at] = decode(b[:size])
		skipped, end = skipped || at > end, at+size
		at = end - 1
	}
	return found, skipped, end
}

func (r *Recovered) add(c Command) {
	if r.Guessed {
		if len(r.Commands) == 0 {
			r.First, r.FirstTime = c.Index, c.Time
		}
		r.First, r.FirstTime = min(r.First, c.Index), min(r.FirstTime, c.Time)
		r.Last, r.LastTime = max(r.Last, c.Index), max(r.LastTime, c.Time)
	}
	r.Commands = append(r.Commands, c)
}

// addRow records a table row whose command is not intact.
func (r *Recovered) addRow(data []byte, entry, offset uint32, at, length int64) {
	c := Command{Segment: r.Sequence, Index: r.First + uint64(entry), Offset: offset, Bytes: make([]byte, length)}
	copy(c.Bytes, data[min(at, int64(len(data))):])
	r.Corrupt = append(r.Corrupt, c)
}

func (r *Recovered) repair(repair RepairFunc) error {
	byOffset := func(a, b Command) int { return cmp.Compare(a.Offset, b.Offset) }
	slices.SortFunc(r.Commands, byOffset)
	err := repair(r)
	slices.SortFunc(r.Commands, byOffset)
	return err
}

func salvageSingle(fs *vfs.Staged, file string, uid [16]byte, repair RepairFunc) error {
	data, err := vfs.ReadLenient(fs, file)
	if err != nil {
		return err
	}
	h, err := decodeHeader(data, int64(len(data)))
	r := &Recovered{Info: h.Info, Guessed: err != nil}
	if r.Guessed {
		h = header{uid: uid, table: int64(len(data))}
		if h.Sequence, err = strconv.ParseUint(strings.TrimSuffix(path.Base(file), suffix), 16, 64); err != nil {
			return err
		}
		r.Info = h.Info
	}
	found, skipped, end := findCommands(data, headerBytes, h.table, commandBytes, 40, h.seed(), func(b []byte) Command {
		c := Command{Segment: h.Sequence, Bytes: b[commandBytes:]}
		c.decode(b)
		return c
	})
	for _, c := range found {
		r.add(c)
	}
	r.Incomplete = r.Guessed
	for number := int64(0); !r.Guessed && number < h.pages(); number++ {
		page := data[h.table+number*pageBytes:][:pageBytes]
		if le.Uint32(page[pageBytes-4:]) != pageSum(h.seed(), number, page) {
			r.Incomplete = skipped || end < h.table
			continue
		}
		for i := range min(int64(h.Commands)-number*pageRows, pageRows) {
			row := getRow(page[i*rowBytes:])
			if _, ok := found[int64(row.at)]; !ok {
				r.addRow(data, row.entry, row.offset, int64(row.at)+commandBytes, int64(row.length))
			}
		}
	}
	if err := r.repair(repair); err != nil {
		return err
	}
	memory := vfs.NewMemory()
	out, err := memory.Create("pack")
	if err != nil {
		return err
	}
	w := writer{file: out, head: header{Info: r.Info, uid: uid}, at: headerBytes, seed: h.seed()}
	for i := range r.Commands {
		if err := w.add(&r.Commands[i]); err != nil {
			return err
		}
	}
	if err := errors.Join(w.finish(), out.Close()); err != nil {
		return err
	}
	if data, err = vfs.ReadFile(memory, "pack", math.MaxUint32); err != nil {
		return err
	}
	return fs.StageReplace(file, file, data)
}

func salvageMerged(fs *vfs.Staged, file string, uid [16]byte, repair RepairFunc) error {
	data, err := vfs.ReadLenient(fs, file)
	if err != nil {
		return err
	}
	var old *merged
	body, segments := int64(len(data)), map[uint64]*Recovered{}
	if c, err := sealed.ReadContent(fs, file, uid, mergedMagic); err == nil {
		if old, err = newMerged(c); err != nil {
			return err
		}
		body = c.Body
		for _, info := range old.infos {
			segments[info.Sequence] = &Recovered{Info: info}
		}
	}
	seed := sealed.Seed(file, uid)
	found, skipped, end := findCommands(data, sealed.MagicBytes, body, mergedCommand, 48, seed,
		func(b []byte) (c Command) {
			c.decodeMerged(b)
			return c
		})
	for _, c := range found {
		if segments[c.Segment] == nil {
			segments[c.Segment] = &Recovered{Info: Info{Sequence: c.Segment}, Guessed: true}
		}
		segments[c.Segment].add(c)
	}
	if len(segments) == 0 {
		return errNoIntactCommands
	}
	for number := int64(0); old != nil && number < old.Pages(); number++ {
		rows := old.IntactPage(data, number)
		for ; len(rows) > 0; rows = rows[mergedRow:] {
			p := getMergedEntry(rows)
			if _, ok := found[int64(p.at)]; !ok {
				segments[old.from+uint64(p.segment)].addRow(data, p.entry, p.offset, int64(p.at)+mergedCommand,
					int64(p.length))
			}
		}
	}
	sequences := slices.Sorted(maps.Keys(segments))
	m := &merged{from: sequences[0], to: sequences[len(sequences)-1]}
	if old != nil {
		m.from, m.to = old.from, old.to
	}
	// Without the note, lost commands at the end are indistinguishable from the table, unless the table starts exactly
	// there.
	complete := !skipped && sealed.BeginsTable(data[end:], seed)
	for _, sequence := range sequences {
		r := segments[sequence]
		r.Incomplete = !complete
		if old != nil {
			r.Incomplete = uint64(len(r.Commands)+len(r.Corrupt)) < r.Info.Commands
		}
		if err := r.repair(repair); err != nil {
			return err
		}
		if len(r.Commands) > 0 {
			m.infos = append(m.infos, Info{Sequence: sequence, First: r.First, Last: r.Last, FirstTime: r.FirstTime,
				LastTime: r.LastTime})
		}
	}
	return sealed.Rewrite(fs, file, uid, func(dir *sealed.Dir) error {
		out, err := dir.Create(mergedMagic)
		if err != nil {
			return err
		}
		w := mergeWriter{out: out, pack: m}
		for _, sequence := range sequences {
			for i := range segments[sequence].Commands {
				if err := w.add(&segments[sequence].Commands[i]); err != nil {
					return err
				}
			}
		}
		return w.finish(func() error { return nil })
	})
}
