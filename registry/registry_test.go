package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/route"
)

// previousLevel is the feature level of the last release without the route /sync.
const previousLevel = 13

// node serves the registry over a metadata image in memory.
type node struct {
	env.Node
	t      *testing.T
	server *Server
	// intercept may answer a request of a client in place of the server, with a status.
	intercept func(path string) int

	mu  sync.Mutex
	img *image.Image
}

func newNode(t *testing.T, level int32) *node {
	img, err := new(image.Image).Apply(&image.Cluster{ID: "c", FeatureLevel: level})
	must.OK(t, err)
	n := &node{t: t, img: img}
	s, err := service.New(service.Config{
		Config: env.Config{Node: n, Log: slog.New(slog.DiscardHandler)},
		Access: access.Config{Quotas: new(quota.Limits)}, Options: env.DefaultOptions(),
	})
	must.OK(t, err)
	t.Cleanup(s.Close)
	n.server = New(s)
	return n
}

func (*node) ID() image.NodeID               { return 1 }
func (*node) Barrier(context.Context) error  { return nil }
func (*node) Changed(uint64) <-chan struct{} { return nil }

func (n *node) Image() *image.Image {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.img
}

func (n *node) Propose(_ context.Context, cmd controller.Command) (result any, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	kind, version, data := controller.EncodeCommand(cmd)
	if err := controller.Allowed(n.img, kind, version); err != nil {
		return nil, err
	}
	if cmd, err = controller.DecodeCommand(kind, version, data); err != nil {
		return nil, err
	}
	n.img, _, result = controller.Run(n.img, cmd, 1)
	err, _ = result.(error)
	return result, err
}

func (n *node) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if n.intercept != nil && n.intercept(r.URL.Path) != 0 {
		w.WriteHeader(n.intercept(r.URL.Path))
	} else {
		n.server.Serve(w, r, route.Caller{})
	}
	return w.Result(), nil
}

// step is a request of the form "METHOD path [body]", and a pattern for "status body" of its response.
type step struct{ request, want string }

func (n *node) play(steps ...step) {
	n.t.Helper()
	for _, s := range steps {
		words := append(strings.SplitN(s.request, " ", 3), "")
		w := httptest.NewRecorder()
		n.server.Serve(w, httptest.NewRequest(words[0], words[1], strings.NewReader(words[2])), route.Caller{})
		if got := fmt.Sprint(w.Code, " ", w.Body); !regexp.MustCompile(s.want).MatchString(got) {
			n.t.Errorf("%.300s\n got: %.600s\nwant: %s", s.request, got, s.want)
		}
	}
}

// body returns a request with a schema, and further members in JSON.
func body(schema string, more ...string) string {
	quoted, _ := json.Marshal(schema)
	return " {" + strings.Join(append(more, `"schema":`+string(quoted)), ",") + "}"
}

func register(subject, schema string, more ...string) string {
	return "POST /subjects/" + subject + "/versions" + body(schema, more...)
}

func record(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }

const (
	ok       = `^200`
	protobuf = `"schemaType":"PROTOBUF"`

	badDefault = `{"name":"a","type":"string","default":null}`
	plainMap   = `syntax = "proto3"; message M { map<string, int32> tags = 1; %s }`
	entryMap   = `syntax = "proto3"; message M { repeated .M.TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } %s }`
	printed    = "syntax = \"proto3\";\n\nmessage P {\n  int32 a = 1;\n}\n"
	twoUnknown = `syntax = "proto3"; enum A { UNKNOWN = 0; } enum B { UNKNOWN = 0; }`
)

