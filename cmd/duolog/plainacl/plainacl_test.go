package plainacl

import (
	_ "embed"
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/internal/testing/must"
)

//go:embed testdata/plain_acl.yml
var exampleFile string

func TestPlainACLEncodings(t *testing.T) {
	var want Parser
	must.OK(t, want.Parse(input.File{Name: "f", Data: []byte(exampleFile)}))
	if len(want.Accounts) != 2 || want.Accounts[0].SecretKey != "00123456" || len(want.Warnings) != 3 {
		t.Fatalf("%+v", want)
	}
	crlf := strings.ReplaceAll(exampleFile, "\n", "\r\n")
	wide := func(order binary.AppendByteOrder, text string) (b []byte) {
		for _, unit := range utf16.Encode([]rune(text)) {
			b = order.AppendUint16(b, unit)
		}
		return b
	}
	for name, content := range map[string][]byte{
		"BOM and CRLF": []byte("\ufeff" + crlf), "UTF-16LE": wide(binary.LittleEndian, "\ufeff"+crlf),
		"UTF-16BE without BOM": wide(binary.BigEndian, crlf), "empty document": []byte(exampleFile + "---\n"),
		"GBK comment": []byte(strings.Replace(exampleFile, "账号", "\xd5\xcb\xba\xc5", 1)),
	} {
		var got Parser
		if err := got.Parse(input.File{Name: "f", Data: content}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestPlainACLErrors(t *testing.T) {
	const account = "accounts:\n- accessKey: shop\n  secretKey: "
	for content, want := range map[string]string{
		"":                  "is empty",
		"accounts: []":      "no accounts",
		"acounts: [CANARY]": `(line 1): the file has the unknown field "acounts"`,
		account + "CANARY\n  topicPerm: [a=DENY]":            `(line 4): account "shop" has the unknown field "topicPerm"`,
		"accounts: [{accessKey: a, secretKey: b, c:CANARY}]": "unknown field without a value",
		"CANARY":                           "must be a mapping",
		"accounts: CANARY":                 "must be a list",
		"accounts: [CANARY]":               "must be a mapping",
		account:                            "no secretKey",
		account + "*CANARY":                "quote values",
		account + "!CANARY":                "no secretKey",
		account + "CANARY\xff":             "UTF-8",
		account + "CANARY\n  admin: maybe": "(line 4): admin must be",
		account + "CANARY\n  defaultTopicPerm: pub":           "(line 4): defaultTopicPerm must be",
		account + "CANARY\n  topicPerms: [orders]":            "NAME=PERMISSION",
		account + "CANARY\n- {accessKey: shop, secretKey: b}": "duplicate account",
		account + "CANARY\n- {accessKey: '*', secretKey: b}":  "all users",
	} {
		err := new(Parser).Parse(input.File{Name: "f", Data: []byte(content)})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "CANARY") {
			t.Errorf("%q: got %v, want %q", content, err, want)
		}
	}
}
