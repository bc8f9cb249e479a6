package mirror

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
)

const (
	healthy  = `"problems":[]`
	promoted = `"topicStates":{"promoted":1}`
)

func TestCopiesAreReadOnlyUntilPromoted(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.produce("orders", "a", "b", "c")
		source.commit("billing", 2)
		target.mirror(source, protocol)
		target.has("orders", "0=a 1=b 2=c")
		target.isAt("billing", 2)
		target.status(healthy, `"lag":0`, `{"name":"billing","state":"copied"}`)

		err := target.kafka().ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
		if !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a Kafka producer got %v", err)
		}
		c, q := target.queue()
		for _, properties := range [][]client.Property{nil, {{Name: "DELAY", Value: "1"}}} {
			_, err = c.Send(t.Context(), q, &client.Outgoing{Body: []byte("x"), Properties: properties})
			if !strings.Contains(fmt.Sprint(err), "mirror") {
				t.Errorf("a RocketMQ producer with the properties %v got %v", properties, err)
			}
		}
		target.api("POST /topics/orders/purge", "422")
		target.api("DELETE /mirrors/old", "409")

		target.api("POST /mirrors/old/promote")
		for i := range 5 {
			source.produce("orders", fmt.Sprint(i))
			bubble.Sleep(2 * time.Second)
		}
		target.status(`"state":"promoting"`, "has not been idle")
		source.commit("billing", 7)
		settle()
		target.status(promoted, healthy, `"lagAtSwitch":0`)
		target.isAt("billing", 7)
		target.produce("orders", "own")
		target.api("DELETE /mirrors/old")
		target.api("GET /mirrors", "200 []")
		target.stop()
		target.start()
		target.has("orders", "0=a 1=b 2=c 3=0 4=1 5=2 6=3 7=4 8=own")
	})
}

func TestPreflight(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.produce("orders", "a")
		source.api(`POST /topics {"name":"taken"}`)
		target.api(`POST /topics {"name":"taken"}`)
		target.api(source.request(protocol, ""), `"created":false`, `topic \"taken\" cannot be mirrored`)
		target.api(source.request(protocol, `,"topics":["absent"]`), `"created":false`, "does not exist at the source")
		target.api(source.request(protocol, `,"exclude":"tak.*","dryRun":true`), `"created":false`, `"errors":[]`,
			`"name":"orders","partitions":1,"offsets":1`)
		target.api(source.request(protocol, `,"pattern":"("`), "400")
		target.api(target.request(protocol, ""), `"created":false`)
		source.stop()
		target.api(source.request(protocol, ""), "400", "cannot read")
		target.api("GET /mirrors", "200 []")
		target.api("GET /topics/orders", "404")
	})
}

func TestFollowsTopicsAndPartitions(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		target.api(source.request(protocol, `,"pattern":"order.*"`), `"created":true`)
		settle()
		source.api(`POST /topics {"name":"orders-eu","partitions":1}`)
		source.api(`POST /topics {"name":"other"}`)
		source.api(`PATCH /topics/orders {"partitions":3,"set":{"retention.ms":"7777000"}}`)
		source.produce("orders-eu", "a")
		settle()
		target.has("orders-eu", "0=a")
		target.status(healthy, `"name":"orders","state":"mirroring","partitions":3`, "!other")
		if protocol == "kafka" {
			target.api("GET /topics/orders/configs", "7777000")
		}

		target.api("POST /mirrors/old/promote?topic=orders-eu")
		settle()
		target.produce("orders-eu", "b")
		target.api("DELETE /mirrors/old?topic=orders&deleteTopics=true")
		settle()
		target.status(promoted)
		target.api("GET /topics/orders", "404")
	})
}

