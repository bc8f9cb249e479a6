package produce

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// AdmitRecord applies the rules of a topic to a record, on the node of its client. A RecordWriter then stores it on the
// leader of its queue, in one batch with the records of other clients.
func (p *Service) AdmitRecord(c *route.Caller, t *image.Topic, r *message.Record) error {
	_, err := p.admit(&write{form: singleRecord, caller: *c, to: route.Queue{Topic: t}, record: *r})
	return err
}

// RecordWriter stores admitted records in a queue. It keeps the settings that the topic had when it was created.
type RecordWriter struct {
	store    *rocketcore.Store
	queue    message.Queue
	epoch    uint64
	settings image.Settings
}

// RecordWriter returns a writer for a queue of a store, which appends only in the given coordinator epoch.
func (p *Service) RecordWriter(store *rocketcore.Store, epoch uint64, at route.Queue) RecordWriter {
	return RecordWriter{store: store, queue: at.Queue, epoch: epoch, settings: p.router.SettingsOf(at.Topic)}
}

// SizeLimit returns the size that a batch may have.
func (w *RecordWriter) SizeLimit() int { return int(w.settings.MaxMessageBytes) }

// Append proposes records as one batch. With a key, the batch is stored at most once until the key's coordinator record
// is deleted. Append returns false, and proposes nothing, if the writer's epoch has ended.
func (w *RecordWriter) Append(records []message.Record, key *rocketcore.IdempotencyKey) (*rocketcore.Pending, bool) {
	codec, _ := message.CodecNamed(w.settings.Compression)
	batch := message.Build(records, message.BuildOptions{Codec: codec, Level: w.settings.CompressionLevel()})
	// An append is not bound to an epoch. In a later epoch, the checks that the caller has made would not hold.
	if epoch, leads := w.store.Slots().CoordinatorEpoch(); !leads || epoch != w.epoch {
		return nil, false
	}
	a := rocketcore.Append{Queue: w.queue, Batch: batch, LogAppendTime: w.settings.LogAppendTime, Idempotency: key}
	return w.store.Append(a), true
}

// AppendMirrored proposes a batch from a mirror's source at the end of a queue. The batch is stored at most once until
// the key's coordinator record is deleted. The topic's rules do not apply: the source has acknowledged the batch, and
// no client could be told of a rejection.
func AppendMirrored(
	store *rocketcore.Store, q message.Queue, b *rocketcore.MirrorBatch, key string,
) *rocketcore.Pending {
	return store.Append(rocketcore.Append{
		Queue: q, Batch: b.Batch, Attributes: b.Attributes, TagHash: b.TagHash, HasTagHash: b.HasTagHash,
		Idempotency: &rocketcore.IdempotencyKey{Key: key},
	})
}
