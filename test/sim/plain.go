package sim

import (
	"fmt"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/test/harness/history"
)

// plainProducer is a Kafka producer without idempotence. A record that it resends after a missing response may be
// stored twice. It does not resend every record.
type plainProducer struct {
	c      *clients
	kafka  *kafka
	name   string
	number uint64 // number of the last record
}

func newPlainProducer(c *clients, number int) *plainProducer {
	name := fmt.Sprintf("plain-%d", number)
	return &plainProducer{c: c, name: name, kafka: c.w.newKafka(name, number)}
}

func (p *plainProducer) run() {
	defer p.kafka.close()
	w := p.c.w
	w.log(p.name, history.Event{Op: history.Is, Words: history.Counted})
	for !p.c.over() {
		p.number++
		p.send(p.kafka.rng.Int32N(w.profile.partitions), history.Record{Producer: p.name, Number: p.number})
		w.sleep(time.Duration(p.kafka.rng.Int64N(int64(w.profile.think))))
	}
}

// send sends a record until it is acknowledged or the producer gives up.
func (p *plainProducer) send(partition int32, r history.Record) {
	batch := message.Build([]message.Record{{Value: []byte(r.String()), Timestamp: time.Now().UnixMilli()}},
		message.BuildOptions{})
	for {
		p.c.w.log(p.name, history.Event{Op: history.Send, Record: r})
		offset, err := p.kafka.produce(partition, batch)
		if err == nil {
			p.c.w.log(p.name, history.Event{Op: history.Ack, Record: r, Queue: queueName(partition), Offset: offset})
			return
		}
		p.c.w.log(p.name, history.Event{Op: history.Fail, Record: r, Words: err.Error()})
		if p.kafka.rng.IntN(3) == 0 || !p.kafka.pause() {
			return
		}
	}
}
