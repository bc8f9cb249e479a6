// Package charset decodes text files in the encodings that editors and tools produce.
package charset

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// Replacement stands in for bytes that are not valid UTF-8, such as text in a legacy code page.
const Replacement = "\ufffd"

// Decode returns the text of a file as UTF-8, without a byte-order mark and with "\n" line endings. It detects UTF-16
// and UTF-32. Invalid bytes become [Replacement].
func Decode(file []byte) string {
	text, err := io.ReadAll(transform.NewReader(strings.NewReader(string(file)), encodingOf(file)))
	if err != nil { // these decoders never fail; they replace invalid bytes
		text = file
	}
	return Lines(strings.ToValidUTF8(string(text), Replacement))
}

// Lines converts CRLF and CR line endings to LF.
func Lines(text string) string { return lineEnds.Replace(text) }

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// encodingOf detects the encoding from the byte-order mark, or from the zero bytes in the first character of UTF-16 and
// UTF-32 text.
func encodingOf(file []byte) transform.Transformer {
	var head [4]byte
	n := copy(head[:], file)
	zeros := [4]bool{n > 0 && head[0] == 0, n > 1 && head[1] == 0, n > 2 && head[2] == 0, n > 3 && head[3] == 0}
	switch {
	case zeros == [4]bool{true, true, true, false}, string(head[:]) == "\x00\x00\xfe\xff":
		return utf32.UTF32(utf32.BigEndian, utf32.UseBOM).NewDecoder()
	case zeros == [4]bool{false, true, true, true}, string(head[:]) == "\xff\xfe\x00\x00":
		return utf32.UTF32(utf32.LittleEndian, utf32.UseBOM).NewDecoder()
	case zeros[0] && !zeros[1]:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	case zeros[1] && !zeros[0]:
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	}
	return unicode.BOMOverride(transform.Nop)
}

// NewReader strips a byte-order mark and converts UTF-16 and UTF-32 to UTF-8. Other input, which may be binary, is
// unchanged. The first read waits for more than one byte only if that byte can begin a mark.
func NewReader(r io.Reader) io.Reader { return &reader{raw: bufio.NewReader(r)} }

// NewTextReader is NewReader for input that cannot be binary, so that a zero byte in the first character is enough to
// detect UTF-16 and UTF-32.
func NewTextReader(r io.Reader) io.Reader { return &reader{raw: bufio.NewReader(r), isText: true} }

type reader struct {
	raw     *bufio.Reader
	isText  bool
	decoded io.Reader // nil until the first read
}

func (r *reader) Read(p []byte) (int, error) {
	if r.decoded == nil {
		head, err := r.raw.Peek(1)
		if err != nil {
			return 0, err
		}
		if r.isText && head[0] != '\n' {
			head, _ = r.raw.Peek(2) // shorter input is not wide
		}
		isWide := r.isText && bytes.IndexByte(head, 0) >= 0
		if isWide || head[0] == 0xef || head[0] >= 0xfe {
			_, _ = r.raw.Peek(4) // shorter input has no text after a mark
		}
		head, _ = r.raw.Peek(r.raw.Buffered())
		r.decoded = r.raw
		if isWide || hasMark(head) || isWideText(head) {
			r.decoded = transform.NewReader(r.raw, encodingOf(head))
		}
	}
	return r.decoded.Read(p)
}

func hasMark(head []byte) bool {
	return slices.ContainsFunc([]string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff", "\x00\x00\xfe\xff"},
		func(mark string) bool { return bytes.HasPrefix(head, []byte(mark)) })
}

// isWideText reports whether input without a mark is UTF-16 or UTF-32 rather than binary: it begins with an ASCII
// character, and decodes to lines without control characters.
func isWideText(head []byte) bool {
	if len(head) < 4 || head[0] != 0 && head[1] != 0 {
		return false
	}
	text, _, err := transform.Bytes(encodingOf(head), head[:len(head)&^3])
	return err == nil && bytes.ContainsAny(text, "\r\n") &&
		!bytes.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' && r != '\r' && r != '\n' })
}
