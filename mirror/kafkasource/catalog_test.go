package kafkasource

import (
	"fmt"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/mirror/source"
)

func TestCatalogReportsHiddenParts(t *testing.T) {
	selection := &source.Selection{
		Includes: func(string) bool { return true }, Excludes: func(string) bool { return false },
		Named: []string{"absent", "secret"}, Open: true,
	}
	for configsErr, want := range map[*kerr.Error]string{
		nil:                           `orders "" 10 -1`,
		kerr.TopicAuthorizationFailed: `orders "the source denies DescribeConfigs on it" 10 -1`,
		kerr.UnknownTopicOrPartition:  "",
	} {
		serve(t, script{
			kmsg.DescribeConfigs: configs(configsErr),
			kmsg.DescribeACLs:    always(&kmsg.DescribeACLsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}),
		}, func(t *testing.T, d *Destination) {
			c, err := d.Catalog(t.Context(), selection)
			must.OK(t, err)
			got := ""
			for _, topic := range c.Topics {
				got += fmt.Sprintf("%s %q %d %d", topic.Name, topic.Unsupported, topic.Partitions[0].End,
					topic.Partitions[1].End)
			}
			var gaps []string
			for _, gap := range c.Gaps {
				gaps = append(gaps, gap.Name)
			}
			if got != want || fmt.Sprint(c.Hidden, gaps) != "[secret] [coordinators topics groups]" {
				t.Errorf("configs %v: got %s, hidden %v, gaps %v", configsErr, got, c.Hidden, gaps)
			}
		})
	}
}

// committed gives each group the offset 4 in orders/0, except for the groups "gone" and "secret".
func committed(request kmsg.Request) kmsg.Response {
	errs := map[string]*kerr.Error{"gone": kerr.GroupIDNotFound, "secret": kerr.GroupAuthorizationFailed}
	response := &kmsg.OffsetFetchResponse{}
	for _, asked := range request.(*kmsg.OffsetFetchRequest).Groups {
		g := kmsg.OffsetFetchResponseGroup{Group: asked.Group, ErrorCode: codeOf(errs[asked.Group])}
		if g.ErrorCode == 0 {
			g.Topics = []kmsg.OffsetFetchResponseGroupTopic{
				{Topic: "orders", Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: 4}}},
			}
		}
		response.Groups = append(response.Groups, g)
	}
	return response
}

func groupsScript() script {
	return script{
		kmsg.ListGroups: always(&kmsg.ListGroupsResponse{Groups: []kmsg.ListGroupsResponseGroup{
			{Group: "workers", GroupType: "Share", GroupState: "Stable"},
			{Group: "app", GroupType: "Streams", GroupState: "Stable"},
			{Group: "modern", GroupType: "Consumer", GroupState: "Stable"},
			{Group: "rebalancing", GroupState: "PreparingRebalance"},
			{Group: "idle", GroupState: "Empty"}, {Group: "gone"}, {Group: "secret"},
		}}),
		kmsg.OffsetFetch: committed,
		kmsg.DescribeShareGroupOffsets: always(&kmsg.DescribeShareGroupOffsetsResponse{
			Groups: []kmsg.DescribeShareGroupOffsetsResponseGroup{{
				GroupID: "workers",
				Topics: []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{
					Topic:      "orders",
					Partitions: []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{{StartOffset: 5, Lag: 2}},
				}},
			}},
		}),
		kmsg.DescribeGroups: always(&kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{
			{Group: "rebalancing", Members: []kmsg.DescribeGroupsResponseGroupMember{{MemberID: "m"}}},
		}}),
		kmsg.ConsumerGroupDescribe: always(&kmsg.ConsumerGroupDescribeResponse{
			Groups: []kmsg.ConsumerGroupDescribeResponseGroup{{
				Group:   "modern",
				Members: []kmsg.ConsumerGroupDescribeResponseGroupMember{{SubscribedTopics: []string{"logs"}}},
			}},
		}),
		kmsg.ShareGroupDescribe: always(&kmsg.ShareGroupDescribeResponse{
			Groups: []kmsg.ShareGroupDescribeResponseGroup{{
				GroupID: "workers",
				Members: []kmsg.ShareGroupDescribeResponseGroupMember{{SubscribedTopicNames: []string{"jobs"}}},
			}},
		}),
	}
}

