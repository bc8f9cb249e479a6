package main

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// formatVerbs are the letters that may follow a percent sign.
const formatVerbs = "vsVSkKhgtpoTd%"

// messageFormat is a parsed --format.
type messageFormat struct {
	parts    []formatPart
	null     string
	terminal bool // escape the control characters of messages
}

// formatPart is literal text followed by a field. The last part has no verb.
type formatPart struct {
	literal string
	verb    byte
}

func parseMessageFormat(format, null string, terminal bool) (*messageFormat, error) {
	f := &messageFormat{null: null, terminal: terminal}
	for {
		before, after, found := strings.Cut(format, "%")
		literal, err := unescapeFlag("format", before)
		switch {
		case err != nil:
			return nil, err
		case !found:
			f.parts = append(f.parts, formatPart{literal: literal})
			return f, nil
		case after == "" || strings.IndexByte(formatVerbs, after[0]) < 0:
			return nil,
				fmt.Errorf("%w: --format has the unknown field %.2q (see duolog consume --help)", admin.ErrUsage,
					"%"+after)
		}
		f.parts = append(f.parts, formatPart{literal, after[0]})
		format = after[1:]
	}
}

func (f *messageFormat) append(b []byte, m *client.Message, decoded *admin.Decoded) []byte {
	r := admin.RecordOf(m)
	key, value := decoded.Parts()
	r.Key = key.Or(r.Key)
	r.Value = value.Or(r.Value) // a size is that of the printed data
	for _, part := range f.parts {
		b = append(b, part.literal...)
		switch part.verb {
		case 'v', 's':
			b = f.appendData(b, r.Value)
			if r.Value == nil {
				b = append(b, f.null...)
			}
		case 'V', 'S':
			b = appendSize(b, r.Value)
		case 'k':
			b = f.appendData(b, r.Key)
		case 'K':
			b = appendSize(b, r.Key)
		case 'h':
			b = f.appendHeaders(b, r.Headers)
		case 'g':
			b = f.appendData(b, []byte(m.Tag))
		case 't':
			b = append(b, m.Topic...)
		case 'p':
			b = strconv.AppendInt(b, int64(m.Partition), 10)
		case 'o':
			b = strconv.AppendInt(b, m.Offset, 10)
		case 'T':
			b = strconv.AppendInt(b, r.Timestamp, 10)
		case 'd':
			b = append(b, output.Timestamp(time.UnixMilli(r.Timestamp).UTC())...)
		case '%':
			b = append(b, '%')
		}
	}
	return b
}

func (f *messageFormat) appendData(b, data []byte) []byte {
	if f.terminal {
		return append(b, text.Escape(string(data))...)
	}
	return append(b, data...)
}

// appendHeaders omits the equals sign of a null value.
func (f *messageFormat) appendHeaders(b []byte, headers []message.Header) []byte {
	for i, h := range headers {
		if i > 0 {
			b = append(b, ',')
		}
		b = f.appendData(b, []byte(h.Key))
		if h.Value != nil {
			b = f.appendData(append(b, '='), h.Value)
		}
	}
	return b
}

// appendSize writes -1 for null.
func appendSize(b, data []byte) []byte {
	if data == nil {
		return append(b, "-1"...)
	}
	return strconv.AppendInt(b, int64(len(data)), 10)
}

func isRegularFile(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}
