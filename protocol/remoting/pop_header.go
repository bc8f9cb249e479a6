package remoting

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// PopHeader is the header of a request to pop messages (class PopMessageRequestHeader).
type PopHeader struct {
	Group           string
	Topic           string
	Broker          string
	QueueID         int32 // negative: any of the broker
	MaxMessages     int32
	InvisibleMillis int64 // how long others don't get the messages
	PollMillis      int64 // how long the server may wait
	InitMode        int32 // PopFromMin or PopFromMax
	ExpressionType  string
	Expression      string
	Order           bool
	Attempt         string
	ByMessageGroup  bool // see ByMessageGroupField
}

// ByMessageGroupField is a field of our own: a pop in order waits only for the messages of the same message group. The gRPC door sets it.
const ByMessageGroupField = "duologByMessageGroup"

// Where a group begins that is new to a queue (class ConsumeInitMode).
const (
	PopFromMin = 0
	PopFromMax = 1
)

// DecodePop reads the header of a request to pop, code 200050.
func DecodePop(c *Command) (PopHeader, error) {
	r := c.Reader()
	h := PopHeader{
		Group:           r.String("consumerGroup"),
		Topic:           r.String("topic"),
		Broker:          r.OptionalString("bname"),
		QueueID:         r.Int32("queueId"),
		MaxMessages:     r.Int32("maxMsgNums"),
		InvisibleMillis: r.Int64("invisibleTime"),
		PollMillis:      r.Int64("pollTime"),
		InitMode:        r.Int32("initMode"),
		ExpressionType:  r.OptionalString("expType"),
		Expression:      r.OptionalString("exp"),
		Order:           r.OptionalBool("order", false),
		Attempt:         r.OptionalString("attemptId"),
		ByMessageGroup:  r.OptionalBool(ByMessageGroupField, false),
	}
	return h, r.Err()
}

// PopHandle names a message that was popped, and the pop that brought it. Clients make it of what the answer says (class ExtraInfoUtil), have it as the
// property POP_CK, and settle the message by it.
type PopHandle struct {
	StartOffset     int64 // of those that the pop brought of the queue
	PopTime         int64 // ms
	InvisibleMillis int64
	ReviveQueue     int32  // tells apart what was popped at the same time; OrderedPop: in order
	Retry           string // the kind of topic that has the message: PopNormal and so on
	Broker          string
	QueueID         int32
	Offset          int64
	Position        int64 // of the message; only gRPC clients get it
}

// Kinds of topics in handles.
const (
	PopNormal  = "0"
	PopRetryV1 = "1" // %RETRY%group_topic
	PopRetryV2 = "2" // %RETRY%group+topic
)

// PropertyPopHandle is the property that has the handle. Brokers set it in messages of retry topics.
const PropertyPopHandle = "POP_CK"

// String is the handle as clients have it.
func (h *PopHandle) String() string {
	b := make([]byte, 0, 128)
	for _, n := range [...]int64{h.StartOffset, h.PopTime, h.InvisibleMillis, int64(h.ReviveQueue)} {
		b = append(strconv.AppendInt(b, n, 10), ' ')
	}
	b = append(append(append(b, h.Retry...), ' '), h.Broker...)
	for _, n := range [...]int64{int64(h.QueueID), h.Offset, h.Position} {
		b = strconv.AppendInt(append(b, ' '), n, 10)
	}
	return string(b)
}

// OrderedPop is the number by which clients know messages that were popped in order (KeyBuilder.POP_ORDER_REVIVE_QUEUE).
const OrderedPop = 999

// ErrHandle says that a handle is none.
var ErrHandle = errors.New("the message's handle (extraInfo) is not one of a popped message")

// ParsePopHandle reads a handle. The offset may be missing.
func ParsePopHandle(text string) (PopHandle, error) {
	count := strings.Count(text, " ") + 1
	if count < 7 || count > 9 { // the ninth is the proxy's
		return PopHandle{}, fmt.Errorf("%w: %q", ErrHandle, clip(text))
	}
	fields, numbers, rest := [9]string{}, [9]int64{}, text
	for i := range count {
		fields[i], rest, _ = strings.Cut(rest, " ")
		if i == 4 || i == 5 {
			continue
		}
		bits := 64
		if i == 3 || i == 6 {
			bits = 32
		}
		n, err := strconv.ParseInt(fields[i], 10, bits)
		if err != nil {
			return PopHandle{}, fmt.Errorf("%w: %q", ErrHandle, clip(text))
		}
		numbers[i] = n
	}
	return PopHandle{
		StartOffset: numbers[0], PopTime: numbers[1], InvisibleMillis: numbers[2], ReviveQueue: int32(numbers[3]), Retry: fields[4], Broker: fields[5],
		QueueID: int32(numbers[6]), Offset: numbers[7], Position: numbers[8],
	}, nil
}

