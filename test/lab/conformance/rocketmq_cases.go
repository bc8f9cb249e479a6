package conformance

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A rocketCase is a test case that each client that supports it runs against duolog and Apache RocketMQ, with identical
// results. The steps are in programs/rocketmq and rocketmq_go_*.go.
type rocketCase struct {
	name string
	want []string // expected results, as pairs of name and compact JSON
}

var rocketCases = []rocketCase{
	{name: "sends", want: []string{
		"states", `["SEND_OK"]`,
		"messages",
		`{"account 0":5,"account 1":5,"account 2":5,"account 3":5,"async":5,"batch":5,"long":3,"one-way":5,"sync":5}`,
		"accounts in order, each in a queue", "true",
		"long bodies", `{"LZ4":1,"ZLIB":1,"ZSTD":1,"short":40}`,
	}},
	{name: "request", want: []string{"answer", `"answer to What time is it?"`, "silence", "10006"}},
	{name: "transactions", want: []string{
		"states",
		`{"asked, committed":"UNKNOW","asked, rolled back":"UNKNOW","committed":"COMMIT_MESSAGE","rolled back":"ROLLBACK_MESSAGE"}`,
		"asked", `["asked, committed of true","asked, rolled back of true"]`,
		"messages", `{"asked, committed [transaction]":1,"committed [transaction]":1,"plain":1}`,
	}},
	{name: "pull", want: []string{
		"all", `"FOUND 0 1 2 3 4 5 6 7 8 9, next 10 of 0-10"`,
		"some", `"FOUND 3 4 5 6, next 7 of 0-10"`,
		"a tag", `"FOUND 1 3 5 7 9, next 10 of 0-10"`,
		"no tag", `"NO_MATCHED_MSG, next 10 of 0-10"`,
		"at the end", `"NO_NEW_MSG, next 10 of 0-10"`,
		"behind the end", `"OFFSET_ILLEGAL, next 10 of 0-10"`,
		"waiting", `"FOUND 10, next 11 of 0-11"`,
		"offsets", `[0,11,7,0,11]`,
		"goes on at", "7", "after seek", "4", "from the beginning", "[0,1,2,3,4,5,6,7,8,9,10]",
	}},
	{name: "broadcast", want: []string{"messages of member 0", "20", "messages of member 1", "20"}},
	{name: "progress", want: []string{
		"new groups", `{"CONSUME_FROM_LAST_OFFSET":{"old":3},"CONSUME_FROM_TIMESTAMP":{"old":3}}`,
		"a known group", `{"new":4}`,
	}},
	{name: "reset", want: []string{"messages", `{"0":2,"1":2,"2":2,"3":2,"4":2,"5":2,"6":2,"7":2}`}},
	{name: "retry", want: retried},
	{name: "orderly", want: []string{
		"dead letters", `{"bad of the topic: true":1}`,
		"messages", `{"bad":4,"patience":3,"plain":38}`,
		"out of order", "false",
	}},
	{name: "delay", want: []string{
		"fifty days", "13",
		"delays",
		`{"level 1":"in time","level 2":"in time","milliseconds":"in time","seconds":"in time","time":"in time","time that has passed":"in time"}`,
		"messages",
		`{"at once":1,"level 1":1,"level 2":1,"milliseconds":1,"seconds":1,"time":1,"time that has passed":1}`,
	}},
	{name: "properties", want: []string{"properties", compact(deliveryProperties)}},
	{name: "recall", want: []string{"recalled", "true", "kept", `"SEND_OK"`, "messages", `{"at once":1,"kept":1}`}},
	{name: "find", want: []string{
		"one key", "1", "a common key", "6", "at most two of a broker", "true", "no such key", "0",
		"by unique id", `"message 5"`, "by offset id", `"message 5"`,
	}},
	{name: "tags", want: []string{"pushed", `{"blue":10,"red":10}`, "polled", `{"blue":10,"red":10}`}},
	{name: "trace", want: []string{"steps", `["Pub, well","SubAfter, well","SubBefore, well"]`}},
}

// deliveryProperties are the system properties that consumers see after delays and retries. Values that vary between
// runs are omitted.
var deliveryProperties = map[string]string{
	"at once, 0 times before": "KEYS=at-once MSG_REGION=DefaultRegion TRACE_ON=true WAIT=true",
	"bad level, 0 times before": "DELAY=1 KEYS=bad-level MSG_REGION=DefaultRegion REAL_QID REAL_TOPIC=TOPIC " +
		"TRACE_ON=true WAIT=true",
	"bad level, 1 times before": "DELAY=2 KEYS=bad-level MSG_REGION=DefaultRegion ORIGIN_MESSAGE_ID REAL_QID " +
		"REAL_TOPIC=%RETRY%GROUP RETRY_TOPIC=TOPIC TRACE_ON=true WAIT=false",
	"bad, 0 times before": "KEYS=bad MSG_REGION=DefaultRegion REAL_QID REAL_TOPIC=TOPIC TIMER_DELAY_MS=1500 " +
		"TIMER_DEQUEUE_MS TIMER_ENQUEUE_MS TIMER_OUT_MS TRACE_ON=true WAIT=true",
	"bad, 1 times before": "DELAY=2 KEYS=bad MSG_REGION=DefaultRegion ORIGIN_MESSAGE_ID REAL_QID " +
		"REAL_TOPIC=%RETRY%GROUP RETRY_TOPIC=TOPIC TIMER_DEQUEUE_MS TIMER_ENQUEUE_MS TIMER_OUT_MS TRACE_ON=true " +
		"WAIT=false",
	"level 0, 0 times before": "DELAY=0 KEYS=level-0 MSG_REGION=DefaultRegion TRACE_ON=true WAIT=true",
	"level, 0 times before": "DELAY=1 KEYS=level MSG_REGION=DefaultRegion REAL_QID REAL_TOPIC=TOPIC " +
		"TRACE_ON=true WAIT=true",
	"seconds, 0 times before": "KEYS=seconds MSG_REGION=DefaultRegion REAL_QID REAL_TOPIC=TOPIC TIMER_DELAY_SEC=2 " +
		"TIMER_DEQUEUE_MS TIMER_ENQUEUE_MS TIMER_OUT_MS TRACE_ON=true WAIT=true",
}

