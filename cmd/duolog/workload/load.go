package workload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/admin"
)

// Protocol is the one by which a broker is reached.
type Protocol string

// The protocols.
const (
	Kafka    Protocol = "kafka"
	RocketMQ Protocol = "rocketmq"
)

// Options say what load to make.
type Options struct {
	Protocol Protocol
	Address  string // of any Kafka listener, or of a name server
	GRPC     string // with RocketMQ: the gRPC listener or proxy that carries the messages; "": the remoting protocol does
	Topic    string // made if it is missing
	Topics   int    // so many, called Topic-0 and so on; 0 and 1: Topic itself
	Queues   int    // of a topic that is made
	Clients  int    // producers, or members of a group, each with a connection of its own
	InFlight int    // records that a client may have under way; 0: 20,000 for Kafka, which sends them in batches, 64 for RocketMQ, and no more than 20 MB
	Size     int    // bytes of a record
	Batch    int    // most bytes of a batch, by Kafka's protocol; 0: the client's default
	Request  int    // most bytes of a request, the same
	Rate     float64
	Time     time.Duration
	Records  int64         // most records that are written; 0: as many as fit into the time
	Delay    time.Duration // of delayed messages
	Each     int           // records of a transaction
	// Raw has Produce and Consume handle whole batches and no single record, by Kafka's protocol. Rate, Records and InFlight don't apply.
	Raw bool
	// OldTransactions has clients announce partitions to a transaction, as they did before Kafka 4.0.
	OldTransactions bool
	Security        *admin.Security // how to connect
}

// Result is what was measured.
type Result struct {
	What      string   `json:"what"`
	Protocol  Protocol `json:"protocol"`
	Records   int64    `json:"records"`
	Bytes     int64    `json:"bytes"`
	Seconds   float64  `json:"seconds"`
	PerSecond float64  `json:"recordsPerSecond"`
	Refused   int64    `json:"refused,omitempty"` // sends that the broker was too busy for; they were tried again
	// Transactions is how many were committed; Records are theirs.
	Transactions int64 `json:"transactions,omitempty"`
	// Unanswered are records that were under way when the load ended. The broker may have written them; they don't count.
	Unanswered int64 `json:"unanswered,omitempty"`
	// Latency is that of single records, or of commits; nil where it makes no sense.
	Latency *Latency `json:"latencyMs,omitempty"`
}

// Progress is what has been done so far; it may be read while a load runs.
type Progress struct {
	Records atomic.Int64
	Refused atomic.Int64 // sends that the broker was too busy for; they were tried again
	Times   Times

	sent    atomic.Int64
	trouble *trouble // shared by the parts of a load
}

// NewProgress is that of a load that has not begun.
func NewProgress() *Progress { return &Progress{trouble: &trouble{}} }

// A broker is one that is reached by some protocol. Connections are closed by close.
type broker interface {
	// create makes a topic unless it exists.
	create(ctx context.Context, topic string, queues int) error
	// producer has a connection of its own. It notes in p what the broker refused for the time being, and sends it again.
	producer(ctx context.Context, topics []string, p *Progress) (producer, error)
	// refusal is why the broker takes no record, nil if it takes one or is not to be asked.
	refusal(ctx context.Context, topic string) error
	// follow reads topics, from their first records or from their ends, until ctx ends or each returns false. Those who follow
	// from the end are in place when it calls ready.
	follow(ctx context.Context, topics []string, fromStart bool, ready func(records int64), each func(value []byte) bool) error
	// newGroup makes a group that starts at the topics' first records, and says how many records it has to read.
	newGroup(ctx context.Context, group string, topics []string) (records int64, err error)
	// lease is one member of that group, with a connection of its own, until ctx ends. It tells of records when the broker has confirmed
	// their acknowledgement.
	lease(ctx context.Context, group string, topics []string, settled func(records, bytes int)) error
	close()
}

// A record is one that is to be sent.
type record struct {
	topic string
	value []byte
	at    time.Time // when it was to be sent
	due   time.Time // when it is to be delivered; zero: at once
	done  func(at time.Time, err error)
}

// A producer's send waits while too many records are under way. A record's done is called once, from any goroutine.
type producer interface {
	send(ctx context.Context, r record)
	flush(ctx context.Context) error
	close()
}

func (o *Options) connect(ctx context.Context) (broker, error) {
	switch o.Protocol {
	case Kafka:
		return newKafka(o)
	case RocketMQ:
		return newRocketMQ(ctx, o)
	}
	return nil, fmt.Errorf("protocol %q is neither kafka nor rocketmq", o.Protocol)
}

func (o *Options) topics() []string {
	if o.Topics <= 1 {
		return []string{o.Topic}
	}
	names := make([]string, o.Topics)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%d", o.Topic, i)
	}
	return names
}

func (o *Options) createAll(ctx context.Context, b broker) error {
	for _, topic := range o.topics() {
		if err := b.create(ctx, topic, o.Queues); err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
	}
	return nil
}

// inFlightBytes bounds what a client has under way: large records would otherwise be sent for minutes after the load's time.
const inFlightBytes = 20_000_000

// inFlight is how many records a client may have under way. byDefault holds for small records, if nobody said a number.
func (o *Options) inFlight(byDefault int) int {
	if o.InFlight > 0 {
		return o.InFlight
	}
	return max(1, min(byDefault, inFlightBytes/max(o.Size, 1)))
}

// result sums a load up.
func (o *Options) result(what string, p *Progress, took time.Duration, latency bool) Result {
	r := Result{What: what, Protocol: o.Protocol, Records: p.Records.Load(), Seconds: took.Seconds()}
	r.Refused = p.Refused.Load()
	r.Bytes, r.PerSecond = r.Records*int64(o.Size), float64(r.Records)/took.Seconds()
	if latency {
		l := p.Times.Latency()
		r.Latency = &l
	}
	return r
}

// failures keeps the first error of many goroutines and stops the rest.
type failures struct {
	once sync.Once
	stop context.CancelCauseFunc
}

func (f *failures) note(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		f.once.Do(func() { f.stop(err) })
	}
}

// failed is why a load was stopped, or nil.
func failed(ctx context.Context) error {
	if err := context.Cause(ctx); err != nil && !errors.Is(err, errDone) {
		return err
	}
	return nil
}

var errDone = errors.New("the load is done")