// AppendStartOffset adds a queue to the field startOffsetInfo. A queue may be there once.
func AppendStartOffset(dst, retry string, queue int32, first int64) string {
	return fmt.Sprintf("%s%s %d %d", separated(dst), retry, queue, first)
}

// AppendMessageOffsets adds the offsets of a queue's messages to the field msgOffsetInfo, in the order of the body.
func AppendMessageOffsets(dst, retry string, queue int32, offsets []int64) string {
	texts := make([]string, len(offsets))
	for i, at := range offsets {
		texts[i] = strconv.FormatInt(at, 10)
	}
	return fmt.Sprintf("%s%s %d %s", separated(dst), retry, queue, strings.Join(texts, ","))
}

func separated(list string) string {
	if list == "" {
		return ""
	}
	return list + ";"
}

// BatchAck acknowledges popped messages (class BatchAckMessageRequestBody).
type BatchAck struct {
	Broker string          `json:"brokerName"`
	Acks   []BatchAckEntry `json:"acks"`
}

// BatchAckEntry acknowledges messages of one queue that one pop has brought (class BatchAck).
type BatchAckEntry struct {
	Group       string `json:"c"`
	Topic       string `json:"t"`
	Retry       string `json:"r"`
	QueueID     int32  `json:"q"`
	StartOffset int64  `json:"so"`
	ReviveQueue int32  `json:"rq"`
	PopTime     int64  `json:"pt"`
	Bits        []byte `json:"b"` // bit n stands for the offset n behind StartOffset, the lowest bit of a byte first
}

// Modes in which a group gets messages (class MessageRequestMode).
const (
	ModePull = "PULL"
	ModePop  = "POP"
)

// RequestMode says in which mode a group gets the messages of a topic (class SetMessageRequestModeRequestBody).
type RequestMode struct {
	Group string `json:"consumerGroup"`
	Mode  string `json:"mode"`
	// ShareQueues is with how many of the next members each one shares its queues; 0: all share all.
	ShareQueues int32  `json:"popShareQueueNum"`
	Topic       string `json:"topic"`
}

// RequestModes are those of all groups by topic and group (class MessageRequestModeSerializeWrapper).
type RequestModes struct {
	Modes map[string]map[string]RequestMode `json:"messageRequestModeMap"`
}

// AssignmentQuery asks for a member's share of a topic's queues (class QueryAssignmentRequestBody).
type AssignmentQuery struct {
	ClientID string       `json:"clientId"`
	Group    string       `json:"consumerGroup"`
	Model    MessageModel `json:"messageModel"`
	Strategy string       `json:"strategyName"`
	Topic    string       `json:"topic"`
}

// Assignments are a member's share. Without the list the client keeps what it has.
type Assignments struct {
	Queues []Assignment `json:"messageQueueAssignments,omitzero"`
}

// Assignment is a queue, or with a negative number all of a broker, and the mode in which the member gets its messages (class MessageQueueAssignment).
type Assignment struct {
	Queue MessageQueue `json:"messageQueue"`
	Mode  string       `json:"mode"`
}

// LentList is the body of an answer to DUOLOG_LIST_LENT.
type LentList struct {
	Queues []LentQueue `json:"queues"`
}

// LentQueue says what the members of a group have of a queue, and have not acknowledged.
type LentQueue struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Out       int    `json:"out"`     // not acknowledged
	Waiting   int    `json:"waiting"` // of those, for the next member
	First     int64  `json:"first"`   // offset of the first of them
	Since     int64  `json:"since"`   // when that was delivered last, ms
	Times     int    `json:"times"`   // how often

	Holders []LentHolder `json:"holders,omitempty"`
}

// LentHolder is a member of a group with the messages that it has of a queue.
type LentHolder struct {
	Member string `json:"member"` // "": an earlier leader delivered them
	Out    int    `json:"out"`
	First  int64  `json:"first"` // offset
	Since  int64  `json:"since"` // when it got the one that it has had longest, ms
	Times  int    `json:"times"` // the highest delivery count among them
}
