package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/test/harness/history"
)

// producer is an idempotent Kafka producer. It resends the same batch until it learns the outcome. Occasionally it also
// resends an acknowledged batch, like a network that delivers a packet late.
type producer struct {
	c         *clients
	kafka     *kafka
	name      string
	number    uint64 // number of the last record
	id        int64
	epoch     int16
	sequences map[int32]int32 // next sequence number, by partition
	givesUp   int             // gives up on one in this many failures; 0 means never
}

func newProducer(c *clients, number int) *producer {
	name := fmt.Sprintf("idempotent-%d", number)
	return &producer{c: c, name: name, kafka: c.w.newKafka(name, number), sequences: map[int32]int32{}}
}

func (p *producer) run() {
	defer p.kafka.close()
	w, ok := p.c.w, false
	w.log(p.name, history.Event{Op: history.Is, Words: history.Once + "," + history.Ordered})
	if p.id, p.epoch, ok = p.kafka.producerID(); !ok {
		return
	}
	for !p.c.over() {
		partition := p.kafka.rng.Int32N(w.profile.partitions)
		p.send(partition, 1+p.kafka.rng.IntN(3))
		w.sleep(time.Duration(p.kafka.rng.Int64N(int64(w.profile.think))))
	}
}

// send produces a batch of count records.
func (p *producer) send(partition int32, count int) {
	w, first := p.c.w, p.number+1
	var records []message.Record
	for range count {
		p.number++
		r := history.Record{Producer: p.name, Number: p.number}
		records = append(records, message.Record{Value: []byte(r.String()), Timestamp: time.Now().UnixMilli()})
		w.log(p.name, history.Event{Op: history.Send, Record: r})
	}
	p.deliver(partition, records, func(offset int64) {
		for i := range int64(count) {
			w.log(p.name, history.Event{Op: history.Ack,
				Record: history.Record{Producer: p.name, Number: first + uint64(i)},
				Queue:  queueName(partition), Offset: offset + i})
		}
	})
}

// deliver sends a batch until it is acknowledged, and reports its offset once. It returns false if the outcome is
// unknown, in which case the producer cannot continue its sequence.
func (p *producer) deliver(partition int32, records []message.Record, acknowledged func(offset int64)) bool {
	w := p.c.w
	batch := message.Build(records,
		message.BuildOptions{Producer: &message.Producer{ID: p.id, Epoch: p.epoch, Sequence: p.sequences[partition]}})
	p.sequences[partition] += int32(len(records))
	for acked := history.None; ; {
		offset, err := p.kafka.produce(partition, batch)
		if err == nil {
			if acked == history.None {
				acknowledged(offset)
			} else if offset != acked {
				w.violate("%s got offset %d for a batch on queue %d that is stored at %d", p.name, offset, partition,
					acked)
			}
			acked = offset
			if p.kafka.rng.IntN(10) > 0 {
				return true
			}
			continue // resend it
		}
		if errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.UnknownProducerID) ||
			errors.Is(err, kerr.InvalidProducerEpoch) {
			w.violate("%s: an in-sequence batch on queue %d was rejected: %v", p.name, partition, err)
		}
		if !p.kafka.pause() || p.givesUp > 0 && p.kafka.rng.IntN(p.givesUp) == 0 {
			return false
		}
	}
}
