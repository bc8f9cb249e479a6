package grouplog

import (
	"math"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

// The record versions that Apache Kafka 4 writes (GroupCoordinatorRecordHelpers).
const (
	offsetKeyVersion     = 1
	offsetValueVersion   = 3
	expiringVersion      = 1 // for offsets with a client-supplied expiry time
	metadataKeyVersion   = 2
	metadataValueVersion = 3
)

// writer converts changes to records.
type writer struct {
	topic func(message.TopicID) (string, bool)

	mu    sync.Mutex
	names map[message.TopicID]string // names of topics seen in records, kept for tombstones after the topic is deleted
}

// maxNames limits the cached topic names.
const maxNames = 1 << 16

func (w *writer) nameOf(id message.TopicID) (string, bool) {
	name, ok := w.topic(id)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !ok {
		name, ok = w.names[id]
		return name, ok
	}
	if len(w.names) < maxNames {
		w.names[id] = name
	}
	return name, true
}

// shows reports whether a change yields a record. An offset needs a topic with a name. A group in CompletingRebalance
// appears only once its members have their assignments, as in Kafka.
func (w *writer) shows(c *rocketcore.GroupChange) bool {
	if c.Record == "" {
		if c.Gone {
			_, known := w.nameOf(c.Offset.Queue.Topic)
			return known
		}
		_, known := w.topic(c.Offset.Queue.Topic)
		return known
	}
	if !strings.HasPrefix(c.Record, records.KafkaGroup) {
		return false
	}
	r, err := group.ReadRecord(c.Value)
	return c.Gone || err == nil && r.State != group.CompletingRebalance
}

func (w *writer) record(c *rocketcore.GroupChange) (Record, bool) {
	if !w.shows(c) {
		return Record{}, false
	}
	out := Record{Offset: c.Number, Time: c.Time}
	if c.Record != "" {
		key := kmsg.GroupMetadataKey{
			Version: metadataKeyVersion, Group: text.Decode(strings.TrimPrefix(c.Record, records.KafkaGroup)),
		}
		out.Key = key.AppendTo(nil)
		if !c.Gone {
			out.Value = metadataValue(c.Value)
		}
		return out, true
	}
	name, _ := w.nameOf(c.Offset.Queue.Topic)
	key := kmsg.OffsetCommitKey{
		Version: offsetKeyVersion, Group: text.Decode(c.Group), Topic: name, Partition: c.Offset.Queue.Number,
	}
	out.Key = key.AppendTo(nil)
	if !c.Gone {
		out.Value = offsetValue(&c.Offset)
	}
	return out, true
}

func offsetValue(o *rocketcore.CommittedOffset) []byte {
	v := kmsg.NewOffsetCommitValue()
	v.Version = offsetValueVersion
	v.Offset = int64(o.Offset)
	v.LeaderEpoch = o.LeaderEpoch
	v.Metadata = short(o.Metadata)
	v.CommitTimestamp = o.CommitTime
	if o.Expires > 0 {
		v.Version, v.ExpireTimestamp = expiringVersion, o.Expires
	}
	return v.AppendTo(nil)
}

// short truncates a string to the length limit of the record format.
func short(s string) string {
	s = text.Decode(s)
	if len(s) > math.MaxInt16 {
		s = strings.ToValidUTF8(s[:math.MaxInt16], "")
	}
	return s
}

// metadataValue encodes a classic group. It returns nil, a tombstone, for a consumer protocol group (KIP-848), which
// replaces any classic group of that name.
func metadataValue(record []byte) []byte {
	r, _ := group.ReadRecord(record) // shows has already decoded it
	if r.Consumer {
		return nil
	}
	v := kmsg.NewGroupMetadataValue()
	v.Version = metadataValueVersion
	v.ProtocolType = r.ProtocolType
	v.Generation = r.Generation
	v.CurrentStateTimestamp = r.Since
	v.Protocol = orNull(r.Protocol)
	v.Leader = orNull(r.Leader)
	for i := range r.Members {
		from, m := &r.Members[i], kmsg.NewGroupMetadataValueMember()
		m.MemberID = from.ID
		m.InstanceID = orNull(from.Instance)
		m.ClientID = from.ClientID
		m.ClientHost = from.ClientHost
		m.RebalanceTimeoutMillis, m.SessionTimeoutMillis = int32(from.Rebalance.Milliseconds()),
			int32(from.Session.Milliseconds())
		m.Subscription, m.Assignment = from.Metadata, from.Assignment
		v.Members = append(v.Members, m)
	}
	return v.AppendTo(nil)
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
