package input

import (
	"bytes"
	"slices"
)

// LineSplitter splits at a delimiter or, without one, at LF, CRLF and CR. It returns a line as soon as its first
// terminating byte has arrived.
type LineSplitter struct {
	Delimiter []byte
	afterCR   bool
	searched  int // bytes of the current line that are known to hold no terminator
}

func (s *LineSplitter) Split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if s.afterCR && len(data) > 0 && data[0] == '\n' {
		advance, data = 1, data[1:]
	}
	rest, width := data[s.searched:], max(len(s.Delimiter), 1)
	var at int
	if len(s.Delimiter) > 0 {
		at = bytes.Index(rest, s.Delimiter)
	} else {
		at = slices.IndexFunc(rest, func(b byte) bool { return b == '\n' || b == '\r' })
	}
	switch {
	case at >= 0:
		at += s.searched
		s.afterCR, s.searched = len(s.Delimiter) == 0 && data[at] == '\r', 0
		return advance + at + width, data[:at], nil
	case atEOF && len(data) > 0:
		s.afterCR, s.searched = false, 0
		return advance + len(data), data, nil
	}
	s.searched = max(len(data)-width+1, 0)
	return 0, nil, nil
}
