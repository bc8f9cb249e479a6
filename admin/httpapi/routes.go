package httpapi

import (
	_ "embed" // for the OpenAPI file
	"reflect"
	"strings"

	"github.com/duolog/duolog/protocol/mirrorapi"
)

//go:embed openapi.yaml
var openAPI []byte

type endpoint struct {
	method, path string
	public       bool // needs no authentication
	frequent     bool // a data path route, which does not invalidate cached list statistics
	in, out      reflect.Type
	serve        func(*call) (any, error)
}

// none is the type of empty parameters or an empty result.
type none struct{}

func routes() []endpoint {
	const message = "/topics/{topic}/messages/{partition}/{offset}"
	return []endpoint{
		public(on("GET /session", getSession)),
		public(on("POST /session", logIn)),
		public(on("DELETE /session", logOut)),
		public(on("GET /openapi.yaml", func(*call, none) (file, error) {
			return file{"application/yaml", "openapi.yaml", openAPI}, nil
		})),

		on("GET /overview", getOverview),
		on("GET /cluster", withKafka(getCluster)),
		on("POST /nodes/{node}/drain", withKafka(drainNode)),
		on("DELETE /nodes/{node}/drain", withKafka(cancelDrain)),
		on("DELETE /nodes/{node}", withKafka(removeNode)),
		on("PUT /quorum/voters/{node}", withKafka(addVoter)),
		on("DELETE /quorum/voters/{node}", withKafka(removeVoter)),
		on("GET /upgrade", withKafka(getUpgrade)),
		on("POST /upgrade/finalize", withKafka(finalizeUpgrade)),
		on("GET /settings", withKafka(getSettings)),
		on("PATCH /settings", withKafka(changeSettings)),
		on("GET /clients", listClients),
		on("GET /clients/by-id", listClientIDs),
		on("DELETE /clients", disconnectClient),

		on("GET /topics", listTopics),
		on("POST /topics", withKafka(createTopic)),
		on("GET /topics/{topic}", withKafka(getTopic)),
		on("PATCH /topics/{topic}", withKafka(alterTopic)),
		on("DELETE /topics/{topic}", withKafka(deleteTopic)),
		on("GET /topics/{topic}/configs", withKafka(getTopicConfigs)),
		on("POST /topics/{topic}/purge", withKafka(purgeTopic)),
		on("GET /topics/{topic}/placement", withKafka(getPartitionPlacements)),
		on("POST /topics/{topic}/moves", withKafka(movePartitions)),
		on("DELETE /topics/{topic}/moves", withKafka(cancelPartitionMoves)),
		on("DELETE /topics/{topic}/pins", withKafka(unpinPartitions)),

		on("GET /topics/{topic}/messages", readMessages),
		frequent(on("POST /topics/{topic}/messages", produceMessages)),
		on("GET /topics/{topic}/export", exportMessages),
		on("GET "+message, showMessage),
		on("GET "+message+"/body", downloadBody),
		on("POST "+message+"/resend", resendMessage),
		on("GET /schemas/template", getTemplate),
		on("GET /trace", withRocketMQ(trace)),

		on("GET /groups", listGroups),
		on("GET /group", withKafka(getGroup)),
		on("DELETE /group", withKafka(deleteGroup)),
		on("GET /group/running-info", withRocketMQ(getRunningInfo)),
		on("GET /group/configs", withKafka(getGroupConfigs)),
		on("PATCH /group/configs", withKafka(alterGroup)),
		on("POST /group/pause", withKafka(pauseGroup)),
		on("POST /group/resume", withKafka(resumeGroup)),
		on("POST /group/reset", withKafka(resetGroup)),
		frequent(on("POST /group/commit", withKafka(commit))),

		on("GET /dlq", listDeadLetterGroups),
		on("POST /dlq/resend", withRocketMQ(resendDeadLetters)),
		on("POST /dlq/purge", withRocketMQ(purgeDeadLetters)),

		on("GET /delayed", withRocketMQ(listDelayed)),
		on("GET /delayed/due", countDue),
		on("POST /delayed/recall", withRocketMQ(recallDelayed)),
		on("POST /delayed/deliver", withRocketMQ(deliverDelayed)),

		on("GET /transactions", withRocketMQ(listTransactions)),
		on("POST /transactions/resolve", withRocketMQ(resolveHalfMessage)),
		on("POST /transactions/abort", withKafka(abortTransaction)),

		on("GET /mqtt/sessions", withRocketMQ(listMQTTSessions)),
		on("GET /mqtt/session", withRocketMQ(getMQTTSession)),
		on("DELETE /mqtt/session", withRocketMQ(deleteMQTTSession)),
		on("DELETE /mqtt/subscription", withRocketMQ(deleteMQTTSubscription)),
		on("GET /mqtt/retained", withRocketMQ(listRetained)),
		on("DELETE /mqtt/retained", withRocketMQ(deleteRetained)),

		on("GET /mirrors", withRocketMQ(listMirrors)),
		on("POST /mirrors", withRocketMQ(createMirror)),
		on("GET /mirrors/{mirror}", withRocketMQ(getMirror)),
		on("PATCH /mirrors/{mirror}", withRocketMQ(updateMirror)),
		on("DELETE /mirrors/{mirror}", withRocketMQ(deleteMirror)),
		on("GET /mirrors/{mirror}/verify", withRocketMQ(verifyMirror)),
		on("POST /mirrors/{mirror}/accept", withRocketMQ(acceptFindings)),
		on("POST /mirrors/{mirror}/pause", withRocketMQ(controlMirror(mirrorapi.Pause))),
		on("POST /mirrors/{mirror}/resume", withRocketMQ(controlMirror(mirrorapi.Resume))),
		on("POST /mirrors/{mirror}/promote", withRocketMQ(promoteMirror)),
		on("POST /mirrors/{mirror}/failover", withRocketMQ(controlMirror(mirrorapi.Failover))),
		on("POST /mirrors/{mirror}/reverse", withRocketMQ(reverseMirror)),

		on("GET /users", withKafka(listUsers)),
		on("POST /users", withKafka(setUser)),
		on("DELETE /users", withKafka(removeUser)),
		on("GET /acls", withKafka(listACLs)),
		on("POST /acls", withKafka(addACL)),
		on("DELETE /acls", withKafka(removeACLs)),
		on("GET /acls/explain", withKafka(explainACL)),
		on("GET /quotas", withKafka(listQuotas)),
		on("PATCH /quotas", withKafka(changeQuota)),
	}
}

// on creates a route. See decode for the requirements on In.
func on[In, Out any](pattern string, handle func(*call, In) (Out, error)) endpoint {
	method, path, _ := strings.Cut(pattern, " ")
	return endpoint{method: method, path: path, in: reflect.TypeFor[In](), out: reflect.TypeFor[Out](),
		serve: func(c *call) (any, error) {
			var in In
			if err := c.decode(reflect.ValueOf(&in).Elem()); err != nil {
				return nil, err
			}
			return handle(c, in)
		}}
}

func public(r endpoint) endpoint {
	r.public = true
	return r
}

func frequent(r endpoint) endpoint {
	r.frequent = true
	return r
}
