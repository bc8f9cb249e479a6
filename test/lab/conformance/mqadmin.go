package conformance

import (
	"fmt"
	"regexp"

	"github.com/twmb/franz-go/pkg/kadm"
)

// mqadminScenarios run mqadmin, with one JVM per command. Some scenarios need the broker's Kafka listener.
func mqadminScenarios(kafka bool) []scenario {
	list := []scenario{
		{"mqadmin/topics", mqadminTopics},
		{"mqadmin/messages", mqadminMessages},
		{"mqadmin/brokers", mqadminBrokers},
		{"mqadmin/groups", mqadminGroups},
	}
	if kafka {
		list = append(list, scenario{"mqadmin/kafka-groups", mqadminKafkaGroups})
	}
	return list
}

// starved matches mqadmin's output when its fixed five-second timeout expires on a busy machine before it has connected
// or looked up the brokers. Nothing has changed at that point, so the command can be retried.
var starved = regexp.MustCompile(
	`RemotingTimeoutException: (invokeSync call the addr|(?s:.*)MQClientAPIImpl\.(getBrokerClusterInfo|getTopicRouteInfoFromNameServer))`)

// mqadmin runs a command that must succeed. The tool always exits with 0, so errors are detected in its output.
func (s *stage) mqadmin(args ...string) string {
	r := s.tryMqadmin(args...)
	s.lacks("mqadmin "+args[0], r.all(), "Exception", "usage: mqadmin")
	return r.stdout
}

// tryMqadmin runs an mqadmin command that may fail.
func (s *stage) tryMqadmin(args ...string) result {
	tool := []string{"-Duser.home=" + s.dir, "-Drocketmq.client.logRoot=" + s.dir,
		"-Drocketmq.namesrv.addr=" + s.runner.nameServer, "-Drocketmq.home.dir=" + s.runner.dir, "-cp",
		s.runner.installed.RocketMQTools + "/*", "org.apache.rocketmq.tools.command.MQAdminStartup"}
	jvm := append(quickStart(s.runner.mqadminClasses.option(s, append(tool, "clusterList")...)), tool...)
	r := s.must("", "java", append(jvm, args...)...)
	for range 4 {
		if !starved.MatchString(r.all()) {
			break
		}
		r = s.must("", "java", append(jvm, args...)...)
	}
	return r
}

// cluster returns the name of the cluster under test.
func (r *runner) cluster() string {
	if r.original {
		return "DefaultCluster"
	}
	return "duolog"
}

func mqadminTopics(s *stage) {
	topic := s.rocketName("topic")
	s.contains("a new topic", s.mqadmin("updateTopic", "-c", s.runner.cluster(), "-t", topic, "-r", "3", "-w", "3"),
		"topicName="+topic, "readQueueNums=3")
	s.contains("the topics", s.mqadmin("topicList"), topic)
	s.contains("its route", s.mqadmin("topicRoute", "-t", topic), `"readQueueNums":3`, `"perm":6`)
	s.contains("its permission", s.mqadmin("updateTopicPerm", "-t", topic, "-p", "4", "-c", s.runner.cluster()),
		"from 6 to 4")
	s.contains("deletion", s.mqadmin("deleteTopic", "-t", topic, "-c", s.runner.cluster()), "success")
	s.lacks("the topics without it", s.mqadmin("topicList"), topic+"\n")
}

