// Package translate converts the errors, messages and routes of the service layer to the remoting protocol.
package translate

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
)

// Rejection is an error with a response code that only the remoting protocol has.
type Rejection struct {
	Code   remoting.ResponseCode
	Remark string
}

// Error returns the remark.
func (r *Rejection) Error() string { return r.Remark }

// Reject returns a Rejection.
func Reject(code remoting.ResponseCode, format string, args ...any) error {
	return &Rejection{Code: code, Remark: fmt.Sprintf(format, args...)}
}

// codes maps the kinds of errors to response codes. Java and Go clients retry a send after codes 1, 14, 16 and 17, and
// Java clients also after 2. Use these codes only where a retry, immediate or on another broker, can succeed.
var codes = map[fault.Kind]remoting.ResponseCode{
	fault.Internal:       remoting.SystemError,
	fault.Busy:           remoting.SystemBusy,
	fault.Throttled:      remoting.FlowControl,
	fault.Unavailable:    remoting.ServiceNotAvailable,
	fault.NotLeader:      remoting.ServiceNotAvailable,
	fault.Invalid:        remoting.InvalidParameter,
	fault.InvalidMessage: remoting.MessageIllegal,
	fault.InvalidFilter:  remoting.SubscriptionParseFailed,
	fault.Illegal:        remoting.IllegalOperation,
	fault.Unauthorized:   remoting.NoPermission,
	fault.Forbidden:      remoting.NoPermission,
	fault.UnknownTopic:   remoting.TopicNotExist,
	fault.TopicExists:    remoting.TopicExistsAlready,
	fault.UnknownGroup:   remoting.SubscriptionGroupNotExist,
	fault.NotFound:       remoting.QueryNotFound,
	fault.NotLeased:      remoting.NoMessage,
}

// Explain maps any error to a RocketMQ response code and remark. It is the only such mapping. nil maps to Success.
func Explain(err error) (remoting.ResponseCode, string) {
	code := cmp.Or(codes[fault.KindOf(err)], remoting.SystemError)
	switch rejection, own := errors.AsType[*Rejection](err); {
	case err == nil:
		return remoting.Success, ""
	case own:
		code, err = rejection.Code, rejection
	case errors.Is(err, remoting.ErrBatch):
		code = remoting.MessageIllegal
	case errors.Is(err, remoting.ErrField), errors.Is(err, remoting.ErrBody):
		code = remoting.InvalidParameter
	}
	return code, text.Message(err.Error())
}

// Error is the inverse of Explain, for a response whose code is not Success.
func Error(response *remoting.Command) error {
	kind := fault.Internal
	for k, code := range codes {
		if code == remoting.ResponseCode(response.Code) && k != fault.NotLeader { // the code has other causes too
			kind = k
		}
	}
	if kind == fault.Unauthorized || kind == fault.Forbidden {
		kind = fault.Forbidden
		if strings.HasSuffix(response.Remark, access.DenialHint) {
			kind = fault.Unauthorized
		}
	}
	return &fault.Error{Kind: kind, Text: response.Remark}
}
