package pairwise

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

type consumerState string

const (
	running consumerState = "running"
	stopped consumerState = "stopped" // shut down in good order, and started again later
	// paused is a process that does nothing for minutes, and continues with its connections, routes and offsets.
	paused consumerState = "paused"
	// crashing is an application that fails on the first messages that it receives, and is restarted in a loop.
	crashing consumerState = "crashing"
	// oldVersion is a running consumer with the requests of an old client.
	oldVersion consumerState = "old-version"
)

var consumerStates = []consumerState{running, stopped, paused, crashing, oldVersion}

// consumerKind is the entry of a kind of consumer, with the promises that it has.
type consumerKind struct {
	name string
	// covers lists the product's names for this kind; see TestMatrixCoversProduct.
	covers   []string
	start    func(*process) member
	producer func(*cell, *testNode) producer
	// groupConfigs returns the JSON object of configs that the group needs, if any.
	groupConfigs func(*cell) string
	// resource is the thing that group actions address.
	resource resource
	// groupType is the type of the running group in the list of groups.
	groupType string
	// lacks gives the reason for each action or state that does not exist for this kind.
	lacks map[string]string

	ordered          bool // receives the messages of a key in order
	orderedByName    bool // also across added partitions
	followsName      bool // subscribes to names, so a recreated topic is not new to it
	localOffsets     bool // stores its own offsets, so the node cannot decide where it starts
	pausable         bool // pausing must not be rejected
	resetsWhenActive bool // a reset must not be rejected because of members
	deliveryLimit    int  // a message becomes a dead letter after this many deliveries; 0 if no cell reaches the limit
}

var (
	sessionLacks = map[string]string{
		"pause": "no command pauses a session", "reset": "no command resets a session",
		"alter-group": "a session has no configs",
	}
	mirrorLacks = map[string]string{
		"reset": "no command resets a mirror", "move-coordinator": "a mirror joins no group at its source",
		"alter-group": "a mirror joins no group at its source", string(oldVersion): "the client is the node itself",
	}
)

var consumerKinds = []consumerKind{
	{
		name: "classic", covers: []string{"group classic", "client kafka", "Kafka Heartbeat"},
		start: startClassic, producer: newKafkaProducer, groupType: "classic", ordered: true,
	},
	{
		name: "kip848", covers: []string{"group consumer", "Kafka ConsumerGroupHeartbeat"},
		start: startKIP848, producer: newKafkaProducer, groupType: "consumer", ordered: true,
	},
	{
		name: "share", covers: []string{"group share", "Kafka ShareGroupHeartbeat"},
		start: startShare, producer: newKafkaProducer, groupType: "share", deliveryLimit: 5,
	},
	{
		name: "push", covers: []string{"group rocketmq", "client rocketmq"},
		start: startPull(pushMode), producer: newRemotingProducer, groupType: "rocketmq",
		pausable: true, resetsWhenActive: true,
	},
	{
		name: "orderly", start: startPull(orderlyMode), producer: newRemotingProducer, groupType: "rocketmq",
		ordered: true, pausable: true, resetsWhenActive: true,
	},
	{
		name: "assign", start: startPull(assignMode), producer: newRemotingProducer, groupType: "rocketmq",
		ordered: true, pausable: true, resetsWhenActive: true,
	},
	{
		name: "broadcast", start: startPull(broadcastMode), producer: newRemotingProducer, groupType: "rocketmq",
		localOffsets: true, pausable: true,
	},
	{
		name: "pop", covers: []string{"group pop"}, start: startPop, producer: newRemotingProducer, groupType: "pop",
		groupConfigs: func(c *cell) string { return `{"consume.pop.topics":"` + c.topic() + `"}` },
		pausable:     true, resetsWhenActive: true,
	},
	{
		name: "grpc-simple", covers: []string{"client grpc", "gRPC SIMPLE_CONSUMER"},
		start: startGRPCSimple, producer: newRemotingProducer, groupType: "pop", pausable: true, resetsWhenActive: true,
	},
	{
		name: "grpc-fifo", covers: []string{"gRPC PUSH_CONSUMER"},
		start: startGRPCPush, producer: newRemotingProducer, groupType: "pop",
		groupConfigs: func(*cell) string { return `{"consume.orderly.enable":"true"}` },
		ordered:      true, pausable: true, resetsWhenActive: true, deliveryLimit: 17,
	},
	{
		name: "mqtt-session", covers: []string{"client mqtt"}, start: startMQTT, producer: newMQTTProducer,
		resource: sessionResource, lacks: sessionLacks, ordered: true, orderedByName: true, followsName: true,
	},
	{
		name: "mqtt-shared", covers: []string{"group mqtt"}, start: startMQTT, producer: newMQTTProducer,
		resource: sharedResource, groupType: "mqtt",
		followsName: true, pausable: true, resetsWhenActive: true, deliveryLimit: 32,
	},
	{
		name: "mirror-kafka", covers: []string{"mirror kafka"}, start: startMirror("kafka"), producer: newKafkaProducer,
		resource: mirrorResource, lacks: mirrorLacks, ordered: true, pausable: true,
	},
	{
		name: "mirror-rocketmq", covers: []string{"mirror rocketmq"}, start: startMirror("rocketmq"),
		producer: newRemotingProducer, resource: mirrorResource, lacks: mirrorLacks, ordered: true, pausable: true,
	},
}

