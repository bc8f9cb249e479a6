package kafkacompat

import (
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/route"
)

// FindCoordinator, v0-v6: the coordinator of a group or transactional id, with its address on the client's listener.
//
// v1 coordinator types, error message; v3 flexible; v4 batched keys (KIP-699); v6 share groups (KIP-932). A group or
// transactional id maps to a coordinator slot, and each slot to a shard, whose leader is the coordinator. Share
// partition state is stored in the partition's shard, so that shard's leader is named as the share coordinator.
//
// Until all nodes support transactions, a transactional id is rejected with an error message and a code that clients
// treat as fatal: UNSUPPORTED_VERSION, or TRANSACTIONAL_ID_AUTHORIZATION_FAILED before version 4. librdkafka sends
// version 2 and gives up on no other suitable code; its application would wait for a timeout that names no cause.

// Coordinator types.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
	shareCoordinator       = 2
)

// shareCoordinatorSince is the first version with share coordinators.
const shareCoordinatorSince = 6

func (f *Front) findCoordinator(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.FindCoordinatorRequest)
	if req.CoordinatorType == groupCoordinator {
		f.ensureOffsetsTopic(ctx)
	}
	img := f.svc.Image()
	listener := r.Conn.Listener()
	resp := kmsg.NewPtrFindCoordinatorResponse()
	if req.Version < 4 {
		c := coordinatorOf(img, req, req.CoordinatorKey, listener)
		if req.CoordinatorType == transactionCoordinator && c.ErrorCode == unsupportedVersion {
			c.ErrorCode = transactionalIDAuthorizationFailed
		}
		resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, c.ErrorMessage
		resp.NodeID = c.NodeID
		resp.Host = c.Host
		resp.Port = c.Port
		return resp, ctx.Err()
	}
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, coordinatorOf(img, req, key, listener))
	}
	return resp, ctx.Err()
}

func coordinatorOf(
	img *image.Image, req *kmsg.FindCoordinatorRequest, key, listener string,
) kmsg.FindCoordinatorResponseCoordinator {
	node, address, err := findCoordinatorOf(img, req, key, listener)
	if err != nil {
		node, address.Port = -1, -1
	}
	return kmsg.FindCoordinatorResponseCoordinator{
		Key: key, NodeID: int32(node), Host: address.Host, Port: int32(address.Port),
		ErrorCode: codeOf(err), ErrorMessage: errorMessage(err),
	}
}

func findCoordinatorOf(
	img *image.Image, req *kmsg.FindCoordinatorRequest, key, listener string,
) (image.NodeID, image.Listener, error) {
	keyType, slot := "group", img.Slot(key)
	switch kind := req.CoordinatorType; {
	case kind == groupCoordinator:
	case kind == shareCoordinator && req.Version >= shareCoordinatorSince:
		id, number, ok := parseShareKey(key)
		keyType = "share partition"
		if !ok {
			return 0, image.Listener{}, faultf(invalidRequest, "share partition %.100q is not GROUP:TOPIC_ID:PARTITION",
				key)
		}
		if topic := route.ResolveID(img, id).Topic; topic != nil {
			if p, ok := route.PartitionOf(img, topic, number); ok {
				slot = p.Shard.ID
			}
		}
	case kind == transactionCoordinator:
		keyType = "transactional id"
		if !controller.Transactions(img) {
			return 0, image.Listener{}, faultf(unsupportedVersion, "%s (transactional id %.100q)", noTransactionsYet,
				key)
		}
	default:
		return 0, image.Listener{}, faultf(invalidRequest, "unsupported coordinator type %d", kind)
	}
	shard, ok := img.Shard(slot)
	if !ok || shard.Leader == image.NoNode {
		return 0, image.Listener{}, faultf(coordinatorNotAvailable, "the coordinator shard of %s %.100q has no leader",
			keyType, key)
	}
	address, ok := endpoint(img, shard.Leader, listener)
	if !ok {
		return 0, image.Listener{}, faultf(coordinatorNotAvailable,
			"node %d coordinates %s %.100q but has no listener %s", shard.Leader, keyType, key, listener)
	}
	return shard.Leader, address, nil
}

// parseShareKey returns the partition that a share coordinator key names. The group name may contain colons.
func parseShareKey(key string) (topic image.UUID, partition int32, ok bool) {
	fields := strings.Split(key, ":")
	n := len(fields)
	if n < 3 || strings.TrimSpace(strings.Join(fields[:n-2], ":")) == "" {
		return topic, 0, false
	}
	topic, topicErr := image.ParseUUID(fields[n-2])
	number, err := strconv.ParseInt(fields[n-1], 10, 32)
	return topic, int32(number), topicErr == nil && err == nil
}
