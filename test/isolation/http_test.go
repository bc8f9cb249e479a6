package isolation

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore/message"
)

// The tests of package httpapi check that the OpenAPI file matches the route table.
var httpFront = front{name: "http", entries: httpEntries, served: func(c *cluster) []string {
	var spec struct{ Paths map[string]map[string]any }
	must.OK(c.t, yaml.Unmarshal([]byte(c.http(owner, 0, "GET /openapi.yaml").received), &spec))
	routes := c.nodes[0].NodeRoutes()
	for path, methods := range spec.Paths {
		for method := range methods {
			routes = append(routes, strings.ToUpper(method)+" "+path)
		}
	}
	return routes
}}

func httpEntries() []entry {
	const (
		ofGroup = "?group=$group"
		stored  = "/topics/{topic}/messages/{partition}/{offset}"
	)
	entries := []entry{
		web("GET /metrics", filtered, 0, "").byCluster(),
		web("GET /overview", filtered, 0, ""),
		web("GET /topics", filtered, 0, "?internal=true&limit=1000"),
		web("POST /topics", denied, topic, ` {"name":"$topic-new"}`).changing().creating(),
		web("GET /topics/{topic}", denied, topic, ""),
		web("PATCH /topics/{topic}", denied, topic, ` {"set":{"retention.ms":"7000000"}}`).changing(),
		web("DELETE /topics/{topic}", denied, topic, "").changing(),
		web("GET /topics/{topic}/configs", denied, topic, ""),
		web("POST /topics/{topic}/purge", denied, topic, "").changing(),
		web("GET /topics/{topic}/placement", denied, topic, "").byCluster(),
		web("POST /topics/{topic}/moves", denied, topic, ` {"partitions":[0],"shard":"$broker"}`).byCluster(),
		web("DELETE /topics/{topic}/moves", denied, topic, "").byCluster().accepting("is moving"),
		web("DELETE /topics/{topic}/pins", denied, topic, "").byCluster(),
		{request: "GET /schemas/template", want: denied, hide: topic, build: func(t *target) call {
			t.registerSchema()
			return t.httpCall("GET /schemas/template?subject=" + t.topic + "-value")
		}},

		web("GET /topics/{topic}/messages", deniedRead, topic, ""),
		web("GET /topics/{topic}/messages", deniedRead, topic, "?key=qzkey"),
		web("GET /topics/{topic}/messages", denied, group, ofGroup),
		web("GET /topics/{topic}/messages", deniedRead, topic, "?id=$id"),
		{request: "GET /topics/{topic}/messages", want: unrelated, hide: topic, build: func(t *target) call {
			return t.httpCall("GET /topics/" + visibleTopic + t.expand("/messages?id=$id"))
		}},
		web("GET /topics/{topic}/export", deniedRead, topic, ""),
		web("GET /topics/{topic}/export", deniedRead, topic, "?id=$id&format=csv"),
		web("GET /topics/{topic}/export", deniedRead, topic, "?key=qzkey"),
		{request: "GET /topics/{topic}/export", want: unrelated, hide: topic, build: func(t *target) call {
			return t.httpCall("GET /topics/" + visibleTopic + t.expand("/export?id=$id"))
		}},
		web("POST /topics/{topic}/messages", denied, topic, ` {"messages":[{"body":"v"}]}`),
		web("GET "+stored, deniedRead, topic, ""),
		web("GET "+stored+"/body", deniedRead, topic, ""),
		web("POST "+stored+"/resend", denied, topic, "").changing(),
		{request: "POST " + stored + "/resend", hide: topic, build: func(t *target) call {
			return t.httpCall("POST /topics/" + visibleTopic + "/messages/0/0/resend?to=" + t.topic)
		}},
		web("GET /trace", filtered, 0, "?key=qzkey"),
		web("GET /trace", filtered, 0, "?key=plainkey&topic=$topic"),
		web("GET /trace", deniedRead, topic, "?key=qzkey&topic=$topic"),
		web("GET /trace", filtered, topic, "?key=$id"),

		web("GET /groups", filtered, 0, "?limit=1000"),
		web("GET /groups", filtered, 0, "?topic=$topic"),
		web("GET /group", denied, group, ofGroup),
		web("GET /group", filtered, 0, ofGroup),
		web("GET /group", filtered, 0, "?group="+classicGroup),
		web("GET /group", filtered, 0, "?group="+consumerGroup).orDenied(),
		web("GET /group/running-info", denied, group, ofGroup+"&client=$client"),
		web("GET /group/running-info", denied, 0, ofGroup+"&client=$client"), // the member consumes the hidden topic
		web("DELETE /group", denied, group, ofGroup).changing(),
		web("GET /group/configs", denied, group, ofGroup),
		web("GET /group/configs", filtered, 0, ofGroup),
		web("PATCH /group/configs", denied, topic|group, ofGroup+` {"set":{"consume.pop.topics":"$topic"}}`).changing(),
		web("POST /group/pause", denied, group, ofGroup).changing(),
		web("POST /group/resume", denied, group, ofGroup).changing(),
		web("POST /group/reset", denied, topic|group, ofGroup+` {"to":"latest","topics":{"$topic":[]}}`).changing(),
		web("POST /group/reset", ignored, topic, ofGroup+` {"to":"latest"}`).changing(),
		web("POST /group/commit", denied, topic|group, ofGroup+` {"topic":"$topic","cursor":"0-1"}`).changing(),

		web("GET /dlq", filtered, 0, "?limit=1000"),
		withDeadLetter(web("POST /dlq/resend", denied, group, ofGroup+" {}")),
		withDeadLetter(web("POST /dlq/resend", ignored, topic, ofGroup+` {"to":"$topic"}`)),
		withDeadLetter(web("POST /dlq/purge", denied, group, ofGroup)),

		web("GET /delayed", filtered, 0, ""),
		web("GET /delayed", filtered, topic, "?topic=$topic").orDenied(),
		web("GET /delayed/due", denied, topic, "?topic=$topic"),
		web("GET /delayed/due", unrelated, 0, ""), // package httpapi tests the counts
		web("POST /delayed/recall", denied, topic, ` {"handles":["$delayed"]}`).changing(),
		web("POST /delayed/deliver", denied, topic, ` {"handles":["$delayed"]}`).changing(),
		web("POST /delayed/deliver", denied, topic, ` {"topic":"$topic"}`).changing(),
		web("GET /transactions", filtered, 0, ""),
		// To a restricted user, the half message does not exist.
		{request: "POST /transactions/resolve", want: ignored, hide: topic, changes: true, build: func(t *target) call {
			_, position := t.sendHalf()
			return t.httpCall(fmt.Sprintf(`POST /transactions/resolve {"position":"%s/%v","decision":"commit"}`,
				t.broker, message.Position(position)))
		}},
		{request: "POST /transactions/abort", hide: transaction, changes: true, build: func(t *target) call {
			t.beginTransaction()
			return t.httpCall(t.expand(`POST /transactions/abort {"transactionalId":"$txn"}`))
		}},

		web("GET /mqtt/retained", filtered, 0, ""),
		web("GET /mqtt/retained", filtered, 0, "?filter=hidden/retained"),
		retaining(web("DELETE /mqtt/retained", denied, 0, "?name=hidden/deleted")),
		web("GET /mirrors", clusterOnly, 0, ""),
		web("POST /mirrors", clusterOnly, 0, ` {"name":"old","source":{"protocol":"kafka","addresses":[]}}`),
		web("GET /mirrors/{mirror}", clusterOnly, 0, ""),
		web("PATCH /mirrors/{mirror}", clusterOnly, 0, ` {"bytesPerSecond":1}`),
		web("DELETE /mirrors/{mirror}", clusterOnly, 0, ""),
		web("GET /mirrors/{mirror}/verify", clusterOnly, 0, ""),
		web("POST /mirrors/{mirror}/accept", clusterOnly, 0, ""),
		web("POST /mirrors/{mirror}/pause", clusterOnly, 0, ""),
		web("POST /mirrors/{mirror}/resume", clusterOnly, 0, ""),
		web("POST /mirrors/{mirror}/promote", clusterOnly, 0, ""),
		web("POST /mirrors/{mirror}/failover", clusterOnly, 0, ""),
		web("POST /mirrors/{mirror}/reverse", clusterOnly, 0, ` {"dryRun":true}`),

		web("GET /mqtt/sessions", clusterOnly, 0, ""),
		web("GET /mqtt/session", clusterOnly, 0, "?client="+ownersClient),
		web("DELETE /mqtt/session", clusterOnly, 0, "?client=unknown"),
		web("DELETE /mqtt/subscription", clusterOnly, 0, "?client=unknown&filter=a"),

		web("GET /cluster", unrelated, 0, "").byCluster(), // the balancer's plan can name any topic

		web("GET /acls", filtered, 0, "").exempt(),
		web("GET /acls/explain", denied, topic, "?user=blocked&action=read&resource=topic:$topic").exempt(),
	}
	for _, route := range []string{
		"GET /session", "POST /session", "DELETE /session", "GET /openapi.yaml",
		"POST /nodes/{node}/drain", "DELETE /nodes/{node}/drain", "DELETE /nodes/{node}", "PUT /quorum/voters/{node}",
		"DELETE /quorum/voters/{node}", "GET /settings", "PATCH /settings", "GET /clients", "GET /clients/by-id",
		"DELETE /clients", "GET /upgrade", "POST /upgrade/finalize",
		"GET /users", "POST /users", "DELETE /users", "POST /acls", "DELETE /acls", "GET /quotas", "PATCH /quotas",
	} {
		entries = append(entries, web(route, unrelated, 0, ""))
	}
	for _, copies := range topicsOfCopies {
		for _, list := range []string{"/messages", "/export"} {
			entries = append(entries, entry{
				request: "GET /topics/{topic}" + list, want: filtered,
				build: func(t *target) call { return t.httpCall("GET /topics/" + url.PathEscape(copies) + list) },
			})
		}
	}
	for _, route := range []string{"GET /debug/pprof/", "GET /debug/pprof/profile", "GET /debug/pprof/trace"} {
		entries = append(entries, web(route, clusterOnly, 0, ""))
	}
	for _, route := range []string{"GET /healthz", "GET /readyz", "GET /listeners", "GET /rocketmq/{name}"} {
		entries = append(entries, web(route, unrelated, 0, ""))
	}
	return entries
}

