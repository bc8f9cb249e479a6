package pairwise

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/image"
)

const (
	// initialPartitions on three shards give one RocketMQ broker two queues.
	initialPartitions = 4
	// keysPerRound gives each partition a message, also after partitions are added.
	keysPerRound = 6
	// absence exceeds every session timeout and idle timeout of the node.
	absence = 3 * time.Minute
	// rejoinTime is enough to outlast a dead member's session or queue lock, and then to refresh a route.
	rejoinTime = 100 * time.Second
	// commitTime is enough to commit an offset.
	commitTime = 15 * time.Second
	// propagation is enough for all nodes to learn of a change of the metadata.
	propagation = 100 * time.Millisecond

	userPassword = "correct-horse"
)

// cell is one combination of the matrix, and the state of its run.
type cell struct {
	action    *action
	kind      *consumerKind
	state     consumerState
	topicKind *topicKind
	random    *rand.Rand

	bed      *testbed
	began    time.Time
	node     *testNode // the operator's
	ledger   *ledger
	producer producer
	// keyEpoch changes when keys move to other partitions, which ends their order.
	keyEpoch int
	// afterReturn holds the checks that the action has left for the time when the consumer is back.
	afterReturn []func()
	cleanups    []func()

	process       *process
	processes     int
	pauseConsumer func()
	returned      bool                   // the consumer has left its state
	offsetFile    map[messageQueue]int64 // of a broadcast consumer
	target        *mirrorTarget

	mu         sync.Mutex // guards what follows
	events     []string
	errorsSeen map[string]bool
	lastError  time.Time
	failure    string
}

func (c *cell) name() string  { return c.action.name + "/" + c.kind.name + "/" + string(c.state) }
func (c *cell) topic() string { return strings.ReplaceAll(c.name(), "/", "_") }

// group returns the name of the consumer's group, MQTT session or mirror.
func (c *cell) group() string {
	if c.kind.resource == sharedResource {
		return "$share/workers/" + c.topic() + "/#"
	}
	return c.topic() + "_group"
}

// user returns the consumer's user, or "" if it is anonymous.
func (c *cell) user() string {
	if c.action.authenticated {
		return c.topic()
	}
	return ""
}

// active reports whether the consumer keeps consuming during the action.
func (c *cell) active() bool { return c.state == running || c.state == oldVersion }

func (c *cell) prepare(bed *testbed) {
	c.bed, c.began, c.node = bed, time.Now(), bed.nodes[c.random.IntN(len(bed.nodes))]
	c.ledger, c.errorsSeen = newLedger(c.kind.ordered), map[string]bool{}
	c.pauseConsumer = func() {}
}

func (c *cell) run(bed *testbed) {
	c.prepare(bed)
	defer c.cleanUp()
	bubble.Sleep(time.Duration(c.random.IntN(5000)) * time.Millisecond)
	c.setUp()

	c.enterState()
	entered := time.Now()
	if !c.active() && c.random.IntN(2) == 0 {
		bubble.Sleep(130 * time.Second) // the node has given the consumer up
	}
	c.write("backlog")
	endPending := c.topicKind.begin(c)
	// The action comes at once, or when the consumer's requests are waiting for messages again.
	bubble.Sleep(time.Duration(c.random.IntN(4)) * 3300 * time.Millisecond)
	c.logf("action %s", c.action.name)
	c.action.run(c)
	c.write("old-route")
	c.ok(c.producer.refresh())
	c.write("new-route")
	endPending()

	bubble.Sleep(35 * time.Second) // active consumers refresh their routes
	if !c.active() {
		bubble.Sleep(absence - time.Since(entered))
		c.excuseExpiring()
	}
	c.write("late")
	c.leaveState()
	for _, check := range c.afterReturn {
		check()
	}
	c.write("last")
	c.awaitDelivery()
	if len(c.ledger.ids(func(e *entry) bool { return e.round == "last" && !e.required })) > 0 {
		// The consumer has skipped or given up those, so it must show that it still works.
		bubble.Sleep(commitTime)
		c.write("extra")
		c.awaitDelivery()
	}
	bubble.Sleep(commitTime) // duplicates arrive
	c.checkLedger()
}

