package remoting

// PreparedList is the response body of DUOLOG_LIST_HALF_MESSAGES.
type PreparedList struct {
	Messages []PreparedMessage `json:"halves"` // in send order
	Next     string            `json:"next"`   // cursor of the next page; "" on the last page
}

// PreparedMessage is a half message: a transactional message that is neither committed nor rolled back.
type PreparedMessage struct {
	Position string `json:"position"` // identifier shown to users
	Topic    string `json:"topic"`
	QueueID  int32  `json:"queueId"` // local to the broker
	// Partition is the queue's Kafka partition number. Builds before 0.1.0 may omit it.
	Partition *int32 `json:"partition,omitempty"`
	Group     string `json:"group"`    // producer group
	Prepared  int64  `json:"prepared"` // send time, in ms
	Checks    int    `json:"checks"`   // number of transaction checks so far
	Bytes     uint32 `json:"bytes"`    // as stored
	UniqKey   string `json:"uniqKey"`
	Keys      string `json:"keys"`
	Tag       string `json:"tag"`
	// Fields required by END_TRANSACTION.
	CommitLogOffset      int64 `json:"commitLogOffset"`
	TranStateTableOffset int64 `json:"tranStateTableOffset"`
}
