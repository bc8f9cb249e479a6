// Package devices is a workload of MQTT clients with persistent sessions, in both protocol versions, for the fault tests
// and the simulation.
//
// Every acknowledged message must reach every subscriber, the shared subscription and a Kafka consumer. Outside the
// shared subscription, the first copies must be in order, and a QoS 2 message must arrive exactly once.
package devices

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/protocol/mqtt"
)

// Config describes a workload.
type Config struct {
	// Groups is the number of groups of clients. Each has a publisher and a subscriber of QoS 1 and of QoS 2, and a
	// member of the shared subscription.
	Groups int
	Pause  time.Duration // between a publisher's messages, and between connection attempts
	// Dialer returns the function with which the client of a number connects. It should not always choose one node.
	Dialer func(number int) func(context.Context) (net.Conn, error)
}

// Workload is a running workload.
type Workload struct {
	Config
	stop    context.CancelFunc
	running sync.WaitGroup

	mu           sync.Mutex     // guards the fields below
	sent, acked  map[string]int // by topic name
	readers      map[string]*reader
	unsubscribed map[string]bool
	lastErrors   map[string]error // by client id
	stopped      bool             // publishers send no new messages
	reconnects   int
	failures     []error
}

// reader is the history of a subscriber, of the shared subscription, or of the Kafka consumer.
type reader struct {
	qos        byte
	ordered    bool
	seen       map[string]map[int]bool // message numbers by topic name
	duplicates int
}

const (
	topicFilter  = "faults/#"
	sharedFilter = mqtt.SharePrefix + "workers/" + topicFilter
	kafkaReader  = "the Kafka consumer"
	maxFailures  = 20
)

// Start starts the clients. The publishers wait until all subscriptions exist. The caller must call Stop.
func Start(ctx context.Context, config Config) *Workload {
	w := &Workload{
		Config: config, sent: map[string]int{}, acked: map[string]int{}, readers: map[string]*reader{},
		unsubscribed: map[string]bool{}, lastErrors: map[string]error{},
	}
	var clients []*client
	w.addReader(sharedFilter, 1, false)
	for group := range w.Groups {
		for qos := byte(1); qos <= 2; qos++ {
			id, topic := fmt.Sprintf("%d-qos%d", group, qos), fmt.Sprintf("faults/%d/qos%d", group, qos)
			w.addReader("subscriber-"+id, qos, true)
			w.sent[topic] = 0
			clients = append(clients, &client{id: "subscriber-" + id, qos: qos, filter: topicFilter},
				&client{id: "publisher-" + id, qos: qos, topic: topic})
		}
		clients = append(clients, &client{id: fmt.Sprint("member-", group), qos: 1, filter: sharedFilter})
	}
	for number, c := range clients {
		c.workload = w
		c.inbound = map[uint16]bool{}
		c.dial = w.Dialer(number)
		c.version = []mqtt.Version{mqtt.V311, mqtt.V5}[number%2]
		if c.filter != "" {
			w.unsubscribed[c.id] = true
		}
	}
	ctx, w.stop = context.WithCancel(ctx)
	for _, c := range clients {
		w.running.Go(func() { c.run(ctx) })
	}
	return w
}

func (w *Workload) addReader(name string, qos byte, ordered bool) {
	w.readers[name] = &reader{qos: qos, ordered: ordered, seen: map[string]map[int]bool{}}
}

func (w *Workload) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failLocked(err)
}

func (w *Workload) failLocked(err error) {
	if len(w.failures) < maxFailures {
		w.failures = append(w.failures, fmt.Errorf("%s %w", time.Now().Format("15:04:05.000"), err))
	}
}

func (w *Workload) noteReconnect(client string, cause error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reconnects++
	w.lastErrors[client] = cause
}

func (w *Workload) noteSubscribed(client string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.unsubscribed, client)
}

// maySend reports whether a publisher should send a new message, and counts it.
func (w *Workload) maySend(topic string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped || len(w.unsubscribed) > 0 {
		return false
	}
	w.sent[topic]++
	return true
}

func (w *Workload) noteAcknowledged(topic string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acked[topic]++
}

