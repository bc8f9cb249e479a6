package coordinator

import (
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service/fault"
)

// code is an error in a transactionResponse; 0 means success. The numbers are part of the inter-node protocol and must
// not change. They equal Kafka's error codes.
type code int16

const (
	notLeader      code = 6
	timedOut       code = 7
	unavailable    code = 15
	notCoordinator code = 16
	noMajority     code = 19
	majorityLost   code = 20
	storageFailed  code = 56
)

// codes lists the errors of each code. The first match wins, and a received code stands for its first error.
var codes = []struct {
	code   code
	errors []error
}{
	{14, []error{txn.ErrLoading, group.ErrLoading}},
	{notCoordinator, []error{txn.ErrNotCoordinator, group.ErrNotCoordinator, rocketcore.ErrSlotMoved}},
	{unavailable, []error{txn.ErrUnavailable, group.ErrUnavailable}},
	{10, []error{rocketcore.ErrTooLarge, group.ErrTooLarge}},
	{24, []error{group.ErrInvalidGroup}},
	{42, []error{txn.ErrNoID}},
	{44, []error{txn.ErrTooMany, txn.ErrTooLarge}},
	{47, []error{rocketcore.ErrInvalidProducerEpoch}},
	{48, []error{txn.ErrInvalidState, rocketcore.ErrNoTransaction, rocketcore.ErrOpenTransaction}},
	{49, []error{txn.ErrUnknownProducer}},
	{51, []error{txn.ErrConcurrent}},
	{52, []error{group.ErrFencedCoordinator, rocketcore.ErrFencedCoordinator}},
	{59, []error{rocketcore.ErrUnknownProducerID}},
	{87, []error{rocketcore.ErrInvalidBatch}},
	{90, []error{txn.ErrFenced}},
	{105, []error{txn.ErrUnknownID}},
	{120, []error{txn.ErrNotInTransaction}},
	{noMajority, []error{rocketcore.ErrNoMajority}},
	{majorityLost, []error{rocketcore.ErrMajorityLost}},
	{notLeader, []error{rocketcore.ErrNotLeader, rocketcore.ErrUnknownQueue, rocketcore.ErrClosed}},
	{timedOut, []error{
		context.DeadlineExceeded, context.Canceled, rocketcore.ErrBusy, rocketcore.ErrUnknownOutcome,
		rocketcore.ErrTooManyTransactions,
	}},
}

// codeOf returns the code of a non-nil error.
func codeOf(err error) code {
	for _, c := range codes {
		if slices.ContainsFunc(c.errors, func(e error) bool { return errors.Is(err, e) }) {
			return c.code
		}
	}
	return storageFailed
}

// verificationCode is codeOf for a failed verification. Errors of the coordinator's shard become errors of the
// coordinator, so that they are not mistaken for errors of the verified queue.
func verificationCode(err error) code {
	switch c := codeOf(err); c {
	case timedOut, noMajority, majorityLost:
		return unavailable
	case notLeader, storageFailed:
		return notCoordinator
	default:
		return c
	}
}

// errorf returns an error that wraps the code's error, or txn.ErrUnavailable if the code is unknown.
func (c code) errorf(format string, args ...any) error {
	err := fault.New(fault.Unavailable, format, args...)
	err.Cause = txn.ErrUnavailable
	for _, known := range codes {
		if known.code == c {
			err.Cause = known.errors[0]
		}
	}
	if !isTransient(err) {
		err.Kind = fault.Illegal
	}
	return err
}
