package kafkacompat

import (
	"fmt"
	"regexp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// ApiVersions, v0-v5: the APIs that this listener supports, derived from the API table.
//
// v1 throttle time; v3 flexible, client software name and version (KIP-511), features (KIP-584); v4 may carry supported
// features whose minimum is 0; v5 the client may name the cluster and node that it expects (KIP-1242). The response
// header is always version 0, and a request of an unknown version gets a v0 response with the supported range; package
// protocol/kafka handles both. Only fully implemented features are finalized: a client that sees transaction.version 2,
// for example, stops sending the requests that older versions need.

// softwareName matches the client software names and versions that KIP-511 allows.
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

func (f *Front) apiVersions(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ApiVersionsRequest)
	resp := kmsg.NewPtrApiVersionsResponse()
	if req.Version >= 3 {
		if !softwareName.MatchString(req.ClientSoftwareName) || !softwareName.MatchString(req.ClientSoftwareVersion) {
			f.clientErrors.warn(r.Conn, "invalid client software name or version (KIP-511)", "version", r.Version,
				"software", fmt.Sprintf("%.64q", req.ClientSoftwareName), "software_version", fmt.Sprintf("%.64q",
					req.ClientSoftwareVersion))
			resp.ErrorCode = invalidRequest
			return kafka.Now(resp)
		}
		r.Conn.SetSoftware(req.ClientSoftwareName, req.ClientSoftwareVersion)
	}
	img := f.svc.Image()
	if err := f.checkExpectedNode(img, req); err != nil {
		resp.ErrorCode = codeOf(err)
		return kafka.Now(resp)
	}
	for _, row := range f.table.Rows() {
		key := kmsg.NewApiVersionsResponseApiKey()
		key.ApiKey = int16(row.Key)
		key.MinVersion, key.MaxVersion = row.Min, row.Max
		resp.ApiKeys = append(resp.ApiKeys, key)
	}
	resp.FinalizedFeaturesEpoch = int64(img.Version())
	for _, known := range features(img) {
		resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
			Name: known.name, MinVersion: known.lowest, MaxVersion: known.highest,
		})
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{
			Name: known.name, MinVersionLevel: known.level, MaxVersionLevel: known.level,
		})
	}
	return kafka.Now(resp)
}

// checkExpectedNode detects a client that reached a different cluster or node than it expected. The client then
// bootstraps again.
func (f *Front) checkExpectedNode(img *image.Image, req *kmsg.ApiVersionsRequest) error {
	switch {
	case req.Version < 5 || req.ClusterID == nil && req.NodeID == -1:
		return nil
	case req.ClusterID == nil || req.NodeID == -1:
		return faultf(invalidRequest, "cluster id and node id must both be set or both be unset")
	case *req.ClusterID != img.ClusterID() || req.NodeID != int32(f.svc.ID()):
		return faultf(rebootstrapRequired, "this is node %d of cluster %q", f.svc.ID(), img.ClusterID())
	default:
		return nil
	}
}