func TestGroupsOfEveryType(t *testing.T) {
	serve(t, groupsScript(), func(t *testing.T, d *Destination) {
		groups, err := d.Groups(t.Context())
		must.OK(t, err)
		must.OK(t, d.Members(t.Context(), groups))
		got := map[string]string{}
		for _, g := range groups {
			got[g.Name] = fmt.Sprintf("reads %v, denied %v, warns %v", g.Reads, g.Denied, g.Warning != "")
			for _, o := range g.Offsets {
				got[g.Name] += fmt.Sprintf(", at %d+%d", o.Offset, o.Acknowledged)
			}
		}
		want := map[string]string{
			"workers":     "reads [jobs], denied false, warns false, at 5+3",
			"app":         "reads [orders], denied false, warns true, at 4+0",
			"modern":      "reads [logs], denied false, warns false, at 4+0",
			"rebalancing": "reads [orders], denied false, warns false, at 4+0",
			"idle":        "reads [], denied false, warns false, at 4+0",
			"secret":      "reads [], denied true, warns false",
		}
		if !maps.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestAccess(t *testing.T) {
	denied := kerr.ClusterAuthorizationFailed.Code
	quota := func(kind string, name *string) kmsg.DescribeClientQuotasResponseEntry {
		return kmsg.DescribeClientQuotasResponseEntry{
			Entity: []kmsg.DescribeClientQuotasResponseEntryEntity{{Type: kind, Name: name}},
			Values: []kmsg.DescribeClientQuotasResponseEntryValue{{Key: "producer_byte_rate", Value: 1}},
		}
	}
	for name, c := range map[string]struct {
		script
		want     string
		warnings int
	}{
		"disclosed": {script{
			kmsg.DescribeACLs: always(&kmsg.DescribeACLsResponse{Resources: []kmsg.DescribeACLsResponseResource{
				{ResourceName: "orders", ACLs: make([]kmsg.DescribeACLsResponseResourceACL, 2)},
			}}),
			kmsg.DescribeClientQuotas: always(&kmsg.DescribeClientQuotasResponse{
				Entries: []kmsg.DescribeClientQuotasResponseEntry{
					quota("user", new("app")), quota("client-id", nil), quota("tenant", nil),
				},
			}),
			kmsg.DescribeUserSCRAMCredentials: always(&kmsg.DescribeUserSCRAMCredentialsResponse{
				Results: []kmsg.DescribeUserSCRAMCredentialsResponseResult{{User: "app"}},
			}),
		}, "2 ACLs true, 2 quotas true, denies false false", 2},
		"denied": {script{
			kmsg.DescribeACLs:                 always(&kmsg.DescribeACLsResponse{ErrorCode: denied}),
			kmsg.DescribeClientQuotas:         always(&kmsg.DescribeClientQuotasResponse{ErrorCode: denied}),
			kmsg.DescribeUserSCRAMCredentials: always(&kmsg.DescribeUserSCRAMCredentialsResponse{ErrorCode: denied}),
		}, "0 ACLs false, 0 quotas false, denies true true", 3},
		"old broker without an authorizer": {script{
			kmsg.DescribeACLs: always(&kmsg.DescribeACLsResponse{ErrorCode: kerr.SecurityDisabled.Code}),
		}, "0 ACLs false, 0 quotas false, denies false false", 2},
	} {
		serve(t, c.script, func(t *testing.T, d *Destination) {
			a, err := d.Access(t.Context())
			must.OK(t, err)
			got := fmt.Sprintf("%d ACLs %v, %d quotas %v, denies %v %v", len(a.ACLs), a.HasACLs, len(a.Quotas),
				a.HasQuotas, a.DeniesACLs, a.DeniesQuotas)
			if got != c.want || len(a.Warnings) != c.warnings {
				t.Errorf("%s: got %s, with the warnings %q", name, got, a.Warnings)
			}
		})
	}
}
