package remoting

// QueueLocks is a request to lock or unlock queues (classes LockBatchRequestBody and UnlockBatchRequestBody, request
// codes 41 and 42). The field onlyThisBroker is ignored: it applies to brokers that store locks on several replicas.
type QueueLocks struct {
	ClientID string         `json:"clientId"`
	Group    string         `json:"consumerGroup"`
	Queues   []MessageQueue `json:"mqSet"`
}

// DecodeQueueLocks reads the body of LOCK_BATCH_MQ and UNLOCK_BATCH_MQ.
func DecodeQueueLocks(body []byte) (QueueLocks, error) {
	var l QueueLocks
	err := DecodeBody(body, &l)
	return l, err
}

// LockedQueues lists the queues whose locks the client holds (class LockBatchResponseBody). The list must be present
// even if empty, because Java clients iterate over it.
type LockedQueues struct {
	Queues []MessageQueue `json:"lockOKMQSet"`
}
