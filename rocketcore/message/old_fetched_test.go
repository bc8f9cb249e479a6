package message

import (
	"errors"
	"fmt"
	"testing"
)

func TestConvertFetched(t *testing.T) {
	r := Record{Timestamp: goldenTime, Key: []byte("key"), Value: []byte("value")}
	wrap := func(magic int8, last int64, inner ...int64) []byte {
		var set []byte
		for _, offset := range inner {
			set = append(set, oneOld(magic, 0, offset, r)...)
		}
		return oneOld(magic, int8(CodecGzip), last, Record{Value: compress(nil, set, CodecGzip, 0)})
	}
	for name, c := range map[string]struct {
		message []byte
		want    string // base offset + count of each batch
		err     error
	}{
		"plain":                   {oneOld(1, 0, 7, r), "7+1 ", nil},
		"absolute offsets":        {wrap(0, 12, 10, 11, 12), "10+3 ", nil},
		"relative offsets":        {wrap(1, 12, 0, 1, 2), "10+3 ", nil},
		"gaps left by compaction": {wrap(1, 15, 0, 1, 5), "10+2 15+1 ", nil},
		"offsets out of order":    {wrap(1, 15, 1, 1), "", ErrInvalidRecord},
		"truncated":               {oneOld(1, 0, 7, r)[:30], "", ErrCorrupt},
	} {
		batches, err := ConvertFetched(c.message, Limits{})
		got := ""
		for _, b := range batches {
			got += fmt.Sprintf("%d+%d ", b.BaseOffset(), b.Count())
		}
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: got %q and %v, want %q and %v", name, got, err, c.want, c.err)
		}
	}
}
