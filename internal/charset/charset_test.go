package charset

import (
	"io"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestDecode(t *testing.T) {
	const text = "a=é\n# 中\nb=😀\n"
	var little, big, little32, big32 []byte
	for _, u := range utf16.Encode([]rune(text)) {
		little = append(little, byte(u), byte(u>>8))
		big = append(big, byte(u>>8), byte(u))
	}
	for _, r := range text {
		little32 = append(little32, byte(r), byte(r>>8), byte(r>>16), 0)
		big32 = append(big32, 0, byte(r>>16), byte(r>>8), byte(r))
	}
	for _, test := range []struct{ name, file, want string }{
		{"UTF-8", text, text},
		{"a byte-order mark", "\xef\xbb\xbf" + text, text},
		{"Windows", strings.ReplaceAll(text, "\n", "\r\n"), text},
		{"old Macs", strings.ReplaceAll(text, "\n", "\r"), text},
		{"UTF-16LE", "\xff\xfe" + string(little), text},
		{"UTF-16BE", "\xfe\xff" + string(big), text},
		{"UTF-16LE without a mark", string(little), text},
		{"UTF-16BE without a mark", string(big), text},
		{"UTF-32LE", "\xff\xfe\x00\x00" + string(little32), text},
		{"UTF-32BE", "\x00\x00\xfe\xff" + string(big32), text},
		{"UTF-32LE without a mark", string(little32), text},
		{"UTF-32BE without a mark", string(big32), text},
		{"a legacy code page", "a=caf\xe9\n", "a=caf" + Replacement + "\n"},
		{"half a letter of UTF-16", "\xff\xfea\x00b", "a" + Replacement},
		{"nothing", "", ""},
		{"one letter", "a", "a"},
		{"only a mark", "\xef\xbb\xbf", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := Decode([]byte(test.file)); got != test.want {
				t.Errorf("%q, want %q", got, test.want)
			}
		})
	}
}

func TestReader(t *testing.T) {
	for file, want := range map[string]string{
		"\xef\xbb\xbfa\r\n": "a\r\n", "\xff\xfea\x00\n\x00": "a\n", "\xe9\x00\n": "\xe9\x00\n", "": "",
	} {
		if got, err := io.ReadAll(NewReader(strings.NewReader(file))); err != nil || string(got) != want {
			t.Errorf("%q gives %q, %v", file, got, err)
		}
	}
}
