package registry

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// endpoint is one route.
type endpoint struct {
	pattern   string // method and path
	kind      endpointKind
	authorize func(*call) error
	handle    func(*call) (any, error)
}

type endpointKind int

const (
	reading   endpointKind = iota // catches up with the quorum first
	immutable                     // a result never changes, so it catches up only if it finds none
	changing                      // may propose a command
)

var endpoints = []endpoint{
	{"GET /", immutable, unrestricted, func(*call) (any, error) { return struct{}{}, nil }},
	{"GET /v1/metadata/id", immutable, unrestricted, (*call).clusterID},
	{"GET /v1/metadata/version", immutable, unrestricted, (*call).serverVersion},
	{"GET /v1/metadata/deployment", immutable, unrestricted, (*call).deployment},
	{"GET /sync", reading, unrestricted, (*call).listEntries},
	{"POST /sync", changing, toSync, (*call).postChange},
	{"GET /contexts", reading, unrestricted, (*call).listContexts},
	{"DELETE /contexts/{context}", reading, toChangeSettings, (*call).deleteContext},

	{"GET /schemas", reading, unrestricted, (*call).listSchemas},
	{"GET /schemas/types", immutable, unrestricted, (*call).listTypes},
	{"GET /schemas/ids/{id}", immutable, unrestricted, (*call).getByID},
	{"GET /schemas/ids/{id}/schema", immutable, unrestricted, (*call).getTextByID},
	{"GET /schemas/ids/{id}/subjects", reading, unrestricted, (*call).listSubjectsOfID},
	{"GET /schemas/ids/{id}/versions", reading, unrestricted, (*call).listVersionsOfID},
	{"GET /schemas/guids/{guid}", immutable, unrestricted, (*call).getByGUID},
	{"GET /schemas/guids/{guid}/ids", reading, unrestricted, (*call).listIDsOfGUID},

	{"GET /subjects", reading, unrestricted, (*call).listSubjects},
	{"POST /subjects/{subject}", reading, onSubject(image.DescribeOp), (*call).lookUp},
	{"DELETE /subjects/{subject}", changing, onSubject(image.Delete), (*call).deleteSubject},
	{"GET /subjects/{subject}/metadata", reading, onSubject(image.DescribeOp), (*call).getByMetadata},
	{"GET /subjects/{subject}/versions", reading, onSubject(image.DescribeOp), (*call).listVersions},
	{"POST /subjects/{subject}/versions", changing, onSubject(image.Write), (*call).register},
	{"GET /subjects/{subject}/versions/{version}", reading, onSubject(image.DescribeOp), (*call).getVersion},
	{"DELETE /subjects/{subject}/versions/{version}", changing, onSubject(image.Delete), (*call).deleteVersion},
	{"GET /subjects/{subject}/versions/{version}/schema", reading, onSubject(image.DescribeOp), (*call).getText},
	{
		"GET /subjects/{subject}/versions/{version}/referencedby", reading, onSubject(image.DescribeOp),
		(*call).listReferrers,
	},

	{"POST /compatibility/subjects/{subject}/versions", reading, onSubject(image.DescribeOp), (*call).test},
	{"POST /compatibility/subjects/{subject}/versions/{version}", reading, onSubject(image.DescribeOp), (*call).test},

	{"GET /config", reading, toReadSettings, (*call).getConfig},
	{"PUT /config", changing, toChangeSettings, (*call).putConfig},
	{"DELETE /config", changing, toChangeSettings, (*call).deleteConfig},
	{"GET /config/{subject}", reading, toReadSettings, (*call).getConfig},
	{"PUT /config/{subject}", changing, toChangeSettings, (*call).putConfig},
	{"DELETE /config/{subject}", changing, toChangeSettings, (*call).deleteConfig},
	{"GET /mode", reading, toReadSettings, (*call).getMode},
	{"PUT /mode", changing, toChangeSettings, (*call).putMode},
	{"DELETE /mode", changing, toChangeSettings, (*call).deleteMode},
	{"GET /mode/{subject}", reading, toReadSettings, (*call).getMode},
	{"PUT /mode/{subject}", changing, toChangeSettings, (*call).putMode},
	{"DELETE /mode/{subject}", changing, toChangeSettings, (*call).deleteMode},
}

// Routes returns the method and path of every route.
func Routes() (all []string) {
	for _, e := range endpoints {
		all = append(all, e.pattern)
	}
	return all
}

// match finds the request's route. Unlike http.ServeMux it ignores empty segments, which clients send if their base URL
// ends with a slash, and it never redirects.
func (c *call) match(r *http.Request) error {
	segments := splitPath(r.URL.EscapedPath())
	for i, escaped := range segments {
		segments[i], _ = url.PathUnescape(escaped) // EscapedPath returns a valid encoding
	}
	c.context = image.DefaultContext
	if len(segments) > 2 && segments[0] == "contexts" {
		c.contextInPath = true
		c.context, segments = contextNamed(segments[1]), segments[2:]
	}
	err := fail(http.StatusNotFound, "HTTP 404 Not Found")
	for i := range endpoints {
		method, pattern, _ := strings.Cut(endpoints[i].pattern, " ")
		path, ok := matchPath(splitPath(pattern), segments)
		switch {
		case !ok:
		case method == r.Method, method == http.MethodGet && r.Method == http.MethodHead:
			c.route = &endpoints[i]
			c.path = path
			c.named = image.QualifySubject(c.context, path["subject"])
			c.subject = c.named
			return nil
		default:
			err = fail(http.StatusMethodNotAllowed, "HTTP 405 Method Not Allowed")
		}
	}
	return err
}

// contextNamed accepts a name with or without its dot and its colons.
func contextNamed(name string) string { return "." + strings.TrimPrefix(strings.Trim(name, ":"), ".") }

func splitPath(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

func matchPath(pattern, segments []string) (parameters map[string]string, ok bool) {
	if len(pattern) != len(segments) {
		return nil, false
	}
	parameters = map[string]string{}
	for i, p := range pattern {
		if p[0] == '{' {
			parameters[p[1:len(p)-1]] = segments[i]
		} else if p != segments[i] {
			return nil, false
		}
	}
	return parameters, true
}
