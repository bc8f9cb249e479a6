package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/test/harness/history"
)

// rocket is a RocketMQ client. It is used by one goroutine.
type rocket struct {
	c       *clients
	name    string
	number  uint64 // number of the last record
	net     *attachment
	rng     *rand.Rand
	brokers map[string]*client.Client // by address
}

func newRocket(c *clients, name string, number int) *rocket {
	return &rocket{c: c, name: name, net: c.w.net.attach(hostID(100 + number)),
		rng:     rand.New(rand.NewPCG(c.w.seed, 100+uint64(number))),
		brokers: map[string]*client.Client{}}
}

func (r *rocket) close() {
	for _, b := range r.brokers {
		_ = b.Close() // no request is pending
	}
	clear(r.brokers)
}

// with calls f with a connection to an address, and closes the connection if f fails without a response.
func (r *rocket) with(address string, f func(ctx context.Context, b *client.Client) error) error {
	ctx, cancel := context.WithTimeout(r.c.w.ctx, requestTimeout)
	defer cancel()
	b := r.brokers[address]
	if b == nil {
		var err error
		if b, err = client.DialBy(ctx, r.net.Dial, address); err != nil {
			return err
		}
		r.brokers[address] = b
	}
	err := f(ctx, b)
	if rejected := (*client.ResponseError)(nil); err != nil && !errors.As(err, &rejected) {
		_ = b.Close() // err is the relevant error
		delete(r.brokers, address)
	}
	return err
}

func (r *rocket) anyNode() string {
	return addressOf(faults.Pick(r.rng, r.c.w.nodes()...).host, rocketPort).String()
}

// errNoQueue means that a route has no queues. A group without failures has brokers but no retry topic.
var errNoQueue = errors.New("topic has no queues")

// queues returns a topic's queues, from a random node.
func (r *rocket) queues(topic string) (queues []client.Queue, err error) {
	err = r.with(r.anyNode(), func(ctx context.Context, b *client.Client) error {
		queues, err = b.Queues(ctx, topic)
		if err == nil && len(queues) == 0 {
			err = errNoQueue
		}
		return err
	})
	return queues, err
}

// pull reads from an offset on.
func (r *rocket) pull(q client.Queue, offset int64) (page client.Page, err error) {
	err = r.with(q.Address(), func(ctx context.Context, b *client.Client) error {
		page, err = b.Pull(ctx, q, client.PullOptions{Offset: offset, Max: 32})
		return err
	})
	return page, err
}

// next returns the name of a new record.
func (r *rocket) next() history.Record {
	r.number++
	return history.Record{Producer: r.name, Number: r.number}
}

// send sends a record once. After an error, it is unknown whether the record was stored.
func (r *rocket) send(
	q client.Queue, record history.Record, sysFlag int32, properties ...string,
) (response *remoting.Command, err error) {
	return r.sendBody(q, []byte(record.String()), sysFlag, properties...)
}

func (r *rocket) sendBody(
	q client.Queue, body []byte, sysFlag int32, properties ...string,
) (response *remoting.Command, err error) {
	var encoded []byte
	for i := 0; i < len(properties); i += 2 {
		encoded = rocketfmt.AppendProperty(encoded, properties[i], properties[i+1])
	}
	request := remoting.NewRequest(remoting.SendMessageV2)
	request.Field("a", r.name).Field("b", q.Topic).Field("c", "TBW102").IntField("d", 4).IntField("e", int64(q.Number)).
		IntField("f", int64(sysFlag)).IntField("g", time.Now().UnixMilli()).IntField("h", 0).
		Field("i", string(encoded)).
		IntField("j", 0).BoolField("k", false).BoolField("m", false).Field("n", q.Broker)
	request.Body = body
	err = r.with(q.Address(), func(ctx context.Context, b *client.Client) error {
		response, err = b.Call(ctx, request)
		return err
	})
	return response, err
}

// delayer sends delayed messages, which must not be visible early, and recalls some of them. It never resends.
type delayer struct{ *rocket }

func newDelayer(c *clients, number int) delayer { return delayer{newRocket(c, "delayer", number)} }

func (d delayer) run() {
	defer d.close()
	w := d.c.w
	w.log(d.name, history.Event{Op: history.Is, Words: history.Once})
	for !d.c.over() {
		if queues, err := d.queues(topic); err == nil {
			d.delay(queues[d.rng.IntN(len(queues))])
		}
		w.sleep(time.Duration(d.rng.Int64N(int64(w.profile.think))))
	}
}

