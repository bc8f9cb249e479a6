package registry

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

func (n *node) client(host string) *schemasync.Client {
	return &schemasync.Client{URLs: []string{"http://" + host}, Transport: n}
}

// withoutSync leaves only Confluent's API.
func (n *node) withoutSync() *node {
	n.intercept = func(path string) int { return map[string]int{"/sync": http.StatusNotFound}[path] }
	return n
}

// copier repeats a copy, like a mirror.
type copier struct {
	from, to *node
	host     string
	previous *schemasync.Snapshot
}

// run returns the remaining differences.
func (c *copier) run() string {
	t := c.to.t
	t.Helper()
	from, to := c.from.client(c.host), c.to.client("target")
	target, err := to.Read(t.Context(), nil, nil)
	must.OK(t, err)
	c.previous, err = from.Read(t.Context(), c.previous, append(target.Scopes(), "empty"))
	must.OK(t, err)
	result, err := (&schemasync.Copy{Source: c.previous, Target: target, From: from, To: to.Target(target)}).Run(t.Context())
	must.OK(t, err)
	var left []string
	for _, d := range result.Left {
		left = append(left, d.Text)
	}
	return strings.Join(left, "\n")
}

func (c *copier) leaves(parts ...string) {
	c.to.t.Helper()
	left := c.run()
	if len(parts) == 0 && left != "" {
		c.to.t.Errorf("the copy leaves %s", left)
	}
	for _, part := range parts {
		if !strings.Contains(left, part) {
			c.to.t.Errorf("the copy leaves %q, want %q", left, part)
		}
	}
}

// eachSource runs a test with a source of each kind.
func eachSource(t *testing.T, test func(c *copier)) {
	for _, kind := range []string{"duolog", "confluent"} {
		t.Run(kind, func(t *testing.T) {
			c := &copier{from: newNode(t, controller.FeatureLevel), to: newNode(t, controller.FeatureLevel), host: "old"}
			if kind == "confluent" {
				c.from.withoutSync()
			}
			test(c)
		})
	}
}

const (
	unit   = `{"type":"enum","name":"Unit","symbols":["KG"]}`
	toUnit = `"references":[{"name":"Unit","subject":"z-unit","version":1}]`
)

var sourceContent = []step{
	{register("z-unit", unit), `"id":1,`},
	{register("a", record(`{"name":"u","type":"Unit"}`), toUnit), `"id":2,`},
	{register("a", record(``), `"metadata":{"properties":{"owner":"x"}}`), `"id":3,`},
	{"DELETE /subjects/a/versions/1", ok},
	{"DELETE /subjects/z-unit", ok},
	{register(":.eu:a", `"int"`), `"id":1,`},
	{`PUT /config/a {"compatibility":"FULL"}`, ok},
	{`PUT /config/:.eu: {"compatibility":"NONE"}`, ok},
	{`PUT /config/empty {"compatibility":"FORWARD"}`, ok},
	{`PUT /mode/a {"mode":"READONLY"}`, ok},
}

var copiedContent = []step{
	{"GET /subjects/a/versions?deletedAsNegative=true", `\[-1,2\]`},
	{"GET /schemas/ids/2/schema?format=resolved", `KG`},
	{"GET /schemas/ids/3", `"owner":"x"`},
	{"GET /subjects", `^200 \[":.eu:a","a"\]$`},
	{"GET /config/a", `FULL`},
	{"GET /config/:.eu:a?defaultToGlobal=true", `NONE`},
	{"GET /config/empty", `FORWARD`},
	{"GET /mode/a", `READONLY`},
	{"GET /mode/z-unit", `40409`},
}

func TestCopyFollowsSource(t *testing.T) {
	eachSource(t, func(c *copier) {
		c.from.play(sourceContent...)
		c.from.play(step{`PUT /mode {"mode":"READONLY"}`, ok})
		c.leaves()
		c.to.play(copiedContent...)
		c.to.play(step{"GET /mode", `READWRITE`})
		before := c.to.Image()
		c.leaves()
		if c.to.Image() != before {
			c.to.t.Error("a repeated copy changes the target")
		}

		c.from.play([]step{
			{"DELETE /mode?recursive=true", ok}, {"DELETE /config/a", ok}, {"DELETE /config/empty", ok},
			{"DELETE /subjects/a/versions/1?permanent=true", ok}, {"DELETE /subjects/z-unit?permanent=true", ok},
			// The version number is used again.
			{"DELETE /subjects/:.eu:a", ok}, {"DELETE /subjects/:.eu:a?permanent=true", ok},
			{register(":.eu:a", `"string"`), `"version":1,"id":2,`}, {register(":.eu:a", `"long"`), ok},
		}...)
		c.leaves()
		c.to.play([]step{
			{"GET /subjects?deleted=true", `^200 \[":.eu:a","a"\]$`}, {"GET /schemas/ids/2", `40403`},
			{"GET /config/a", `40408`}, {"GET /config/empty", `40408`}, {"GET /mode/a", `40409`},
			{"GET /subjects/:.eu:a/versions/1", `"id":2,.*string`},
		}...)
	})
}

