package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
)

// DescribeCluster, v0-v2 (KIP-700): the cluster id, the brokers and the controller.
//
// v1 selects broker or controller endpoints (KIP-919); v2 fenced brokers (KIP-1073). Every node serves clients and
// accepts admin requests, so the receiving node is reported as the controller. There is no controller-only listener.

// Endpoint types of DescribeCluster.
const (
	endpointBrokers     = 1
	endpointControllers = 2
)

func (f *Front) describeCluster(_ context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.DescribeClusterRequest)
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.EndpointType, resp.ControllerID = endpointBrokers, -1
	var err error
	switch {
	case req.Version < 1 || req.EndpointType == endpointBrokers:
	case req.EndpointType == endpointControllers:
		err = faultf(mismatchedEndpointType, "controller endpoints were requested from a broker listener")
	default:
		err = faultf(unsupportedEndpointType, "unsupported endpoint type %d", req.EndpointType)
	}
	if err != nil {
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = errorMessage(err)
		return resp, nil
	}
	f.clusterBrokers(req, resp, r.Conn.Listener())
	if len(resp.Brokers) == 0 {
		return nil, errNoAddress
	}
	return resp, nil
}

func (f *Front) clusterBrokers(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse, listener string) {
	img := f.svc.Image()
	resp.ClusterID = img.ClusterID()
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = clusterOperations
	}
	for _, n := range listedBrokers(img, listener, req.IncludeFencedBrokers) {
		address, _ := n.Listener(listener)
		resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{
			NodeID: int32(n.ID), Host: address.Host, Port: int32(address.Port), IsFenced: n.Fenced,
			Rack: orNull(n.Rack),
		})
		if !n.Fenced {
			resp.ControllerID = f.chooseController(resp.ControllerID, n.ID)
		}
	}
}
