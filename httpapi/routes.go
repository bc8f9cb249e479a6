package httpapi

import (
	_ "embed" // for the OpenAPI file
	"reflect"
	"strings"
)

//go:embed openapi.yaml
var openAPI []byte

type route struct {
	method, path string
	public       bool // needs no authentication
	frequent     bool // a data path route, which does not invalidate cached list statistics
	in, out      reflect.Type
	serve        func(*call) (any, error)
}

// none is the type of empty parameters or an empty result.
type none struct{}

func routes() []route {
	const message = "/topics/{topic}/messages/{partition}/{offset}"
	return []route{
		public(on("GET /session", getSession)),
		public(on("POST /session", logIn)),
		public(on("DELETE /session", logOut)),
		public(on("GET /openapi.yaml", func(*call, none) (file, error) { return file{"application/yaml", "openapi.yaml", openAPI}, nil })),

		on("GET /overview", getOverview),
		on("GET /cluster", byKafka(getCluster)),
		on("POST /nodes/{node}/drain", byKafka(drainNode)),
		on("DELETE /nodes/{node}/drain", byKafka(cancelDrain)),
		on("DELETE /nodes/{node}", byKafka(removeNode)),
		on("PUT /quorum/voters/{node}", byKafka(addVoter)),
		on("DELETE /quorum/voters/{node}", byKafka(removeVoter)),
		on("GET /settings", byKafka(getSettings)),
		on("PATCH /settings", byKafka(changeSettings)),
		on("GET /clients", listClients),
		on("DELETE /clients", disconnectClient),

		on("GET /topics", listTopics),
		on("POST /topics", byKafka(createTopic)),
		on("GET /topics/{topic}", byKafka(getTopic)),
		on("PATCH /topics/{topic}", byKafka(alterTopic)),
		on("DELETE /topics/{topic}", byKafka(deleteTopic)),
		on("GET /topics/{topic}/configs", byKafka(getTopicConfigs)),
		on("POST /topics/{topic}/purge", byKafka(purgeTopic)),

		on("GET /topics/{topic}/messages", byRocketMQ(readMessages)),
		frequent(on("POST /topics/{topic}/messages", byRocketMQ(produce))),
		on("GET "+message, byRocketMQ(getMessage)),
		on("GET "+message+"/body", byRocketMQ(downloadBody)),
		on("POST "+message+"/resend", byRocketMQ(resendMessage)),
		on("GET /trace", byRocketMQ(trace)),

		on("GET /groups", listGroups),
		on("GET /group", byKafka(getGroup)),
		on("DELETE /group", byKafka(deleteGroup)),
		on("GET /group/configs", byKafka(getGroupConfigs)),
		on("PATCH /group/configs", byKafka(alterGroup)),
		on("POST /group/pause", byKafka(pauseGroup)),
		on("POST /group/resume", byKafka(resumeGroup)),
		on("POST /group/reset", byKafka(resetGroup)),
		frequent(on("POST /group/commit", byKafka(commit))),

		on("GET /dlq", listDeadLetterGroups),
		on("POST /dlq/resend", byRocketMQ(resendDeadLetters)),
		on("POST /dlq/purge", byRocketMQ(purgeDeadLetters)),

		on("GET /delayed", byRocketMQ(listDelayed)),
		on("GET /delayed/due", countDue),
		on("POST /delayed/recall", byRocketMQ(recallDelayed)),
		on("POST /delayed/deliver", byRocketMQ(deliverDelayed)),

		on("GET /transactions", byRocketMQ(listTransactions)),
		on("POST /transactions/resolve", byRocketMQ(resolveHalfMessage)),
		on("POST /transactions/abort", byKafka(abortTransaction)),

		on("GET /users", byKafka(listUsers)),
		on("POST /users", byKafka(setUser)),
		on("DELETE /users", byKafka(removeUser)),
		on("GET /acls", byKafka(listACLs)),
		on("POST /acls", byKafka(addACL)),
		on("DELETE /acls", byKafka(removeACLs)),
		on("GET /acls/explain", byKafka(explainACL)),
		on("GET /quotas", byKafka(listQuotas)),
		on("PATCH /quotas", byKafka(changeQuota)),
	}
}

// on creates a route. See decode for the requirements on In.
func on[In, Out any](pattern string, handle func(*call, In) (Out, error)) route {
	method, path, _ := strings.Cut(pattern, " ")
	return route{method: method, path: path, in: reflect.TypeFor[In](), out: reflect.TypeFor[Out](), serve: func(c *call) (any, error) {
		var in In
		if err := c.decode(reflect.ValueOf(&in).Elem()); err != nil {
			return nil, err
		}
		return handle(c, in)
	}}
}

func public(r route) route {
	r.public = true
	return r
}

func frequent(r route) route {
	r.frequent = true
	return r
}
