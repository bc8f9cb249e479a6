//go:build !race

package system

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// role configures a consumer process. It is passed in the environment.
type role struct {
	NameServer         string // or several, separated by commas
	Group, Topic, Name string
	Orderly            bool
	Retries            int32
}

func init() {
	asConsumer = func() {
		if text := os.Getenv(roleVariable); text != "" {
			fmt.Fprintln(os.Stderr, "consumer:", serve(text))
			os.Exit(1)
		}
	}
}

const roleVariable = "DUOLOG_TEST_CONSUMER"

// Consume results.
const (
	consumed = "consumed"
	failed   = "failed"
)

// serve is the main function of a consumer process. It reports each message as "NUMBER QUEUE OFFSET BODY" on standard
// output and reads the result as "NUMBER VERDICT" from standard input. The line "leave" shuts it down gracefully; EOF
// exits immediately.
func serve(text string) error {
	var r role
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return err
	}
	m := &consumerBridge{waiting: map[int]chan string{}}
	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer(primitive.NamesrvAddr(strings.Split(r.NameServer, ","))),
		consumer.WithGroupName(r.Group),
		consumer.WithInstance(r.Name), consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset),
		consumer.WithConsumerOrder(r.Orderly),
		consumer.WithMaxReconsumeTimes(r.Retries), consumer.WithRebalanceLockInterval(300*time.Millisecond))
	if err != nil {
		return err
	}
	if err := c.Subscribe(r.Topic, consumer.MessageSelector{}, m.consume); err != nil {
		return err
	}
	go func() {
		m.listen()
		m.gate.Lock() // waits for in-flight messages and blocks new ones
		_ = c.Shutdown()
		os.Exit(0)
	}()
	if err := c.Start(); err != nil {
		return err
	}
	select {}
}

// consumerBridge is the consumer process's side of the protocol.
type consumerBridge struct {
	gate sync.RWMutex // read-locked while a message is in flight

	mu      sync.Mutex
	next    int
	waiting map[int]chan string
}

func (a *consumerBridge) consume(
	ctx context.Context, messages ...*primitive.MessageExt,
) (consumer.ConsumeResult, error) {
	a.gate.RLock()
	defer a.gate.RUnlock()
	if c, ok := primitive.GetConcurrentlyCtx(ctx); ok {
		c.DelayLevelWhenNextConsume = 1
	}
	m := messages[0] // the default batch size is one
	verdict := make(chan string, 1)
	a.mu.Lock()
	a.next++
	a.waiting[a.next] = verdict
	fmt.Printf("%d %d %d %s\n", a.next, m.Queue.QueueId, m.QueueOffset, m.Body)
	a.mu.Unlock()
	if <-verdict == consumed {
		return consumer.ConsumeSuccess, nil
	}
	return consumer.ConsumeRetryLater, nil
}

// listen dispatches verdicts until it reads "leave".
func (a *consumerBridge) listen() {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		number, verdict, _ := strings.Cut(lines.Text(), " ")
		if number == "leave" {
			go func() { // in-flight messages still need their verdicts
				for lines.Scan() {
					a.deliverVerdict(lines.Text())
				}
			}()
			return
		}
		a.deliverVerdict(number + " " + verdict)
	}
	os.Exit(1)
}

func (a *consumerBridge) deliverVerdict(line string) {
	text, verdict, _ := strings.Cut(line, " ")
	number, _ := strconv.Atoi(text) // written by the test itself
	a.mu.Lock()
	defer a.mu.Unlock()
	if w := a.waiting[number]; w != nil {
		delete(a.waiting, number)
		w <- verdict
	}
}
