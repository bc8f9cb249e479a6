package kafkacompat

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/groups"
)

// addReport describes the group of a response for duolog's tools; see kafka.GroupReport.
func (x *offsetLookup) addReport(ctx context.Context, out *kmsg.OffsetFetchResponseGroup) {
	if out.ErrorCode != none {
		return
	}
	g, err := x.front.svc.Groups.Describe(ctx, out.Group)
	if err != nil {
		out.ErrorCode, out.Topics = coordinatorCode(err), nil
		return
	}
	report := kafka.GroupReport{
		GroupTraits: kafka.GroupTraits(g.Traits), State: g.State.String(), Epoch: g.Epoch, Assignor: g.Assignor,
		Incomplete: g.Incomplete,
	}
	for i := range g.Members {
		report.Members = append(report.Members, memberReport(&g.Members[i], g.ProtocolType, x.img))
	}
	_ = kafka.SetExtension(&out.UnknownTags, report) // strings and numbers always encode
}

func memberReport(m *groups.Member, protocolType string, img *image.Image) kafka.MemberReport {
	out := kafka.MemberReport{
		ID: m.ID, Instance: m.Instance, Client: m.Client, Host: m.Host, Epoch: m.Epoch, Topics: m.Topics,
		Pattern: m.Pattern, Assigned: partitionsByTopic(m.Assigned, img),
		BlocksReset: m.BlocksReset, NeedsRedirect: m.NeedsRedirect,
	}
	if target := partitionsByTopic(m.Target, img); m.HasTarget && !maps.EqualFunc(target, out.Assigned, slices.Equal) {
		out.Target = target
	}
	if protocolType != group.ConsumerType { // other protocols have their own formats
		return out
	}
	// A truncated payload still yields its leading topics.
	if len(m.Metadata) > 0 {
		var subscribed kmsg.ConsumerMemberMetadata
		_ = subscribed.ReadFrom(m.Metadata)
		out.Topics = subscribed.Topics
	}
	var assigned kmsg.ConsumerMemberAssignment
	_ = assigned.ReadFrom(m.Assignment)
	for _, t := range assigned.Topics {
		out.Assigned[t.Topic] = t.Partitions
	}
	return out
}

// partitionsByTopic omits deleted topics. The result is not nil.
func partitionsByTopic(queues []message.Queue, img *image.Image) map[string][]int32 {
	partitions := map[string][]int32{}
	for _, t := range assignmentOf(queues, img).TopicPartitions {
		partitions[t.Topic] = append(partitions[t.Topic], t.Partitions...)
		slices.Sort(partitions[t.Topic])
	}
	return partitions
}

// omitReportedTopics removes hidden topics from a group's report, if the response has one. It removes the whole report
// of a group that Kafka's own requests would not describe either.
func (a *accessChecker) omitReportedTopics(g *kmsg.OffsetFetchResponseGroup) {
	var report kafka.GroupReport
	if found, _ := kafka.Extension(&g.UnknownTags, &report); !found { // addReport encoded it
		return
	}
	assignsHidden := false
	hidden := func(topic string, _ []int32) bool {
		hides := a.hidesTopic(topic)
		assignsHidden = assignsHidden || hides
		return hides
	}
	for i := range report.Members {
		m := &report.Members[i]
		m.Topics = a.omitHiddenTopics(m.Topics)
		maps.DeleteFunc(m.Assigned, hidden)
		maps.DeleteFunc(m.Target, hidden)
	}
	g.UnknownTags = kmsg.Tags{}
	if !assignsHidden || !report.AllOrNothing {
		_ = kafka.SetExtension(&g.UnknownTags, report) // strings and numbers always encode
	}
}
