package kafka

// LagQuery extends an OffsetFetch request for all topics of one group, and its response.
type LagQuery struct {
	// Lag makes a node return the query in the response, and give each topic a TopicLag instead of partitions.
	Lag bool `json:"lag"`
	// Describe makes a node give the group a GroupReport.
	Describe bool `json:"describe,omitempty"`
	// Incomplete is set in a response that lacks the figures of some partitions, because they have no leader.
	Incomplete bool `json:"incomplete,omitempty"`
}

// TopicLag extends a topic of an OffsetFetch response; see LagQuery.
type TopicLag struct {
	Topic      string         `json:"topic"` // from version 10, the response itself has only the id
	Partitions []PartitionLag `json:"partitions"`
}

// PartitionLag is a group's progress in a partition.
type PartitionLag struct {
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"` // -1: none
	End       int64  `json:"end"`       // -1: unknown, as are the following figures
	Lag       int64  `json:"lag,omitempty"`
	LagMs     int64  `json:"lagMs,omitempty"`
	Skipped   int64  `json:"skipped,omitempty"`
	Metadata  string `json:"metadata,omitempty"`
}
