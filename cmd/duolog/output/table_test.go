package output

import "testing"

// TestTableWritesAreBuffered checks that a large table is not written cell by cell.
func TestTableWritesAreBuffered(t *testing.T) {
	w := &countingWriter{}
	table := NewTable(w, "A", "B")
	for range 1000 {
		table.Row("a", "b")
	}
	if err := table.Flush(); err != nil || w.writes > 10 || w.bytes < 4000 {
		t.Errorf("%d writes of %d bytes, %v", w.writes, w.bytes, err)
	}
}

type countingWriter struct{ writes, bytes int }

func (w *countingWriter) Write(b []byte) (int, error) {
	w.writes++
	w.bytes += len(b)
	return len(b), nil
}