func compact(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // strings always marshal
	}
	return string(b)
}

// retried is the expected result, with two retries, for one message that fails once and one that always fails.
var retried = []string{
	"failures",
	`{"bad, 0 times before":1,"bad, 1 times before":1,"bad, 2 times before":1,"good at last, 0 times before":1}`,
	"successes", `{"good at last, 1 times before":1}`,
	"under another topic", "false",
	"dead letters", `{"bad of the topic: true":1}`,
}

// supports reports whether the client can run a test case.
func (c rocketClient) supports(tc string) bool {
	if c.jars == nil {
		return rocketGoCases[tc] != nil
	}
	return tc != "tags" && (tc != "recall" || c.name == "rocketmq-java-5") // rocketTag covers tags for Java
}

// earliness returns how early a delayed message may arrive. Apache RocketMQ rounds to seconds.
func (r *runner) earliness() time.Duration {
	if r.original {
		return time.Second
	}
	return time.Millisecond // timestamps are rounded to milliseconds
}

func (s *stage) runRocketCase(c rocketClient, tc rocketCase) {
	var f findings
	if c.jars == nil {
		g := s.rocketGo(s.rocketName("topic"))
		rocketGoCases[tc.name](g)
		f = g.found
	} else {
		f = s.found(s.rocket(c, tc.name, s.rocketName("topic"), fmt.Sprint(s.runner.earliness().Milliseconds())))
	}
	s.expect(f, tc.want...)
}

// rocketPop switches a group to POP mode with mqadmin and consumes with it.
func rocketPop(s *stage) {
	topic, group := s.rocketSetUp("NORMAL", "")
	s.contains("the mode", s.mqadmin("setConsumeMode", "-c", s.runner.cluster(), "-t", topic, "-g", group, "-m", "POP"),
		"consume mode[POP]")
	s.expect(s.found(s.rocket(rocketClients[1], "pop", topic)),
		"failures", `{"good at last, 0 times before":1}`,
		"successes", `{"good at last, 1 times before":1,"plain, 0 times before":39}`,
		"pulled", "0", "under another topic", "0")
}

// rocketRetriesKafka fails a Kafka-produced record in a RocketMQ consumer and reads the dead letter with a Kafka
// client.
func (s *stage) rocketRetriesKafka(c rocketClient) {
	topic := s.newTopic("by-kafka", 1)
	writer := s.franz(kgo.DefaultProduceTopic(topic))
	s.check(writer.ProduceSync(s.ctx, kgo.StringRecord("good at last"), kgo.StringRecord("bad")).FirstErr(),
		"franz-go writes")
	if c.jars == nil {
		g := s.rocketGo(topic)
		g.makeKnown()
		g.fails()
		s.expect(g.found, retried...)
	} else {
		s.expect(s.found(s.rocket(c, "retry", topic, "written")), retried...)
	}
	dead := s.fetchAll(1, "dlq."+s.rocketName("group"))
	s.equal("the dead letter", *dead[0].Value, "bad")
}

// rocketGroupByKafkaTools consumes Kafka-produced records with a RocketMQ consumer and checks its offsets with
// kafka-consumer-groups.
func rocketGroupByKafkaTools(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	writeFranz(s, samples(topic, "none", sampleCount))
	g := &rocketGo{stage: s, topic: topic, group: s.own("group")}
	var b inbox
	c := g.consumer(g.group, topic, b.take)
	g.await(&b, sampleCount)
	g.until("the consumer has caught up", func() bool { return c.GetOffsetDiffMap()[topic] == 0 })
	s.check(c.Shutdown(), "stop the consumer, which commits")
	s.until("its commits have arrived", func() bool { // the group may also commit offsets for its retry topic
		committed := s.offsets(g.group)
		for p := range samplePartitions {
			if committed[fmt.Sprintf("%s/%d", topic, p)] != 14 {
				return false
			}
		}
		return true
	})
	want := []string{"GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID"}
	for p := range samplePartitions {
		want = append(want, fmt.Sprintf("%s %s %d 14 14 0 - - -", g.group, topic, p))
	}
	s.sameRows("describe", s.mustTool(groupsTool, "--describe", "--group", g.group), want)
}
