package isolation

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/registry"
)

// The entries use the registry's path on the HTTP listener. All listeners share its authorization.
var registryFront = front{
	name: "registry", entries: registryEntries, served: func(*cluster) []string { return registry.Routes() },
	literal: true,
}

func registryEntries() []entry {
	const (
		subject = "/subjects/{subject}"
		version = subject + "/versions/{version}"
		known   = ` {"schema":"$schema"}`
	)
	entries := []entry{
		schemas("GET /subjects", filtered, 0, "?deleted=true"),
		schemas("GET /schemas", filtered, 0, "?deleted=true"),
		schemas("GET /schemas", filtered, 0, "?subjectPrefix=:*:&aliases=true"),
		schemas("DELETE /contexts/{context}", unrelated, 0, ""),
		schemas("GET /sync", filtered, 0, ""),
		schemas("POST /sync", denied, topic, ` {"subject":"{subject}","settings":{}}`).changing(),
		schemas("GET /contexts", filtered, 0, ""),
		schemas("GET /schemas/ids/{id}", deniedRead, topic, ""),
		schemas("GET /schemas/ids/{id}", deniedRead, topic, "?subject="+visibleTopic+"-value"),
		schemas("GET /schemas/ids/{id}/schema", deniedRead, topic, ""),
		schemas("GET /schemas/ids/{id}/subjects", deniedRead, topic, ""),
		schemas("GET /schemas/ids/{id}/subjects", filtered, 0, ""),
		schemas("GET /schemas/ids/{id}/versions", deniedRead, topic, ""),
		schemas("GET /schemas/ids/{id}/versions", filtered, 0, ""),
		schemas("GET /schemas/guids/{guid}", deniedRead, topic, ""),
		schemas("GET /schemas/guids/{guid}/ids", denied, topic, ""),

		schemas("POST "+subject, denied, topic, known),
		schemas("DELETE "+subject, denied, topic, "").changing(),
		schemas("GET "+subject+"/metadata", deniedRead, topic, ""),
		schemas("GET "+subject+"/versions", denied, topic, ""),
		schemas("POST "+subject+"/versions", denied, topic, ` {"schema":"[\"null\",$plain]"}`).changing(),
		{request: "POST " + subject + "/versions", hide: topic, build: func(t *target) call {
			t.registerSchema()
			return t.httpCall(t.expand("POST /registry/subjects/" + visibleTopic + `-key/versions {"schema":"\"int\"",` +
				`"references":[{"name":"a","subject":"$topic-value","version":1}]}`))
		}},
		schemas("GET "+version, deniedRead, topic, ""),
		schemas("DELETE "+version, denied, topic, "").changing(),
		schemas("GET "+version+"/schema", deniedRead, topic, ""),
		schemas("GET "+version+"/referencedby", denied, topic, ""),
		schemas("POST /compatibility"+subject+"/versions", denied, topic, known),
		schemas("POST /compatibility"+version, denied, topic, known),
	}
	for path, body := range map[string]string{"/config": ` {"compatibility":"BACKWARD"}`, "/mode": ` {"mode":"READWRITE"}`} {
		entries = append(entries,
			schemas("GET "+path+"/{subject}", denied, topic, "?defaultToGlobal=true"),
			schemas("PUT "+path+"/{subject}", denied, topic, body).changing(),
			schemas("DELETE "+path+"/{subject}", denied, topic, "").changing().accepting("40401"),
			schemas("GET "+path, unrelated, 0, ""), schemas("PUT "+path, unrelated, 0, body),
			schemas("DELETE "+path, unrelated, 0, ""))
	}
	for _, route := range []string{
		"GET /", "GET /v1/metadata/id", "GET /v1/metadata/version", "GET /v1/metadata/deployment", "GET /schemas/types",
	} {
		entries = append(entries, schemas(route, unrelated, 0, ""))
	}
	return entries
}

// schemas returns an entry for a route. rest is the query and, after a space, the body.
func schemas(route string, want expectation, hide scope, rest string) entry {
	return entry{request: route, want: want, hide: hide, build: func(t *target) call {
		schema, id, guid := t.registerSchema()
		return t.httpCall(strings.NewReplacer(
			" /", " /registry/", "{subject}", t.topic+"-value", "{version}", "1", "{id}", id, "{guid}", guid,
			"$schema", schema, "$plain", plainSchema,
		).Replace(route + rest))
	}}
}

const plainSchema = `{\"type\":\"fixed\",\"name\":\"F\",\"size\":1,\"doc\":\"plain\"}`

// registerSchema gives the target's topic a schema, which has a marker if the topic is hidden. A visible topic shares
// its schema with a hidden subject. The schema is returned escaped for a JSON string.
func (t *target) registerSchema() (schema, id, guid string) {
	schema = plainSchema
	if t.hide == topic {
		schema = strings.Replace(schema, "plain", "qzbody", 1)
	}
	var registered struct {
		ID   int
		GUID string
	}
	for _, subject := range []string{":.qzkey:" + hiddenTopic, hiddenTopic + "-key", t.stored.Name + "-value"} {
		if t.hide == topic && !strings.HasSuffix(subject, "-value") {
			continue
		}
		r := t.http(owner, 0, fmt.Sprintf(`POST /registry/subjects/%s/versions {"schema":"%s"}`, subject, schema))
		t.require(r)
		must.OK(t.t, json.Unmarshal([]byte(r.received), &registered))
	}
	return schema, fmt.Sprint(registered.ID), registered.GUID
}
