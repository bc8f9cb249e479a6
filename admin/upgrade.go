package admin

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/upgrade"
	"github.com/duolog/duolog/protocol/kafka"
)

// ErrNoUpgradeStatus means that the brokers are too old to report the status of an upgrade.
var ErrNoUpgradeStatus = errors.New("no running node reports the upgrade status: releases up to 0.2.0 do not, " +
	"so upgrade a node first")

// UpgradeStatus reports the feature level of the cluster and the levels that its nodes support.
func (c Cluster) UpgradeStatus(ctx context.Context) (status *upgrade.Status, err error) {
	err = retryOnLeaderChange(ctx, electionTimeout, func() error {
		status, err = c.upgradeStatus(ctx)
		return err
	})
	return status, err
}

func (c Cluster) upgradeStatus(ctx context.Context) (*upgrade.Status, error) {
	r := kmsg.NewPtrDescribeQuorumRequest()
	if err := kafka.SetExtension(&r.UnknownTags, upgrade.Request{UpgradeStatus: true}); err != nil {
		return nil, err
	}
	resp, err := r.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := responseCodeError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	status := new(upgrade.Status)
	found, err := kafka.Extension(&resp.UnknownTags, status)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, ErrNoUpgradeStatus
	}
	return status, nil
}

// UpgradeStatus is like Cluster.UpgradeStatus, but asks the other nodes if the bootstrap node is not upgraded yet.
func (c *Client) UpgradeStatus(ctx context.Context) (*upgrade.Status, error) {
	status, err := c.Cluster.UpgradeStatus(ctx)
	if !errors.Is(err, ErrNoUpgradeStatus) {
		return status, err
	}
	known, err := c.metadata(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range known.Brokers {
		other := Cluster{c.kafka.Broker(int(b.NodeID))}
		if status, err := other.upgradeStatus(ctx); err == nil {
			return status, nil
		}
	}
	return nil, ErrNoUpgradeStatus
}

// FinalizeUpgrade raises the feature level to the highest one that the nodes support, and returns the status before
// and after. It does nothing if the upgrade is already finalized.
func (c *Client) FinalizeUpgrade(ctx context.Context) (before, after *upgrade.Status, err error) {
	if before, err = c.UpgradeStatus(ctx); err != nil {
		return nil, nil, err
	}
	if before.State == upgrade.Blocked { // the bootstrap node may be too old to give this reason
		return nil, nil, errors.New("cannot finalize the upgrade: " + before.Reason)
	}
	r := kmsg.NewPtrUpdateFeaturesRequest()
	r.TimeoutMillis = int32(changeTimeout.Milliseconds())
	r.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: upgrade.Feature, MaxVersionLevel: int16(before.TargetLevel), UpgradeType: 1},
	}
	resp, err := r.RequestWith(ctx, c.Cluster)
	if err != nil {
		return nil, nil, err
	}
	if err := responseCodeError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, nil, err
	}
	after, err = c.UpgradeStatus(ctx)
	return before, after, err
}
