package registry

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// step is a request of the form "METHOD path [body]", and a pattern for "status body" of its response.
type step struct{ request, want string }

func send(t *testing.T, address, request string, change ...func(*http.Request)) string {
	t.Helper()
	words := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(t.Context(), words[0], "http://"+address+words[1], strings.NewReader(words[2]))
	must.OK(t, err)
	r.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	for _, f := range change {
		f(r)
	}
	response, err := http.DefaultClient.Do(r)
	must.OK(t, err)
	defer func() { _ = response.Body.Close() }() // read-only
	body, err := io.ReadAll(response.Body)
	must.OK(t, err)
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

func play(t *testing.T, address string, steps []step, change ...func(*http.Request)) {
	t.Helper()
	for _, s := range steps {
		if got := send(t, address, s.request, change...); !regexp.MustCompile(s.want).MatchString(got) {
			t.Errorf("%.200s\n got: %.600s\nwant: %s", s.request, got, s.want)
		}
	}
}

// body returns a request with a schema, and further members in JSON.
func body(schema string, more ...string) string {
	quoted, _ := json.Marshal(schema)
	return " {" + strings.Join(append(more, `"schema":`+string(quoted)), ",") + "}"
}

// record returns an Avro record with int fields. A name that ends in "?" has a default.
func record(names ...string) string {
	var fields []string
	for _, name := range names {
		name, optional := strings.CutSuffix(name, "?")
		fields = append(fields, fmt.Sprintf(`{"name":%q,"type":"int"%s}`, name, map[bool]string{true: `,"default":0`}[optional]))
	}
	return `{"type":"record","name":"Order","fields":[` + strings.Join(fields, ",") + `]}`
}

const (
	money = `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}`
	price = `{"type":"record","name":"Price","fields":[{"name":"net","type":"Money"}]}`

	inlinedPrice = `{"type":"record","name":"Price","fields":[{"name":"net","type":` + money + `}]}`

	toMoney = `"references":[{"name":"Money","subject":"money","version":1}]`
)

func TestAPI(t *testing.T) {
	for name, steps := range map[string][]step{
		"versions and ids": {
			{"GET /subjects", `^200 \[\]$`},
			{"GET /subjects/a/versions/latest", `^404 .*40401`},
			{"POST /compatibility/subjects/a/versions/latest" + body(record("x")), `"is_compatible":true`},
			{"POST /subjects/a/versions" + body(record("x"), `"unknown":1`), `^200 .*"version":1,"id":1,`},
			{"POST /subjects/a/versions" + body(" \n"+record("x")), `"version":1,"id":1,`},
			{"POST /subjects/b%2Fc/versions" + body(record("x")), `"subject":"b/c","version":1,"id":1,`},
			{"POST /subjects/a/versions" + body(record("x", "y")), `^409 .*"error_code":409,.*version 1.*y.*default`},
			{"POST /subjects/a/versions" + body(record("x", "y?")), `"version":2,"id":2,`},
			{"POST /subjects/a/versions" + body(record("x")), `"version":1,"id":1,`},
			{"POST /subjects/s/versions" + body(`{"type":"string"}`), `"guid":"095d71cf-1255-6b9d-5e33-0ad575b3df5d"`},
			{"GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d", `"schema":"\\"string\\""`},
			{"GET /schemas/ids/3/schema", `^200 "string"$`},
			{"GET //subjects/a/versions/", `^200 \[1,2\]$`},
			{"GET /subjects/a/versions/-1", `"version":2`},
			{"GET /subjects/a/versions/3", `40402`},
			{"GET /subjects/a/versions/0", `^422 .*42202`},
			{"GET /subjects?offset=1&limit=1", `^200 \["b/c"\]$`},
			{"GET /schemas/ids/1/subjects", `^200 \["a","b/c"\]$`},
			{"GET /schemas/ids/9", `^404 .*40403`},
			{"GET /schemas?subjectPrefix=a&latestOnly=True", `^200 \[{"subject":"a","version":2,[^\[]*\[[^\[]*\]$`},
			{"POST /subjects/a" + body(record("x", "y?")), `"version":2`},
			{"POST /subjects/a" + body(record("z")), `40403`},
			{"POST /subjects/a/versions" + body("{"), `^422 .*42201`},
			{"POST /subjects/a/versions" + body(`"int"`, `"schemaType":"XML"`), `42201`},
			{"POST /subjects/a/versions" + body(`{}`, `"schemaType":"JSON"`), `^409 .*type`},
			{"POST /subjects/a/versions" + body(strings.Repeat(" ", 1<<20)+`"int"`), `42209`},
			{"POST /subjects/a%00/versions" + body(`"int"`), `42208`},
			{"POST /subjects/a/versions [", `^400 `},
			{"GET /associations/resources/-/orders", `^404 `},
			{"PUT /subjects", `^405 `},
		},
		"deletion": {
			{"POST /subjects/a/versions" + body(record("x")), `"id":1`},
			{"POST /subjects/a/versions" + body(record("x", "y?")), `"id":2`},
			{"DELETE /subjects/a/versions/2?permanent=true", `40407`},
			{"DELETE /subjects/a/versions/latest", `^200 2$`},
			{"DELETE /subjects/a/versions/2", `40406`},
			{"GET /subjects/a/versions", `\[1\]`},
			{"GET /subjects/a/versions?deleted=true", `\[1,2\]`},
			{"GET /schemas/ids/2", `^200`},
			{"POST /subjects/a/versions" + body(record("x", "y?")), `"version":3,"id":2`},
			{"DELETE /subjects/a?permanent=true", `40405`},
			{"DELETE /subjects/a", `^200 \[1,3\]$`},
			{"DELETE /subjects/a", `40404`},
			{"GET /subjects?deleted=true", `\["a"\]`},
			{"DELETE /subjects/a?permanent=true", `^200 \[1,3\]$`},
			{"GET /schemas/ids/2", `40403`},
			{"POST /subjects/a/versions" + body(record("x")), `"version":1,"id":3`},
		},
		"references": {
			{"POST /subjects/price/versions" + body(price, toMoney), `42201.*register it first`},
			{"POST /subjects/money/versions" + body(money), `"id":1`},
			{"POST /subjects/price/versions" + body(price), `42201`},
			{"POST /subjects/price/versions" + body(price, toMoney), `"id":2`},
			{"GET /schemas/ids/2", regexp.QuoteMeta(toMoney)},
			{"GET /schemas/ids/2/schema?format=resolved", "^200 " + regexp.QuoteMeta(inlinedPrice) + "$"},
			{"POST /subjects/price" + body(inlinedPrice), `"version":1,"id":2`},
			{"POST /subjects/price/versions" + body(inlinedPrice), `"version":1,"id":2`},
			{"POST /subjects/price" + body(strings.Replace(inlinedPrice, "long", "int", 1)), `40403`},
			{"GET /subjects/money/versions/1/referencedby", `\[2\]`},
			{"DELETE /subjects/money", `42206`},
			{"DELETE /subjects/price", `^200`},
			{"DELETE /subjects/money", `^200`},
			{"POST /subjects/other/versions" + body(price, toMoney), `42201`},
			{"DELETE /subjects/money?permanent=true", `42206`},
			{"DELETE /subjects/price?permanent=true", `^200`},
			{"DELETE /subjects/money?permanent=true", `^200`},
		},
		"levels": {
			{"GET /config", `{"compatibilityLevel":"BACKWARD"}`},
			{"GET /config/a", `40408`},
			{"GET /config/a?defaultToGlobal=true", `BACKWARD`},
			{`PUT /config {"compatibility":"sideways"}`, `42203`},
			{`PUT /config {"defaultRuleSet":{"domainRules":[1]}}`, `42210`},
			{"POST /subjects/a/versions" + body(record("x")), `^200`},
			{"POST /subjects/a/versions" + body(record("x", "y?")), `^200`},
			{"POST /compatibility/subjects/a/versions" + body(record("x", "y")), `true`},
			{"POST /compatibility/subjects/a/versions/1?verbose=true" + body(record("x", "y")), `false.*version 1`},
			{`PUT /config/a {"compatibility":"BACKWARD_TRANSITIVE"}`, `^200 {"compatibility":"BACKWARD_TRANSITIVE"}`},
			{"POST /subjects/a/versions" + body(record("x", "y")), `^409 .*version 1`},
			{`PUT /config/a {"compatibility":"FORWARD"}`, `^200`},
			{"POST /compatibility/subjects/a/versions" + body(record("x", "z")), `true`},
			{"POST /compatibility/subjects/a/versions" + body(record("y?")), `false`},
			{`PUT /config/a {"compatibility":"FULL"}`, `^200`},
			{"POST /compatibility/subjects/a/versions" + body(record("x", "z")), `false`},
			{"POST /compatibility/subjects/a/versions" + body(record("y?")), `false`},
			{"DELETE /config/a", `FULL`},
			{`PUT /config {"compatibility":"NONE"}`, `^200`},
			{"POST /subjects/a/versions" + body(`"int"`), `"version":3`},
		},
		"modes": {
			{"POST /subjects/a/versions" + body(`"int"`, `"id":7`), `42205`},
			{"POST /subjects/a/versions" + body(`"int"`), `"id":1`},
			{`PUT /mode {"mode":"READONLY"}`, `^200`},
			{"POST /subjects/a/versions" + body(`"int"`), `"id":1`},
			{"POST /subjects/a/versions" + body(`"long"`), `42205`},
			{"DELETE /subjects/a", `42205`},
			{`PUT /mode {"mode":"IMPORT"}`, `42205`},
			{`PUT /mode/b {"mode":"IMPORT"}`, `^200`},
			{"POST /subjects/b/versions" + body(`"long"`), `42205`},
			{"POST /subjects/b/versions" + body(`"long"`, `"id":1`), `42205`},
			{"POST /subjects/b/versions" + body(`{"type": "long"}`, `"id":50,"version":4`), `"version":4,"id":50`},
			{"POST /subjects/b/versions" + body(`{"type": "long"}`, `"id":50,"version":4`), `"version":4,"id":50`},
			{"POST /subjects/b/versions" + body(`"string"`, `"id":51,"version":4`), `42205`},
			{"GET /schemas/ids/50/schema", `{"type": "long"}`},
			{"DELETE /mode/b", `IMPORT`},
			{"GET /mode/b", `40409`},
			{"DELETE /mode", `READONLY`},
			{"POST /subjects/b/versions" + body(`"long"`), `"version":4,"id":50`},
			{"POST /subjects/b/versions" + body(`"double"`), `"version":5,"id":51`},
		},
		"contexts": {
			{"POST /subjects/a/versions" + body(`"int"`), `"id":1`},
			{"POST /subjects/:.eu:money/versions" + body(money), `"id":1`},
			{"POST /contexts/.eu/subjects/price/versions" + body(price, toMoney), `"subject":":.eu:price".*"id":2`},
			{"GET /contexts", `\[".",".eu"\]`},
			{"GET /subjects", `\[":.eu:money",":.eu:price","a"\]`},
			{"GET /subjects?subjectPrefix=", `^200 \["a"\]`},
			{"GET /contexts/.eu/subjects", `\[":.eu:money",":.eu:price"\]`},
			{"GET /schemas/ids/1", `int`},
			{"GET /schemas/ids/1?subject=money", `Money`},
			{"GET /schemas/ids/2", `40403`},
			{`PUT /config/:.eu: {"compatibility":"NONE"}`, `^200`},
			{"GET /config/:.eu:money?defaultToGlobal=true", `NONE`},
			{"GET /config", `BACKWARD`},
		},
		"metadata": {
			{"POST /subjects/a/versions" + body(record("x"), `"metadata":{"properties":{"v":"1"},"tags":null}`), `"id":1`},
			{"POST /subjects/a/versions" + body(record("x")), `"id":1`},
			{"POST /subjects/a/versions" + body(record("x", "y?")), `"id":2.*"metadata":{"properties":{"v":"1"}}`},
			{`PUT /config/a {"compatibilityGroup":"v"}`, `^200`},
			{"POST /subjects/a/versions" + body(record("z")), `^409`},
			{"POST /subjects/a/versions" + body(record("z"), `"metadata":{"properties":{"v":"2"}}`), `"version":3`},
			{"GET /subjects/a/metadata?key=v&value=1", `"version":2`},
		},
		"formats": {
			{"POST /subjects/j/versions" + body(`{"type":"object","title":"t"}`, `"schemaType":"JSON"`), `"id":1`},
			{"POST /subjects/j/versions" + body(`{"title":"t","type":"object"}`, `"schemaType":"JSON"`), `"id":1`},
			{"POST /subjects/p/versions" + body(`syntax="proto3"; message A { int32 a=1; }`, `"schemaType":"PROTOBUF"`), `"id":2`},
			{"GET /schemas/ids/2", `"schemaType":"PROTOBUF".*message A`},
			{"GET /schemas/ids/2?format=serialized", `"schema":"[A-Za-z0-9+/=]+"`},
			{"POST /subjects/p/versions" + body(`syntax="proto3"; message A { string a=1; }`, `"schemaType":"PROTOBUF"`), `^409`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := embedded.Open(t, config.Options{})
			play(t, b.GRPC, steps)
			const everything = "GET /schemas?deleted=true&subjectPrefix=:*:"
			before := send(t, b.GRPC, everything)
			b.Restart()
			http.DefaultClient.CloseIdleConnections()
			if after := send(t, b.GRPC, everything); after != before {
				t.Errorf("a restart changed the registry from\n%s\nto\n%s", before, after)
			}
		})
	}
}

func TestAdmission(t *testing.T) {
	b := embedded.Open(t, config.Options{Listeners: []config.Listener{
		{Name: "REGISTRY", Protocol: config.Registry, Host: "127.0.0.1"},
	}})
	for _, address := range []string{b.GRPC, b.Address("REGISTRY")} {
		for host, want := range map[string]string{
			"schema-registry:8081": "^200", "duolog.kafka.svc.cluster.local": "^200", "example.com": "^403 .*http.api.hosts",
		} {
			play(t, address, []step{{"GET /subjects", want}}, func(r *http.Request) { r.Host = host })
		}
		play(t, address, []step{{"POST /subjects/a/versions" + body(`"int"`), "^403"}},
			func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") })
		play(t, address, []step{{"GET /subjects", "^401"}}, func(r *http.Request) { r.SetBasicAuth("alice", "wrong") })
		play(t, address, []step{{"GET /subjects", "^200"}}, func(r *http.Request) { r.SetBasicAuth("", "") })
		play(t, address, []step{{"GET /subjects", "^200"}}, func(r *http.Request) {
			r.Header.Set("Authorization", "Basic ")
		})
	}
}
