package main

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/strictjson"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/rocketcore/message"
)

// Limits on the input for one message. JSON needs up to six bytes for each byte of a value.
const (
	maxInputBytes = 32 << 20
	maxJSONBytes  = 3 * maxInputBytes
)

// messageSource is the input of duolog produce.
type messageSource struct {
	unit   string // names a position in errors
	stream bool   // standard input with any number of messages
	// next returns the next message, nil for input that is skipped, or io.EOF.
	next func() (*admin.Input, error)
}

// read passes all messages to encode and then to add.
func (s *messageSource) read(encode, add func(*admin.Input) error) error {
	for n := 1; ; n++ {
		in, err := s.next()
		if err == io.EOF {
			return nil
		}
		if err == nil && in != nil {
			in.Number = n
			if err = encode(in); err == nil {
				err = add(in)
			}
		}
		if err != nil {
			return fmt.Errorf("%s %d: %w", s.unit, n, err)
		}
	}
}

func (p *produceFlags) source(stdin io.Reader, stderr io.Writer, messages []string) *messageSource {
	each := func(unit string, list []string, convert func(string) (*admin.Input, error)) *messageSource {
		return &messageSource{unit: unit, next: func() (*admin.Input, error) {
			if len(list) == 0 {
				return nil, io.EOF
			}
			first := list[0]
			list = list[1:]
			return convert(first)
		}}
	}
	switch {
	case p.input == "json":
		return &messageSource{unit: "message", stream: true, next: p.jsonMessages(stdin, stderr)}
	case len(p.files) > 0:
		return each("file", p.files, func(name string) (*admin.Input, error) {
			file, err := input.Read(stdin, name, maxInputBytes)
			if err != nil {
				return nil, err
			}
			if p.valueSchema == "" {
				return p.parse(file.Data)
			}
			value, err := file.Text("JSON")
			if err = cmp.Or(err, file.CheckEncoding(value)); err != nil {
				return nil, err
			}
			return p.parse([]byte(value))
		})
	case p.isOneTombstone():
		messages = []string{p.key}
	case len(messages) == 0:
		return &messageSource{unit: "line", stream: true, next: p.lineMessages(stdin)}
	}
	return each("message", messages, func(m string) (*admin.Input, error) { return p.parse([]byte(m)) })
}

// parse converts a line, an argument or a file to a message, which refers to data.
func (p *produceFlags) parse(data []byte) (*admin.Input, error) {
	in := &admin.Input{Source: -1}
	in.Record = message.Record{Timestamp: time.Now().UnixMilli(), Value: data, Headers: p.common}
	switch {
	case p.separator != "":
		var found bool
		if in.Key, in.Value, found = bytes.Cut(data, []byte(p.separator)); !found {
			return nil, fmt.Errorf("missing separator %q between key and body", p.separator)
		}
		if p.tombstone && len(in.Value) == 0 {
			in.Value = nil
		}
	case p.tombstone:
		in.Key, in.Value = data, nil
	default:
		in.Key = []byte(p.key)
	}
	if len(in.Key) == 0 {
		in.Key = nil
	}
	in.Kafka = !admin.FitsMessage(&in.Record)
	if in.Kafka && p.delay > 0 {
		return nil, errors.New("the key and headers of a delayed message must be non-empty UTF-8 text without the " +
			"bytes 0x01 and 0x02, of at most 31 KiB in total")
	}
	return in, nil
}

func (p *produceFlags) lineMessages(stdin io.Reader) func() (*admin.Input, error) {
	if p.delimiter == "" && p.valueSchema != "" {
		stdin = charset.NewTextReader(stdin)
	} else if p.delimiter == "" {
		stdin = charset.NewReader(stdin)
	}
	lines := bufio.NewScanner(stdin)
	lines.Buffer(make([]byte, 64<<10), maxInputBytes)
	lines.Split((&input.LineSplitter{Delimiter: []byte(p.delimiter)}).Split)
	skipBlank := p.skipBlank || p.separator != "" || p.tombstone || p.valueSchema != "" // no key, or no JSON
	return func() (*admin.Input, error) {
		switch more := lines.Scan(); {
		case more && skipBlank && len(lines.Bytes()) == 0:
			return nil, nil
		case more:
			return p.parse(bytes.Clone(lines.Bytes()))
		case errors.Is(lines.Err(), bufio.ErrTooLong):
			return nil, fmt.Errorf("input is longer than %s bytes", text.Number(maxInputBytes))
		case lines.Err() != nil:
			return nil, lines.Err()
		}
		return nil, io.EOF
	}
}

// jsonMessages reads a sequence of JSON objects, such as JSON Lines, or one array of them.
func (p *produceFlags) jsonMessages(stdin io.Reader, stderr io.Writer) func() (*admin.Input, error) {
	warned := p.quiet
	objects := strictjson.NewStream(stdin, maxJSONBytes)
	return func() (*admin.Input, error) {
		object, err := objects.Next()
		if err == io.EOF {
			return nil, err
		}
		var in admin.Input
		if err == nil {
			in, err = admin.Import(&object, time.Now())
		}
		if err == nil {
			err = p.encoder.UseDecoded(&in.Record, &object)
		}
		if err != nil {
			return nil, fmt.Errorf("standard input, %w", err)
		}
		if !warned {
			warned = p.warnOfIgnoredDecoded(stderr, &object)
		}
		in.Headers = append(in.Headers, p.common...)
		if p.repartition {
			in.Source = -1
		}
		in.Kafka = in.Kafka || len(p.common) > 0 && !admin.FitsMessage(&in.Record)
		return &in, nil
	}
}
