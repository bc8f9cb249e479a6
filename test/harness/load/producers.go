package load

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/history"
)

const (
	// inFlight is the number of in-flight records per producer, enough that every fault interrupts a request.
	inFlight = 64
	backoff  = 20 * time.Millisecond
	// clientTimeout is the response and dial timeout. A paused or partitioned broker never responds.
	clientTimeout = time.Second
)

// sender holds the state common to all producers.
type sender struct {
	w      *Workload
	client string
	topic  string
	next   atomic.Uint64
	broken atomic.Bool // the last response was a failure
}

func (w *Workload) sender(client, topic, promises string) *sender {
	s := &sender{w: w, client: w.name(client), topic: w.name(topic)}
	if promises != "" {
		w.log.Add(history.Event{Client: s.client, Op: history.Is, Words: promises})
	}
	return s
}

// record allocates the next record and logs its send event.
func (s *sender) record(due time.Time) history.Record {
	e := history.Event{
		Client: s.client, Op: history.Send, Record: history.Record{Producer: s.client, Number: s.next.Add(1)},
	}
	if !due.IsZero() {
		e.Due = due.UnixNano()
	}
	s.w.log.Add(e)
	return e.Record
}

// pause waits before the next record, and longer after a failure, as applications do.
func (s *sender) pause() {
	wait := s.w.cfg.Pause
	if s.broken.Swap(false) {
		wait = max(wait, backoff)
	}
	s.w.pause(wait)
}

func (s *sender) acked(r history.Record, q history.Queue, offset int64) {
	s.w.log.Add(history.Event{Client: s.client, Op: history.Ack, Record: r, Queue: q, Offset: offset})
}

// failed logs that a record may not be stored. The error must be retriable, so that a retrying client would resend it.
func (s *sender) failed(r history.Record, reason error) {
	s.broken.Store(true)
	if !isRetriable(reason) {
		s.w.problem("%v: %w", r, reason)
	}
	s.w.log.Add(history.Event{Client: s.client, Op: history.Fail, Record: r, Words: reason.Error()})
}

// retriableCodes are the codes on which RocketMQ producers try another broker (class DefaultMQProducer), plus
// SYSTEM_BUSY.
var retriableCodes = []int{1, 2, 14, 16, 17, 204, 205}

// isRetriable reports whether a client may retry a request. Errors without a broker response are always retriable.
func isRetriable(err error) bool {
	var kafka *kerr.Error
	var ibm sarama.KError
	var rocket int // the client exposes the code only in the error text
	switch {
	case errors.As(err, &kafka):
		// clients retry it, although franz-go does not mark it retriable
		return kafka.Retriable || kafka == kerr.ConcurrentTransactions
	case errors.As(err, &ibm):
		return kerr.IsRetriable(kerr.ErrorForCode(int16(ibm)))
	}
	if n, _ := fmt.Sscanf(err.Error(), "CODE: %d", &rocket); n == 1 {
		return slices.Contains(retriableCodes, rocket)
	}
	return true
}

// franzOptions returns the options common to all franz-go clients.
func (w *Workload) franzOptions(client string) []kgo.Opt {
	dialer := &net.Dialer{Timeout: clientTimeout}
	return []kgo.Opt{
		kgo.SeedBrokers(w.cfg.Kafka...), kgo.ClientID(w.name(client)), kgo.Dialer(dialer.DialContext),
		kgo.RetryBackoffFn(func(int) time.Duration { return backoff }), kgo.MetadataMinAge(backoff),
		kgo.RequestTimeoutOverhead(clientTimeout),
	}
}

func (w *Workload) produceFranz(name, topic string, idempotent bool) error {
	promises := ""
	options := append(w.franzOptions(name), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.DefaultProduceTopic(w.name(topic)),
		kgo.MaxBufferedRecords(inFlight), kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(clientTimeout))
	if idempotent {
		promises = history.Once + "," + history.Ordered
	} else {
		options = append(options, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	s := w.sender(name, topic, promises)
	w.producers.Go(func() {
		defer client.Close()
		for ; !w.stopped(); s.pause() {
			record, sent := s.record(time.Time{}), time.Now()
			r := &kgo.Record{Key: []byte(record.String()), Value: body(record, w.cfg.MaxBytes)}
			client.Produce(context.Background(), r, func(r *kgo.Record, err error) {
				switch {
				case err == nil:
					s.acked(record, partition(r.Topic, r.Partition), r.Offset)
					w.noteWrite(partition(r.Topic, r.Partition), sent)
				default:
					s.failed(record, err)
					if idempotent {
						w.problem("%v: an idempotent producer gave up: %w", record, err)
					}
				}
			})
		}
		if err := client.Flush(context.Background()); err != nil {
			w.problem("%s: flush: %w", name, err)
		}
	})
	return nil
}

// saramaConfig returns the configuration common to all sarama clients.
func (w *Workload) saramaConfig(client string) *sarama.Config {
	config := sarama.NewConfig()
	config.ClientID = w.name(client)
	config.Version = sarama.V2_8_0_0
	config.Net.DialTimeout = clientTimeout
	config.Net.ReadTimeout = 2 * clientTimeout
	config.Net.WriteTimeout = clientTimeout
	config.Metadata.Retry.Backoff = backoff
	config.Metadata.Retry.Max = 500
	return config
}

func (w *Workload) produceSarama(name, topic string, idempotent bool) error {
	config := w.saramaConfig(name)
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Timeout = clientTimeout
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewRoundRobinPartitioner
	config.Producer.Retry.Backoff = backoff
	promises := ""
	config.Producer.Idempotent = idempotent
	if idempotent {
		promises = history.Once + "," + history.Ordered
		config.Net.MaxOpenRequests = 1
		config.Producer.Retry.Max = 5000
	}
	p, err := sarama.NewAsyncProducer(w.cfg.Kafka, config)
	if err != nil {
		return err
	}
	type sending struct {
		record history.Record
		at     time.Time
	}
	s := w.sender(name, topic, promises)
	room := make(chan struct{}, inFlight)
	var responses sync.WaitGroup
	responses.Go(func() {
		for m := range p.Successes() {
			sent := m.Metadata.(sending)
			s.acked(sent.record, partition(m.Topic, m.Partition), m.Offset)
			w.noteWrite(partition(m.Topic, m.Partition), sent.at)
			<-room
		}
	})
	responses.Go(func() {
		for e := range p.Errors() {
			sent := e.Msg.Metadata.(sending)
			s.failed(sent.record, e.Err)
			if idempotent {
				w.problem("%v: an idempotent producer gave up: %w", sent.record, e.Err)
			}
			<-room
		}
	})
	w.producers.Go(func() {
		for ; !w.stopped(); s.pause() {
			select {
			case room <- struct{}{}:
			case <-w.stop:
				continue
			}
			record := s.record(time.Time{})
			p.Input() <- &sarama.ProducerMessage{
				Topic: s.topic, Key: sarama.StringEncoder(record.String()),
				Value:    sarama.ByteEncoder(body(record, w.cfg.MaxBytes)),
				Metadata: sending{record, time.Now()},
			}
		}
		for range inFlight { // a closing producer would reject messages that need a retry
			room <- struct{}{}
		}
		p.AsyncClose()
		responses.Wait()
	})
	return nil
}
