package workload

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/protocol/mqtt"
)

// MQTTOptions configures the MQTT workloads.
type MQTTOptions struct {
	Addresses  []string // connections are spread over these listeners
	Version    mqtt.Version
	QoS        byte
	Persistent bool // sessions outlive their connections; requires version 5
	Wildcards  bool // filters end in a wildcard
	Members    int  // subscribers of FanIn
}

// mqttConcurrentConnects limits the connections that are being established.
const mqttConcurrentConnects = 128

// mqttRun is one run of an MQTT workload. Its client ids and topic names are unique, so that concurrent runs and
// retained messages do not interfere.
type mqttRun struct {
	*failures
	options  *Options
	progress *Progress
	id       string

	publishers []*mqttPublisher
	copies     int64 // deliveries per message

	mu      sync.Mutex // guards clients
	clients []*mqttClient
	serving sync.WaitGroup
}

func newMQTTRun(ctx context.Context, o *Options, p *Progress) (context.Context, *mqttRun) {
	if p == nil {
		p = NewProgress()
	}
	o.Size = max(o.Size, stampBytes)
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, &mqttRun{
		failures: &failures{stop: cancel}, options: o, progress: p, id: fmt.Sprintf("%08x", rand.Uint32()), copies: 1,
	}
}

func (r *mqttRun) close() {
	r.stop(errDone)
	for _, c := range r.clients {
		c.close()
	}
	r.serving.Wait()
}

func (r *mqttRun) name(topic int) string {
	return fmt.Sprintf("%s/%s/%d/data", r.options.Topic, r.id, topic)
}

func (r *mqttRun) filter(topic int) string {
	if r.options.MQTT.Wildcards {
		return fmt.Sprintf("%s/%s/%d/+", r.options.Topic, r.id, topic)
	}
	return r.name(topic)
}

// share returns the names or filters of one of several clients, which divide the topics among them.
func share(client, clients, topics int, format func(topic int) string) (own []string) {
	for topic := client; topic < topics; topic += clients {
		own = append(own, format(topic))
	}
	return own
}

// connect opens count connections. setUp prepares each, and returns the function for its completed publishes.
func (r *mqttRun) connect(
	ctx context.Context, role string, count int, setUp func(i int, c *mqttClient) (completed func(), err error),
) error {
	var g errgroup.Group
	g.SetLimit(mqttConcurrentConnects)
	for i := 0; i < count && ctx.Err() == nil; i++ {
		g.Go(func() error {
			c, err := r.options.dialMQTT(ctx, fmt.Sprintf("bench%s%s%d", r.id, role, i), i)
			if err != nil {
				r.note(err)
				return nil
			}
			r.mu.Lock()
			r.clients = append(r.clients, c)
			r.mu.Unlock()
			completed, err := setUp(i, c)
			r.note(err)
			if err == nil {
				r.serving.Go(func() { r.note(c.serve(r.received, completed)) })
			}
			return nil
		})
	}
	_ = g.Wait() // the first error is the cause of ctx
	return failed(ctx)
}

func (r *mqttRun) connectSubscribers(ctx context.Context, count int, filters func(i int) []string) error {
	return r.connect(ctx, "s", count, func(i int, c *mqttClient) (func(), error) {
		return func() {}, c.subscribe(ctx, filters(i), r.options.MQTT.QoS)
	})
}

// received counts a delivery. A payload begins with the number of its publisher and the scheduled send time.
func (r *mqttRun) received(payload []byte) {
	if len(payload) < stampBytes {
		return
	}
	if number := binary.BigEndian.Uint64(payload); number < uint64(len(r.publishers)) {
		at, _ := stampOf(payload, number)
		r.progress.Times.Add(time.Since(at))
		r.progress.Records.Add(1)
		if p := r.publishers[number]; p.deliveries.Add(1)%r.copies == 0 {
			p.wake()
		}
	}
}

// exchange connects publishers and subscribers, publishes for Options.Time, and waits for the last delivery.
func (r *mqttRun) exchange(
	ctx context.Context, description string, publishers, subscribers int, filters func(i int) []string,
) (Result, error) {
	o := r.options
	r.publishers = make([]*mqttPublisher, publishers)
	for i := range r.publishers {
		r.publishers[i] = &mqttPublisher{
			run: r, number: i, names: share(i, publishers, max(o.Topics, publishers), r.name),
			woken: make(chan struct{}, 1),
		}
	}
	if err := r.connectSubscribers(ctx, subscribers, filters); err != nil {
		return Result{}, err
	}
	if err := r.connect(ctx, "p", publishers, func(i int, c *mqttClient) (func(), error) {
		r.publishers[i].client = c
		return r.publishers[i].completed, nil
	}); err != nil {
		return Result{}, err
	}
	defer context.AfterFunc(ctx, r.interrupt)()
	go r.detectStall(ctx)
	began := time.Now()
	var all sync.WaitGroup
	for _, p := range r.publishers {
		all.Go(func() { r.note(p.publish(ctx, began)) })
	}
	all.Wait()
	result := o.result(description, r.progress, time.Since(began), true)
	result.Connections = publishers + subscribers
	result.Started = began
	result.Ended = time.Now()
	return result, failed(ctx)
}

// interrupt releases the publishers that are blocked in a write.
func (r *mqttRun) interrupt() {
	for _, p := range r.publishers {
		_ = p.client.conn.SetWriteDeadline(time.Now().Add(time.Second)) // fails only for a closed connection
	}
}

