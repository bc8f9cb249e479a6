package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

func TestSchemaCommands(t *testing.T) {
	const listeners = "PLAINTEXT://127.0.0.1:0,REGISTRY://127.0.0.1:0,HTTP://127.0.0.1:0"
	source := startNode(t, "--data-dir", t.TempDir(), "--listeners", listeners)
	v := cliRunner{t, source.addresses["PLAINTEXT"]}
	file := func(fields string) string {
		name := filepath.Join(t.TempDir(), "order.avsc")
		text := "\uFEFF{\"type\": \"record\",\r\n\"name\": \"Order\", \"fields\": [" + fields + "]}\r\n"
		must.OK(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	expect := func(v cliRunner, want string, args ...string) {
		t.Helper()
		got := strings.Join(strings.Fields(v.ok(append([]string{"schema"}, args...)...)), " ")
		if !strings.Contains(got, want) {
			t.Errorf("%s printed %q, want %q", args, got, want)
		}
	}
	unit := filepath.Join(t.TempDir(), "unit")
	must.OK(t, os.WriteFile(unit, []byte(`{"type":"enum","name":"Unit","symbols":["KG"]}`), 0o600))
	required, optional := file(`{"name":"unit","type":"Unit"}`), file(`{"name":"unit","type":"Unit","default":"KG"}`)

	v.fails(2, "--type", "schema", "register", "unit", unit)
	expect(v, "version 1 of orders-value has id 1", "register", "orders-value", file(""))
	expect(v, "has id 2", "register", "unit", unit, "--type", "avro")
	code, stdout, _ := command(t, "schema", "check", "orders-value", required, "--reference", "Unit=unit",
		"--bootstrap", v.bootstrap)
	if code != 1 || !strings.Contains(stdout, "unit: the reader's field has no default") {
		t.Errorf("check: exit code %d, output %q", code, stdout)
	}
	v.fails(1, "give the field a default", "schema", "register", "orders-value", required, "--reference", "Unit=unit")
	expect(v, "compatible with orders-value", "check", "orders-value", optional, "--reference", "Unit=unit")
	expect(v, "version 2 of orders-value has id 3", "register", "orders-value", optional, "--reference", "Unit=unit:1")
	expect(v, "orders-value 2 3 AVRO unit 1 2 AVRO", "list")
	expect(v, `"fields": []`, "get", "orders-value", "1")
	expect(v, `"name": "Unit"`, "get", "--id", "2")
	expect(v, `+reference Unit=unit:1 { "type": "record", "name": "Order", - "fields": [] + "fields": [`,
		"diff", "orders-value")
	expect(v, "of the registry is FULL", "config", "--compatibility", "full")
	expect(v, "of unit is NONE", "config", "unit", "--compatibility", "none")
	expect(v, "of orders-value is FULL", "config", "orders-value", "--compatibility", "default")
	v.fails(1, "BACKWARD_TRANSITIVE", "schema", "config", "--compatibility", "sideways")
	v.fails(1, "referenced", "schema", "delete", "unit")
	expect(v, "deleted 1 version of orders-value: [1]", "delete", "orders-value", "1")
	v.fails(1, "add --permanent", "schema", "delete", "orders-value", "1")
	v.fails(1, "without --permanent first", "schema", "delete", "orders-value", "--permanent")
	response := tempFile(t, `{"subject":"a","version":1,"id":1,"schemaType":"JSON","schema":"{}"}`)
	v.fails(1, "not a schema", "schema", "register", "a", response, "--type", "json")

	target := cliRunner{t, startNode(t, "--data-dir", t.TempDir(), "--listeners", listeners).addresses["PLAINTEXT"]}
	url := "http://" + source.addresses["REGISTRY"]
	for range 2 {
		expect(target, "imported 3 versions of 2 subjects", "import", url)
		expect(target, "TYPE orders-value 2 3 AVRO", "list", "orders-value")
	}
	expect(target, `"fields": []`, "get", "--id", "1")
	expect(target, "is NONE", "config", "unit")
	expect(target, "has id 4", "register", "new", file(`{"name":"a","type":"int"}`))
	expect(v, "has id 4", "register", "late", file(`{"name":"b","type":"int"}`))
	code, stdout, _ = command(t, "schema", "import", url, "--bootstrap", target.bootstrap)
	if code != 1 || !strings.Contains(stdout, `rejected: version 1 of subject "late"`) {
		t.Errorf("import of a taken id: exit code %d, output %q", code, stdout)
	}
	expect(target, "has id 5", "register", "back", file(`{"name":"c","type":"int"}`))
	code, stdout, _ = command(t, "schema", "export", url, "--bootstrap", target.bootstrap)
	if code != 1 || !strings.Contains(stdout, `rejected: version 1 of subject "new"`) {
		t.Errorf("export of a taken id: exit code %d, output %q", code, stdout)
	}
	expect(v, "TYPE back 1 5 AVRO", "list", "back")
	expect(target, "deleted 1 version", "delete", "orders-value", "1", "--permanent")
	target.fails(1, "not found", "schema", "get", "--id", "1")
}
