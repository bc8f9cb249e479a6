package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// The kinds of errors. See Kind.
var (
	ErrUsage       = errors.New("usage") // the arguments make no sense
	ErrNotFound    = errors.New("not found")
	ErrConflict    = errors.New("conflict") // with the present state
	ErrForbidden   = errors.New("forbidden")
	ErrUnavailable = errors.New("unavailable") // another try may succeed
)

func notFound(format string, args ...any) error {
	return &answered{ErrNotFound, fmt.Sprintf(format, args...)}
}

func conflict(format string, args ...any) error {
	return &answered{ErrConflict, fmt.Sprintf(format, args...)}
}

var kinds = []struct {
	kind   error
	errors []error
	codes  []remoting.ResponseCode
}{
	{ErrForbidden, []error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed},
		[]remoting.ResponseCode{remoting.NoPermission}},
	{ErrNotFound, []error{kerr.UnknownTopicOrPartition, kerr.GroupIDNotFound, kerr.TransactionalIDNotFound, kerr.BrokerIDNotRegistered, ErrNoUser, client.ErrNoStory},
		[]remoting.ResponseCode{remoting.TopicNotExist}},
	{ErrConflict, []error{kerr.TopicAlreadyExists, kerr.NonEmptyGroup, kerr.UnknownMemberID, kerr.SecurityDisabled, ErrNowhereToGo}, nil},
	{ErrUsage, []error{kerr.InvalidTopicException, kerr.InvalidConfig, kerr.InvalidPartitions, kerr.InvalidRequest, kerr.OffsetOutOfRange},
		[]remoting.ResponseCode{remoting.InvalidParameter, remoting.MessageIllegal, remoting.SubscriptionParseFailed}},
	{ErrUnavailable, []error{ErrProtocol, client.ErrProtocol, io.EOF, io.ErrClosedPipe, context.Canceled},
		[]remoting.ResponseCode{remoting.SystemBusy, remoting.ServiceNotAvailable}},
}

// Kind classifies a verb's error, whichever protocol it came by. It is nil for other refusals.
func Kind(err error) error {
	for _, k := range kinds {
		if errors.Is(err, k.kind) || slices.ContainsFunc(k.errors, func(e error) bool { return errors.Is(err, e) }) || refusedWith(err, k.codes...) {
			return k.kind
		}
	}
	// RocketMQ has no code of its own for a shard without a majority.
	if leaderless(silent(err)) || refusedWith(err, remoting.SystemError) && strings.Contains(err.Error(), "in-sync replicas not enough") {
		return ErrUnavailable
	}
	return nil
}

func refusedWith(err error, codes ...remoting.ResponseCode) bool {
	r, ok := errors.AsType[*client.Refused](err)
	return ok && slices.Contains(codes, r.Code)
}
