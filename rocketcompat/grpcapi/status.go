package grpcapi

import (
	"context"
	"errors"
	"fmt"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat"
)

// Responses carry their own status field. The gRPC status is used only for errors that end a stream.

// rejection is an error raised by this package, with its status code.
type rejection struct {
	code    v2.Code
	message string
}

func (r *rejection) Error() string { return r.message }

func reject(code v2.Code, format string, args ...any) error {
	return &rejection{code, fmt.Sprintf(format, args...)}
}

// frontError is a response of the front with a code other than Success.
type frontError struct {
	code   remoting.ResponseCode
	remark string
}

func (r *frontError) Error() string { return r.remark }

func hasCode(err error, code remoting.ResponseCode) bool {
	var r *frontError
	return errors.As(err, &r) && r.code == code
}

// codesOf maps the front's response codes to gRPC client codes (class ResponseBuilder). All others become
// INTERNAL_SERVER_ERROR, which clients retry.
var codesOf = map[remoting.ResponseCode]v2.Code{
	remoting.SystemBusy:                v2.Code_TOO_MANY_REQUESTS,
	remoting.PollingFull:               v2.Code_TOO_MANY_REQUESTS,
	remoting.RequestCodeNotSupported:   v2.Code_NOT_IMPLEMENTED,
	remoting.MessageIllegal:            v2.Code_BAD_REQUEST,
	remoting.InvalidParameter:          v2.Code_BAD_REQUEST,
	remoting.IllegalOperation:          v2.Code_BAD_REQUEST,
	remoting.NoPermission:              v2.Code_FORBIDDEN,
	remoting.TopicNotExist:             v2.Code_TOPIC_NOT_FOUND,
	remoting.SubscriptionGroupNotExist: v2.Code_CONSUMER_GROUP_NOT_FOUND,
	remoting.SubscriptionParseFailed:   v2.Code_ILLEGAL_FILTER_EXPRESSION,
	remoting.QueryNotFound:             v2.Code_OFFSET_NOT_FOUND,
	remoting.NoMessage:                 v2.Code_INVALID_RECEIPT_HANDLE,
	remoting.PollingTimeout:            v2.Code_MESSAGE_NOT_FOUND,
}

// statusOf converts any error to a status. nil is OK.
func statusOf(err error) *v2.Status {
	var own *rejection
	var front *frontError
	switch {
	case err == nil:
		return &v2.Status{Code: v2.Code_OK, Message: "OK"}
	case errors.As(err, &own):
		return &v2.Status{Code: own.code, Message: validText(own.message)}
	case errors.As(err, &front):
		if rocketcompat.Unauthorized(front.code, front.remark) {
			return &v2.Status{Code: v2.Code_UNAUTHORIZED, Message: front.remark}
		}
		if code, ok := codesOf[front.code]; ok {
			return &v2.Status{Code: code, Message: validText(front.remark)}
		}
	case errors.Is(err, context.DeadlineExceeded):
		return &v2.Status{Code: v2.Code_PROXY_TIMEOUT, Message: err.Error()}
	}
	return &v2.Status{Code: v2.Code_INTERNAL_SERVER_ERROR, Message: err.Error()}
}
