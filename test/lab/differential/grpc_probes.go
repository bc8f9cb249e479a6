package differential

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func grpcProbes() []grpcProbe {
	return slices.Concat(routeProbes(), settingsProbes(), fieldProbes(), typeProbes(), producerProbes(),
		receiveProbes(), leaseProbes())
}

// invalidNames change the topic or the group of a probe's calls.
var invalidNames = []struct {
	name   string
	change func(s *grpcSession)
}{
	{"no topic", func(s *grpcSession) { s.topic = nil }},
	{"invalid topic", func(s *grpcSession) { s.topic.Name = "a b" }},
	{"missing topic", func(s *grpcSession) { s.topic.Name += "-missing" }},
	{"no group", func(s *grpcSession) { s.group = nil }},
	{"invalid group", func(s *grpcSession) { s.group.Name = "a b" }},
	{"namespace", func(s *grpcSession) { s.topic.ResourceNamespace, s.group.ResourceNamespace = "shop", "shop" }},
}

// withNames returns a probe for each of invalidNames.
func withNames(prefix string, prepare, run func(s *grpcSession)) (list []grpcProbe) {
	for _, n := range invalidNames {
		list = append(list, grpcProbe{name: prefix + ": " + n.name, run: func(s *grpcSession) {
			if prepare != nil {
				prepare(s)
			}
			n.change(s)
			run(s)
		}})
	}
	return list
}

func routeProbes() []grpcProbe {
	query := func(s *grpcSession) {
		s.call("consumer", "QueryRoute", &v2.QueryRouteRequest{Topic: s.topic, Endpoints: s.endpoints},
			&v2.QueryRouteResponse{})
		s.call("consumer", "QueryAssignment",
			&v2.QueryAssignmentRequest{Topic: s.topic, Group: s.group, Endpoints: s.endpoints},
			&v2.QueryAssignmentResponse{})
	}
	list := append(withNames("route", nil, query), grpcProbe{name: "route: ordered group", group: ordered, run: query})
	for _, kind := range messageTypes {
		list = append(list, grpcProbe{name: "route: " + kind, messageType: kind, run: query})
	}
	for _, permission := range []string{"0", "2", "4"} {
		list = append(list, grpcProbe{name: "route: permission " + permission, permission: permission, run: query})
	}
	return list
}

const ordered = `"consumeMessageOrderly":true`

var messageTypes = []string{"NORMAL", "FIFO", "DELAY", "TRANSACTION", "PRIORITY", "MIXED"}

func settingsProbes() []grpcProbe {
	heartbeat := func(s *grpcSession, role string) {
		s.call(role, "Heartbeat", &v2.HeartbeatRequest{Group: s.group}, &v2.HeartbeatResponse{})
	}
	producer := func(s *grpcSession) {
		s.startProducer(s.topic)
		heartbeat(s, "producer")
	}
	consumer := func(kind v2.ClientType, filter *v2.FilterExpression) func(s *grpcSession) {
		return func(s *grpcSession) {
			s.startConsumer(kind, filter)
			heartbeat(s, "consumer")
			s.call("consumer", "NotifyClientTermination", &v2.NotifyClientTerminationRequest{Group: s.group},
				&v2.NotifyClientTerminationResponse{})
		}
	}
	push := consumer(v2.ClientType_PUSH_CONSUMER, tagFilter("a || b"))
	return append(withNames("settings", nil, push), []grpcProbe{
		{name: "settings: producer", run: producer},
		{name: "settings: producer of a MIXED topic", messageType: "MIXED", run: producer},
		{name: "settings: producer without topics", run: func(s *grpcSession) { s.startProducer() }},
		{name: "settings: simple consumer", run: consumer(v2.ClientType_SIMPLE_CONSUMER, tagFilter("*"))},
		{name: "settings: no filter", run: consumer(v2.ClientType_SIMPLE_CONSUMER, nil)},
		{name: "settings: invalid SQL", run: consumer(v2.ClientType_SIMPLE_CONSUMER, sqlFilter("a >"))},
		{name: "settings: ordered group", group: ordered, run: push},
		{name: "settings: exponential backoff", run: push, group: `"retryMaxTimes":2,"groupRetryPolicy":` +
			`{"type":"EXPONENTIAL","exponentialRetryPolicy":{"initial":1000,"max":4000,"multiplier":2}}`},
		{name: "settings: empty", run: func(s *grpcSession) { s.telemetry("producer", &v2.Settings{}) }},
		{name: "settings: heartbeat first", run: func(s *grpcSession) { heartbeat(s, "consumer") }},
	}...)
}

