package checkpoint

import (
	"bytes"
	"slices"
)

// delta buffers the records of a checkpoint until they are sorted. There may be a hundred thousand, so they are stored
// in a few large chunks.
type delta struct {
	records []record
	chunk   []byte // the current chunk
}

// record is a key and its value, which is nil for a deletion.
type record struct{ key, value []byte }

func (d *delta) add(key, value []byte) error {
	r := record{key: d.keep(key)}
	if value != nil {
		r.value = d.keep(value)
	}
	d.records = append(d.records, r)
	return nil
}

// keep returns a copy of b, which is never nil.
func (d *delta) keep(b []byte) []byte {
	if d.chunk == nil || len(b) > cap(d.chunk)-len(d.chunk) {
		d.chunk = make([]byte, 0, max(len(b), runBuffer))
	}
	at := len(d.chunk)
	d.chunk = append(d.chunk, b...)
	return d.chunk[at:]
}

// writeDelta sorts the emitted records and writes them as a run. An empty delta creates no file.
func (s *Store) writeDelta(index uint64, records func(Emit) error) (runInfo, error) {
	var d delta
	if err := records(d.add); err != nil || len(d.records) == 0 {
		return runInfo{}, err
	}
	sortRecords(d.records, make([]record, len(d.records)), 0, sortLevels)
	w, err := s.newRun(index)
	if err != nil {
		return runInfo{}, err
	}
	for _, r := range d.records {
		if err := w.add(r.key, r.value); err != nil {
			return runInfo{}, w.abandon(err)
		}
	}
	return w.finish()
}

const (
	fewRecords = 32 // up to this many records, a comparison sort is faster
	sortLevels = 8  // limits the recursion if each level splits off only one key
)

// sortRecords radix-sorts records whose keys share their first depth bytes, starting at the first byte that differs.
// spare is as long as records. Keys of one table have long common prefixes, so a comparison sort would take half of a
// checkpoint's time.
func sortRecords(records, spare []record, depth, levels int) {
	if len(records) <= fewRecords || levels == 0 {
		slices.SortFunc(records, func(a, b record) int { return bytes.Compare(a.key, b.key) })
		return
	}
	common := records[0].key[depth:]
	for i := range records {
		for !bytes.HasPrefix(records[i].key[depth:], common) {
			common = common[:len(common)-1]
		}
	}
	depth += len(common)
	bucket := func(r *record) int {
		if len(r.key) == depth {
			return 0
		}
		return int(r.key[depth]) + 1
	}
	var next [1 + 256 + 1]int // next position in each bucket
	for i := range records {
		next[bucket(&records[i])+1]++
	}
	for b := 1; b < len(next); b++ {
		next[b] += next[b-1]
	}
	copy(spare, records)
	for i := range spare {
		b := bucket(&spare[i])
		records[next[b]] = spare[i]
		next[b]++
	}
	for b := 1; b <= 256; b++ {
		if from, to := next[b-1], next[b]; to-from > 1 {
			sortRecords(records[from:to], spare[from:to], depth+1, levels-1)
		}
	}
}
