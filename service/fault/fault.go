// Package fault classifies the errors of the service layer. Each front maps the kinds to the codes of its protocol.
package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/filter"
)

// Kind classifies an error. Kinds cross node boundaries by name.
type Kind string

// Kinds of errors. A client may retry after Busy, Unavailable and NotLeader, on this node or another.
const (
	Internal       Kind = "internal"
	Busy           Kind = "busy"
	Unavailable    Kind = "unavailable"
	NotLeader      Kind = "not leader"      // the operation did not reach the shard's leader, and had no effect
	UnknownOutcome Kind = "unknown outcome" // the operation may have taken effect
	Throttled      Kind = "throttled"       // the caller has exceeded a quota
	Invalid        Kind = "invalid"         // an argument of the request
	InvalidMessage Kind = "invalid message"
	InvalidFilter  Kind = "invalid filter"
	Illegal        Kind = "illegal"      // the operation does not apply in the current state
	Unauthorized   Kind = "unauthorized" // denied by an ACL
	Forbidden      Kind = "forbidden"    // denied by a setting or a failed signature
	UnknownTopic   Kind = "unknown topic"
	TopicExists    Kind = "topic exists"
	UnknownGroup   Kind = "unknown group"
	NotFound       Kind = "not found" // no such offset or key
	NotLeased      Kind = "not leased"
)

// Error is an error of a known kind.
type Error struct {
	Kind Kind
	Text string
	// Cause, if not nil, is a sentinel error for callers that need more detail than Kind. It does not cross nodes.
	Cause error
}

func (e *Error) Error() string { return e.Text }
func (e *Error) Unwrap() error { return e.Cause }

// New returns an error of a kind.
func New(kind Kind, format string, args ...any) *Error {
	return &Error{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// kinds classifies the errors of lower layers; the first match wins.
var kinds = []struct {
	kind   Kind
	errors []error
}{
	{UnknownTopic, []error{rocketcore.ErrUnknownQueue, controller.ErrUnknownTopic}},
	// as in Apache RocketMQ (PutMessageStatus.IN_SYNC_REPLICAS_NOT_ENOUGH)
	{Internal, []error{rocketcore.ErrNoMajority}},
	{UnknownOutcome, []error{rocketcore.ErrUnknownOutcome}},
	{NotLeader, []error{rocketcore.ErrNotLeader, rocketcore.ErrClosed}},
	{Unavailable, []error{rocketcore.ErrDiskFull, rocketcore.ErrFailed, rocketcore.ErrRemote, rocketcore.ErrSlotMoved}},
	{Busy, []error{rocketcore.ErrBusy, rocketcore.ErrTooManyPrepared}},
	{Internal, []error{
		rocketcore.ErrNotPrepared, rocketcore.ErrDecided, rocketcore.ErrCorrupt, rocketcore.ErrNotFound,
	}},
	{InvalidMessage, []error{
		rocketcore.ErrTooLarge, rocketcore.ErrDelayTooLong, rocketcore.ErrInvalidBatch, message.ErrProperty,
		message.ErrBody, message.ErrBodyTooLarge, rocketfmt.ErrLongProperties,
	}},
	{NotLeased, []error{rocketcore.ErrNotLeased}},
	{Forbidden, []error{rocketcore.ErrReadOnly}},
	{InvalidFilter, []error{filter.ErrParse}},
	{TopicExists, []error{controller.ErrTopicExists}},
	{Invalid, []error{
		rocketfmt.ErrHandle, controller.ErrInvalidTopicName, controller.ErrReservedTopicName,
		controller.ErrTopicNameCollision, controller.ErrInvalidQueues, controller.ErrTooManyQueues,
		controller.ErrInvalidConfig, controller.ErrInvalidRequest,
	}},
	{NotFound, []error{controller.ErrUnknownMirror}},
	{Illegal, []error{controller.ErrMirrorState}},
	{Unavailable, []error{controller.ErrNoShards, controller.ErrNoCluster}},
	{Busy, []error{context.DeadlineExceeded}},
}

// KindOf returns the kind of any error, or "" for nil.
func KindOf(err error) Kind {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	for _, k := range kinds {
		if slices.ContainsFunc(k.errors, func(e error) bool { return errors.Is(err, e) }) {
			return k.kind
		}
	}
	return Internal
}

// Clip truncates client input for use in an error message.
func Clip(s string) string { return text.Short(s, text.MaxName) }