// detectStall fails the workload if messages are in flight and none is acknowledged or delivered for stallTimeout.
func (r *mqttRun) detectStall(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for before, since := int64(-1), time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		var sent, acked int64
		for _, p := range r.publishers {
			sent, acked = sent+p.sent.Load(), acked+p.acked.Load()
		}
		delivered := r.progress.Records.Load() / r.copies
		if acked+delivered != before || min(acked, delivered) >= sent {
			before, since = acked+delivered, time.Now()
		} else if time.Since(since) >= stallTimeout {
			r.note(fmt.Errorf("no progress for %v: of %d messages, %d were acknowledged and %d delivered", stallTimeout,
				sent, acked, delivered))
		}
	}
}

// mqttPublisher counts a message as in flight until it is both acknowledged and delivered to all its subscribers. The
// measured rate is therefore sustainable: no backlog grows in the broker, and a lost message stalls the workload.
type mqttPublisher struct {
	run    *mqttRun
	client *mqttClient
	number int
	names  []string

	sent, acked, deliveries atomic.Int64
	woken                   chan struct{}
}

func (p *mqttPublisher) completed() {
	p.acked.Add(1)
	p.wake()
}

func (p *mqttPublisher) wake() {
	select {
	case p.woken <- struct{}{}:
	default:
	}
}

func (p *mqttPublisher) inFlight() int64 {
	return p.sent.Load() - min(p.acked.Load(), p.deliveries.Load()/p.run.copies)
}

// await waits until fewer than limit messages are in flight, and returns false if ctx is done first.
func (p *mqttPublisher) await(ctx context.Context, limit int64) bool {
	for p.inFlight() >= limit {
		select {
		case <-p.woken:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// publish sends until the time is up or all messages are sent, and then waits for those in flight.
func (p *mqttPublisher) publish(ctx context.Context, began time.Time) error {
	o := p.run.options
	window := int64(min(o.inFlight(1), p.client.maxUnacked))
	message := mqtt.Publish{QoS: o.MQTT.QoS, Payload: filler(o.Size)}
	binary.BigEndian.PutUint64(message.Payload, uint64(p.number))
	var packet []byte
	for i := int64(p.number); (o.Records == 0 || i < o.Records) && p.await(ctx, window); {
		turn := time.Since(began)
		if o.Rate > 0 {
			turn = time.Duration(float64(i) / o.Rate * float64(time.Second))
		}
		if turn >= o.Time {
			break
		}
		if wait := time.Until(began.Add(turn)); wait > 0 {
			select {
			case <-time.After(wait):
			case <-ctx.Done():
				return nil
			}
		}
		n := p.sent.Add(1) - 1
		message.Topic, message.ID = p.names[n%int64(len(p.names))], uint16(n%(1<<16-1)+1)
		binary.BigEndian.PutUint64(message.Payload[8:], uint64(began.Add(turn).UnixNano()))
		packet = mqtt.AppendPublish(packet[:0], p.client.version, &message)
		if err := p.client.write(packet); err != nil {
			return err
		}
		if message.QoS == 0 {
			p.acked.Add(1)
		}
		i += int64(len(p.run.publishers))
	}
	p.await(ctx, 1)
	return nil
}

// Pairs runs Options.Clients publishers with one subscriber each. The pairs divide Options.Topics topic names among
// them, with one subscription per name. p may be nil.
func Pairs(ctx context.Context, o Options, p *Progress) (Result, error) {
	ctx, r := newMQTTRun(ctx, &o, p)
	defer r.close()
	return r.exchange(ctx, "pairs", o.Clients, o.Clients, func(i int) []string {
		return share(i, o.Clients, max(o.Topics, o.Clients), r.filter)
	})
}

// FanOut delivers every message of one publisher to Options.Clients subscribers, and counts the deliveries. p may be
// nil.
func FanOut(ctx context.Context, o Options, p *Progress) (Result, error) {
	ctx, r := newMQTTRun(ctx, &o, p)
	defer r.close()
	r.copies = int64(o.Clients)
	return r.exchange(ctx, "fanout", 1, o.Clients, func(int) []string { return share(0, 1, max(o.Topics, 1), r.filter) })
}

// FanIn delivers the messages of Options.Clients publishers to the members of one shared subscription. p may be nil.
func FanIn(ctx context.Context, o Options, p *Progress) (Result, error) {
	ctx, r := newMQTTRun(ctx, &o, p)
	defer r.close()
	shared := []string{fmt.Sprintf("%sbench/%s/%s/#", mqtt.SharePrefix, o.Topic, r.id)}
	return r.exchange(ctx, "fanin", o.Clients, o.MQTT.Members, func(int) []string { return shared })
}

// Idle opens Options.Clients connections with one subscription each, and holds them for Options.Time. It counts
// connections instead of records. p may be nil.
func Idle(ctx context.Context, o Options, p *Progress) (Result, error) {
	ctx, r := newMQTTRun(ctx, &o, p)
	defer r.close()
	began := time.Now()
	if err := r.connect(ctx, "s", o.Clients, func(i int, c *mqttClient) (func(), error) {
		r.progress.Records.Add(1)
		return func() {}, c.subscribe(ctx, []string{r.filter(i)}, o.MQTT.QoS)
	}); err != nil {
		return Result{}, fmt.Errorf("after %d connections: %w", r.progress.Records.Load(), err)
	}
	result := o.result("idle", r.progress, time.Since(began), false)
	result.Connections = o.Clients
	result.Bytes = 0
	result.Started = time.Now()
	select {
	case <-time.After(o.Time):
	case <-ctx.Done():
	}
	result.Ended = time.Now()
	return result, failed(ctx)
}