// checkLookups sends the address lookup, which needs no authentication, to each listener. It may reveal only the
// addresses for clients.
func (c *cluster) checkLookups() {
	for _, listener := range []string{"ROCKETMQ", "GRPC", "HTTP"} {
		found, err := admin.Lookup(c.t.Context(), &admin.Security{}, c.address(0, listener))
		must.OK(c.t, err)
		var got, want []string
		for _, e := range found.Listeners {
			got = append(got, e.Address)
		}
		for _, name := range []string{"PLAINTEXT", "SASL_PLAINTEXT", "ROCKETMQ", "GRPC", "HTTP", "SASL_MQTT"} {
			want = append(want, c.address(0, name))
		}
		if !slices.Equal(got, want) {
			c.t.Errorf("lookup at %s: addresses %v, want %v", listener, got, want)
		}
	}
}

// web returns an entry for a route. rest is the query and, after a space, the body; see target.expand.
func web(route string, want expectation, hide scope, rest string) entry {
	path := strings.NewReplacer("{topic}", "$topic", "{partition}", "0", "{offset}", "0", "{node}", "9",
		"{mirror}", "unknown").Replace(route)
	return entry{request: route, want: want, hide: hide, build: func(t *target) call {
		t.sync() // lists are cached
		return t.httpCall(t.expand(path + rest))
	}}
}