func (d delayer) delay(q client.Queue) {
	w, record := d.c.w, d.next()
	due := time.Now().Add(time.Duration(d.rng.Int64N(int64(6 * time.Second)))).UnixMilli()
	w.log(d.name, history.Event{
		Op: history.Send, Record: record, Due: time.UnixMilli(due).Add(-w.profile.clockError).UnixNano(),
	})
	response, err := d.send(q, record, 0, message.PropertyTimerDeliverMs, fmt.Sprint(due))
	if err == nil && d.rng.IntN(4) == 0 {
		var recalled bool
		if recalled, err = d.recall(q, response); recalled {
			w.log(d.name, history.Event{Op: history.Withdraw, Record: record})
			return
		}
	}
	if err != nil {
		w.log(d.name, history.Event{Op: history.Fail, Record: record, Words: err.Error()})
		return
	}
	d.c.await(record)
	w.log(d.name, history.Event{Op: history.Ack, Record: record, Offset: history.None})
}

// recall recalls a message. false without an error means that it was too late; with an error, the outcome is unknown.
func (d delayer) recall(q client.Queue, sent *remoting.Command) (bool, error) {
	handle, delayed := sent.Fields.Get("recallHandle")
	if !delayed {
		return false, nil // it was due before it arrived
	}
	err := d.with(q.Address(), func(ctx context.Context, b *client.Client) error {
		_, err := b.Call(ctx,
			remoting.NewRequest(remoting.RecallMessage).Field("producerGroup", d.name).Field("topic", topic).
				Field("recallHandle", handle).Field("bname", q.Broker))
		return err
	})
	if rejected := (*client.ResponseError)(nil); errors.As(err, &rejected) &&
		rejected.Code == remoting.IllegalOperation {
		return false, nil
	}
	return err == nil, err
}

// decider sends half messages and commits or rolls back each one, retrying until the decision is confirmed.
type decider struct{ *rocket }

func newDecider(c *clients, number int) decider { return decider{newRocket(c, "decider", number)} }

func (d decider) run() {
	defer d.close()
	w := d.c.w
	w.log(d.name, history.Event{Op: history.Is, Words: history.Once})
	for !d.c.over() {
		if queues, err := d.queues(topic); err == nil {
			d.prepare(queues[d.rng.IntN(len(queues))])
		}
		w.sleep(time.Duration(d.rng.Int64N(int64(w.profile.think))))
	}
}

func (d decider) prepare(q client.Queue) {
	w, record := d.c.w, d.next()
	w.log(d.name, history.Event{Op: history.Send, Record: record})
	response, err := d.send(q, record, rocketfmt.SysTransactionPrepared, "TRAN_MSG", "true", "PGROUP", d.name,
		"UNIQ_KEY", record.String())
	if err != nil { // it will never be committed
		w.log(d.name, history.Event{Op: history.Withdraw, Record: record})
		return
	}
	fields := response.Reader()
	number := fields.Int64("queueOffset")
	id := fields.String("msgId")
	_, position, err := rocketfmt.ParseOffsetMessageID(id)
	if err = errors.Join(fields.Err(), err); err != nil {
		w.violate("malformed response to a half message: %v", err)
		return
	}
	decision := rocketfmt.SysTransactionCommit
	if d.rng.IntN(3) == 0 {
		decision = rocketfmt.SysTransactionRollback
		w.log(d.name, history.Event{Op: history.Withdraw, Record: record})
	}
	if d.decide(q, record, number, position, decision) && decision == rocketfmt.SysTransactionCommit {
		d.c.await(record)
		w.log(d.name, history.Event{Op: history.Ack, Record: record, Offset: history.None})
	}
}

// decide sends the decision to the shard's current leader. A half message that has moved with its partition has another
// position, which a real producer would get with a transaction check.
func (d decider) decide(q client.Queue, record history.Record, number, position int64, decision int32) bool {
	for name, address := q.Broker, q.Address(); ; {
		request := remoting.NewRequest(remoting.EndTransaction)
		request.Field("producerGroup", d.name).IntField("tranStateTableOffset", number).
			IntField("commitLogOffset", position).
			IntField("commitOrRollback", int64(decision)).Field("bname", name)
		err := d.with(address, func(ctx context.Context, b *client.Client) error {
			_, err := b.Call(ctx, request)
			return err
		})
		if err == nil {
			return true
		}
		d.c.w.event("%s: ending the transaction failed: %v", d.name, err)
		if !d.c.w.sleep(time.Duration(d.rng.Int64N(int64(200 * time.Millisecond)))) {
			return false
		}
		_ = d.with(d.anyNode(), func(ctx context.Context, b *client.Client) error { // the next round retries
			brokers, err := b.Brokers(ctx)
			pending, failed := admin.HalfMessages(ctx, b, d.name, math.MaxInt)
			for _, h := range pending {
				if h.UniqKey == record.String() {
					name = h.Broker
					number = h.TranStateTableOffset
					position = h.CommitLogOffset
				}
			}
			if i := slices.IndexFunc(brokers, func(b client.Broker) bool { return b.Name == name }); i >= 0 {
				address = brokers[i].Address()
			}
			return errors.Join(err, failed)
		})
	}
}
