package kafkacompat

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
)

// JoinGroup, v0-v9: a member joins a group, or rejoins for the next generation. The response is sent when all members
// have joined.
//
// v1 rebalance timeout (v0 uses the session timeout); v4 a new member must rejoin with its assigned id (KIP-394); v5
// static members (KIP-345); v6 flexible; v7 protocol type, nullable protocol; v8 a reason (KIP-800); v9 the leader may
// skip the assignment (KIP-814). v2 and v3 change only throttling.

func (f *Front) joinGroup(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.JoinGroupRequest)
	host, err := f.svc.Coordinators.GroupHost(req.Group)
	if err != nil {
		return kafka.Now(joinGroupResponse(req.Version, group.Joined{Err: err, Member: req.MemberID}))
	}
	future := host.Join(joinOf(r, req))
	version := req.Version
	member := req.MemberID
	draining := r.Conn.Draining()
	r.Body = nil // the wait may be long
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		began := time.Now()
		joined, ok := future.Wait(ctx, draining)
		r.RequestedWait = time.Since(began)                       // a rebalance waits for other members
		if errors.Is(joined.Err, group.ErrInconsistentProtocol) { // the response has no error message
			f.clientErrors.warn(r.Conn, "consumer rejected", "err", joined.Err)
		}
		if !ok {
			joined = group.Joined{Err: group.ErrUnavailable, Member: member}
		}
		return joinGroupResponse(version, joined), ctx.Err()
	}).WithoutFrame()
}

// joinOf copies the request's fields, so that the group does not retain the request's frame.
func joinOf(r *kafka.Request, req *kmsg.JoinGroupRequest) *group.Join {
	j := &group.Join{
		Group: req.Group, Member: req.MemberID, Instance: deref(req.InstanceID), ClientID: deref(r.ClientID),
		ClientHost:       clientHost(r.Conn),
		SessionTimeout:   time.Duration(req.SessionTimeoutMillis) * time.Millisecond,
		RebalanceTimeout: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond, ProtocolType: req.ProtocolType,
		Reason:        deref(req.Reason),
		KnowsRequired: req.Version >= 4, KnowsSkip: req.Version >= 9,
		Protocols: make([]group.Protocol, len(req.Protocols)),
	}
	if req.Version == 0 {
		j.RebalanceTimeout = j.SessionTimeout
	}
	for i, p := range req.Protocols {
		j.Protocols[i] = group.Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)}
	}
	return j
}

func joinGroupResponse(version int16, j group.Joined) *kmsg.JoinGroupResponse {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.MemberID, resp.Generation = j.Member, -1
	if version < 7 {
		resp.Protocol = new(string)
	}
	if j.Err != nil {
		resp.ErrorCode = coordinatorCode(j.Err)
		return resp
	}
	resp.Generation = j.Generation
	resp.LeaderID = j.Leader
	resp.SkipAssignment = j.Skip
	resp.ProtocolType, resp.Protocol = &j.ProtocolType, &j.Protocol
	resp.Members = make([]kmsg.JoinGroupResponseMember, len(j.Members))
	for i, m := range j.Members {
		resp.Members[i] = kmsg.JoinGroupResponseMember{
			MemberID: m.ID, InstanceID: orNull(m.Instance), ProtocolMetadata: m.Metadata,
		}
	}
	return resp
}

// clientHost returns a member's address as Kafka describes it.
func clientHost(c *kafka.Conn) string { return "/" + c.RemoteAddr().Addr().String() }

// deref returns *s, or "" if s is nil.
func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// orNull returns a pointer to s, or nil if s is empty.
func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
