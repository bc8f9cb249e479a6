package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/upgrade"
	"github.com/duolog/duolog/protocol/kafka"
)

// The feature level is the feature upgrade.Feature, so Kafka's tools can show and raise it. The levels of the nodes and
// the time of automatic finalization have no place in Kafka's protocol. duolog's tools request them with an
// upgrade.Request in DescribeQuorum, and get the authorization of that request.

// Upgrades reports and finalizes the upgrade of the cluster.
type Upgrades interface {
	UpgradeStatus(ctx context.Context) (*upgrade.Status, error)
	FinalizeUpgrade(ctx context.Context) error
}

// describeUpgrade puts the upgrade status into the tagged fields of a response, if those of the request ask for it.
func (f *Front) describeUpgrade(ctx context.Context, request, response *kmsg.Tags) error {
	var r upgrade.Request
	if _, err := kafka.Extension(request, &r); err != nil {
		return faultf(invalidRequest, "malformed upgrade request: %v", err)
	}
	upgrades := f.options().Upgrades
	if !r.UpgradeStatus || upgrades == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().RequestTimeout)
	defer cancel()
	status, err := upgrades.UpgradeStatus(ctx)
	if err != nil {
		return err
	}
	return kafka.SetExtension(response, status)
}

// raiseFeatureLevel finalizes the upgrade or, with validateOnly, checks that it can be finalized.
func (f *Front) raiseFeatureLevel(ctx context.Context, validateOnly bool) error {
	upgrades := f.options().Upgrades
	if upgrades == nil {
		return faultf(featureUpdateFailed, "this node cannot finalize upgrades")
	}
	if !validateOnly {
		return upgrades.FinalizeUpgrade(ctx)
	}
	status, err := upgrades.UpgradeStatus(ctx)
	if err == nil && status.State == upgrade.Blocked {
		return faultf(featureUpdateFailed, "cannot finalize the upgrade: %s", status.Reason)
	}
	return err
}
