package history

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"iter"
)

// Source is a log to read.
type Source struct {
	Name string // for errors
	io.Reader
}

// maxLine is the maximum length of a log line.
const maxLine = 64 << 10

// reader is a source with its next event.
type reader struct {
	name  string
	lines *bufio.Scanner
	at    int // line number
	next  Event
}

// advance reads the next event, or returns io.EOF.
func (r *reader) advance() error {
	if !r.lines.Scan() {
		if err := r.lines.Err(); err != nil {
			return fmt.Errorf("%s: line %d: %w", r.name, r.at+1, err)
		}
		return io.EOF
	}
	r.at++
	e, err := parse(r.lines.Text())
	if err == nil && e.Time < r.next.Time {
		err = errors.New("timestamp precedes the previous line")
	}
	if err != nil {
		return fmt.Errorf("%s: line %d: %w", r.name, r.at, err)
	}
	r.next = e
	return nil
}

// merge yields the events of all sources in time order. It stops after an error.
func merge(sources []Source) iter.Seq2[*Event, error] {
	return func(yield func(*Event, error) bool) {
		var open []*reader
		for _, s := range sources {
			r := &reader{name: s.Name, lines: bufio.NewScanner(s)}
			r.lines.Buffer(nil, maxLine)
			if err := r.advance(); errors.Is(err, io.EOF) {
				continue
			} else if err != nil {
				yield(nil, err)
				return
			}
			open = append(open, r)
		}
		for len(open) > 0 {
			first := 0
			for i, r := range open {
				if r.next.Time < open[first].next.Time {
					first = i
				}
			}
			r := open[first]
			if !yield(&r.next, nil) {
				return
			}
			if err := r.advance(); errors.Is(err, io.EOF) {
				open = append(open[:first], open[first+1:]...)
			} else if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}