// setUp creates the topic, and a consumer that has committed a position in each partition.
func (c *cell) setUp() {
	if c.user() != "" {
		c.addUser()
	}
	home := c.node
	if c.action.mirrored {
		home = c.bed.source
	}
	c.createTopic(home)
	c.produceAt(home)
	if c.kind.groupConfigs != nil {
		c.must(c.node, `PATCH /group/configs?group=$group {"set":`+c.kind.groupConfigs(c)+`}`, nil)
	}
	// Partitions of different lengths expose an offset that is applied to the wrong one.
	for key := range initialPartitions {
		for range initialPartitions - key {
			c.send("history", key)
		}
	}
	c.ledger.excuseAll()
	if c.action.mirrored {
		c.createMirror(c.node, c.topic(), "kafka", c.bed.source, "")
		bubble.Sleep(12 * time.Second)
	}
	c.startConsumer(false)
	bubble.Sleep(20 * time.Second)
	c.write("first")
	c.awaitDelivery()
	bubble.Sleep(commitTime)
	c.ledger.update(func(e *entry) { e.settled = e.processed })
}

func (c *cell) addUser() {
	c.must(c.node, `POST /users {"user":"$topic","password":"`+userPassword+`","rocketmq":true}`, nil)
	bubble.Sleep(propagation)
}

func (c *cell) createTopic(at *testNode) {
	c.must(at, fmt.Sprintf(`POST /topics {"name":"$topic","partitions":%d,"configs":{%s}}`, initialPartitions,
		c.topicKind.configs), nil)
	bubble.Sleep(propagation)
	if c.topicKind.expires {
		c.ledger.truncate()
	}
}

// produceAt starts a new producer.
func (c *cell) produceAt(n *testNode) {
	c.producer = c.kind.producer(c, n)
	c.cleanups = append(c.cleanups, c.producer.close)
	c.ok(c.producer.refresh())
}

func (c *cell) enterState() {
	if c.active() {
		return
	}
	c.pauseConsumer()
	switch c.state {
	case stopped:
		c.endProcess(true)
	case crashing:
		c.startConsumer(true)
	case paused:
		if c.kind.resource == mirrorResource { // a node has its own goroutines, so it loses its network instead
			c.process.link.setDown(true)
		}
	}
	c.logf("consumer is %s", c.state)
	bubble.Sleep(2 * time.Second)
}

func (c *cell) leaveState() {
	if c.active() {
		return
	}
	c.pauseConsumer()
	c.returned = true
	c.startConsumer(false)
	c.logf("consumer is back")
}

// write sends a round of messages, one for each key.
func (c *cell) write(round string) {
	c.logf("write %s", round)
	for key := range keysPerRound {
		c.send(round, key)
	}
}

// send writes a message. After an error it refreshes the route and tries again, as producers do.
func (c *cell) send(round string, key int) {
	id := c.ledger.add(round, fmt.Sprint(key, ".", c.keyEpoch))
	err := c.producer.send(key, id)
	for attempt := 0; err != nil && attempt < 2; attempt++ {
		c.logf("sending %s: %v", id, err)
		bubble.Sleep(propagation)
		c.ok(c.producer.refresh())
		err = c.producer.send(key, id)
	}
	c.ok(err)
}

// excuseExpiring excuses the messages that the topic may delete before a consumer that starts now reads them.
func (c *cell) excuseExpiring() {
	if c.topicKind.expires || c.topicKind.compacts {
		c.ledger.excuseAll()
	}
}

// startsOver is for an action after which the consumer has no position, and starts at the end as it is configured to.
// The messages that match are excused until it has had the time to do so.
func (c *cell) startsOver(match func(*entry) bool) {
	excuse := func(e *entry) { e.required = e.required && !match(e) }
	c.afterReturn = append(c.afterReturn, func() {
		c.ledger.update(excuse)
		bubble.Sleep(rejoinTime)
	})
}

func (c *cell) awaitDelivery() {
	for began := time.Now(); len(c.ledger.missing()) > 0; bubble.Sleep(time.Second) {
		if time.Since(began) > rejoinTime+time.Minute {
			c.logf("still missing: %s", abridge(c.ledger.missing()))
			c.excuseDeadLetters()
			break
		}
	}
	if missing := c.ledger.missing(); len(missing) > 0 {
		c.fatalf("%d messages were not delivered: %s", len(missing), abridge(missing))
	}
}

