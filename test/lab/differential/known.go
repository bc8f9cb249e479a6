package differential

import "regexp"

// Difference is one way in which our answers differ from Apache Kafka's, and why that is so. The patterns are regular
// expressions for whole values; an empty one takes everything. A path is given without the names of elements, or with all.
type Difference struct {
	API, Probe, Path string
	Kafka, Ours      string // the values
	Reason           string
}

// Differences are all that remain. The first that matches explains.
var Differences = []Difference{
	// What is advertised.
	{"ApiVersions", "advertised", "StreamsGroup(Describe|Heartbeat)", "", "absent", "streams groups (KIP-1071) are not served yet"},
	{"ApiVersions", "advertised", ".*ShareGroupState.*", "", "absent", "what share groups have is state of the partitions' shards: there is no share coordinator to ask"},
	{"ApiVersions", "advertised", "(Fetch|ListOffsets|OffsetCommit|OffsetFetch|OffsetForLeaderEpoch|DescribeConfigs|DescribeLogDirs|AlterReplicaLogDirs|.*(ACLs|DelegationToken))", "[1-9].*", "0.*",
		"clients older than those that Kafka 4 takes are served"},
	{"ApiVersions", "advertised", "(ApiVersions|DeleteGroups|TxnOffsetCommit)", "", "", "a version of a newer Kafka than the one compared with"},
	{"ApiVersions", "", "(Finalized|Supported)Features.*", "", "", "the metadata version is our own, and no other feature stands behind a level"},

	// What holds for every API.
	{"", "", ".*(LeaderEpoch)", "0|1", "2", "epochs begin with the term of the partition's shard, which is 2 on a new node"},
	{"", "a topic's life.*", ".*LeaderEpoch", "0", "[1-9][0-9]*", "a topic begins above the epochs of deleted ones: clients remember an epoch by the topic's name"},
	{"", "", ".*ErrorMessage", `null|""`, `".+"`, "a sentence where Kafka gives none"},
	{"", "", ".*ErrorMessage", `""|"NONE"`, "null", "nothing went wrong, so there is nothing to say"},
	{"Raw bytes", "text", "connection", "closed", "answers in another protocol", "who opens the port with a browser is told what listens there"},

	// Configs.
	{"(CreateTopics|DescribeConfigs)", "", `.*Configs\[(errors\.deadletterqueue\.group\.enable|remote\.copy\.lag\.(bytes|ms))\].*`, "absent", "there", "a config of a newer Kafka than the one compared with"},
	{"(CreateTopics|DescribeConfigs)", "", `.*Configs\[(message\.type|rocketmq\..*)\].*`, "absent", "there", "a topic's RocketMQ side"},
	{"(CreateTopics|DescribeConfigs)", "", `.*Configs\[segment\.bytes\].*Value`, "", "", "a segment holds all of a shard's partitions; the size is the node's, 256 MiB"},
	{"(CreateTopics|DescribeConfigs)", "", `.*Configs\[(max\.message\.bytes|message\.max\.bytes)\].*Source`, "4|STATIC_BROKER_CONFIG", "5|DEFAULT_CONFIG",
		"the Kafka compared with is set to our default: batches of 4 MiB"},
	{"DescribeConfigs", "", `.*ConfigSynonyms\[message\.max\.bytes\]\.Value`, "", "", "our default is batches of 4 MiB"},
	{"(CreateTopics|DescribeConfigs)", "", `.*Configs\[min\.insync\.replicas\].*`, "", "", "Kafka sets it for all brokers at once (KIP-966); with one replica it decides nothing"},
	{"DescribeConfigs", "a topic's.*", `.*ConfigSynonyms.*`, "", "", "a default is shown under the topic's own name where no setting of the node stands behind it, and under the node's where one does"},
	{"DescribeConfigs", "all brokers'", ".*", "", "", "nothing can be set for all brokers at once"},
	{"DescribeConfigs", "the broker's", `.*Configs\[log\.retention\.ms\].*`, "", "", "retention is set in ms, where Kafka's default is set in hours"},
	{"DescribeConfigs", "the broker's", `.*Configs\[num\.partitions\]\.ReadOnly`, "true", "false", "how many partitions new topics get can be changed while the node runs"},

	// Single answers.
	{"CreatePartitions", "too many", ".*ErrorCode", "UNKNOWN_SERVER_ERROR", "POLICY_VIOLATION", "one request may add 10,000 partitions; in Kafka the same limit fails inside the controller"},
	{"CreateTopics", "only to try", ".*TopicID", "", "no id", "no id is given to a topic that is not made"},
	{"DeleteTopics", ".*the groups' topic.*", ".*", "", "", "groups are not kept there, and monitors read from it; Kafka's server deletes it, and its own tool refuses to"},
	{"DescribeQuorum", "the quorum of another topic", ".*", "", "", "leader, epoch and high watermark of what has none are -1, not 0; the nodes are named all the same"},
	{"DescribeQuorum", "the quorum", `.*(LogEndOffset|HighWatermark)`, "", "", "the metadata log has other records in it"},
	{"DescribeQuorum", "the quorum", `Nodes.*Listeners.*`, "", "", "there is no listener for controllers; the node's Kafka listener is named"},
	{"DescribeTransactions", "some transactions", ".*ErrorCode", "NOT_COORDINATOR", "TRANSACTIONAL_ID_NOT_FOUND", "Kafka has no coordinators for transactions before somebody has looked for one"},
	{"DescribeTopicPartitions", "topics", ".*AuthorizedOperations", "", "-2147483648", "nothing may be done with a topic that is not there"},
	{"ElectLeaders", "an unknown kind", "Topics.*", "", "", "a request that is wrong as a whole is refused as a whole"},
	{"EndTxn", ".*it commits what it has aborted", "ErrorCode", "INVALID_TXN_STATE", "PRODUCER_FENCED", "the answer of a newer Kafka than the one compared with (KAFKA-20785): programs can go on after it"},
	{"Fetch", "(beyond the end|from a negative offset|.*: one out of range is added|.*: an offset out of range is there, too|.*: from below the start)", ".*(HighWatermark|LastStableOffset|LogStartOffset)", "-1", "", "with OFFSET_OUT_OF_RANGE the bounds are told, so that nobody has to ask"},
	{"Fetch", ".*: the session goes on", "answered", "at once", "after its wait", "an error that a session has told, and that nobody asks about anew, is no reason to answer early: clients would fetch without end"},
	{"Fetch", "a negative number of bytes", ".*", "", "", "Kafka fails inside; here it is as good as none, which brings one batch"},
	{"IncrementalAlterConfigs", "an unknown operation", ".*ErrorCode", "UNKNOWN_SERVER_ERROR", "INVALID_REQUEST", "Kafka fails inside"},
	{"ListGroups", "all", `Groups.*`, "there", "absent", "a join that is refused leaves no empty group behind"},
	{"Metadata", "by id 0", ".*", "", "", "Kafka fails inside; here such an entry is an invalid request, and the rest is answered"},
	{"Produce", "a batch cut short", ".*ErrorCode", "INVALID_RECORD", "CORRUPT_MESSAGE", "a batch whose length is wrong is taken for one that was damaged on its way, which a client sends again"},
	{"Produce", "a batch that says it is of a transaction", ".*LogStartOffset", "-1", "0", "a refusal tells where the partition begins"},
	{"Produce", "an unknown codec", ".*(ErrorCode|LogStartOffset)", "UNKNOWN_SERVER_ERROR|-1", "UNSUPPORTED_COMPRESSION_TYPE|0", "Kafka fails inside"},
	{"Produce", "an unknown format", ".*ErrorCode", "CORRUPT_MESSAGE", "INVALID_RECORD", "a format that nobody knows does not get better by sending it again"},
	{"Produce", "(a producer that starts in the middle|.*: it sends (the same again|what came before the last))", ".*LogAppendTime", "", "-1", "the time is the broker's only where the topic's time is; Kafka gives a duplicate's"},
	{"DescribeProducers", "", ".*LastTimestamp", "", "", "the broker's time of the last batch; a producer's own clock may be wrong"},
}

// reason finds the entry that explains a finding.
func reason(f *Finding) *Difference {
	if f.As != "" {
		if d := explains(Refusals, f); d != nil {
			return d
		}
	}
	return explains(Differences, f)
}

// explains is the first entry of a list that fits a finding.
func explains(list []Difference, f *Finding) *Difference {
	for i := range list {
		d := &list[i]
		if match(d.API, f.API) && match(d.Probe, f.Probe) && (match(d.Path, general(f.Path)) || match(d.Path, f.Path)) &&
			match(d.Kafka, f.Kafka) && match(d.Ours, f.Ours) {
			return d
		}
	}
	return nil
}

func match(pattern, text string) bool {
	return pattern == "" || regexp.MustCompile("^(?:"+pattern+")$").MatchString(text)
}

// Stale are entries that explain none of the findings.
func Stale(findings []*Finding) []Difference {
	used := map[*Difference]bool{}
	for _, f := range findings {
		used[f.Known] = true
	}
	var stale []Difference
	for i := range Differences {
		if !used[&Differences[i]] {
			stale = append(stale, Differences[i])
		}
	}
	return stale
}