func sqlFilter(expression string) *v2.FilterExpression {
	return &v2.FilterExpression{Type: v2.FilterType_SQL, Expression: expression}
}

type properties = v2.SystemProperties

// roundTrip sends a changed message to a topic of a type, and receives it if it was accepted.
func roundTrip(name, messageType string, change func(m *v2.Message, p *properties)) grpcProbe {
	return grpcProbe{name: name, messageType: messageType, run: func(s *grpcSession) {
		s.subscribe()
		m := s.message()
		change(m, m.SystemProperties)
		sent := s.send(m)
		if sent == nil || m.SystemProperties.GetDeliveryTimestamp().AsTime().After(time.Now().Add(time.Minute)) {
			return
		}
		if m.SystemProperties.MessageType == v2.MessageType_TRANSACTION {
			s.endTransaction(sent.MessageId, sent.TransactionId, v2.TransactionResolution_COMMIT)
		}
		s.receive(s.receiveRequest())
	}}
}

// fieldProbes try valid, empty and invalid values of each field of a message.
func fieldProbes() (list []grpcProbe) {
	add := func(name string, change func(m *v2.Message, p *properties)) {
		list = append(list, roundTrip("send: "+name, "MIXED", change))
	}
	for _, text := range []struct{ name, value string }{
		{"plain", "grün"}, {"empty", ""}, {"blank", " "}, {"no-break space", "\u00a0"}, {"wide space", "a\u3000b"},
		{"with a bar", "a|b"}, {"with a tab", "a\tb"}, {"with separators", "a\x02b\x01c"},
		{"64 bytes", strings.Repeat("x", 64)},
	} {
		v := text.value
		add("tag "+text.name, func(_ *v2.Message, p *properties) { p.Tag = &v })
		add("key "+text.name, func(_ *v2.Message, p *properties) { p.Keys = []string{"k", v} })
		add("message group "+text.name, func(_ *v2.Message, p *properties) { p.MessageGroup = &v })
		add("id "+text.name, func(_ *v2.Message, p *properties) { p.MessageId = v })
		add("trace context "+text.name, func(_ *v2.Message, p *properties) { p.TraceContext = &v })
		add("born host "+text.name, func(_ *v2.Message, p *properties) { p.BornHost = v })
		add("property name "+text.name, func(m *v2.Message, _ *properties) { m.UserProperties[v] = "v" })
		add("property value "+text.name, func(m *v2.Message, _ *properties) { m.UserProperties["n"] = v })
	}
	for _, name := range strings.Fields(`TAGS DELAY TTL __BORNHOST ORIGIN_GROUP CHECK_IMMUNITY_TIME_IN_SECONDS
		TRACE_CONTEXT TRANSACTION_CHECK_TIMES __transactionId__ REDIRECT PROPERTY_FORWARD_QUEUE_ID INNER_BASE
		__RMQ.TRANSIENT.X`) {
		add("property "+name, func(m *v2.Message, _ *properties) { m.UserProperties[name] = "1" })
	}
	for _, n := range []int{128, 129} {
		add(fmt.Sprint(n, " properties"), func(m *v2.Message, _ *properties) {
			for i := range n {
				m.UserProperties[fmt.Sprint("n", i)] = "v"
			}
		})
	}
	for _, n := range []int{16 << 10, 16<<10 + 1} {
		add(fmt.Sprint(n, " bytes of properties"), func(m *v2.Message, p *properties) {
			p.Keys, m.UserProperties["n"] = []string{"a", "b"}, strings.Repeat("v", n-3)
		})
	}
	for _, n := range []int{0, 1 << 20, 4<<20 + 1} {
		add(fmt.Sprint("body of ", n, " bytes"), func(m *v2.Message, _ *properties) { m.Body = make([]byte, n) })
	}
	for _, delay := range []time.Duration{-time.Hour, 2 * time.Second, 48 * time.Hour, 1000 * time.Hour} {
		add(fmt.Sprint("delay of ", delay), func(_ *v2.Message, p *properties) { p.DeliveryTimestamp = in(delay) })
	}
	add("gzip body", func(m *v2.Message, p *properties) {
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, _ = w.Write(m.Body) // a buffer does not fail
		_ = w.Close()
		m.Body, p.BodyEncoding = compressed.Bytes(), v2.Encoding_GZIP
	})
	add("invalid gzip body", func(_ *v2.Message, p *properties) { p.BodyEncoding = v2.Encoding_GZIP })
	add("wrong digest", func(_ *v2.Message, p *properties) {
		p.BodyDigest = &v2.Digest{Type: v2.DigestType_CRC32, Checksum: "0"}
	})
	add("no born time", func(_ *v2.Message, p *properties) { p.BornTimestamp = nil })
	add("fields of received messages", func(_ *v2.Message, p *properties) {
		p.QueueId = 7
		p.QueueOffset = new(int64(7))
		p.DeliveryAttempt = new(int32(7))
		p.ReceiptHandle = new("x")
		p.StoreHost, p.DeadLetterQueue = "x", &v2.DeadLetterQueue{Topic: "x", MessageId: "x"}
	})
	add("negative priority", func(_ *v2.Message, p *properties) { setPriority(p, -1) })
	for _, d := range []time.Duration{time.Minute, 2 * time.Hour} {
		add(fmt.Sprint("first check after ", d), func(_ *v2.Message, p *properties) {
			transactional(p)
			p.OrphanedTransactionRecoveryDuration = durationpb.New(d)
		})
	}
	add("delayed transaction", func(_ *v2.Message, p *properties) {
		p.MessageType, p.DeliveryTimestamp = v2.MessageType_TRANSACTION, in(time.Hour)
	})
	return list
}

