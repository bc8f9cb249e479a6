package kafkacompat

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/group"
)

// hastyGroups returns options that keep all waits short, regardless of what members request.
func hastyGroups() group.Options {
	return group.Options{
		InitialRebalanceDelay: -1, MinSessionTimeout: time.Millisecond, MaxSessionTimeout: 20 * time.Millisecond,
		NewMemberJoinTimeout: 20 * time.Millisecond, RetentionInterval: 5 * time.Millisecond, MaxGroupBytes: 4000,
	}
}

// groupKeys are the group-related API keys.
var groupKeys = []kmsg.Key{
	kmsg.JoinGroup, kmsg.JoinGroup, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup,
	kmsg.OffsetCommit,
	kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.OffsetDelete, kmsg.ListGroups, kmsg.DescribeGroups, kmsg.DeleteGroups,
}

// groupFiller is a filler that remembers the group's state, so that half of its values are valid.
type groupFiller struct {
	filler
	members    []string
	generation int32
}

func (f *groupFiller) plausible(request kmsg.Request) {
	f.fill(reflect.ValueOf(request).Elem(), 0)
	member := func(s *string) {
		if len(f.members) > 0 && f.rng.IntN(4) > 0 {
			*s = f.members[len(f.members)-1-f.rng.IntN(min(3, len(f.members)))]
		}
	}
	generation := func(g *int32) {
		if f.rng.IntN(4) > 0 {
			*g = f.generation
		}
	}
	switch r := request.(type) {
	case *kmsg.JoinGroupRequest:
		member(&r.MemberID)
		if f.rng.IntN(3) == 0 {
			r.MemberID = ""
		}
		r.Group, r.ProtocolType, r.SessionTimeoutMillis = "g", "consumer", 1+f.rng.Int32N(25)
		r.Protocols = append(r.Protocols, kmsg.JoinGroupRequestProtocol{
			Name: "range", Metadata: []byte{0, 1, 0, 0, 0, byte(f.rng.IntN(3)), 0, 1, 'x'},
		})
	case *kmsg.SyncGroupRequest:
		r.Group, r.ProtocolType, r.Protocol = "g", ptr("consumer"), ptr("range")
		member(&r.MemberID)
		generation(&r.Generation)
		for i := range r.GroupAssignment {
			member(&r.GroupAssignment[i].MemberID)
		}
	case *kmsg.HeartbeatRequest:
		r.Group = "g"
		member(&r.MemberID)
		generation(&r.Generation)
	case *kmsg.LeaveGroupRequest:
		r.Group = "g"
		member(&r.MemberID)
		for i := range r.Members {
			member(&r.Members[i].MemberID)
		}
	case *kmsg.OffsetCommitRequest:
		r.Group = []string{"g", "simple"}[f.rng.IntN(2)]
		member(&r.MemberID)
		generation(&r.Generation)
	}
}

// FuzzGroupRequests is FuzzRequests for groups, with members that join and vanish unrealistically fast.
func FuzzGroupRequests(f *testing.F) {
	for seed := range uint64(6) {
		f.Add(someChoices(seed, 5000))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		d, topics := openTarget(t)
		from := newChoices(data)
		fill := groupFiller{filler: filler{rand.New(from), topics}}
		c := d.dial(t)
		for n := 0; n < 4*maxRequests && len(from.rest) > 0; n++ {
			request := kmsg.RequestForKey(int16(groupKeys[fill.rng.IntN(len(groupKeys))]))
			request.SetVersion(int16(fill.rng.IntN(int(request.MaxVersion()) + 1)))
			fill.plausible(request)
			if !responds(t, c, request) {
				c = d.dial(t)
			}
			fill.learn(d)
		}
	})
}

// learn records the group's current members.
func (f *groupFiller) learn(d *testServer) {
	host, err := d.front.svc.Coordinators.GroupHost("g")
	if err != nil {
		return
	}
	described, err := host.Describe("g")
	if err != nil {
		return
	}
	f.generation = described.Generation
	for _, m := range described.Members {
		f.members = append(f.members, m.ID)
	}
	f.members = f.members[max(0, len(f.members)-20):]
}