func TestRequests(t *testing.T) {
	for name, steps := range map[string][]step{
		"maps": {
			{register("a", fmt.Sprintf(plainMap, ""), protobuf), `"id":1,`},
			{register("a", fmt.Sprintf(entryMap, ""), protobuf), `"version":1,"id":1,`},
			{register("b", fmt.Sprintf(entryMap, ""), protobuf), `"id":1,`},
			// The index of N depends on the form of the map.
			{register("c", fmt.Sprintf(plainMap, "message N {}"), protobuf), `"id":2,`},
			{"POST /subjects/c" + body(fmt.Sprintf(entryMap, "message N {}"), protobuf), `40403`},
			{"POST /subjects/c?normalize=true" + body(fmt.Sprintf(entryMap, "message N {}"), protobuf), `"id":2,`},
			{register("c", fmt.Sprintf(entryMap, "message N {}"), protobuf), `"version":2,"id":3,.*map_entry`},
		},
		"printed text": {
			{register("a", printed, protobuf), `"id":1,`},
			{"GET /schemas/ids/1/schema", "^200 " + regexp.QuoteMeta(printed) + "$"},
			{register("b", `syntax="proto3"; message P { int32 a=1; } // the same`, protobuf), `"id":1,`},
		},
		"validation": {
			{register("a", record(badDefault)), `42201.*field a.*validateNewSchemas`},
			{"POST /compatibility/subjects/a/versions?verbose=true" + body(record(badDefault)), `false.*Invalid schema`},
			{`PUT /config {"validateNewSchemas":false}`, `^200 {"validateNewSchemas":false}$`},
			{register("a", record(badDefault)), `"id":1,`},
			{`PUT /config {"validateNewSchemas":null,"validateFields":true}`, `^200 {"validateFields":true}$`},
			{register("a", record(badDefault)), `"id":1,`},
			{register("b", twoUnknown, protobuf), `42201.*validateFields`},
			{register("b", record(`{"name":"a","type":"int"}`), `"metadata":{"properties":{"confluent:reserved":"b, a"}}`), `^409`},
			{register("b", `"int"`, `"ruleSet":{"domainRules":[{"name":"r","type":"CEL","mode":"UPGRADE"}]}`), `42210`},
			{register("b", `"int"`, `"schemaTagsToAdd":[{}]`), `42201.*not supported`},
			{`PUT /config {"compatibility":"NONE","validateRules":true}`, `42205`},
		},
		"force": {
			{register("a", `"int"`), ok},
			{register("a", `"string"`), `^409`},
			{"POST /subjects/a/versions?force=true" + body(`"string"`), `"version":2`},
		},
		"global scope": {
			{`PUT /config/:.__GLOBAL: {"compatibility":"FULL"}`, ok},
			{`PUT /config {"compatibility":"NONE"}`, ok},
			{"GET /config/a?defaultToGlobal=true", `NONE`},
			{"GET /config/:.eu:a?defaultToGlobal=true", `FULL`},
			{register(":.__GLOBAL:a", `"int"`), `42208`},
			{`PUT /mode/:.__GLOBAL: {"mode":"READONLY"}`, ok},
			{register("a", `"int"`), `42205`},
			{register(":.eu:a", `"int"`), `42205`},
			{`PUT /mode {"mode":"FORWARD"}`, `42204`},
			{`PUT /mode/:.__GLOBAL: {"mode":"FORWARD"}`, ok},
			{register("a", `"int"`, `"id":9`), `"id":9`},
			{`PUT /mode/:.__GLOBAL: {"mode":null}`, ok},
			{`PUT /mode {"state":"READONLY"}`, `42204`},
			{"GET /mode", `READWRITE`},
		},
		"recursive deletion of modes": {
			{`PUT /mode/:.eu:a {"mode":"READONLY"}`, ok},
			{`PUT /mode/:.eu2:a {"mode":"READONLY"}`, ok},
			{"DELETE /mode/:.eu:?recursive=true", ok},
			{"GET /mode/:.eu:a", `40409`},
			{"GET /mode/:.eu2:a", `READONLY`},
			{"DELETE /mode?recursive=true", ok},
			{"GET /mode/:.eu2:a", `40409`},
		},
		"contexts": {
			{register(":.eu:a", `"int"`), ok},
			{"POST /subjects/a" + body(`"int"`), `"subject":":.eu:a"`},
			{"GET /subjects/a/versions/1", `"subject":":.eu:a"`},
			{"GET /subjects/:.us:a/versions/1", `40401`},
			{"DELETE /subjects/a/versions/1", `40401`},
			{"DELETE /contexts/.eu", `42211`},
			{"DELETE /contexts/.us", `^204 $`},
			{"GET /schemas", `^200 \[\]$`},
			{"GET /contexts/./subjects", `^200 \[\]$`},
			{"GET /schemas?subjectPrefix=:*:", `:.eu:a`},
			{"GET /schemas/ids/1?subject=a", `"subject":":.eu:a","version":1,.*"ts":1,"deleted":false`},
		},
		"aliases": {
			{`PUT /config/short {"alias":"long"}`, ok},
			{register("short", `"int"`), `"subject":"long"`},
			{"GET /subjects", `^200 \["long"\]$`},
			{"GET /schemas?subjectPrefix=sh&aliases=true", `"subject":"long".*"aliases":\["short"\]`},
			{"GET /config/short", `"alias":"long"`},
		},
		"default metadata": {
			{`PUT /config {"defaultMetadata":{"properties":{"a":"1","b":"1"}},"overrideMetadata":{"properties":{"c":"1"}}}`, ok},
			{register("a", `"int"`, `"metadata":{"properties":{"b":"2","c":"2"}}`), `"id":1,.*{"a":"1","b":"2","c":"1"}`},
			{register("a", `"int"`), `"id":1,`},
			{"POST /subjects/a" + body(`"int"`, `"metadata":{"properties":{"b":"2"}}`), `"id":1,`},
		},
		"version numbers": {
			{register("a", `"int"`), `"id":1,`},
			{register("a", `"int"`, `"version":2`), `"id":2,.*"confluent:version":"2"`},
			{register("a", `"int"`, `"version":2`), `42201`},
			{register("a", `"int"`, `"version":-1`), `"id":2,`},
			{register("a", `"int"`), `"id":1,`},
			{register("a", `"long"`), `"id":3,.*"confluent:version":"3"`},
		},
		"import mode": {
			{register("a", `"int"`), `"id":1,`},
			{"DELETE /subjects/a", ok},
			{`PUT /mode {"mode":"IMPORT"}`, ok},
			{"POST /subjects/a/versions?normalize=true" + body(`{"z":1, "type":"long"}`, `"id":5,"version":1`), `"version":1,"id":5,`},
			{"GET /schemas/ids/5/schema", `{"z":1, "type":"long"}`},
			{register("b", "{ broken", `"id":6`), `"id":6,`},
			{"DELETE /mode", ok},
			{"GET /schemas/ids/6/schema", `^200 { broken$`},
			{register("b", "{ broken"), `"id":6,`},
			{"POST /subjects/b" + body("{ broken"), `"id":6,`},
			{register("c", "{ broken"), `42201`},
			{register("b", `"int"`), `^409 .*version 1 cannot be compared.*force=true`},
		},
	} {
		t.Run(name, func(t *testing.T) { newNode(t, controller.FeatureLevel).play(steps...) })
	}
}

func TestPreviousLevelStoresNothingNew(t *testing.T) {
	const advice = controller.FinalizeAdvice
	newNode(t, previousLevel).play([]step{
		{register("a", fmt.Sprintf(entryMap, ""), protobuf), `"id":1,.*map\\u003cstring`},
		{register("b", printed, protobuf), `"id":2,.*;\\nmessage P`},
		{register("c", fmt.Sprintf(entryMap, "message N {}"), protobuf), advice},
		{register("c", twoUnknown, protobuf), advice},
		{register("c", record(badDefault), `"version":1`), `"id":3,"guid":"[^"]*","schemaType":"AVRO","schema"`},
		{`PUT /config {"compatibility":"FULL","validateFields":false}`, `^200 {"compatibility":"FULL"}$`},
		{`PUT /config {"validateFields":true}`, advice},
		{`PUT /config/x {"alias":"a"}`, advice},
		{`PUT /mode/:.__GLOBAL: {"mode":"READONLY"}`, advice},
		{`PUT /mode/d {"mode":"IMPORT"}`, ok},
		{register("d", "{ broken", `"id":9`), advice},
		{`POST /sync {"subject":"a","settings":{}}`, advice},
	}...)
}
