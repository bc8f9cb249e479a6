package produce

import (
	"sync"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// maxSplitBytes limits the decompressed size of a batch that is split, because all its records are in memory at once.
const maxSplitBytes = 16 << 20

// delayByHeaders sets an append's due times from its records' headers, with RocketMQ's semantics: DELAY (a level),
// TIMER_DELAY_SEC, TIMER_DELAY_MS and TIMER_DELIVER_MS. Applications also use headers named DELAY, so a value that is
// not a delay level is treated as data. A batch with different due times is split where the time changes. The
// producer's sequence continues across the parts, which are stored or rejected atomically.
func (p *Service) delayByHeaders(a *rocketcore.Append, now int64) error {
	dues, err := p.dues(a.Queue.Topic, a.Batch, now)
	if err != nil || dues == nil {
		return err
	}
	ends := runs(dues)
	if len(ends) == 1 {
		a.Due, a.IDHash = dues[0].due, dues[0].mark
		return nil
	}
	records, err := a.Batch.Records(message.Limits{MaxExpandedBytes: maxSplitBytes})
	if err != nil {
		return err
	}
	begin := 0
	for _, end := range ends {
		o := message.BuildOptions{Codec: a.Batch.Codec()}
		if id := a.Batch.ProducerID(); id >= 0 {
			// Sequence numbers wrap from the maximum int32 to 0.
			o.Producer = &message.Producer{
				ID: id, Epoch: a.Batch.ProducerEpoch(),
				Sequence: int32((int64(a.Batch.BaseSequence()) + int64(begin)) & (1<<31 - 1)),
			}
		}
		a.Parts = append(a.Parts, rocketcore.Part{
			Batch: message.Build(records[begin:end], o), Due: dues[begin].due, IDHash: dues[begin].mark,
		})
		begin = end
	}
	a.Batch = nil
	return nil
}

// recordDue is a record's due time (0 for immediate delivery) and the hash of its message id.
type recordDue struct {
	due  int64
	mark uint32
}

// dues returns the due time of each record in a batch, or nil if no record is delayed.
func (p *Service) dues(topic message.TopicID, batch message.Batch, now int64) ([]recordDue, error) {
	it, err := batch.Iterate(message.Limits{})
	if err != nil {
		return nil, err
	}
	defer it.Close()
	all, delayed := make([]recordDue, 0, batch.Count()), false
	bad, levels := message.RecordsError{Kind: message.ErrInvalidRecord}, p.env.Options().DelayLevels
	for it.Next() {
		headers := it.Record().Headers
		due, _, err := levels.Due(func(name string) (string, bool) {
			value, ok := headerNamed(headers, name)
			if ok && name == message.PropertyDelay && !levels.IsLevel(value) {
				p.logDelayHeader(topic, value)
				return "", false
			}
			return value, ok
		}, now)
		if err != nil && len(bad.Records) < message.MaxRecordErrors {
			bad.Records = append(bad.Records, message.RecordError{Index: len(all), Reason: "header " + err.Error()})
		}
		id, _ := headerNamed(headers, message.PropertyUniqKey)
		all = append(all, recordDue{due, message.IDHash(id)})
		delayed = delayed || due != 0
	}
	switch {
	case it.Err() != nil:
		return nil, it.Err()
	case len(bad.Records) > 0:
		return nil, &bad
	case !delayed:
		return nil, nil
	}
	return all, nil
}

// delayHeaderLog tracks topics whose DELAY headers are application data, so that each is logged once.
type delayHeaderLog struct {
	mu     sync.Mutex // guards the fields below
	logged map[message.TopicID]bool
}

// maxDelayHeaderTopics limits the number of topics logged.
const maxDelayHeaderTopics = 100

func (p *Service) logDelayHeader(topic message.TopicID, value string) {
	o := &p.delayHeaders
	o.mu.Lock()
	known := o.logged[topic] || len(o.logged) >= maxDelayHeaderTopics
	if !known {
		if o.logged == nil {
			o.logged = map[message.TopicID]bool{}
		}
		o.logged[topic] = true
	}
	o.mu.Unlock()
	if known {
		return
	}
	if t, ok := p.env.Image().TopicByID(image.UUID(topic)); ok {
		p.env.Log.Info("DELAY header is not a delay level, treating it as data; set message.type=NORMAL to "+
			"disable delay headers for the topic", "topic", t.Name, "value", text.Name(value))
	}
}

// headerNamed returns the value of the last header with the given name.
func headerNamed(headers []message.Header, name string) (string, bool) {
	for i := len(headers) - 1; i >= 0; i-- {
		if headers[i].Key == name {
			return string(headers[i].Value), true
		}
	}
	return "", false
}

// runs returns the end index of each run of records with the same due time.
func runs(dues []recordDue) (ends []int) {
	for i := 1; i < len(dues); i++ {
		if dues[i].due != dues[i-1].due {
			ends = append(ends, i)
		}
	}
	return append(ends, len(dues))
}