// member is a scripted consumer. It has the default settings of the Java client, except that its long polls take
// cell.longPoll. It acts only within its methods, so a member that is not called is a paused process.
type member interface {
	// poll does the periodic work that is due, waits for messages, and passes them to process.deliver.
	poll() error
	// leave shuts the client down in good order.
	leave()
}

const (
	retryDelay     = time.Second
	requestTimeout = 30 * time.Second
	restartDelay   = 5 * time.Second
	// longestLife ends a crashing process that receives nothing. It exceeds the session timeout of its predecessor.
	longestLife = time.Minute
)

var errCrashed = errors.New("the application crashed")

// process is one run of a cell's consumer application.
type process struct {
	*cell
	member   member
	link     *link
	clientID string
	bootNode *testNode
	random   *rand.Rand
	started  time.Time
	doomed   bool // crashes when it receives messages
	crashed  bool
	cleanups []func()
}

// deliver passes messages to the application, which may crash instead of processing them.
func (p *process) deliver(ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	p.ledger.deliver(ids, !p.doomed)
	if p.doomed {
		p.crashed = true
		return errCrashed
	}
	return nil
}

// longPoll returns how long a request waits for messages. A member handles the responses of a poll together, so this
// also delays a message. Polls are most of a cell's cost.
func (c *cell) longPoll() time.Duration {
	if c.action.timed {
		return time.Second
	}
	return 4 * time.Second
}

func (p *process) old() bool { return p.state == oldVersion }

// startConsumer runs the consumer until pauseConsumer. It continues a paused process.
func (c *cell) startConsumer(doomed bool) {
	stop, done := make(chan struct{}), make(chan struct{})
	c.pauseConsumer = sync.OnceFunc(func() {
		close(stop)
		<-done
	})
	random := rand.New(rand.NewPCG(c.random.Uint64(), 0))
	go func() {
		defer close(done)
		for {
			select {
			case <-stop:
				return
			default:
				c.stepConsumer(random, doomed)
			}
		}
	}()
}

func (c *cell) stepConsumer(random *rand.Rand, doomed bool) {
	if c.process == nil {
		c.processes++
		c.process = &process{
			cell: c, link: &link{Network: &c.bed.network}, clientID: c.topic() + "@" + itoa(c.processes),
			bootNode: c.bed.nodes[random.IntN(len(c.bed.nodes))], random: random, started: time.Now(),
		}
		c.process.member = c.kind.start(c.process)
	}
	p := c.process
	p.doomed = doomed
	p.link.setDown(false)
	began := time.Now()
	err := p.member.poll()
	if err != nil {
		c.noteError(err)
	}
	switch {
	case p.crashed || doomed && time.Since(p.started) > longestLife:
		// An exception closes the client on its way up. A killed process only loses its connections.
		c.endProcess(p.crashed && random.IntN(2) == 0)
		bubble.Sleep(restartDelay)
	case err != nil:
		bubble.Sleep(retryDelay - time.Since(began))
	default:
		bubble.Sleep(50*time.Millisecond - time.Since(began))
	}
}

func (c *cell) endProcess(orderly bool) {
	p := c.process
	if p == nil {
		return
	}
	if orderly && p.member != nil {
		p.member.leave()
	}
	p.link.setDown(true)
	for _, cleanup := range p.cleanups {
		cleanup()
	}
	c.process = nil
}

// schedule is the time at which a client's periodic task is due. The zero value is due now.
type schedule struct{ next time.Time }

// due reports whether the task is due, and if so schedules it again.
func (s *schedule) due(interval time.Duration) bool {
	if time.Now().Before(s.next) {
		return false
	}
	s.next = time.Now().Add(interval)
	return true
}

// inEitherOrder runs two tasks that are threads of the real client, and race when its process resumes.
func (p *process) inEitherOrder(a, b func() error) error {
	if p.random.IntN(2) == 0 {
		a, b = b, a
	}
	err := a()
	if p.crashed {
		return err
	}
	return errors.Join(err, b())
}

// response is the outcome of one of several concurrent requests.
type response[T any] struct {
	value   T
	err     error
	arrived time.Time
}

// concurrently sends a request for each target, so that all their long polls wait at the same time.
func concurrently[K, T any](targets []K, request func(K) (T, error)) []response[T] {
	responses := make([]response[T], len(targets))
	var requests sync.WaitGroup
	for i, target := range targets {
		requests.Go(func() {
			value, err := request(target)
			responses[i] = response[T]{value, err, time.Now()}
		})
	}
	requests.Wait()
	return responses
}
