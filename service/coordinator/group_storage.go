package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/offsets"
)

// groupStorage adapts a shard to the storage interface of the group coordinator.
type groupStorage struct {
	node  env.Node
	shard image.ShardID
	slotStorage
}

var _ group.Storage = groupStorage{}

func pendingKey(group string, producerID int64) string {
	return records.KafkaPending + strconv.FormatInt(producerID, 10) + "/" + group
}

func (k groupStorage) Flush(ctx context.Context) error { return k.store.Offsets().Flush(ctx) }
func (k groupStorage) Groups() []string                { return k.groupsWithOld(k.store.Offsets().Groups()) }

func (k groupStorage) HasOffsets(name string) bool {
	return k.store.Offsets().Has(name) || len(k.withOld(name, nil)) > 0
}

// Records yields the group records. It skips legacy names that are not valid UTF-8: their members rejoin under the
// decoded name.
func (k groupStorage) Records(yield func(name string, record []byte) error) error {
	return k.store.Records().Each(records.KafkaGroup, func(key string, value []byte) error {
		if !utf8.ValidString(key) {
			return nil
		}
		return yield(strings.TrimPrefix(key, records.KafkaGroup), value)
	})
}

// Pending yields the records of pending transactional offsets.
func (k groupStorage) Pending(yield func(name string, producerID int64, record []byte) error) error {
	return k.store.Records().Each(records.KafkaPending, func(key string, value []byte) error {
		id, name, _ := strings.Cut(strings.TrimPrefix(key, records.KafkaPending), "/")
		producerID, err := strconv.ParseInt(id, 10, 64)
		if err != nil {
			return fmt.Errorf("invalid producer id in record key %q: %w", key, err)
		}
		return yield(name, producerID, value)
	})
}

// memberKey starts with the length of the group name, because both names may contain any character.
func memberKey(name, member string) string {
	return records.KafkaMember + strconv.Itoa(len(name)) + "/" + name + "/" + member
}

// Members yields the member records.
func (k groupStorage) Members(yield func(name, member string, record []byte) error) error {
	return k.store.Records().Each(records.KafkaMember, func(key string, value []byte) error {
		length, rest, _ := strings.Cut(strings.TrimPrefix(key, records.KafkaMember), "/")
		n, err := strconv.Atoi(length)
		if err != nil || n < 0 || n >= len(rest) {
			return fmt.Errorf("invalid member record key %.100q", key)
		}
		return yield(rest[:n], rest[n+1:], value)
	})
}

// Locks yields the queue lock records.
func (k groupStorage) Locks(yield func(name string, record []byte) error) error {
	return group.EachLocks(k.store.Records().Each, yield)
}

// Store applies the steps atomically, as one command.
func (k groupStorage) Store(ctx context.Context, term uint64, steps []group.Step) error {
	c := rocketcore.NewChange(term)
	commits := offsets.Committer{Image: k.node.Image(), Store: k.store, Change: c}
	for _, s := range steps {
		switch s := s.(type) {
		case group.PutRecord:
			c.Put(records.KafkaGroup+s.Group, s.Record)
		case group.DeleteRecord:
			c.Delete(records.KafkaGroup + s.Group)
		case group.PutPending:
			c.Put(pendingKey(s.Group, s.ProducerID), s.Record)
		case group.DeletePending:
			c.Delete(pendingKey(s.Group, s.ProducerID))
		case group.PutMember:
			c.Put(memberKey(s.Group, s.Member), s.Record)
		case group.DeleteMember:
			c.Delete(memberKey(s.Group, s.Member))
		case group.PutLocks:
			c.Put(group.LocksKey(s.Shard, s.Group), s.Record)
		case group.DeleteLocks:
			c.Delete(group.LocksKey(s.Shard, s.Group))
		case group.PutProgress:
			commits.Commit(s.Group, rocketcore.CommittedOffset{
				Queue: s.Progress.Queue, Offset: s.Progress.Offset, LeaderEpoch: s.Progress.LeaderEpoch,
				Metadata: s.Progress.Metadata, Expires: s.Progress.Expires,
			})
		case group.ForgetProgress:
			c.Forget(s.Group, s.Queue, s.Time)
		case group.ForgetGroup:
			c.ForgetAll(s.Group)
		default:
			panic(fmt.Sprintf("unknown step type %T", s))
		}
	}
	err := k.store.Records().Write(ctx, c)
	if err == nil {
		err = k.forgetOld(ctx, steps)
	}
	if errors.Is(err, rocketcore.ErrNoMajority) {
		return fmt.Errorf("%w: %w", group.ErrUnavailable, err)
	}
	if lostCoordination(err) {
		return fmt.Errorf("%w: %w", group.ErrNotCoordinator, err)
	}
	return err
}

func (k groupStorage) Progress(name string, q message.Queue) (group.Progress, bool) {
	if p, ok := k.store.Offsets().Get(name, q); ok {
		return storedProgress(p), true
	}
	old := k.withOld(name, nil)
	i := slices.IndexFunc(old, func(p group.Progress) bool { return p.Queue == q })
	if i < 0 {
		return group.Progress{}, false
	}
	return old[i], true
}

func (k groupStorage) GroupOffsets(name string) []group.Progress {
	stored := k.store.Offsets().OfGroup(name)
	out := make([]group.Progress, len(stored))
	for i, p := range stored {
		out[i] = storedProgress(p)
	}
	return k.withOld(name, out)
}

func storedProgress(p rocketcore.CommittedOffset) group.Progress {
	return group.Progress{
		Queue: p.Queue, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, CommitTime: p.CommitTime,
		Expires: p.Expires,
	}
}