func in(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(time.Now().Add(d)) }

// transactional makes a message transactional, and postpones its check so that it does not race with the decision.
func transactional(p *properties) {
	p.MessageType, p.OrphanedTransactionRecoveryDuration = v2.MessageType_TRANSACTION, durationpb.New(time.Hour)
}

func setPriority(p *properties, priority int32) {
	const field = 22 // newer than the generated package
	p.ProtoReflect().SetUnknown(
		protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.VarintType), uint64(priority)))
}

// typeProbes send each combination of declared type and fields to each type of topic.
func typeProbes() (list []grpcProbe) {
	for _, topic := range messageTypes {
		for _, m := range []struct {
			name   string
			change func(p *properties)
		}{
			{"no type", func(p *properties) { p.MessageType = v2.MessageType_MESSAGE_TYPE_UNSPECIFIED }},
			{"FIFO without a group", func(p *properties) { p.MessageType = v2.MessageType_FIFO }},
			{"DELAY without a time", func(p *properties) { p.MessageType = v2.MessageType_DELAY }},
			{"NORMAL with a group", func(p *properties) { p.MessageGroup = new("g") }},
			{"NORMAL with a time", func(p *properties) { p.DeliveryTimestamp = in(-time.Hour) }},
			{"NORMAL with a priority", func(p *properties) { setPriority(p, 3) }},
			{"a group and a time", func(p *properties) {
				p.MessageGroup, p.DeliveryTimestamp = new("g"), in(-time.Hour)
			}},
			{"TRANSACTION", transactional},
		} {
			list = append(list, roundTrip("type: "+m.name+" to "+topic, topic,
				func(_ *v2.Message, p *properties) { m.change(p) }))
		}
	}
	return list
}

func (s *grpcSession) endTransaction(messageID, id string, resolution v2.TransactionResolution) {
	s.call("producer", "EndTransaction", &v2.EndTransactionRequest{
		Topic: s.topic, MessageId: messageID, TransactionId: id, Resolution: resolution,
	}, &v2.EndTransactionResponse{})
}

