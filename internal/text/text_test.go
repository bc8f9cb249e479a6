package text

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// TestDecode compares with the results of new String(bytes, UTF_8) in Java 17.
func TestDecode(t *testing.T) {
	for in, want := range map[string]string{
		"":                         "",
		"orders":                   "orders",
		"日本語 😀":                    "日本語 😀",
		"caf\xe9":                  "caf�",    // Latin-1
		"\xd6\xd0\xb9\xfa":         "�й�",     // GBK; two of the bytes happen to be valid UTF-8
		"\xff\xfeo\x00":            "��o\x00", // UTF-16
		"a\xe4\xb8":                "a�",      // truncated
		"a\xe4\xb8b":               "a�b",     // a sequence that ends after two bytes
		"\xe4b\xb8":                "�b�",     // a sequence that ends after one byte
		"\xf0\x9f\x98x":            "�x",      // three of four bytes
		"\xf0\x9fx":                "�x",      //
		"\xf0x":                    "�x",      //
		"\xed\xa0\x80":             "�",       // a surrogate
		"\xed\xa0\xbd\xed\xb8\x80": "��",      // a surrogate pair, as in CESU-8
		"\xc0\xaf":                 "��",      // overlong "/"
		"\xe0\x80\xaf":             "���",     // overlong "/"
		"\xf0\x80\x80\xaf":         "����",    // overlong "/"
		"\xf4\x90\x80\x80":         "����",    // above U+10FFFF
		"\xf5\x80\x80\x80":         "����",    //
		"\x80\xbf":                 "��",      // continuation bytes without a lead byte
	} {
		got := Decode(in)
		if got != want {
			t.Errorf("%q is %q, want %q", in, got, want)
		}
		if again := Decode(got); again != got {
			t.Errorf("%q is %q when it is decoded again", got, again)
		}
		if b := string(DecodeBytes([]byte(in))); b != want {
			t.Errorf("bytes %q are %q, want %q", in, b, want)
		}
	}
}

func TestName(t *testing.T) {
	for in, want := range map[string]string{
		"billing":      "billing",
		"two words":    "two words",
		"客户端":          "客户端",
		"a\nb":         `"a\nb"`,
		"\x1b[2J":      `"\x1b[2J"`,
		"\u009b2J":     `"\u009b2J"`, // the single-character CSI
		"abc\u202edef": `"abc\u202edef"`,
		"caf\xe9":      `"caf\xe9"`,
		`say "hi"`:     `"say \"hi\""`, // quoted to stay unambiguous
		"a\tb":         `"a\tb"`,
		"caf\ufffd":    "caf\ufffd",
		"\xef":         `"\xef"`,
	} {
		if got := Name(in); got != want {
			t.Errorf("%q is shown as %s, want %s", in, got, want)
		}
		if IsPrintable(in) != (want == in || strings.Contains(in, `"`)) {
			t.Errorf("%q: IsPrintable is %v", in, IsPrintable(in))
		}
	}
	long := Name(strings.Repeat("語", 1000))
	if !utf8.ValidString(long) || len(long) > MaxName+20 || !strings.HasSuffix(long, "語… (3000 bytes)") {
		t.Errorf("a long name is shown as %q", long)
	}
}

func TestEscape(t *testing.T) {
	for in, want := range map[string]string{
		`say "hi" \\o/ 客户端`:   `say "hi" \\o/ 客户端`,
		"a\nb \x1b[2J \u009b": `a\nb \x1b[2J \u009b`,
		"caf\xe9 caf\ufffd":   "caf\\xe9 caf\ufffd",
	} {
		if got := Escape(in); got != want {
			t.Errorf("%q is escaped as %s, want %s", in, got, want)
		}
	}
}

func TestNumber(t *testing.T) {
	for n, want := range map[int]string{0: "0", -12: "-12", -123: "-123", -1234: "-1,234", 999: "999", 1000: "1,000",
		5_120_233: "5,120,233", 104857600: "104,857,600"} {
		if got := Number(n); got != want {
			t.Errorf("%d is written %s", n, got)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("caf\xe9\xed\xa0\x80")
	f.Fuzz(func(t *testing.T, s string) {
		got := Decode(s)
		if !utf8.ValidString(got) || utf8.ValidString(s) && got != s {
			t.Errorf("%q is %q", s, got)
		}
	})
}
