package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestProduceAndConsumeWithSchemas(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	v := cliRunner{t, n.addresses["NAMESRV"]}
	register := func(subject, name, text string, flags ...string) {
		file := filepath.Join(t.TempDir(), name)
		must.OK(t, os.WriteFile(file, []byte(text), 0o600))
		v.ok(append([]string{"schema", "register", subject, file}, flags...)...)
	}
	run := func(input string, args ...string) (string, error) {
		var stderr bytes.Buffer
		root := newRoot()
		root.SetArgs(append(args, "--bootstrap", v.bootstrap))
		root.SetIn(strings.NewReader(input))
		root.SetOut(&bytes.Buffer{})
		root.SetErr(&stderr)
		err := root.ExecuteContext(t.Context())
		return stderr.String(), err
	}
	pipe := func(input string, args ...string) {
		t.Helper()
		_, err := run(input, append(args, "-q")...)
		must.OK(t, err)
	}
	expect := func(want string, args ...string) {
		t.Helper()
		if got := v.ok(args...); !strings.Contains(got, want) {
			t.Errorf("%s printed %q, want %q", args, got, want)
		}
	}
	register("orders-key", "key.avsc", `"long"`)
	register("shop/money.proto", "money.proto", `syntax = "proto3"; message Money { int32 cents = 1; }`)
	register("orders-value", "order.proto", `syntax = "proto3"; import "shop/money.proto";
		message Unused {} message Order { Money total = 1; }`, "--reference", "shop/money.proto=shop/money.proto:1")

	v.ok("topic", "create", "orders", "--partitions", "1")
	pipe("7|{\"total\": {\"cents\": 5}}\r\n\r\n8|\r\n", "produce", "orders", "--key-separator", "|", "--tombstone",
		"--key-schema", "orders-key", "--value-schema", "orders-value@1#Order")
	const order = `{"total":{"cents":5}}`
	expect("7="+order+" 21\n8= -1\n", "consume", "orders", "-e", "-F", `%k=%v %V\n`)
	expect("keys 7   "+order, "tail", "orders", "--follow=false")
	expect("11 bytes, PROTOBUF schema 3: "+order, "get", "orders", "--offset", "0")
	expect(`"cents": 5`, "get", "orders", "--offset", "0", "-o", "json")
	expect(`"value":{"schemaId":3,"schemaType":"PROTOBUF","message":"Order","data":`+order,
		"consume", "orders", "-e", "-o", "json")

	pipe(v.ok("consume", "orders", "-e", "-o", "json"), "produce", "copy", "--input", "json")
	for _, topic := range []string{"orders", "copy"} {
		expect("\x00\x00\x00\x00\x01\x0e=\x00\x00\x00\x00\x03\x02\x02\x0a\x02\x08\x05\n",
			"consume", topic, "-e", "--raw", "-F", `%k=%v\n`)
	}

	v.fails(1, `message 1: the value does not match its schema`, "produce", "orders", `{"sum":1}`,
		"--value-schema", "orders-value#Order")
	v.fails(1, "Version 2 not found", "produce", "orders", "{}", "--value-schema", "orders-value@2")

	expect("{\n  \"total\": {\n    \"cents\": 0", "schema", "template", "orders-value#Order")
	edited := strings.Replace(v.ok("consume", "orders", "-n", "1", "-e", "-o", "json"), `"cents":5`, `"cents":900`, 1)
	notice, err := run(edited+edited, "produce", "copy", "--input", "json")
	if err != nil || strings.Count(notice, "add --value-schema") != 1 {
		t.Errorf("an edit without a schema printed %q, error %v", notice, err)
	}
	_, err = run(edited, "produce", "orders", "--input", "json", "--value-schema", "orders-value")
	if err == nil || !strings.Contains(err.Error(), "add #Order") {
		t.Errorf("an edit without its message type gave %v", err)
	}
	pipe(edited+edited, "produce", "orders", "--input", "json", "--value-schema", "orders-value#Order")
	for _, test := range []struct{ want, flags string }{
		{"2 3 ", "--where value.total.cents>100"},
		{"2 ", "--where value.total.cents>100 --count 1"},
		{"1 ", "--where key=8"},
		{"0 ", `--search "cents":5`},
	} {
		args := append([]string{"consume", "orders", "-e", "-F", "%o "}, strings.Fields(test.flags)...)
		if got := v.ok(args...); got != test.want {
			t.Errorf("%s selected %q, want %q", test.flags, got, test.want)
		}
	}
	expect("0@0 ", "tail", "orders", "--follow=false", "-n", "1", "--where", "value.total.cents = 5")
	v.fails(2, "as in value.total", "consume", "orders", "-e", "--where", "total > 1")

	// Ids in another context, whose references are relative to it.
	register(":.eu:unit", "unit.avsc", `{"type":"enum","name":"Unit","symbols":["KG"]}`)
	register(":.eu:loads-value", "load.avsc", `{"type":"array","items":"Unit"}`, "--reference", "Unit=unit:1")
	v.ok("produce", "loads", `["KG"]`, "--value-schema", ":.eu:loads-value")
	expect(`["KG"]`+"\n", "consume", "loads", "-e")

	const unknown = "\x00\x00\x00\x00\x63data"
	pipe(unknown+"\n"+unknown, "produce", "unknown", "-p", "0")
	code, stdout, stderr := command(t, "consume", "unknown", "-e", "--bootstrap", v.bootstrap)
	if code != 0 || stdout != unknown+"\n"+unknown+"\n" || strings.Count(stderr, "schema id 99: not found") != 1 {
		t.Errorf("exit code %d, output %q, errors %q", code, stdout, stderr)
	}
	v.fails(1, "skipped 2 messages that could not be decoded", "consume", "unknown", "-e", "--where", "value.a = 1")
	v.fails(1, "skipped 2 messages", "tail", "unknown", "--follow=false", "--search", "absent")
}
