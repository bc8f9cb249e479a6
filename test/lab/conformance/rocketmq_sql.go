package conformance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// sqlMessages lists the properties of each test message.
var sqlMessages = []string{
	"", "n=5 region=eu", "n=5.5 region=us", "n=abc", "n=-3 m=5", "n=5 m=5", "n=99999999999", "n=true m=false",
}

// sqlCases lists expressions and the indexes of the messages that they match.
var sqlCases = []struct{ expression, found string }{
	{"n = 5 AND region IS NULL", "[5]"}, // the expression that subscribing consumers use
	{"n = 5", "[1,5]"},
	{"n = '5'", "[1,5]"},
	{"n <> 5", "[4]"},
	{"n > 4", "[1,5]"},
	{"n > 4.0", "[1,2,5,6]"},
	{"n > m", "[]"},
	{"n >= m", "[5]"},
	{"n = m", "[0,5]"},
	{"n <> m", "[1,2,3,4,6,7]"},
	{"n BETWEEN -3 AND 5", "[1,4,5]"},
	{"n NOT BETWEEN 0 AND 5", "[4]"},
	{"region IN ('eu', 'us')", "[1,2]"},
	{"region NOT IN ('eu')", "[2]"},
	{"region IS NULL", "[0,3,4,5,6,7]"},
	{"NOT region = 'eu'", "[]"},
	{"NOT (region = 'eu')", "[2]"},
	{"n CONTAINS '5'", "[1,2,5]"},
	{"n NOT CONTAINS '5'", "[3,4,6,7]"},
	{"n STARTSWITH '5' AND n ENDSWITH '5'", "[1,2,5]"},
	{"n = TRUE", "[7]"},
	{"m = FALSE", "[4,5,7]"},
	{"TRUE = n", "[]"},
	{"n", "[]"},
	{"n > 4 OR region = 'us'", "[1,5]"},
	{"region = 'us' OR n > 4", "[1,2,5]"},
	{"(n > 4) IS NULL", "[0]"},
	{"KEYS = 'message-1' AND MSG_REGION = 'DefaultRegion'", "[1]"},
	{"a /* none has it */ IS NULL AND n = 5L", "[1,5]"},
}

// rocketSQL filters by SQL92 expression with each kind of consumer. In the Go client only the push consumer supports
// this; the others send the expression with type TAG.
func (s *stage) rocketSQL(c rocketClient) {
	topic, first := s.rocketName("topic"), sqlCases[0].expression
	if c.jars == nil {
		g := s.rocketGo(topic)
		p := g.producer("producers")
		for i, properties := range append(slices.Clone(sqlMessages), "n=5") {
			m := g.message(fmt.Sprint("message ", i))
			for property := range strings.FieldsSeq(properties) {
				name, value, _ := strings.Cut(property, "=")
				m.WithProperty(name, value)
			}
			g.send(p, m)
		}
		var b inbox
		push, err := rocketmq.NewPushConsumer(consumer.WithNameServer(g.nameServers()), consumer.WithGroupName(g.group),
			consumer.WithInstance(g.group), consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
		g.check(err, "a push consumer")
		g.check(push.Subscribe(topic, consumer.MessageSelector{Type: consumer.SQL92, Expression: first}, b.take),
			"subscribe")
		g.check(push.Start(), "start it")
		g.atEnd(func() { _ = push.Shutdown() })
		g.await(&b, 2)
		g.until("the consumer has caught up", func() bool { return push.GetOffsetDiffMap()[topic] == 0 })
		s.equal("messages", compact(b.count(func(m *primitive.MessageExt) string { return body(m) })),
			`{"message 5":1,"message 8":1}`)
		return
	}
	args, want := append(slices.Clone(sqlMessages), "--"), []string{
		"pushed", `{"message 5":1,"wanted":1}`, "polled", `["message 5","wanted"]`, "a wrong expression", "23",
	}
	for _, v := range sqlCases {
		args = append(args, v.expression)
		want = append(want, v.expression, v.found)
	}
	s.expect(s.found(s.rocket(c, "sql", topic, args...)), want...)
}