// withDeadLetter stores a dead letter of the target's group first.
func withDeadLetter(e entry) entry {
	build := e.build
	e.build = func(t *target) call {
		t.sendBack(t.group, -1)
		return build(t)
	}
	return e.changing()
}

func (c *cluster) httpCall(request string) call {
	return func(user string, node int, yield func(reply) bool) { yield(c.http(user, node, request)) }
}

// http sends a request of the form "METHOD path [body]". The empty user is anonymous.
func (c *cluster) http(user string, node int, request string) reply {
	words := append(strings.SplitN(request, " ", 3), "")
	path := words[1]
	api := !nodeRoute.MatchString(path)
	if api {
		path = "/api/v1" + path
	}
	r, err := http.NewRequestWithContext(c.t.Context(), words[0], "http://"+c.address(node, "HTTP")+path,
		strings.NewReader(words[2]))
	must.OK(c.t, err)
	r.Header.Set("Content-Type", "application/json")
	switch key := (session{user, node}); {
	case user == "" || words[1] == "/session":
	case !api:
		r.SetBasicAuth(user, password)
	default: // a session avoids hashing the password for each request
		if c.cookies[key] == nil {
			c.require(c.http(user, node, fmt.Sprintf(`POST /session {"user":%q,"password":%q}`, user, password)))
		}
		r.AddCookie(c.cookies[key])
	}
	response, err := httpClient.Do(r)
	must.OK(c.t, err)
	defer func() { _ = response.Body.Close() }() // read-only
	body, err := io.ReadAll(response.Body)
	must.OK(c.t, err)
	if cookies := response.Cookies(); len(cookies) > 0 && cookies[0].Value != "" {
		c.cookies[session{user, node}] = cookies[0]
	}
	return reply{
		sent: request, received: string(body), status: fmt.Sprintf("%d %.200s", response.StatusCode, body),
		ok: response.StatusCode < 300, denied: response.StatusCode == http.StatusForbidden,
	}
}

var nodeRoute = regexp.MustCompile(`^/(metrics|healthz|readyz|listeners|rocketmq/|debug/)`)

var httpClient = &http.Client{Transport: &http.Transport{DisableCompression: true}}
