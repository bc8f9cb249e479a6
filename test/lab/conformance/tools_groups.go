package conformance

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const groupsTool = "consumer.group.ConsumerGroupCommand"

// emptyGroup creates a topic with samples and a group without members that has committed offset 5 on each partition.
func (s *stage) emptyGroup(name string) (group, topic string) {
	topic = s.newTopic(name, samplePartitions)
	writeFranz(s, samples(topic, "none", sampleCount))
	return s.committedGroup(topic), topic
}

func (s *stage) committedGroup(topic string) string {
	group := topic + "-group"
	offsets := make(kadm.Offsets)
	for p := range int32(samplePartitions) {
		offsets.AddOffset(topic, p, 5, -1)
	}
	s.check(s.admin().CommitAllOffsets(s.ctx, group, offsets), "commit for %s", group)
	return group
}

// rows returns the lines of a table without padding, header first.
func rows(out string) []string {
	var list []string
	for line := range strings.Lines(out) {
		if fields := strings.Fields(line); len(fields) > 0 {
			list = append(list, strings.Join(fields, " "))
		}
	}
	return list
}

// consumerGroups lists and describes a group without members.
func consumerGroups(s *stage) {
	group, topic := s.emptyGroup("topic")
	s.contains("list", s.mustTool(groupsTool, "--list"), group+"\n")
	s.matches("list --state", s.mustTool(groupsTool, "--list", "--state"), `^GROUP +STATE *$`, `^`+group+` +Empty *$`)
	r := s.tool("", groupsTool, "--describe", "--group", group)
	s.contains("describe", r.all(), "Consumer group '"+group+"' has no active members.")
	want := []string{"GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID"}
	for p := range samplePartitions {
		want = append(want, fmt.Sprintf("%s %s %d 5 14 9 - - -", group, topic, p))
	}
	s.sameRows("describe", r.stdout, want)
	s.matches("describe --state", s.mustTool(groupsTool, "--describe", "--group", group, "--state"),
		`^GROUP +COORDINATOR \(ID\) +ASSIGNMENT-STRATEGY +STATE +#MEMBERS`, `^`+group+
			` +127\.0\.0\.1:\d+ +\(\d+\) +(- +)?Empty +0`)
	r = s.tool("", groupsTool, "--describe", "--group", s.own("missing"))
	s.contains("a missing group", r.all(),
		"org.apache.kafka.common.errors.GroupIdNotFoundException: Group "+s.own("missing")+" not found.")
}

// sameRows compares a table whose rows may come in any order.
func (s *stage) sameRows(description, out string, want []string) {
	got := map[string]bool{}
	for _, row := range rows(out) {
		got[row] = true
	}
	for _, row := range want {
		if !got[row] {
			s.fatal("%s: expected the row\n%s\nin\n%s", description, row, out)
		}
	}
}