// noteDelivery checks a message that a client passed to its application.
func (w *Workload) noteDelivery(filter, client string, p *mqtt.Publish) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if filter == sharedFilter {
		client = filter
	}
	r := w.readers[client]
	if r.seen[p.Topic] == nil {
		r.seen[p.Topic] = map[int]bool{}
	}
	seen := r.seen[p.Topic]
	number, err := strconv.Atoi(string(p.Payload))
	switch {
	case err != nil || number < 0 || number >= w.sent[p.Topic]:
		w.failLocked(fmt.Errorf("%s received %q on %s, which was not published", client, p.Payload, p.Topic))
		return
	case seen[number] && r.qos == 2 && strings.HasSuffix(p.Topic, "qos2"):
		w.failLocked(fmt.Errorf("%s received message %d of %s twice", client, number, p.Topic))
	case seen[number]:
		r.duplicates++
	case r.ordered && number > 0 && !seen[number-1]:
		w.failLocked(fmt.Errorf("%s received message %d of %s without message %d", client, number, p.Topic, number-1))
	}
	seen[number] = true
}

// await polls until pending, which is called with the lock held, returns "". It returns early with any failure.
func (w *Workload) await(ctx context.Context, pending func() string) error {
	ticker := time.NewTicker(w.Pause)
	defer ticker.Stop()
	for {
		w.mu.Lock()
		reason, err := pending(), errors.Join(w.failures...)
		if err == nil && reason != "" && ctx.Err() != nil {
			err = fmt.Errorf("%w: %s; last connection errors: %v", ctx.Err(), reason, w.lastErrors)
		}
		w.mu.Unlock()
		if err != nil {
			return fmt.Errorf("MQTT: %w", err)
		}
		if reason == "" {
			return nil
		}
		<-ticker.C
	}
}

// AwaitFlow waits until every publisher has a new message acknowledged, and every subscriber has received it. It does
// not wait for the shared subscription, whose messages may stay with a failed member for a while.
func (w *Workload) AwaitFlow(ctx context.Context) error {
	w.mu.Lock()
	next := maps.Clone(w.sent)
	w.mu.Unlock()
	return w.await(ctx, func() string {
		for topic, number := range next {
			if w.acked[topic] <= number {
				return fmt.Sprintf("message %d of %s is not acknowledged", number, topic)
			}
			for name, r := range w.readers {
				if r.ordered && !r.seen[topic][number] {
					return fmt.Sprintf("%s has not received message %d of %s", name, number, topic)
				}
			}
		}
		return ""
	})
}

// Finish stops publishing, and waits until all messages are acknowledged, delivered and read by readLog, which passes
// the records of the topic mqtt to visit until its context is done. It returns a summary.
func (w *Workload) Finish(
	ctx context.Context, readLog func(ctx context.Context, visit func(key, value string)),
) (string, error) {
	w.mu.Lock()
	w.stopped = true
	w.addReader(kafkaReader, 2, true)
	w.mu.Unlock()
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reading.Go(func() {
		readLog(ctx, func(key, value string) {
			w.noteDelivery("", kafkaReader, &mqtt.Publish{Topic: key, Payload: []byte(value)})
		})
	})
	summary := ""
	err := w.await(ctx, func() string {
		messages, duplicates := 0, 0
		for topic, sent := range w.sent {
			messages += sent
			if w.acked[topic] < sent {
				return fmt.Sprintf("%d of %d messages of %s are acknowledged", w.acked[topic], sent, topic)
			}
			for name, r := range w.readers {
				if got := len(r.seen[topic]); got < sent {
					return fmt.Sprintf("%s has received %d of %d acknowledged messages of %s", name, got, sent, topic)
				}
			}
		}
		for _, r := range w.readers {
			duplicates += r.duplicates
		}
		summary = fmt.Sprintf("MQTT: %d messages reached %d readers, with %d reconnects and %d repeated QoS 1 deliveries",
			messages, len(w.readers), w.reconnects, duplicates)
		return ""
	})
	return summary, err
}

// Stop closes all connections.
func (w *Workload) Stop() {
	w.stop()
	w.running.Wait()
}
