package remoting

// DelayedList is the response body of DUOLOG_LIST_DELAYED.
type DelayedList struct {
	Pending int64            `json:"pending"` // total for the broker, across all topics
	Delayed []DelayedMessage `json:"delayed"` // ordered by due time
	Next    string           `json:"next"`    // cursor of the next page; "" on the last page
}

// DelayedMessage is a message, or a Kafka record batch, that is scheduled for later delivery.
type DelayedMessage struct {
	Topic   string `json:"topic"`
	QueueID int32  `json:"queueId"` // local to the broker
	// Partition is the queue's Kafka partition number. Builds before 0.1.0 may omit it.
	Partition *int32 `json:"partition,omitempty"`
	Due       int64  `json:"due"` // ms
	Records   int    `json:"records"`
	Bytes     int    `json:"bytes"` // as stored
	// UniqKey, Keys and Tag are those of the first record.
	UniqKey string `json:"uniqKey"`
	Keys    string `json:"keys"`
	Tag     string `json:"tag"`
	// Handle is used to recall the message (RECALL_MESSAGE) or deliver it immediately (DUOLOG_DELIVER_DELAYED).
	Handle string `json:"handle"`
	// CommitLogOffset is the position of the first record (VIEW_MESSAGE_BY_ID). Builds before 0.1.0 may omit it.
	CommitLogOffset int64 `json:"commitLogOffset,omitempty"`
}
