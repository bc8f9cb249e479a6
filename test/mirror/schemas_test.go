package mirror

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// withRegistry returns the member of a request that names this node's schema registry.
func (n *node) withRegistry() string {
	return fmt.Sprintf(`"registry":{"urls":["http://127.0.0.1:1","http://%s/api/v1/registry"]}`, n.address("HTTP"))
}

func (n *node) register(subject, kind string, parts ...string) {
	n.t.Helper()
	n.api(fmt.Sprintf(`POST /registry/subjects/%s/versions {"schema":"\"%s\""}`, subject, kind), parts...)
}

// withSchemas runs a test with running nodes, and the topic "orders" with a schema at the source.
func withSchemas(t *testing.T, test func(source, target *node)) {
	pair(t, func(_ *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.register("orders-value", "int")
		test(source, target)
	})
}

func TestSchemasFollowUntilPromotion(t *testing.T) {
	withSchemas(t, func(source, target *node) {
		target.api(source.request("kafka", ","+source.withRegistry()), `"created":true`, `"versions":1`)
		target.register("orders-value", "bytes", "42205")
		source.register("orders-value", "long")
		target.api("GET /registry/schemas/ids/2", "200", "long")

		source.register("gone", "string")
		source.api(`PUT /registry/mode/orders-value {"mode":"READONLY"}`)
		target.stop()
		target.start()
		settle()
		target.api("GET /registry/subjects", `["gone","orders-value"]`)
		target.status(`"subjects":2,"versions":3,"differences":0`, `"writable":false`)
		source.api("DELETE /registry/subjects/gone")
		source.api("DELETE /registry/subjects/gone?permanent=true")

		source.register("last", "double")
		source.api(`PUT /registry/mode {"mode":"READONLY"}`)
		target.api("POST /mirrors/old/promote")
		settle()
		target.api("GET /registry/subjects?deleted=true", `["last","orders-value"]`)
		target.register("orders-value", "float", "42205")
		target.register("new", "float", `"id":1000005`)

		source.api("DELETE /registry/mode")
		source.register("late", "bytes")
		target.api("GET /mirrors/old/verify", `"name":"schema:late"`, "duolog schema import", `!schema:new`)
		target.status(`"writable":true`, "lacks 1 version", "duolog schema export")
	})
}

func TestSchemaConflictPreventsPromotion(t *testing.T) {
	withSchemas(t, func(source, target *node) {
		target.register("own", "string")
		target.api(source.request("kafka", ","+source.withRegistry()), `"created":false`, "id 1 already belongs")
		target.mirror(source, "kafka")
		target.api("PATCH /mirrors/old {" + source.withRegistry() + "}")
		target.api("POST /mirrors/old/promote", "409", "schema:orders-value")
		target.api("DELETE /registry/subjects/own")
		target.api("DELETE /registry/subjects/own?permanent=true")
		target.api("POST /mirrors/old/promote")
		settle()
		target.status(`"state":"promoted"`)
		target.api("GET /registry/schemas/ids/1", "int")
	})
}

func TestFailoverMakesRegistryWritable(t *testing.T) {
	withSchemas(t, func(source, target *node) {
		target.api(source.request("kafka", ","+source.withRegistry()), `"created":true`)
		settle()
		source.stop()
		target.api("GET /registry/schemas/ids/1", "200")
		target.api("GET /registry/schemas/ids/2", "50003")
		target.api("POST /mirrors/old/failover")
		bubble.Sleep(time.Second)
		target.register("orders-value", "long", `"version":2,"id":1000002`)
	})
}

func TestSecuredRegistry(t *testing.T) {
	const password = "correct-horse"
	withSchemas(t, func(source, target *node) {
		t := source.t
		ca, err := authority.New("test")
		must.OK(t, err)
		certificate, private, err := ca.Issue("registry", "127.0.0.1", time.Now().Add(time.Hour))
		must.OK(t, err)
		own, err := tls.X509KeyPair([]byte(certificate), []byte(private))
		must.OK(t, err)
		listener, err := source.network.Listen("127.0.0.1:9000")
		must.OK(t, err)
		pages := map[string]string{
			"/subjects": `["a"]`, "/subjects/a/versions": `[1]`, "/subjects/a/versions/1": `{"id":7,"schema":"{ broken"}`,
		}
		server := &http.Server{ErrorLog: log.New(io.Discard, "", 0)}
		server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, given, _ := r.BasicAuth(); given != password {
				w.WriteHeader(http.StatusUnauthorized)
			} else if pages[r.URL.Path] == "" {
				w.WriteHeader(http.StatusNotFound)
			}
			fmt.Fprint(w, pages[r.URL.Path])
		})
		go func() { // until Close
			_ = server.Serve(tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{own}}))
		}()
		defer func() { must.OK(t, server.Close()) }()
		create := func(password, ca string) string {
			return source.request("kafka",
				fmt.Sprintf(`,"registry":{"urls":["https://copier:%s@127.0.0.1:9000"],"ca":%q}`, password, ca))
		}

		target.api(create(password, ca.PEM), "400", "rocketmq.password.key.file")
		target.stop()
		target.file("passwords.key", strings.Repeat("k", 32))
		target.start("rocketmq.password.key.file=passwords.key")
		target.api(create("wrong", ca.PEM), "400", "cannot read the schema registry", "401")
		target.api(create(password, ""), "400", "cannot read the schema registry")
		target.api(create(password, ca.PEM), `"created":true`, "!"+password)
		settle()
		target.api("GET /registry/subjects/a/versions/1", `"id":7`, "{ broken")
		target.status(healthy, "https://127.0.0.1:9000", "!"+password)
		if strings.Contains(target.contents("data")+target.log.String(), password) {
			t.Error("the password must be neither stored nor logged")
		}
	})
}

func TestReverseCopiesNewSchemas(t *testing.T) {
	withSchemas(t, func(source, target *node) {
		target.api(source.request("kafka", ","+source.withRegistry()), `"created":true`)
		target.api("POST /mirrors/old/promote")
		settle()
		source.api(`PUT /registry/mode {"mode":"READONLY"}`)
		target.register("orders-value", "long", `"id":1000002`)
		target.api(copyBack, applied)
		settle()
		target.register("new", "string", `"id":1000003`)
		settle()
		source.api("GET /registry/subjects/orders-value/versions/2", `"id":1000002`)
		source.api("GET /registry/schemas/ids/1000003", "200", "string")
	})
}
