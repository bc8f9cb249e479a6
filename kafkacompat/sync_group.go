package kafkacompat

import (
	"bytes"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
)

// SyncGroup, v0-v5: a member requests its assignment; the leader supplies those of all members. The response is sent
// when they are stored.
//
// v3 static members (KIP-345); v4 flexible; v5 protocol type and name, which are required and validated (KIP-559). v1
// and v2 change only throttling. The leader's assignment bytes are passed through unchanged.

func (f *Front) syncGroup(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.SyncGroupRequest)
	if req.Version >= 5 && (req.ProtocolType == nil || req.Protocol == nil) {
		return kafka.Now(syncGroupResponse(group.Synced{Err: group.ErrInconsistentProtocol}))
	}
	host, err := f.svc.Coordinators.GroupHost(req.Group)
	if err != nil {
		return kafka.Now(syncGroupResponse(group.Synced{Err: err}))
	}
	s := &group.Sync{
		Group: req.Group, Member: req.MemberID, Instance: deref(req.InstanceID), Generation: req.Generation,
		ProtocolType: req.ProtocolType, Protocol: req.Protocol,
		Assignments: make([]group.Assignment, len(req.GroupAssignment)),
	}
	for i, a := range req.GroupAssignment {
		// Copy the bytes: the group outlives the request's frame.
		s.Assignments[i] = group.Assignment{Member: a.MemberID, Bytes: bytes.Clone(a.MemberAssignment)}
	}
	future := host.Sync(s)
	draining := r.Conn.Draining()
	r.Body = nil // the wait may be long
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		began := time.Now()
		synced, ok := future.Wait(ctx, draining)
		r.RequestedWait = time.Since(began) // a rebalance waits for other members
		if !ok {
			synced = group.Synced{Err: group.ErrUnavailable}
		}
		return syncGroupResponse(synced), ctx.Err()
	}).WithoutFrame()
}

func syncGroupResponse(s group.Synced) *kmsg.SyncGroupResponse {
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.MemberAssignment = []byte{} // never null, also on errors
	if s.Err != nil {
		resp.ErrorCode = coordinatorCode(s.Err)
		return resp
	}
	resp.ProtocolType = orNull(s.ProtocolType)
	resp.Protocol = orNull(s.Protocol)
	if s.Assignment != nil {
		resp.MemberAssignment = s.Assignment
	}
	return resp
}
