package rocketfmt

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/text"
)

// PopHandle is the receipt handle of a popped message: it identifies the message and the pop that delivered it. Clients
// build it from the response (class ExtraInfoUtil), store it in the property POP_CK, and use it to acknowledge the
// message.
type PopHandle struct {
	StartOffset     int64 // first offset that the pop delivered from the queue
	PopTime         int64 // ms
	InvisibleMillis int64
	ReviveQueue     int32  // distinguishes pops with the same PopTime; OrderedPop for ordered pops
	Retry           string // kind of topic that holds the message, such as PopNormal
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

// PropertyPopHandle is the property that holds the handle. Brokers set it on messages from retry topics.
const PropertyPopHandle = "POP_CK"

// String returns the handle in the clients' format.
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

// OrderedPop is the ReviveQueue value that marks messages from an ordered pop (KeyBuilder.POP_ORDER_REVIVE_QUEUE).
const OrderedPop = 999

// ErrHandle is returned for a malformed handle.
var ErrHandle = errors.New("invalid receipt handle (extraInfo)")

// ParsePopHandle reads a handle. The offset may be missing.
func ParsePopHandle(handle string) (PopHandle, error) {
	count := strings.Count(handle, " ") + 1
	if count < 7 || count > 9 { // the proxy adds the ninth field
		return PopHandle{}, fmt.Errorf("%w: %q", ErrHandle, text.Short(handle, 64))
	}
	fields := [9]string{}
	numbers := [9]int64{}
	rest := handle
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
			return PopHandle{}, fmt.Errorf("%w: %q", ErrHandle, text.Short(handle, 64))
		}
		numbers[i] = n
	}
	return PopHandle{
		StartOffset: numbers[0], PopTime: numbers[1], InvisibleMillis: numbers[2], ReviveQueue: int32(numbers[3]),
		Retry: fields[4], Broker: fields[5],
		QueueID: int32(numbers[6]), Offset: numbers[7], Position: numbers[8],
	}, nil
}
