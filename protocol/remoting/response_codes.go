package remoting

import "strconv"

// ResponseCode is the status of a response (class ResponseCode).
type ResponseCode int32

// Response codes that duolog sends or handles.
const (
	Success                   ResponseCode = 0
	SystemError               ResponseCode = 1
	SystemBusy                ResponseCode = 2
	RequestCodeNotSupported   ResponseCode = 3
	TransactionFailed         ResponseCode = 4
	FlushDiskTimeout          ResponseCode = 10
	SlaveNotAvailable         ResponseCode = 11
	FlushSlaveTimeout         ResponseCode = 12
	MessageIllegal            ResponseCode = 13
	ServiceNotAvailable       ResponseCode = 14
	VersionNotSupported       ResponseCode = 15
	NoPermission              ResponseCode = 16
	TopicNotExist             ResponseCode = 17
	TopicExistsAlready        ResponseCode = 18
	PullNotFound              ResponseCode = 19
	PullRetryImmediately      ResponseCode = 20
	PullOffsetMoved           ResponseCode = 21
	QueryNotFound             ResponseCode = 22
	SubscriptionParseFailed   ResponseCode = 23
	SubscriptionNotExist      ResponseCode = 24
	SubscriptionNotLatest     ResponseCode = 25
	SubscriptionGroupNotExist ResponseCode = 26
	FilterDataNotExist        ResponseCode = 27
	FilterDataNotLatest       ResponseCode = 28
	InvalidParameter          ResponseCode = 29
	ConsumerNotOnline         ResponseCode = 206
	ConsumeMessageTimeout     ResponseCode = 207
	NoMessage                 ResponseCode = 208
	PollingFull               ResponseCode = 209
	PollingTimeout            ResponseCode = 210
	BrokerNotExist            ResponseCode = 211
	FlowControl               ResponseCode = 215
	NotLeaderForQueue         ResponseCode = 501
	IllegalOperation          ResponseCode = 604
	GoAway                    ResponseCode = 1500

	ControllerUnknownBroker     ResponseCode = 2008
	ControllerInvalidClean      ResponseCode = 2009
	ControllerMasterStillExists ResponseCode = 2011
	ControllerElectionFailed    ResponseCode = 2012
)

var responseNames = map[ResponseCode]string{
	Success:                   "SUCCESS",
	SystemError:               "SYSTEM_ERROR",
	SystemBusy:                "SYSTEM_BUSY",
	RequestCodeNotSupported:   "REQUEST_CODE_NOT_SUPPORTED",
	TransactionFailed:         "TRANSACTION_FAILED",
	FlushDiskTimeout:          "FLUSH_DISK_TIMEOUT",
	SlaveNotAvailable:         "SLAVE_NOT_AVAILABLE",
	FlushSlaveTimeout:         "FLUSH_SLAVE_TIMEOUT",
	MessageIllegal:            "MESSAGE_ILLEGAL",
	ServiceNotAvailable:       "SERVICE_NOT_AVAILABLE",
	VersionNotSupported:       "VERSION_NOT_SUPPORTED",
	NoPermission:              "NO_PERMISSION",
	TopicNotExist:             "TOPIC_NOT_EXIST",
	TopicExistsAlready:        "TOPIC_EXIST_ALREADY",
	PullNotFound:              "PULL_NOT_FOUND",
	PullRetryImmediately:      "PULL_RETRY_IMMEDIATELY",
	PullOffsetMoved:           "PULL_OFFSET_MOVED",
	QueryNotFound:             "QUERY_NOT_FOUND",
	SubscriptionParseFailed:   "SUBSCRIPTION_PARSE_FAILED",
	SubscriptionNotExist:      "SUBSCRIPTION_NOT_EXIST",
	SubscriptionNotLatest:     "SUBSCRIPTION_NOT_LATEST",
	SubscriptionGroupNotExist: "SUBSCRIPTION_GROUP_NOT_EXIST",
	FilterDataNotExist:        "FILTER_DATA_NOT_EXIST",
	FilterDataNotLatest:       "FILTER_DATA_NOT_LATEST",
	InvalidParameter:          "INVALID_PARAMETER",
	ConsumerNotOnline:         "CONSUMER_NOT_ONLINE",
	ConsumeMessageTimeout:     "CONSUME_MSG_TIMEOUT",
	NoMessage:                 "NO_MESSAGE",
	PollingFull:               "POLLING_FULL",
	PollingTimeout:            "POLLING_TIMEOUT",
	BrokerNotExist:            "BROKER_NOT_EXIST",
	FlowControl:               "FLOW_CONTROL",
	NotLeaderForQueue:         "NOT_LEADER_FOR_QUEUE",
	IllegalOperation:          "ILLEGAL_OPERATION",
	GoAway:                    "GO_AWAY",

	ControllerUnknownBroker:     "CONTROLLER_BROKER_METADATA_NOT_EXIST",
	ControllerInvalidClean:      "CONTROLLER_INVALID_CLEAN_BROKER_METADATA",
	ControllerMasterStillExists: "CONTROLLER_MASTER_STILL_EXIST",
	ControllerElectionFailed:    "CONTROLLER_ELECT_MASTER_FAILED",
}

// String returns the Apache RocketMQ name of the code, or its number.
func (c ResponseCode) String() string {
	if name, ok := responseNames[c]; ok {
		return name
	}
	return strconv.Itoa(int(c))
}

// NotLeaderField is a duolog extension of ServiceNotAvailable responses. It says that the request did not reach the
// leader and had no effect, so a node that forwarded it may send it again.
const NotLeaderField = "notLeader"
