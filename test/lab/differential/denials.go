package differential

// AuthorizationDifferences are the known differences for clients with restricted access. They take precedence over
// Differences.
var AuthorizationDifferences = []Difference{
	{"(AlterConfigs|IncrementalAlterConfigs|CreateTopics|DeleteTopics)",
		"(another broker's|no value|one twice|one name twice|one topic twice)", ".*ErrorCode", "INVALID_REQUEST",
		".*_AUTHORIZATION_FAILED",
		"the authorization error takes precedence over validation errors"},
	{
		"DeleteTopics", "a missing topic", ".*ErrorCode", "TOPIC_AUTHORIZATION_FAILED", "UNKNOWN_TOPIC_OR_PARTITION",
		"an entry without a topic name has no resource to authorize",
	},
	{"(DeleteACLs|DescribeACLs)", "", ".*(Resources|ACLs).*", "", "", "ACLs are listed in a different order"},
	{"DescribeTransactions", "some transactions", ".*ProducerEpoch", "0", "-1", "there is no epoch to return"},
	{
		"DescribeUserSCRAMCredentials", "", ".*", "", "", "duolog returns a top-level error; Kafka repeats it for " +
			"each user, and does not respond if no user is named",
	},
	{
		"Metadata", "an empty name", ".*ErrorCode", "TOPIC_AUTHORIZATION_FAILED", "INVALID_TOPIC_EXCEPTION",
		"no ACL can match an empty name",
	},
	{
		"Produce", "(a batch with the transactional flag|an unknown format)", ".*ErrorCode", "",
		"TOPIC_AUTHORIZATION_FAILED", "the topic authorization error takes precedence",
	},
}
