package coordinator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// lockRequest is a group.LockRequest for the coordinator of a group, which stores the queue locks of the group's
// orderly consumers.
type lockRequest struct {
	Group string `json:"group"`
	Read  bool   `json:"read,omitempty"`
	Locks []byte `json:"locks"` // in stored encoding
}

// lockResponse contains the locks, or the reason why the coordinator rejected the request permanently.
type lockResponse struct {
	Locks    []byte `json:"locks,omitempty"`
	Rejected string `json:"refused,omitempty"`
}

const (
	// lockTimeout limits the wait for one coordinator; a hung coordinator is soon replaced.
	lockTimeout = time.Second
	// lockRetryDelay is the delay between attempts to reach a coordinator.
	lockRetryDelay = 100 * time.Millisecond
)

// RequestLocks sends a request to the leader of the shard that coordinates a group, and retries across leader changes
// until ctx is done. Duplicate delivery is safe, because a request has a sequence number.
func (c *Service) RequestLocks(ctx context.Context, name string, r *group.LockRequest) ([]group.QueueLock, error) {
	defer worktime.Pause(ctx).Resume()
	request := &lockRequest{Group: name, Read: r.Read, Locks: r.Encode()}
	for {
		short, cancel := context.WithTimeout(ctx, lockTimeout)
		response, err := c.lockCalls.Call(short, c.env.Image().Slot(name), request)
		cancel()
		switch {
		case err == nil && response.Rejected != "":
			return nil, fault.New(fault.Busy, "%s", response.Rejected)
		case err == nil:
			return group.ReadLocks(response.Locks)
		}
		select {
		case <-time.After(lockRetryDelay):
		case <-ctx.Done():
			return nil, fmt.Errorf("coordinator of group %.100q: %w", name, err)
		}
	}
}

// serveLockRequest passes a request to the local coordinator. The request can be retried after an error.
func (c *Service) serveLockRequest(
	ctx context.Context, from rpc.Origin, r *lockRequest,
) (response lockResponse, err error) {
	found, err := c.holder(from.Shard, r.Group)
	if err != nil {
		return response, err
	}
	locks, err := group.DecodeShardLocks(r.Locks)
	if err != nil {
		return response, err
	}
	request := &group.LockRequest{ShardLocks: *locks, Read: r.Read}
	kept, ok := found.groups.SyncLocks(r.Group, request).Wait(ctx, nil)
	switch {
	case !ok:
		return response, ctx.Err()
	case errors.Is(kept.Err, group.ErrLateLocks), errors.Is(kept.Err, group.ErrTooManyLocks),
		errors.Is(kept.Err, group.ErrTooLarge),
		errors.Is(kept.Err, group.ErrInvalidGroup):
		return lockResponse{Rejected: kept.Err.Error()}, nil
	case kept.Err != nil:
		return response, kept.Err
	}
	return lockResponse{Locks: group.AppendLocks(nil, kept.Locks)}, nil
}
