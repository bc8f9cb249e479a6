package deadletter

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/delivery"
)

// originOf identifies a message by its UNIQ_KEY or, if it has none, by the message id of the original. own is the
// message id of this copy.
func originOf(m *message.Message, own string) string {
	if id := m.UniqKey(); id != "" {
		return "u" + id
	}
	first, ok := m.Property(delivery.OriginMessageID)
	if !ok {
		first = own
	}
	if _, position, err := rocketfmt.ParseOffsetMessageID(first); err == nil {
		return "p" + strconv.FormatInt(position, 10) // independent of the broker address in the id
	}
	return "o" + first
}

// failureKey returns the key of the record of a message's nth failure in a group. position distinguishes otherwise
// identical copies, and is normally 0.
func failureKey(c *failure, position message.Position) string {
	h := sha256.New()
	fmt.Fprintf(h, "%d/%d/%s", c.failures(), position, c.origin.id)
	return records.RocketMQFailed + c.group + "/" + hex.EncodeToString(h.Sum(nil)[:16])
}

// note encodes the payload of a failure record: the position, topic id, queue number and offset of the failed message.
// It returns nil if they are unknown.
func (o *origin) note() []byte {
	if !o.known {
		return nil
	}
	return fields.Encode(nil, o.fields)
}

func (o *origin) fields(f *fields.Codec) {
	fields.Int64(f, &o.position)
	o.queue.Fields(f)
	fields.Int64(f, &o.offset)
}

// readFailure decodes the payload of a failure record.
func readFailure(record []byte) (origin, bool) {
	_, b, err := rocketcore.ReadOnce(record)
	o := origin{known: len(b) > 0}
	if err != nil || o.known && !fields.Decode(b, o.fields) {
		return origin{}, false
	}
	return o, true
}

// appendOnce stores a copy unless it is already stored. A message that a producer stored twice also fails twice. Such
// duplicates differ only in position, so the idempotency key of the second includes its position.
func appendOnce(
	ctx context.Context, store *rocketcore.Store, a rocketcore.Append, c *failure,
) (rocketcore.Appended, error) {
	if c.origin.id == "" {
		return store.Append(a).Wait(ctx) // the sender did not identify the original message
	}
	key := failureKey(c, 0)
	a.Idempotency = &rocketcore.IdempotencyKey{Key: key, Note: c.origin.note()}
	stored, err := store.Append(a).Wait(ctx)
	if err != nil || !stored.Duplicate || !c.origin.known {
		return stored, err
	}
	record, _ := store.Records().Get(key)
	had, ok := readFailure(record)
	if !ok || !had.known || had.position == c.origin.position {
		return stored, nil
	}
	a.Idempotency.Key = failureKey(c, c.origin.position)
	return store.Append(a).Wait(ctx)
}

const (
	// forgetCommand limits the records deleted by one command.
	forgetCommand = 500
	// oldestFailure is the age at which a record is deleted even if its group has not consumed past the message,
	// because the group is inactive.
	oldestFailure = 24 * time.Hour
	// unknownOffsetFactor multiplies the retention of a record if the offset of the failed message is unknown.
	unknownOffsetFactor = 10
)

// forgetFailures deletes the records of failures that cannot be reported again, because their groups have consumed past
// the failed messages.
func (d *Service) forgetFailures(ctx context.Context) {
	ctx, cancel := d.env.WithMetadataWait(ctx)
	defer cancel()
	for s, store := range d.router.LedShards(d.env.Image()) {
		if err := d.forgetFailuresOf(ctx, store); err != nil && ctx.Err() == nil {
			d.env.Log.Warn("failed to delete expired retry records; retrying", "broker", s.Name, "reason", err)
		}
	}
}

func (d *Service) forgetFailuresOf(ctx context.Context, store *rocketcore.Store) error {
	now := store.Now()
	change := rocketcore.NewChange(0)
	n := 0
	flush := func() error {
		if n == 0 {
			return nil
		}
		err := store.Records().Write(ctx, change)
		change, n = rocketcore.NewChange(0), 0
		return err
	}
	err := store.Records().Each(records.RocketMQFailed, func(key string, record []byte) error {
		group := strings.TrimPrefix(key[:strings.LastIndexByte(key, '/')], records.RocketMQFailed)
		if !d.failureExpired(group, record, now) {
			return nil
		}
		change.Delete(key)
		n++
		if n < forgetCommand {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

// failureExpired reports whether a failure's record can be deleted.
func (d *Service) failureExpired(group string, record []byte, now int64) bool {
	at, _, err := rocketcore.ReadOnce(record)
	failed, ok := readFailure(record)
	age := time.Duration(now-at.Time) * time.Millisecond
	switch {
	case err != nil || age > oldestFailure:
		return true
	case !ok || !failed.known:
		return age > unknownOffsetFactor*d.env.Options().FailureMemory
	case age <= d.env.Options().FailureMemory:
		return false
	}
	store, err := d.router.CoordinatorStore(group)
	if err != nil {
		return false
	}
	had, ok := store.Offsets().Get(group, failed.queue)
	return ok && had.Offset > message.Offset(failed.offset)
}