func TestCopyKeepsWhatItHasNotCopied(t *testing.T) {
	eachSource(t, func(c *copier) {
		c.from.play(step{register("a", `"int"`), ok})
		c.leaves()
		c.to.play(step{register("a", `"long"`), `"id":2,`}, step{`PUT /mode/a {"mode":"READONLY"}`, ok})
		c.from.play(step{register("b", `"string"`), `"id":2,`}, step{register("c", `"bytes"`), ok})
		c.leaves(`version 2 of subject "a": id 2 is not at the source`, `subject "b": id 2 already belongs`, "mode=READONLY")

		other := &copier{from: newNode(c.to.t, controller.FeatureLevel), to: c.to, host: "other"}
		other.leaves(`subject "c": id 3 is not at the source`)
		c.to.play(step{"GET /subjects/a/versions", `\[1,2\]`}, step{"GET /schemas/ids/3", `bytes`})
	})
}

func TestCopySurvivesSourceFaults(t *testing.T) {
	c := &copier{from: newNode(t, controller.FeatureLevel), to: newNode(t, controller.FeatureLevel), host: "old"}
	for i := range 12 {
		c.from.play(step{register(fmt.Sprint("s", i), `"int"`), ok})
	}
	c.leaves()

	c.from.play(step{"DELETE /subjects/s0", ok}, step{"DELETE /subjects/s0?permanent=true", ok})
	c.from.intercept = func(path string) int { return map[string]int{"/subjects/s0/versions": http.StatusForbidden}[path] }
	c.leaves("permissions")

	c.from = newNode(t, controller.FeatureLevel)
	c.leaves("lost its data")
	c.to.play(step{"GET /schemas/ids/1/subjects", `"s0","s1",`})
}

func TestCopyStoresAnySchema(t *testing.T) {
	n := newNode(t, controller.FeatureLevel)
	for i, v := range []string{
		`"schema":"{"`, `"schemaType":"XML","schema":"<a/>"`, `"schema":"\"Unit\"",` + toUnit,
		`"schema":"` + strings.Repeat("x", maxSchemaBytes+1) + `"`,
	} {
		n.play(step{fmt.Sprintf(`POST /sync {"subject":"a","origin":"old","put":{"id":%d,"version":%[1]d,%s}}`, i+1, v), ok},
			step{fmt.Sprint("GET /schemas/ids/", i+1), ok})
	}
}

func TestCopyThroughImportMode(t *testing.T) {
	for _, to := range []*node{newNode(t, previousLevel), newNode(t, controller.FeatureLevel).withoutSync()} {
		c := &copier{from: newNode(t, controller.FeatureLevel), to: to, host: "old"}
		c.from.play(sourceContent...)
		to.play(step{`PUT /mode {"mode":"READONLY"}`, ok})
		c.leaves()
		to.play(copiedContent...)
	}
}

func TestMirroredRegistry(t *testing.T) {
	source, n := newNode(t, controller.FeatureLevel).withoutSync(), newNode(t, controller.FeatureLevel)
	m := image.Mirror{Name: "old"}
	for _, cmd := range []controller.Command{
		&controller.PutMirror{Mirror: m},
		&controller.PutMirrorRegistry{Mirror: controller.RefOf(&m), Source: image.MirrorSource{Addresses: []string{"http://old"}}},
	} {
		_, err := n.Propose(t.Context(), cmd)
		must.OK(t, err)
	}
	n.server.SetFetcher(func(ctx context.Context, guid string, id int32, subject string) error {
		from, target := source.client("old"), schemasync.SnapshotOf(n.Image().Schemas())
		found, err := from.ReadSchema(ctx, guid, id, subject)
		if err == nil {
			_, err = (&schemasync.Copy{Source: found, Target: target, From: from, To: n.server}).Run(ctx)
		}
		return err
	})
	source.play(sourceContent...)
	source.play(step{register("s", `"string"`), ok})
	const rejected = `42205.*mirror \\"old\\"`
	n.play([]step{
		{"GET /schemas/ids/2/schema?format=resolved", `KG`},
		{"GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d", `string`},
		{"GET /schemas/ids/1?subject=:.eu:a", `int`},
		{"GET /schemas/ids/99", `40403`},
		{"GET /mode", `READONLY`},
		{register("s", `"string"`), `"id":4,`},
		{register("s", `"bytes"`), rejected}, {"DELETE /subjects/s", rejected}, {`PUT /mode {"mode":"IMPORT"}`, rejected},
		{`PUT /config {"compatibility":"NONE"}`, rejected}, {`POST /sync {"subject":"s","settings":{}}`, rejected},
	}...)
	source.intercept = func(string) int { return http.StatusServiceUnavailable }
	n.play(step{"GET /schemas/ids/99", `^500 .*50003`})
}
