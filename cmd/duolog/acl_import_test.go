package main

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/duolog/duolog/internal/testing/must"
)

const plainACLFile = `# 账号
globalWhiteRemoteAddresses:
  - 10.10.103.*
accounts:
  - accessKey: shop
    secretKey: 00123456
    whiteRemoteAddress:
    admin: false
    defaultTopicPerm: PUB|SUB
    defaultGroupPerm: DENY
    topicPerms:
      - secret=DENY
      - prices = SUB
    groupPerms:
      - billing=SUB
      - all*=SUB
  - accessKey: ops
    secretKey: "密码-12345678"
    whiteRemoteAddress: 192.168.1.*
    admin: true
`

func TestPlainACLEncodings(t *testing.T) {
	var want plainACL
	must.OK(t, want.parse(input{name: "f", data: []byte(plainACLFile)}))
	if len(want.accounts) != 2 || want.accounts[0].SecretKey != "00123456" || len(want.warnings) != 3 {
		t.Fatalf("%+v", want)
	}
	crlf := strings.ReplaceAll(plainACLFile, "\n", "\r\n")
	wide := func(order binary.AppendByteOrder, text string) (b []byte) {
		for _, unit := range utf16.Encode([]rune(text)) {
			b = order.AppendUint16(b, unit)
		}
		return b
	}
	for name, content := range map[string][]byte{
		"BOM and CRLF": []byte("\ufeff" + crlf), "UTF-16LE": wide(binary.LittleEndian, "\ufeff"+crlf),
		"UTF-16BE without BOM": wide(binary.BigEndian, crlf), "empty document": []byte(plainACLFile + "---\n"),
		"GBK comment": []byte(strings.Replace(plainACLFile, "账号", "\xd5\xcb\xba\xc5", 1)),
	} {
		var got plainACL
		if err := got.parse(input{name: "f", data: content}); err != nil || !reflect.DeepEqual(got, want) {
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
		err := new(plainACL).parse(input{name: "f", data: []byte(content)})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "CANARY") {
			t.Errorf("%q: got %v, want %q", content, err, want)
		}
	}
}

func tempFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	must.OK(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func TestACLImport(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, authorizerFlag, "--super-users",
		"User:ANONYMOUS", "--authenticationEnabled", "--rocketmq-password-key-file",
		tempFile(t, "the key of this test"))
	v, file := cliRunner{t, n.addresses["PLAINTEXT"]}, tempFile(t, plainACLFile)
	v.ok("acl", "import", file, "--dry-run")
	if got := v.ok("acl", "import", file); fields(got, "shop") != "shop false create" ||
		!strings.Contains(got, "whiteRemoteAddress") || strings.Contains(got, "123456") {
		t.Errorf("import: %s", got)
	}
	check := func(decisions map[string]bool) {
		t.Helper()
		for request, want := range decisions {
			got := v.ok(append([]string{"acl", "explain"}, strings.Fields(request)...)...)
			if strings.Contains(got, "may not") == want {
				t.Errorf("%s: %s", request, got)
			}
		}
	}
	check(map[string]bool{
		"shop write topic:orders": true, "shop read topic:secret": false, "shop read topic:prices": true,
		"shop write topic:prices": false, "shop read group:billing": true, "shop read group:all": false,
		"shop alter cluster": false, "ops alter cluster": true, "ops write topic:secret": true,
	})
	cliRunner{t, n.addresses["ROCKETMQ"]}.ok("delay", "list", "--login", "ops", "--login-password-file",
		tempFile(t, "密码-12345678"))

	file = tempFile(t, strings.NewReplacer("admin: true", "admin: false", "= SUB", "= PUB").Replace(plainACLFile))
	if got := fields(v.ok("acl", "import", file), "ops"); got != "ops false skip" {
		t.Errorf("second import: %s", got)
	}
	check(map[string]bool{"ops alter cluster": true})
	v.ok("acl", "import", file, "--overwrite")
	check(map[string]bool{"ops alter cluster": false, "shop write topic:prices": true, "shop read topic:prices": false})
}
