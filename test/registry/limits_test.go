package registry

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

func TestLimits(t *testing.T) {
	const register = "POST /subjects/a/versions"
	reference := `{"name":"Money","subject":"money","version":1}`
	steps := []step{
		{register + body(`"int"`, `"pad":"`+strings.Repeat("x", 4<<20)+`"`), `42209.*request exceeds 4,194,304 bytes`},
		{register + body(`"int"`, `"pad":[`+strings.Repeat("0,", 50_000)+`0]`), `42209.*50,000 JSON values`},
		{register + body(strings.Repeat(" ", 1<<20)+`"int"`), `42209.*limit is 1,048,576`},
		{register + body(`"int"`, `"references":[`+strings.Repeat(reference+",", 1000)+reference+`]`), `42209.*1,000 ref`},
		{register + body(`"int"`, `"metadata":{"a":"`+strings.Repeat("x", 64<<10)+`"}`), `42201.*65,536 bytes`},
		{register + body(strings.Repeat(`{"type":"array","items":`, 10_000)), `42201.*deep`},
		{register + body(strings.Repeat(`{"not":`, 10_000), `"schemaType":"JSON"`), `42201.*deep`},
		{register + body(strings.Repeat(`message M {`, 10_000), `"schemaType":"PROTOBUF"`), `42201.*deep`},
		{register + " {\"schema\":\"\xff\"}", `^400 .*UTF-8`},
		{"POST /subjects/" + strings.Repeat("a", 256) + "/versions" + body(`"int"`), `42208.*255 bytes`},
		{"GET /subjects?deleted=true", `^200 \[\]$`},
	}
	// Each schema is within the limit, but a chain of references to them is not.
	for i, previous := 1, ""; i <= 6; i++ {
		want := `^200`
		if i == 6 {
			want = `42209.*indirect references`
		}
		large := fmt.Sprintf(`{"type":"fixed","name":"F%d","size":1,"doc":"%s"}`, i, strings.Repeat("x", 900<<10))
		steps = append(steps, step{
			fmt.Sprintf("POST /subjects/f%d/versions", i) + body(large, `"references":[`+previous+`]`), want,
		})
		previous = fmt.Sprintf(`{"name":"F%d","subject":"f%[1]d","version":1}`, i)
	}
	play(t, embedded.Open(t, config.Options{}).GRPC, steps)
}

func TestSchemasReadNoFileOrURL(t *testing.T) {
	dir := t.TempDir()
	must.OK(t, os.WriteFile(filepath.Join(dir, "a.json"), []byte("{}"), 0o600))
	must.OK(t, os.WriteFile(filepath.Join(dir, "a.proto"), []byte(`syntax = "proto3"; message A {}`), 0o600))
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the node requested %s", r.URL)
	}))
	defer server.Close()
	var steps []step
	for _, route := range []string{"/subjects/a/versions", "/compatibility/subjects/a/versions"} {
		for _, place := range []string{dir, "file://" + dir, server.URL} {
			for _, request := range []string{
				body(`{"$ref":"`+place+`/a.json"}`, `"schemaType":"JSON"`),
				body(`import "`+place+`/a.proto"; message B { optional A a = 1; }`, `"schemaType":"PROTOBUF"`),
			} {
				steps = append(steps, step{"POST " + route + request, `42201.*not among the schema's references`})
			}
		}
	}
	play(t, embedded.Open(t, config.Options{}).GRPC, steps)
}