// consumerGroupsMembers describes a group with two members and checks that an active group cannot be reset or deleted.
func consumerGroupsMembers(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	writeFranz(s, samples(topic, "none", sampleCount))
	group := s.own("group")
	member := func(instance string) *kgo.Client {
		return s.franz(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.InstanceID(instance),
			kgo.DisableAutoCommit(),
			kgo.Balancers(kgo.RangeBalancer()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	}
	one := member("one")
	two := member("two")
	stop := s.pollInBackground(one, two)
	s.until("both members have partitions", func() bool {
		described, err := s.admin().DescribeGroups(s.ctx, group)
		s.check(err, "describe %s", group)
		g := described[group]
		return g.State == "Stable" && len(g.Members) == 2
	})
	r := s.tool("", groupsTool, "--describe", "--group", group)
	s.matches("describe", r.stdout, `^`+group+` +`+topic+` +0 +- +14 +- +one-\S+ +/127\.0\.0\.1 +conformance *$`)
	s.matches("describe --members --verbose",
		s.mustTool(groupsTool, "--describe", "--group", group, "--members", "--verbose"),
		`^GROUP +CONSUMER-ID +GROUP-INSTANCE-ID +HOST +CLIENT-ID +#PARTITIONS +CURRENT-EPOCH +CURRENT-ASSIGNMENT `,
		`^`+group+` +one-\S+ +one +/127\.0\.0\.1 +conformance +2 +- +`+topic+`:0,1 `,
		`^`+group+` +two-\S+ +two +/127\.0\.0\.1 +conformance +1 +- +`+topic+`:2 `)
	s.matches("describe --state", s.mustTool(groupsTool, "--describe", "--group", group, "--state"),
		` range +Stable +2 *$`)
	r = s.tool("", groupsTool, "--reset-offsets", "--group", group, "--topic", topic, "--to-earliest", "--execute")
	s.contains("reset of a live group", r.all(),
		"Assignments can only be reset if the group '"+group+"' is inactive, but the current state is Stable.")
	r = s.tool("", groupsTool, "--delete", "--group", group)
	s.contains("delete of a live group", r.all(), "Deletion of some consumer groups failed", "GroupNotEmptyException")
	stop()
}

// pollInBackground polls the group members until stop is called.
func (s *stage) pollInBackground(members ...*kgo.Client) (stop func()) {
	done := make(chan struct{})
	for _, m := range members {
		go func() {
			for !m.PollFetches(s.ctx).IsClientClosed() && s.ctx.Err() == nil {
			}
			done <- struct{}{}
		}()
	}
	stopped := false
	stop = func() {
		if stopped {
			return
		}
		stopped = true
		for _, m := range members {
			m.Close()
			<-done
		}
	}
	s.atEnd(stop)
	return stop
}

// reset resets a group's offsets for a topic and checks the printed plan and the committed offsets.
func (s *stage) reset(group, topic string, execute bool, want [samplePartitions]int64, how ...string) {
	mode := "--dry-run"
	if execute {
		mode = "--execute"
	}
	before := s.offsets(group)
	out := s.mustTool(groupsTool,
		append([]string{"--reset-offsets", "--group", group, "--topic", topic, mode}, how...)...)
	description := strings.Join(append(how, mode), " ")
	table, committed := []string{"GROUP TOPIC PARTITION NEW-OFFSET"}, map[string]int64{}
	for p, offset := range want {
		table = append(table, fmt.Sprintf("%s %s %d %d", group, topic, p, offset))
		committed[fmt.Sprintf("%s/%d", topic, p)] = offset
	}
	s.sameRows(description, out, table)
	if !execute {
		committed = before
	}
	s.equal("committed after "+description, s.offsets(group), committed)
}

// resetEnds resets offsets by position.
func resetEnds(s *stage) {
	group, topic := s.emptyGroup("topic")
	s.reset(group, topic, false, [3]int64{0, 0, 0}, "--to-earliest")
	s.reset(group, topic, true, [3]int64{0, 0, 0}, "--to-earliest")
	s.reset(group, topic, true, [3]int64{14, 14, 14}, "--to-latest")
	s.reset(group, topic, true, [3]int64{7, 7, 7}, "--to-offset", "7")
	s.reset(group, topic, true, [3]int64{4, 4, 4}, "--shift-by", "-3")
	s.reset(group, topic, true, [3]int64{14, 14, 14}, "--shift-by", "100")
	s.reset(group, topic, true, [3]int64{14, 14, 14}, "--to-current")
}

// resetTimes resets offsets by timestamp.
func resetTimes(s *stage) {
	group, topic := s.emptyGroup("topic") // partition p has timestamps p, p+3, p+6, …
	at := time.UnixMilli(sampleTime + 10).UTC().Format("2006-01-02T15:04:05.000Z")
	s.reset(group, topic, true, [3]int64{4, 3, 3}, "--to-datetime", at)
	s.reset(group, topic, true, [3]int64{0, 0, 0}, "--by-duration", "P3650D")
	s.reset(group, topic, true, [3]int64{14, 14, 14}, "--by-duration", "PT1S")
}

// resetFile exports a reset plan, edits it, and applies it.
func resetFile(s *stage) {
	group, topic := s.emptyGroup("topic")
	out := s.mustTool(groupsTool, "--reset-offsets", "--group", group, "--topic", topic, "--to-earliest", "--dry-run",
		"--export")
	for p := range samplePartitions {
		s.contains("the exported plan", out, fmt.Sprintf("%q,%d,0\n", topic, p))
	}
	plan := s.file("plan.csv", regexp.MustCompile(`,1,0\n`).ReplaceAllString(out, ",1,9\n"))
	s.reset(group, topic, true, [3]int64{0, 9, 0}, "--from-file", plan)
}

// deleteGroups deletes offsets, then the group.
func deleteGroups(s *stage) {
	group, topic := s.emptyGroup("topic")
	out := s.mustTool(groupsTool, "--delete-offsets", "--group", group, "--topic", topic+":1")
	s.matches("delete-offsets", out, `^Request succeeded(?:.*)for deleting offsets `, `^`+topic+` +1 +Successful *$`)
	s.equal("committed after delete-offsets", s.offsets(group), map[string]int64{topic + "/0": 5, topic + "/2": 5})
	s.contains("delete", s.mustTool(groupsTool, "--delete", "--group", group),
		"Deletion of requested consumer groups ('"+group+"') was successful.")
	s.lacks("list", s.mustTool(groupsTool, "--list"), group+"\n")
	r := s.tool("", groupsTool, "--delete", "--group", group)
	s.contains("a second delete", r.all(), "GroupIdNotFoundException")
}

// groupRecords reads __consumer_offsets with Kafka's message formatters, which print no newline between records.
func groupRecords(s *stage) {
	group, topic := s.emptyGroup("topic")
	member := s.franz(kgo.ConsumerGroup(s.own("live")), kgo.ConsumeTopics(topic), kgo.InstanceID("one"),
		kgo.DisableAutoCommit())
	stop := s.pollInBackground(member)
	defer stop()
	s.until("the member has partitions", func() bool {
		described, err := s.admin().DescribeGroups(s.ctx, s.own("live"))
		s.check(err, "describe a group")
		return described[s.own("live")].State == "Stable"
	})
	read := func(formatter string) string {
		return s.tool("", "consumer.ConsoleConsumer", "--topic", "__consumer_offsets", "--from-beginning",
			"--timeout-ms", "15000",
			"--formatter", toolPackage+"consumer."+formatter).stdout
	}
	out := read("OffsetsMessageFormatter")
	for p := range samplePartitions {
		s.matches("committed offsets", out,
			fmt.Sprintf(
				`{"key":{"type":1,"data":{"group":%q,"topic":%q,"partition":%d}},"value":{"version":\d,"data":{"offset":5,[^}]*"commitTimestamp":\d+`, group, topic, p))
	}
	s.matches("members", read("GroupMetadataMessageFormatter"),
		fmt.Sprintf(
			`{"key":{"type":2,"data":{"group":%q}},"value":{"version":\d,"data":{"protocolType":"consumer",.*"groupInstanceId":"one"`, s.own("live")))
}
