package filtering

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/test/harness/node"
)

const (
	topic     = "orders"
	queues    = 4
	perQueue  = 25_000
	bodyBytes = 1000
	// minCPU is the minimum CPU time of a measurement, because the system counts in steps of 10 ms.
	minCPU = 500 * time.Millisecond
)

// A server is a broker under test.
type server struct {
	name, address string
	pid           int
}

// A connection sends requests to a broker and accepts responses with any code.
type connection struct {
	net.Conn
	in *bufio.Reader
}

func (c connection) call(r *remoting.Command, accepted ...remoting.ResponseCode) (*remoting.Command, error) {
	frame, err := remoting.AppendFrame(nil, r)
	if err != nil {
		return nil, err
	}
	if _, err := c.Write(append(frame, r.Body...)); err != nil {
		return nil, err
	}
	response, err := client.ReadCommand(c.in)
	for err == nil && !response.IsResponse() { // skip group change notifications
		response, err = client.ReadCommand(c.in)
	}
	if err == nil && !slices.Contains(accepted, remoting.ResponseCode(response.Code)) {
		err = fmt.Errorf("%v: %s", remoting.ResponseCode(response.Code), response.Remark)
	}
	return response, err
}

// eachQueue processes all queues concurrently, each on its own connection.
func (s *server) eachQueue(ctx context.Context, work func(c connection, queue int64) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for queue := range int64(queues) {
		g.Go(func() error {
			conn, err := net.Dial("tcp", s.address)
			if err != nil {
				return err
			}
			context.AfterFunc(ctx, func() { _ = conn.Close() }) // ctx is canceled when Wait returns
			return work(connection{conn, bufio.NewReader(conn)}, queue)
		})
	}
	return g.Wait()
}

// fill sends the messages one at a time. The first one creates the topic.
func (s *server) fill(ctx context.Context) error {
	body := bytes.Repeat([]byte("x"), bodyBytes)
	return s.eachQueue(ctx, func(c connection, queue int64) error {
		for i := range perQueue {
			r := remoting.NewRequest(remoting.SendMessageV2).Field("a", "shop").Field("b", topic).Field("c", "TBW102").
				IntField("d", queues).IntField("e", queue).
				Field("f", "0").IntField("g", time.Now().UnixMilli()).Field("h", "0").
				Field("i",
					fmt.Sprintf(
						"TAGS\x01tag-%d\x02UNIQ_KEY\x01%016X%016X\x02region\x01eu\x02customer\x01c-%d\x02euros\x01%d\x02", i%100, queue, i, i, i%100))
			r.Body = body
			if _, err := c.call(r, remoting.Success); err != nil {
				return err
			}
		}
		return nil
	})
}

// measure reads the topic, repeatedly if a pass is cheap, and returns the CPU time per stored message in µs.
func (s *server) measure(ctx context.Context, sub subscription) (float64, error) {
	before, err := node.CPUOf(s.pid)
	for passes := 1; err == nil; passes++ {
		if err = s.eachQueue(ctx, sub.read); err != nil {
			break
		}
		var now time.Duration
		if now, err = node.CPUOf(s.pid); now-before >= minCPU {
			return float64((now - before).Microseconds()) / float64(passes*queues*perQueue), err
		}
	}
	return 0, err
}

// read pulls a whole queue and counts the messages. It subscribes with a heartbeat, like a push consumer, so the broker
// parses the expression once.
func (sub subscription) read(c connection, queue int64) error {
	group, tags := fmt.Sprintf("%s-%d-%d", sub.kind, sub.oneOf, queue), ""
	if sub.kind == "TAG" && sub.expression != "*" {
		tags = fmt.Sprintf(`,"tagsSet":[%q],"codeSet":[%d]`, sub.expression, message.TagHash(sub.expression))
	}
	beat := remoting.NewRequest(remoting.HeartBeat)
	beat.Body = fmt.Appendf(nil,
		`{"clientID":%q,"consumerDataSet":[{"groupName":%q,"consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING",`+
			`"consumeFromWhere":"CONSUME_FROM_FIRST_OFFSET","subscriptionDataSet":[{"topic":%q,"expressionType":%q,"subString":%q,"subVersion":1%s}]}]}`,
		c.LocalAddr().String(), group, topic, sub.kind, sub.expression, tags)
	if _, err := c.call(beat, remoting.Success); err != nil {
		return err
	}
	got := 0
	for offset := int64(0); offset < perQueue; {
		response, err := c.call(remoting.NewRequest(remoting.PullMessage).Field("consumerGroup", group).
			Field("topic", topic).IntField("queueId", queue).
			IntField("queueOffset", offset).Field("maxMsgNums", "32").Field("sysFlag", "0").Field("commitOffset", "0").
			Field("suspendTimeoutMillis", "0").
			Field("subVersion", "1").Field("expressionType", sub.kind), remoting.Success, remoting.PullRetryImmediately,
			remoting.PullNotFound)
		if err != nil {
			return err
		}
		for rest := response.Body; len(rest) > 0; got++ {
			if _, rest, err = remoting.DecodeMessage(rest); err != nil {
				return err
			}
		}
		fields := response.Reader()
		offset = fields.Int64("nextBeginOffset")
		if fields.Err() != nil {
			return fields.Err()
		}
	}
	if got != perQueue/sub.oneOf {
		return fmt.Errorf("queue %d returned %d messages, want %d", queue, got, perQueue/sub.oneOf)
	}
	return nil
}