func mqadminMessages(s *stage) {
	topic := s.rocketName("topic")
	s.mqadmin("updateTopic", "-c", s.runner.cluster(), "-t", topic, "-r", "1", "-w", "1")
	sent := s.mqadmin("sendMessage", "-t", topic, "-p", "hello", "-k", "order-1", "-c", "paid")
	s.matches("a send", sent, `^\S+\s+0\s+SEND_OK\s+[0-9A-F]{32}`)
	s.matches("its queue", s.mqadmin("topicStatus", "-t", topic), `\S+\s+0\s+0\s+1\s+20`)
	found := s.mqadmin("queryMsgByKey", "-t", topic, "-k", "order-1")
	id := regexp.MustCompile(`[0-9A-F]{50,56}`).FindString(found)
	if id == "" {
		s.fatal("the search by key shows no message id:\n%s", found)
	}
	s.contains("by its id", s.mqadmin("queryMsgByUniqueKey", "-t", topic, "-i", id), "[order-1]", "[paid]")
	s.contains("by cluster", s.mqadmin("queryMsgByKey", "-t", topic, "-k", "order-1", "-c", "DefaultCluster"), id)
	broker := regexp.MustCompile(`(?m)^(\S+)\s+0\s+SEND_OK`).FindStringSubmatch(sent)[1]
	address := regexp.MustCompile(regexp.QuoteMeta(broker) + `\s+0\s+(\S+)`).
		FindStringSubmatch(s.mqadmin("clusterList"))
	if address == nil {
		s.fatal("the list of brokers lacks %s", broker)
	}
	s.contains("the queue's index", s.mqadmin("queryCq", "-b", address[1], "-t", topic, "-q", "0", "-i", "0", "-c",
		"1"), "max: 1, min: 0", "tagsCode=3433164")
}

func mqadminBrokers(s *stage) {
	brokers := s.mqadmin("clusterList")
	address := regexp.MustCompile(`\d+\.\d+\.\d+\.\d+:\d+`).FindString(brokers)
	s.contains("the brokers", brokers, s.runner.cluster(), address)
	s.contains("broker status", s.mqadmin("brokerStatus", "-b", address), "putTps", "commitLogDiskRatio",
		"msgPutTotalTodayNow")
	s.contains("its settings", s.mqadmin("getBrokerConfig", "-b", address), "brokerClusterName", "messageDelayLevel")
	s.contains("its followers", s.mqadmin("haStatus", "-b", address), "#MasterCommitLogMaxOffset")
	s.contains("retention pass", s.mqadmin("cleanExpiredCQ", "-c", s.runner.cluster()), "success")
}

// mqadminGroups creates a group, consumes part of a topic with it, and inspects the group.
func mqadminGroups(s *stage) {
	topic := s.rocketName("topic")
	group := s.rocketName("group")
	s.mqadmin("updateTopic", "-c", s.runner.cluster(), "-t", topic, "-r", "1", "-w", "1")
	s.contains("a new group", s.mqadmin("updateSubGroup", "-c", s.runner.cluster(), "-g", group, "-r", "3"), "success",
		group)
	g := &rocketGo{stage: s, topic: topic, group: group}
	p := g.producer("producers")
	for i := range 7 {
		g.send(p, g.message(fmt.Sprint(i)))
	}
	var b inbox
	c := g.consumer(group, topic, b.take)
	g.await(&b, 7)
	s.matches("its members", s.mqadmin("consumerConnection", "-g", group), `ClientId`, `GO`,
		`ConsumeType: CONSUME_PASSIVELY`, `MessageModel: CLUSTERING`)
	s.check(c.Shutdown(), "stop the consumer, which commits")
	for range 3 {
		g.send(p, g.message("later"))
	}
	s.matches("its progress", s.mqadmin("consumerProgress", "-g", group), `\s0\s+\d+\s+\d+\s`,
		`^Consume Diff Total: 3$`)
	s.mqadmin("resetOffsetByTime", "-g", group, "-t", topic, "-s", "0")
	s.matches("its progress after a reset", s.mqadmin("consumerProgress", "-g", group), `\s0\s+\d+\s+0\s`,
		`^Consume Diff Total: 10$`)
	s.contains("deletion", s.mqadmin("deleteSubGroup", "-c", s.runner.cluster(), "-g", group), "success")
}

// mqadminKafkaGroups inspects a group that only Kafka clients have used.
func mqadminKafkaGroups(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	group := s.rocketName("group")
	writeFranz(s, samples(topic, "none", sampleCount))
	offsets := make(kadm.Offsets)
	for p := range int32(samplePartitions) {
		offsets.AddOffset(topic, p, 5, -1)
	}
	s.check(s.admin().CommitAllOffsets(s.ctx, group, offsets), "commit for %s", group)
	s.matches("its progress", s.mqadmin("consumerProgress", "-g", group), `\s0\s+14\s+5\s`, `^Consume Diff Total: 27$`,
		`^Consume TPS: `)
}
