package fields

import "testing"

func TestReader(t *testing.T) {
	record := AppendText([]byte{1, 2, 0, 3, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 0, 0, 0},
		"text")
	for cut := range len(record) + 1 {
		r := Reader{Rest: record[:cut]}
		a, b, c, d, n, s := r.U8(), r.U16(), r.U32(), r.I64(), r.Count(6), r.Text()
		whole := cut == len(record)
		if r.Done() != whole || whole && (a != 1 || b != 2 || c != 3 || d != -1 || n != 1 || s != "text") {
			t.Errorf("%d bytes: %d %d %d %d %d %q, whole %t", cut, a, b, c, d, n, s, r.Done())
		}
	}
	if r := (Reader{Rest: []byte{0xff, 0xff, 0xff, 0xff, 1}}); r.Count(1) != 0 || !r.Failed || r.Bytes(1) != nil {
		t.Error("a count is believed for which there are no bytes")
	}
}
