package coordinator

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// The node that serves a read need not be its group's coordinator, so it asks the coordinator about the reader.

const (
	// memberCallTimeout limits the time that a read waits for a coordinator.
	memberCallTimeout = 500 * time.Millisecond
	// claimInterval is how long the result of a claim is reused.
	claimInterval = 2 * time.Second
)

// members holds the state of the calls about group members.
type members struct {
	claimCalls      *rpc.Method[group.Claim, claimResponse]
	membershipCalls *rpc.Method[membershipRequest, []group.Membership]
	rejections      loglimit.Limit

	mu      sync.Mutex // guards the fields below
	claimed map[group.Claim]error
	since   time.Time // when claimed was emptied
}

type claimResponse struct {
	Rejected string `json:"rejected,omitempty"`
}

// Claim returns an error if members of another kind consume the topic; see group.Claim. It allows the read if the
// coordinator is unavailable.
func (c *Service) Claim(ctx context.Context, claim group.Claim) error {
	img := c.env.Image()
	now := c.env.Now()
	m := &c.members
	if !controller.MemberLookups(img) {
		return nil
	}
	m.mu.Lock()
	if m.claimed == nil || now.Sub(m.since).Abs() >= claimInterval {
		m.claimed, m.since = map[group.Claim]error{}, now
	}
	rejection, known := m.claimed[claim]
	m.mu.Unlock()
	if known {
		return rejection
	}
	ctx, cancel := context.WithTimeout(ctx, memberCallTimeout)
	defer cancel()
	response, err := m.claimCalls.Call(ctx, img.Slot(claim.Group), new(claim))
	if err == nil && response.Rejected != "" {
		rejection = fault.New(fault.Forbidden, "%s", response.Rejected)
		if skipped, ok := m.rejections.Allow(now); ok {
			c.env.Log.Warn("consumer rejected", "client_id", fault.Clip(claim.Client), "err", rejection, "suppressed",
				skipped)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.claimed[claim] = rejection
	return rejection
}

func (c *Service) serveClaim(_ context.Context, from rpc.Origin, claim *group.Claim) (claimResponse, error) {
	found, err := c.holder(from.Shard, claim.Group)
	if err == nil {
		err = found.groups.Claim(claim)
	}
	if errors.Is(err, group.ErrInconsistentProtocol) {
		return claimResponse{Rejected: err.Error()}, nil
	}
	return claimResponse{}, err
}

type membershipRequest struct {
	ClientID   string `json:"clientId"`
	ClientHost string `json:"clientHost"`
	// Slots is the SlotEpochs of the caller's image.
	Slots uint64 `json:"slots,omitempty"`
}

// Memberships asks all coordinators for the Kafka consumers with a client id and host. It also returns the shards whose
// coordinators did not respond.
func (c *Service) Memberships(
	ctx context.Context, clientID, clientHost string,
) (found []group.Membership, missing []image.ShardID) {
	defer worktime.Pause(ctx).Resume()
	ctx, cancel := context.WithTimeout(ctx, memberCallTimeout)
	defer cancel()
	var mu sync.Mutex // guards the results
	var calls sync.WaitGroup
	img := c.env.Image()
	request := &membershipRequest{clientID, clientHost, img.SlotEpochs()}
	for shard := range img.Shards() {
		if img.SlotsOn(shard.ID) == 0 {
			continue
		}
		calls.Go(func() {
			some, err := c.members.membershipCalls.Call(ctx, shard.ID, request)
			mu.Lock()
			defer mu.Unlock()
			if found = append(found, some...); err != nil {
				missing = append(missing, shard.ID)
			}
		})
	}
	calls.Wait()
	return found, missing
}

func (c *Service) serveMemberships(
	_ context.Context, from rpc.Origin, r *membershipRequest,
) ([]group.Membership, error) {
	host, err := c.Host(from.Shard)
	if err != nil {
		return nil, err
	}
	found, err := host.Memberships(r.ClientID, r.ClientHost)
	// The members of a moving slot are known to neither shard, and must not be taken for absent.
	img := c.env.Image()
	for s := range img.Slots() {
		moving := s.Phase != image.SlotStable && s.Involves(from.Shard)
		if img.SlotEpochs() != r.Slots || moving {
			return nil, rocketcore.ErrSlotMoved
		}
	}
	return found, err
}
