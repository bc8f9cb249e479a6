package admin

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
)

// legacyBroker serves one group as a node of release 0.2.0 does: it ignores the extensions of requests.
func legacyBroker(t *testing.T, g kmsg.DescribeGroupsResponseGroup) *Client {
	return dialTest(t, fakeBroker(t, func(r kmsg.Request) kmsg.Response {
		switch r := r.(type) {
		case *kmsg.ApiVersionsRequest:
			return versions()
		case *kmsg.FindCoordinatorRequest:
			response := kmsg.NewPtrFindCoordinatorResponse()
			response.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: r.CoordinatorKeys[0], NodeID: 1}}
			return response
		case *kmsg.ListGroupsRequest:
			response := kmsg.NewPtrListGroupsResponse()
			response.Groups = []kmsg.ListGroupsResponseGroup{
				{Group: g.Group, ProtocolType: g.ProtocolType, GroupState: g.State},
			}
			return response
		case *kmsg.DescribeGroupsRequest:
			response := kmsg.NewPtrDescribeGroupsResponse()
			response.Groups = []kmsg.DescribeGroupsResponseGroup{g}
			return response
		case *kmsg.OffsetFetchRequest:
			response := kmsg.NewPtrOffsetFetchResponse()
			response.Groups = []kmsg.OffsetFetchResponseGroup{{Group: g.Group}}
			return response
		case *kmsg.DeleteGroupsRequest:
			response := kmsg.NewPtrDeleteGroupsResponse()
			response.Groups = []kmsg.DeleteGroupsResponseGroup{{Group: g.Group}}
			return response
		}
		return r.ResponseKind()
	}))
}

func TestGroupsOfPreviousRelease(t *testing.T) {
	type facts struct {
		label                                string
		pausable, clientAssigned, incomplete bool
		blocksReset, needsRedirect           bool
		toolRejectsDelete                    bool
	}
	for _, c := range []struct {
		group, protocolType, memberID string
		want                          facts
	}{
		{"kafka", "consumer", "client-5f3a", facts{label: "consumer", blocksReset: true}},
		{"stopped-kafka", "consumer", "", facts{label: "consumer"}},
		{"push", "", "client", facts{label: "rocketmq", pausable: true, clientAssigned: true, needsRedirect: true}},
		{"offsets", "", "", facts{pausable: true, clientAssigned: true}},
		{"$share/g/#", "", "", facts{clientAssigned: true, incomplete: true, toolRejectsDelete: true}},
	} {
		t.Run(c.group, func(t *testing.T) {
			g := kmsg.DescribeGroupsResponseGroup{Group: c.group, ProtocolType: c.protocolType, State: "Empty"}
			if c.memberID != "" {
				g.State = "Stable"
				g.Members = []kmsg.DescribeGroupsResponseGroupMember{{MemberID: c.memberID, ClientID: "client"}}
			}
			client := legacyBroker(t, g)
			d, err := client.DescribeGroup(t.Context(), c.group)
			must.OK(t, err)
			got := facts{
				label: d.Label(), pausable: d.Pausable(), clientAssigned: d.ClientAssigned(), incomplete: d.Incomplete,
				toolRejectsDelete: errors.Is(client.DeleteGroup(t.Context(), c.group), ErrConflict),
			}
			for _, m := range d.Members {
				got.blocksReset, got.needsRedirect = m.blocksReset, m.needsRedirect
			}
			if got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
			listed, err := client.Groups(t.Context())
			if err != nil || len(listed) != 1 || listed[0].Label() != c.want.label {
				t.Errorf("listed %+v, %v; want the label %q", listed, err, c.want.label)
			}
		})
	}
}
