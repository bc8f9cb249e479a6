package kafkacompat

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/upgrade"
	"github.com/duolog/duolog/protocol/kafka"
)

// UpdateFeatures, v0-v2 (KIP-584): changes the levels of cluster features.
//
// v1 upgrade type and dry runs (KIP-778); v2 drops the per-feature results (KIP-1022), which add nothing: in every
// version, one rejected update rejects all. Each of Kafka's features supports one level, so only updates to the current
// level succeed. Raising duolog.version to its highest level finalizes an upgrade.

// feature is a feature that ApiVersions advertises, with its finalized level and its supported range.
type feature struct {
	name                   string
	level, lowest, highest int16
}

// fixedFeature returns a feature that supports one level.
func fixedFeature(name string, level int16) feature { return feature{name, level, level, level} }

// features returns the finalized features. metadata.version 7 (3.3-IV3) is the lowest level in Kafka 4, a basic KRaft
// cluster; the features of later levels (directory ids, eligible leader replicas) are not supported. An unlisted
// feature is at level 0, which clients treat as disabled. With transaction.version 2, Produce and TxnOffsetCommit add
// partitions and groups to a transaction implicitly (KIP-890). group.version 1 is the consumer protocol (KIP-848), and
// share.version 1 is share groups (KIP-932). duolog.version is the cluster's feature level.
func features(img *image.Image) []feature {
	known := []feature{fixedFeature("metadata.version", 7)}
	if controller.Transactions(img) {
		known = append(known, fixedFeature("transaction.version", 2))
	}
	if controller.ConsumerGroups(img) {
		known = append(known, fixedFeature("group.version", 1))
	}
	if controller.Leases(img) {
		known = append(known, fixedFeature("share.version", 1))
	}
	return append(known, feature{upgrade.Feature, int16(img.FeatureLevel()), 1, controller.FeatureLevel})
}

// knownFeatures are Kafka's other features. Unless finalized, they are at level 0, and an update to level 0 succeeds.
// Any other name is unknown.
var knownFeatures = map[string]bool{"kraft.version": true, "transaction.version": true, "group.version": true,
	"eligible.leader.replicas.version": true,
	"share.version":                    true, "streams.version": true}

// Upgrade types.
const (
	featureUpgrade  = 1
	safeDowngrade   = 2
	unsafeDowngrade = 3
)

func (f *Front) updateFeatures(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.UpdateFeaturesRequest)
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	finalize, err := checkFeatureUpdates(features(f.svc.Image()), req)
	if err != nil {
		err = fmt.Errorf("no feature was changed: %w", err)
	} else if finalize {
		timeout := f.options().RequestTimeout
		if req.TimeoutMillis > 0 {
			timeout = time.Duration(req.TimeoutMillis) * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		err = f.raiseFeatureLevel(ctx, req.ValidateOnly)
	}
	resp.ErrorCode = codeOf(err)
	resp.ErrorMessage = errorMessage(err)
	if err == nil && req.Version < 2 {
		for _, u := range req.FeatureUpdates {
			resp.Results = append(resp.Results, kmsg.UpdateFeaturesResponseResult{Feature: u.Feature})
		}
	}
	return resp, nil
}

// checkFeatureUpdates validates all updates of a request, and reports whether one of them finalizes an upgrade.
func checkFeatureUpdates(features []feature, req *kmsg.UpdateFeaturesRequest) (finalize bool, _ error) {
	names := seen[string]{}
	for i := range req.FeatureUpdates {
		u := &req.FeatureUpdates[i]
		if names.repeated(u.Feature) {
			return false, faultf(invalidRequest, "duplicate feature %.100q in request", u.Feature)
		}
		raises, err := checkFeatureUpdate(features, req.Version, u)
		if err != nil {
			return false, err
		}
		finalize = finalize || raises
	}
	return finalize, nil
}

func checkFeatureUpdate(
	features []feature, version int16, u *kmsg.UpdateFeaturesRequestFeatureUpdate,
) (raises bool, _ error) {
	kind := u.UpgradeType
	if version == 0 {
		kind = featureUpgrade
		if u.AllowDowngrade {
			kind = safeDowngrade
		}
	}
	if kind < featureUpgrade || kind > unsafeDowngrade {
		return false, faultf(invalidUpdateVersion, "feature %.100q: unknown upgrade type %d", u.Feature, kind)
	}
	for _, known := range features {
		switch level := u.MaxVersionLevel; {
		case known.name != u.Feature:
		case level == known.level:
			return false, nil
		case known.lowest == known.highest:
			return false, faultf(invalidUpdateVersion, "feature %s does not support level %d, only level %d",
				known.name, level, known.level)
		case level < known.level:
			return false, faultf(invalidUpdateVersion, "feature %s is at level %d and cannot be downgraded",
				known.name, known.level)
		case level != known.highest:
			return false, faultf(invalidUpdateVersion, "feature %s cannot be raised to level %d; this node "+
				"finalizes upgrades at level %d", known.name, level, known.highest)
		case kind != featureUpgrade && version > 0: // in v0, a downgrade is only permitted, not requested
			return false, faultf(invalidUpdateVersion, "feature %s cannot be downgraded to the higher level %d",
				known.name, level)
		default:
			return true, nil
		}
	}
	if u.MaxVersionLevel == 0 && knownFeatures[u.Feature] {
		return false, nil
	}
	return false, faultf(invalidUpdateVersion, "feature %.100q is not supported", u.Feature)
}
