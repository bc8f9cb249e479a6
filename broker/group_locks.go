package broker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/leader"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat"
	"github.com/duolog/duolog/rocketcore/group"
)

// lockRouter routes the RocketMQ front's queue lock requests to the group coordinators, which store the locks.
type lockKeeper struct {
	b       *Broker
	service *leader.Service[lockRequest, lockAnswer]
	kafka   atomic.Pointer[kafkacompat.Front] // hosts the coordinators
}

func newLockKeeper(b *Broker, leaders *leader.Services) *lockKeeper {
	k := &lockKeeper{b: b}
	k.service = leader.Provide(leaders, "queue locks", k.here)
	return k
}

// lockRequest is a group.LockRequest for the coordinator of a group.
type lockRequest struct {
	Group string `json:"group"`
	Read  bool   `json:"read,omitempty"`
	Locks []byte `json:"locks"` // in stored encoding
}

// lockResponse contains the locks, or the reason why the coordinator rejected the request permanently.
type lockAnswer struct {
	Locks   []byte `json:"locks,omitempty"`
	Refused string `json:"refused,omitempty"`
}

const (
	// lockTimeout limits the wait for one coordinator; a hung coordinator is soon replaced.
	lockTimeout = time.Second
	// lockRetryDelay is the delay between attempts to reach a coordinator.
	lockPause = 100 * time.Millisecond
)

// AskLocks sends a request to the leader of the shard that coordinates a group, and retries across leader changes until
// ctx is done. Duplicate delivery is safe, because a request has a sequence number.
func (k *lockKeeper) AskLocks(ctx context.Context, name string, r *group.LockRequest) ([]group.QueueLock, error) {
	request := &lockRequest{Group: name, Read: r.Read, Locks: r.Encode()}
	for {
		short, cancel := context.WithTimeout(ctx, lockTimeout)
		answer, err := k.service.Ask(short, node{k.b}.Image().Slot(name), request)
		cancel()
		switch {
		case err == nil && answer.Refused != "":
			return nil, &rocketcompat.Refusal{Code: remoting.SystemBusy, Sentence: answer.Refused}
		case err == nil:
			return group.ReadLocks(answer.Locks)
		}
		select {
		case <-time.After(lockPause):
		case <-ctx.Done():
			return nil, fmt.Errorf("coordinator of group %.100q: %w", name, err)
		}
	}
}

// handleLocal passes a request to the local coordinator. The request can be retried after an error.
func (k *lockKeeper) here(ctx context.Context, coordinator image.ShardID, r *lockRequest) (answer lockAnswer, err error) {
	front := k.kafka.Load()
	if front == nil {
		return answer, group.ErrLoading
	}
	host, err := front.Coordinator(coordinator)
	if err != nil {
		return answer, err
	}
	locks, err := group.DecodeShardLocks(r.Locks)
	if err != nil {
		return answer, err
	}
	kept, ok := host.AskLocks(r.Group, &group.LockRequest{ShardLocks: *locks, Read: r.Read}).Wait(ctx, nil)
	switch {
	case !ok:
		return answer, ctx.Err()
	case errors.Is(kept.Err, group.ErrLateLocks), errors.Is(kept.Err, group.ErrTooManyLocks), errors.Is(kept.Err, group.ErrTooLarge),
		errors.Is(kept.Err, group.ErrInvalidGroup):
		return lockAnswer{Refused: kept.Err.Error()}, nil
	case kept.Err != nil:
		return answer, kept.Err
	}
	return lockAnswer{Locks: group.AppendLocks(nil, kept.Locks)}, nil
}