func producerProbes() []grpcProbe {
	send := func(s *grpcSession) { s.send(s.message()) }
	recall := func(s *grpcSession, handle string) {
		s.call("producer", "RecallMessage", &v2.RecallMessageRequest{Topic: s.topic, RecallHandle: handle},
			&v2.RecallMessageResponse{})
	}
	decide := func(resolutions ...v2.TransactionResolution) func(s *grpcSession) {
		return func(s *grpcSession) {
			m := s.message()
			transactional(m.SystemProperties)
			sent := s.send(m)
			for _, resolution := range resolutions {
				s.endTransaction(sent.GetMessageId(), sent.GetTransactionId(), resolution)
			}
		}
	}
	const commit, rollback = v2.TransactionResolution_COMMIT, v2.TransactionResolution_ROLLBACK
	return append(withNames("send", nil, send), []grpcProbe{
		{name: "send: no messages", run: func(s *grpcSession) { s.send() }},
		{name: "send: read-only topic", permission: "4", run: send},
		{name: "send: two messages", run: func(s *grpcSession) { s.send(s.message(), s.message()) }},
		{name: "send: two topics", run: func(s *grpcSession) {
			other := s.message()
			other.Topic.Name = "other"
			s.send(s.message(), other)
		}},
		{name: "send: namespace of the producer only", run: func(s *grpcSession) {
			s.subscribe()
			m := s.message()
			m.Topic.ResourceNamespace = "shop"
			s.send(m)
			s.receive(s.receiveRequest())
		}},
		{name: "recall: twice", messageType: "DELAY", run: func(s *grpcSession) {
			m := s.message()
			m.SystemProperties.DeliveryTimestamp = in(time.Hour)
			handle := s.send(m).GetRecallHandle()
			recall(s, handle)
			recall(s, handle)
		}},
		{name: "recall: invalid handle", messageType: "DELAY", run: func(s *grpcSession) { recall(s, "x") }},
		{name: "transaction: rollback", messageType: "TRANSACTION", run: decide(rollback)},
		{name: "transaction: no resolution", messageType: "TRANSACTION", run: decide(0)},
		{name: "transaction: commit twice", messageType: "TRANSACTION", run: decide(commit, commit)},
		{name: "transaction: no id", run: func(s *grpcSession) { s.endTransaction("m", "", commit) }},
		{name: "transaction: unknown id", run: func(s *grpcSession) { s.endTransaction("m", "x", commit) }},
		{name: "transaction: check", messageType: "TRANSACTION", run: func(s *grpcSession) {
			stream := s.startProducer(s.topic)
			m := s.message()
			m.SystemProperties.MessageType = v2.MessageType_TRANSACTION
			m.SystemProperties.BornTimestamp = recently // Apache RocketMQ skips a message older than its retention
			if stream == nil || s.send(m) == nil {
				return
			}
			command, err := stream.Recv()
			if err == nil {
				command.Status = &v2.Status{Code: v2.Code_OK} // clients ignore it, and the proxy sends none
			}
			// Apache RocketMQ counts, and stores the message again for, each check that finds no producer.
			if m := command.GetRecoverOrphanedTransactionCommand().GetMessage(); m != nil {
				if n, _ := strconv.Atoi(m.UserProperties["TRANSACTION_CHECK_TIMES"]); n > 0 {
					m.UserProperties["TRANSACTION_CHECK_TIMES"] = "positive"
				}
				m.SystemProperties.QueueOffset = nil
			}
			s.record("Telemetry", command, err)
			s.endTransaction(m.SystemProperties.MessageId,
				command.GetRecoverOrphanedTransactionCommand().GetTransactionId(), commit)
		}},
	}...)
}

// recently is one born time for both servers.
var recently = timestamppb.New(time.Now().Truncate(time.Second))