func TestReportsRetentionThatOvertakesTheCopy(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.produce("orders", "a")
		target.mirror(source, protocol)
		target.api("POST /mirrors/old/pause")
		settle()
		source.produce("orders", "b", "c")
		settle()
		target.status(`"state":"paused"`, `"lag":2`)
		source.api("POST /topics/orders/purge")
		source.produce("orders", "d")
		target.api("POST /mirrors/old/resume")
		settle()
		target.status(`"lost":2`, "deleted offsets 1 to 2 before they were copied", `"lag":0`)
		target.has("orders", "3=d")
		target.api("GET /mirrors", `"lost":2`)
	})
}

func TestReportsARecreatedTopic(t *testing.T) {
	for _, values := range [][]string{{"x"}, {"x", "y", "z"}} {
		eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
			source.produce("orders", "a", "b")
			target.mirror(source, protocol)
			target.stop()
			source.api("DELETE /topics/orders")
			source.api(`POST /topics {"name":"orders","partitions":1}`)
			source.produce("orders", values...)
			target.start()
			settle()
			target.status(`"failed":1`, "recreated")
			target.has("orders", "0=a 1=b")

			target.api("DELETE /topics/orders")
			settle()
			target.status(healthy, `"mirroring":1`, `"lag":0`)
		}, "shards.per.node=1") // the new topic is on the same broker
	}
}

func TestSurvivesAnOutageAndFailsOver(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.produce("orders", "a")
		target.mirror(source, protocol)
		source.stop()
		bubble.Sleep(time.Minute)
		target.status("the source is unavailable")
		source.start()
		source.produce("orders", "b")
		bubble.Sleep(time.Minute)
		target.status(healthy)

		target.api("POST /mirrors/old/pause")
		settle()
		source.produce("orders", "lost")
		source.commit("billing", 3)
		settle()
		source.stop()
		target.api("POST /mirrors/old/failover")
		bubble.Sleep(time.Second)
		target.status(promoted, `"lagAtSwitch":1`, `{"name":"billing","state":"clamped"}`)
		target.produce("orders", "c")
		target.has("orders", "0=a 1=b 2=c")
		target.isAt("billing", 2)
	})
}

func TestPromotionWaitsForOpenTransactions(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		payer := source.kafka(kgo.TransactionalID("payer"), kgo.TransactionTimeout(10*time.Minute))
		must.OK(t, payer.BeginTransaction())
		must.OK(t, payer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("a")}).FirstErr())
		target.mirror(source, "kafka")
		target.api("POST /mirrors/old/promote")
		settle()
		target.status("has an open transaction")
		target.has("orders", "")
		must.OK(t, payer.EndTransaction(t.Context(), kgo.TryCommit))
		settle()
		target.status(promoted)
		target.has("orders", "0=a")

		source.produce("orders", "forgotten")
		settle()
		target.status("has 1 later offsets, which are not copied")
	})
}

func TestAppendsLateMessages(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.produce("orders", "a")
		c, q := source.queue()
		_, err := c.Send(t.Context(), q, &client.Outgoing{
			Body: []byte("late"), Properties: []client.Property{{Name: "TIMER_DELAY_SEC", Value: "60"}},
		})
		must.OK(t, err)
		target.mirror(source, "rocketmq")
		target.api("POST /mirrors/old/promote")
		settle()
		target.status(promoted, `"delayed":1`)
		target.produce("orders", "own")
		target.api("DELETE /mirrors/old", "409", "1 delayed")
		bubble.Sleep(time.Minute)
		target.stop()
		target.start()
		settle()
		target.status(healthy, `"late":1`)
		target.api("DELETE /mirrors/old")
		target.has("orders", "0=a 1=own 2=late")
	})
}

func TestLeavesAGroupThatHasMoved(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.produce("orders", "a", "b", "c")
		source.commit("billing", 2)
		target.mirror(source, protocol)
		source.commit("billing", 0)
		settle()
		target.isAt("billing", 0)
		target.commit("billing", 3)
		source.commit("billing", 1)
		settle()
		target.isAt("billing", 3)
		target.status(`{"name":"billing","state":"moved"}`)
	})
}