// excuseDeadLetters excuses the messages that a crashing consumer has failed on, if they are stored as dead letters.
func (c *cell) excuseDeadLetters() {
	if c.state != crashing || c.kind.deliveryLimit == 0 {
		return
	}
	reader := newTopicReader(c, c.node, deadLetterTopic(c))
	defer reader.link.setDown(true)
	dead, err := reader.read()
	c.logf("dead letters: %s (error: %v)", abridge(dead), err)
	c.ledger.update(func(e *entry) {
		if slices.Contains(dead, e.id) {
			e.required = false
		}
	})
}

// deadLetterTopic returns the Kafka name of the group's dead-letter topic.
func deadLetterTopic(c *cell) string {
	var topic admin.Topic
	c.must(c.node, "GET /topics/"+url.PathEscape(image.DeadLetterTopic(c.group())), &topic)
	return topic.Name
}

func (c *cell) checkLedger() {
	if problems := c.ledger.violations(); len(problems) > 0 {
		c.fatalf("%s", abridge(problems))
	}
	if limit := c.kind.deliveryLimit; limit > 0 {
		if over := c.ledger.ids(func(e *entry) bool { return e.deliveries > limit }); len(over) > 0 {
			c.fatalf("messages were delivered more than %d times: %s", limit, abridge(over))
		}
	}
}

func (c *cell) cleanUp() {
	c.pauseConsumer()
	c.endProcess(false)
	for _, cleanup := range c.cleanups {
		cleanup()
	}
}

// expand replaces $topic and $group in a request of the HTTP API.
func (c *cell) expand(request string) string {
	return strings.NewReplacer("$topic", c.topic(), "$group", url.QueryEscape(c.group())).Replace(request)
}

// must sends a request of the HTTP API, which must succeed.
func (c *cell) must(n *testNode, request string, out any) {
	if err := n.api(c.expand(request), out); err != nil {
		c.fatalf("%.200s: %v", request, err)
	}
}

// try sends a request of the HTTP API, and reports whether it succeeded. It may be rejected for one of the reasons.
func (c *cell) try(n *testNode, request string, reasons ...string) bool {
	err := n.api(c.expand(request), nil)
	if err == nil {
		c.logf("%.200s succeeded", request)
		return true
	}
	var rejection *apiError
	givesReason := func(reason string) bool { return strings.Contains(rejection.body, reason) }
	if !errors.As(err, &rejection) || rejection.status >= 500 || !slices.ContainsFunc(reasons, givesReason) {
		c.fatalf("%.200s: %v; want success or a rejection with one of %q", request, err, reasons)
	}
	c.logf("%.200s was rejected: %v", request, err)
	return false
}

// eventually waits for an effect of the action. check returns nil once it is there.
func (c *cell) eventually(within time.Duration, check func() error) {
	for began := time.Now(); ; bubble.Sleep(max(time.Since(began)/2, propagation)) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(began) > within {
			c.fatalf("after %v: %v", within, err)
		}
	}
}

func (c *cell) logf(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, fmt.Sprintf("%6.1fs ", time.Since(c.began).Seconds())+fmt.Sprintf(format, args...))
}

// noteError records an error that the consumer got, and logs it if it is new.
func (c *cell) noteError(err error) {
	c.mu.Lock()
	seen := c.errorsSeen[err.Error()] || len(c.errorsSeen) >= 20
	c.errorsSeen[err.Error()] = true
	c.lastError = time.Now()
	c.mu.Unlock()
	if !seen {
		c.logf("consumer: %.300s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
}

// failedSince reports whether the consumer got an error after a time.
func (c *cell) failedSince(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.lastError.Before(t)
}

// fatalf fails the cell and ends the calling goroutine. A bubble has no subtests, so TestMatrix reports it later.
func (c *cell) fatalf(format string, args ...any) {
	c.logf("failed")
	c.mu.Lock()
	if c.failure == "" {
		c.failure = fmt.Sprintf(format, args...)
	}
	c.mu.Unlock()
	runtime.Goexit()
}

func (c *cell) ok(err error) {
	if err != nil {
		c.fatalf("%v", err)
	}
}