func receiveProbes() []grpcProbe {
	fill := func(count int) func(s *grpcSession) {
		return func(s *grpcSession) {
			s.subscribe()
			for range count {
				m := s.message()
				m.SystemProperties.Tag, m.UserProperties["n"] = new("a"), "1"
				s.send(m)
			}
		}
	}
	list := withNames("receive", fill(1), func(s *grpcSession) { s.receive(s.receiveRequest()) })
	type request = v2.ReceiveMessageRequest
	add := func(name string, messages int, change func(r *request)) {
		list = append(list, grpcProbe{name: "receive: " + name, run: func(s *grpcSession) {
			fill(messages)(s)
			r := s.receiveRequest()
			change(r)
			s.receive(r)
		}})
	}
	for _, n := range []int32{0, 100} {
		add(fmt.Sprint("batch of ", n), 40, func(r *request) { r.BatchSize = n })
	}
	for _, d := range []time.Duration{0, 9 * time.Second, 10 * time.Second, 12 * time.Hour, 13 * time.Hour} {
		add(fmt.Sprint("invisible for ", d), 1, func(r *request) { r.InvisibleDuration = durationpb.New(d) })
	}
	for _, expression := range []string{"", " ", "||", " a || b ", "a||", "b"} {
		add(fmt.Sprintf("tags %q", expression), 1, func(r *request) { r.FilterExpression = tagFilter(expression) })
	}
	for _, expression := range []string{"", "*", "n = 1", "n >"} {
		add(fmt.Sprintf("SQL %q", expression), 1, func(r *request) { r.FilterExpression = sqlFilter(expression) })
	}
	add("no filter", 1, func(r *request) { r.FilterExpression = nil })
	add("no broker", 1, func(r *request) { r.MessageQueue.Broker = nil })
	add("unknown broker", 1, func(r *request) { r.MessageQueue.Broker.Name = "x" })
	add("unknown queue", 1, func(r *request) { r.MessageQueue.Id = 99 })
	add("automatic renewal", 1, func(r *request) { r.AutoRenew, r.InvisibleDuration = true, nil })
	add("no polling time", 1, func(r *request) { r.LongPollingTimeout = nil })
	add("negative polling time", 1, func(r *request) { r.LongPollingTimeout = durationpb.New(-time.Second) })
	add("empty topic", 0, func(r *request) { r.LongPollingTimeout = durationpb.New(time.Second) })
	return append(list, grpcProbe{name: "receive: write-only topic", permission: "2", run: func(s *grpcSession) {
		fill(1)(s)
		s.receive(s.receiveRequest())
	}})
}

func leaseProbes() []grpcProbe {
	change := func(s *grpcSession, id, handle string, d time.Duration) {
		s.call("consumer", "ChangeInvisibleDuration", &v2.ChangeInvisibleDurationRequest{
			Group: s.group, Topic: s.topic, MessageId: id, ReceiptHandle: handle, InvisibleDuration: durationpb.New(d),
		}, &v2.ChangeInvisibleDurationResponse{})
	}
	forward := func(s *grpcSession, id, handle string) {
		s.call("consumer", "ForwardMessageToDeadLetterQueue", &v2.ForwardMessageToDeadLetterQueueRequest{
			Group: s.group, Topic: s.topic, MessageId: id, ReceiptHandle: handle, DeliveryAttempt: 1,
			MaxDeliveryAttempts: 1,
		}, &v2.ForwardMessageToDeadLetterQueueResponse{})
	}
	var list []grpcProbe
	add := func(name string, run func(s *grpcSession, id, handle string)) {
		list = append(list, grpcProbe{name: name, run: func(s *grpcSession) {
			p := s.leased()
			run(s, p.GetMessageId(), p.GetReceiptHandle())
		}})
	}
	for _, n := range invalidNames {
		add("ack: "+n.name, func(s *grpcSession, id, handle string) {
			n.change(s)
			s.ack(id, handle)
		})
	}
	add("ack: twice", func(s *grpcSession, id, handle string) {
		s.ack(id, handle)
		s.ack(id, handle)
	})
	add("ack: no message id", func(s *grpcSession, _, handle string) { s.ack("", handle) })
	add("ack: no entries", func(s *grpcSession, id, _ string) { s.ack(id) })
	add("ack: invalid handle", func(s *grpcSession, id, _ string) { s.ack(id, "x") })
	add("ack: valid and invalid handle", func(s *grpcSession, id, handle string) { s.ack(id, handle, "x") })
	for _, d := range []time.Duration{-time.Second, 0, 12 * time.Hour, 13 * time.Hour} {
		add(fmt.Sprint("change: to ", d), func(s *grpcSession, id, handle string) { change(s, id, handle, d) })
	}
	add("change: invalid handle", func(s *grpcSession, id, _ string) { change(s, id, "x", time.Minute) })
	add("change: after the ack", func(s *grpcSession, id, handle string) {
		s.ack(id, handle)
		change(s, id, handle, time.Minute)
	})
	add("dead letter: valid", forward)
	add("dead letter: invalid handle", func(s *grpcSession, id, _ string) { forward(s, id, "x") })
	return list
}