func TestThrottle(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		for range 100 {
			source.produce("orders", strings.Repeat("x", 10_000))
		}
		target.api(source.request(protocol, `,"bytesPerSecond":20000`), `"created":true`)
		bubble.Sleep(25 * time.Second)
		ends, err := target.admin().ListEndOffsets(t.Context(), "orders")
		if got := ends["orders"][0].Offset; err != nil || got < 40 || got > 70 {
			t.Errorf("copied %d records (%v), want about 50", got, err)
		}
		target.api(`PATCH /mirrors/old {"bytesPerSecond":0}`)
		bubble.Sleep(2 * time.Second)
		target.status(`"lag":0`)
	})
}

var authorized = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:ANONYMOUS;User:copier",
}

func TestFollowsOnlyItsOwnACLsAndQuotas(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start(authorized...)
		target.start(authorized...)
		source.api(`POST /acls {"user":"theirs","action":"read","resource":"topic:orders"}`)
		source.api(`PATCH /quotas {"entity":{"user":"theirs"},"set":{"producer_byte_rate":1234}}`)
		target.api(`POST /acls {"user":"ours","action":"read","resource":"topic:orders"}`)
		target.mirror(source, "kafka")
		target.api("GET /acls", "theirs", "ours")
		target.api("GET /quotas", "1234")
		source.api("DELETE /acls?user=theirs")
		_, err := source.admin().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("theirs")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Remove: true}},
		}})
		must.OK(t, err)
		bubble.Sleep(time.Minute)
		target.api("GET /acls", "!theirs", "ours")
		target.api("GET /quotas", "200", "!1234")
	})
}

func TestSecuredSource(t *testing.T) {
	const password, key = "correct-horse", "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	for protocol, listener := range map[string]string{"kafka": "SASL_SSL", "rocketmq": "ROCKETMQ"} {
		pair(t, func(t *testing.T, source, target *node) {
			ca, err := authority.New("test")
			must.OK(t, err)
			certificate, private, err := ca.Issue("source", "127.0.0.1", time.Now().Add(time.Hour))
			must.OK(t, err)
			source.file("node.pem", private+certificate)
			source.file("passwords.key", key)
			source.start(append(authorized, source.listeners("PLAINTEXT", "ROCKETMQ", "HTTP", "SASL_SSL"),
				"ssl.keystore.location=node.pem", "ssl.keystore.type=PEM", "rocketmq.password.key.file=passwords.key",
				"authenticationEnabled=true")...)
			source.api(fmt.Sprintf(`POST /users {"user":"copier","password":%q,"rocketmq":true}`, password))
			source.api(`POST /topics {"name":"orders","partitions":1}`)
			source.produce("orders", "a")
			connection := func(password, ca string) string {
				return fmt.Sprintf(
					`"source":{"protocol":%q,"addresses":[%q],"user":"copier","password":%q,"tls":true,"ca":%q}`,
					protocol, source.address(listener), password, ca)
			}
			create := func(password, ca string) string {
				return `POST /mirrors {"name":"old",` + connection(password, ca) + "}"
			}

			target.start()
			target.api(create(password, ca.PEM), "400", "rocketmq.password.key.file")
			target.stop()
			target.file("passwords.key", key)
			target.start("rocketmq.password.key.file=passwords.key")
			target.api(create("wrong-password", ca.PEM), "400", "cannot read")
			target.api(create(password, ""), "400", "certificate")
			target.api(create(password, ca.PEM), `"created":true`)
			target.api("PATCH /mirrors/old {"+connection("wrong-password", ca.PEM)+"}", "400")
			target.stop()
			target.start()
			settle()
			target.has("orders", "0=a")
			target.status(healthy, `"user":"copier"`, "!"+password)
			if stored := target.contents("data"); !strings.Contains(stored, "copier") ||
				strings.Contains(stored+target.log.String(), password) {
				t.Error("the user name must be stored, and the password must be neither stored nor logged")
			}
		})
	}
}
