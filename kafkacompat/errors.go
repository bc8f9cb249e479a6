package kafkacompat

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kafkacompat/fetchsession"
	"github.com/duolog/duolog/kafkacompat/sharesession"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service/access"
)

// Code is a Kafka error code (org.apache.kafka.common.protocol.Errors).
type Code = int16

// The error codes that this front returns.
const (
	none                               Code = 0
	offsetOutOfRange                   Code = 1
	corruptMessage                     Code = 2
	unknownTopicOrPartition            Code = 3
	leaderNotAvailable                 Code = 5
	notLeaderOrFollower                Code = 6
	requestTimedOut                    Code = 7
	messageTooLarge                    Code = 10
	offsetMetadataTooLarge             Code = 12
	coordinatorLoading                 Code = 14
	coordinatorNotAvailable            Code = 15
	notCoordinator                     Code = 16
	invalidTopic                       Code = 17
	notEnoughReplicas                  Code = 19
	notEnoughReplicasAfter             Code = 20
	invalidRequiredAcks                Code = 21
	illegalGeneration                  Code = 22
	inconsistentProtocol               Code = 23
	invalidGroupID                     Code = 24
	unknownMemberID                    Code = 25
	invalidSessionTimeout              Code = 26
	rebalanceInProgress                Code = 27
	topicAuthorizationFailed           Code = 29 // TOPIC_AUTHORIZATION_FAILED
	groupAuthorizationFailed           Code = 30 // GROUP_AUTHORIZATION_FAILED
	clusterAuthorizationFailed         Code = 31 // CLUSTER_AUTHORIZATION_FAILED
	invalidTimestamp                   Code = 32
	unsupportedSASLMechanism           Code = 33
	illegalSASLState                   Code = 34
	unsupportedVersion                 Code = 35
	topicAlreadyExists                 Code = 36
	invalidPartitions                  Code = 37
	invalidReplicationFactor           Code = 38
	invalidReplicaAssignment           Code = 39
	invalidConfig                      Code = 40
	invalidRequest                     Code = 42
	policyViolation                    Code = 44
	outOfOrderSequence                 Code = 45
	invalidProducerEpoch               Code = 47
	invalidTxnState                    Code = 48
	invalidProducerIDMapping           Code = 49
	invalidTransactionTimeout          Code = 50
	concurrentTransactions             Code = 51
	coordinatorFenced                  Code = 52 // TRANSACTION_COORDINATOR_FENCED
	transactionalIDAuthorizationFailed Code = 53 // TRANSACTIONAL_ID_AUTHORIZATION_FAILED
	securityDisabled                   Code = 54
	operationNotAttempted              Code = 55
	storageError                       Code = 56
	logDirNotFound                     Code = 57
	unknownProducerID                  Code = 59
	tokensDisabled                     Code = 61 // DELEGATION_TOKEN_AUTH_DISABLED
	tokenRequestNotAllowed             Code = 64 // DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
	nonEmptyGroup                      Code = 68
	groupIDNotFound                    Code = 69
	fetchSessionIDNotFound             Code = 70
	invalidFetchSessionEpoch           Code = 71
	fetchSessionTopicIDError           Code = 106
	inconsistentTopicID                Code = 103
	listenerNotFound                   Code = 72
	topicDeletionDisabled              Code = 73
	fencedLeaderEpoch                  Code = 74
	throttlingQuotaExceeded            Code = 89
	unknownLeaderEpoch                 Code = 75
	unsupportedCompression             Code = 76
	memberIDRequired                   Code = 79
	preferredLeaderNotAvailable        Code = 80
	groupMaxSizeReached                Code = 81
	fencedInstanceID                   Code = 82
	eligibleLeadersNotAvailable        Code = 83
	electionNotNeeded                  Code = 84
	noReassignmentInProgress           Code = 85
	groupSubscribedToTopic             Code = 86
	invalidRecord                      Code = 87
	unstableOffsetCommit               Code = 88
	producerFenced                     Code = 90
	resourceNotFound                   Code = 91
	duplicateResource                  Code = 92
	unacceptableCredential             Code = 93
	invalidUpdateVersion               Code = 95
	featureUpdateFailed                Code = 96
	unknownTopicID                     Code = 100
	brokerIDNotRegistered              Code = 102
	staleBrokerEpoch                   Code = 77
	inconsistentClusterID              Code = 104
	transactionalIDNotFound            Code = 105
	fencedMemberEpoch                  Code = 110
	unreleasedInstanceID               Code = 111
	unsupportedAssignor                Code = 112
	staleMemberEpoch                   Code = 113
	mismatchedEndpointType             Code = 114
	unsupportedEndpointType            Code = 115
	transactionAbortable               Code = 120
	invalidRecordState                 Code = 121
	shareSessionNotFound               Code = 122
	invalidShareSessionEpoch           Code = 123
	invalidVoterKey                    Code = 125
	duplicateVoter                     Code = 126
	voterNotFound                      Code = 127
	invalidRegularExpression           Code = 128
	rebootstrapRequired                Code = 129
	shareSessionLimitReached           Code = 133
)

// fault is an error that originates in this front: a Kafka error code and a message.
type fault struct {
	code Code
	text string
}

func (e *fault) Error() string { return e.text }

func faultf(code Code, format string, args ...any) error {
	return &fault{code, fmt.Sprintf(format, args...)}
}

// errorCodes maps engine and controller errors to Kafka error codes. The first match wins.
var errorCodes = []struct {
	err  error
	code Code
}{
	{group.ErrInvalidGroup, invalidGroupID},
	{group.ErrInvalidSessionTimeout, invalidSessionTimeout},
	{group.ErrUnknownGroup, groupIDNotFound},
	{group.ErrUnknownMember, unknownMemberID},
	{group.ErrMemberIDRequired, memberIDRequired},
	{group.ErrFencedInstance, fencedInstanceID},
	{group.ErrIllegalGeneration, illegalGeneration},
	{group.ErrRebalanceInProgress, rebalanceInProgress},
	{group.ErrInconsistentProtocol, inconsistentProtocol},
	{group.ErrFencedEpoch, fencedMemberEpoch},
	{group.ErrStaleEpoch, staleMemberEpoch},
	{group.ErrUnreleasedInstance, unreleasedInstanceID},
	{group.ErrUnsupportedAssignor, unsupportedAssignor},
	{group.ErrInvalidRegex, invalidRegularExpression},
	{group.ErrGroupFull, groupMaxSizeReached},
	{group.ErrTooManyGroups, policyViolation},
	{group.ErrTooLarge, messageTooLarge},
	{group.ErrNonEmptyGroup, nonEmptyGroup},
	{group.ErrSubscribed, groupSubscribedToTopic},
	{group.ErrFencedCoordinator, coordinatorFenced},
	{group.ErrLoading, coordinatorLoading},
	{group.ErrNotCoordinator, notCoordinator},
	{rocketcore.ErrSlotMoved, notCoordinator},
	{group.ErrUnavailable, coordinatorNotAvailable},

	{txn.ErrNoID, invalidRequest},
	{txn.ErrInvalidTimeout, invalidTransactionTimeout},
	{txn.ErrUnknownProducer, invalidProducerIDMapping},
	{txn.ErrFenced, producerFenced},
	{txn.ErrConcurrent, concurrentTransactions},
	{txn.ErrInvalidState, invalidTxnState},
	{txn.ErrNotInTransaction, transactionAbortable},
	{txn.ErrTooMany, policyViolation},
	{txn.ErrTooLarge, policyViolation},
	{txn.ErrUnknownID, transactionalIDNotFound},
	{txn.ErrLoading, coordinatorLoading},
	{txn.ErrNotCoordinator, notCoordinator},
	{txn.ErrUnavailable, coordinatorNotAvailable},

	{fetchsession.ErrNotFound, fetchSessionIDNotFound},
	{fetchsession.ErrEpoch, invalidFetchSessionEpoch},
	{fetchsession.ErrTopicIDs, fetchSessionTopicIDError},
	{sharesession.ErrNotFound, shareSessionNotFound},
	{sharesession.ErrEpoch, invalidShareSessionEpoch},
	{sharesession.ErrTooLarge, invalidRequest},
	{sharesession.ErrAcknowledges, invalidRequest},
	{sharesession.ErrFull, shareSessionLimitReached},

	{message.ErrCorrupt, corruptMessage},
	{message.ErrMagic, invalidRecord},
	{message.ErrTooLarge, messageTooLarge},
	{message.ErrExpansion, messageTooLarge},
	{message.ErrInvalidRecord, invalidRecord},
	{message.ErrCodec, unsupportedCompression},
	{message.ErrTimestamp, invalidTimestamp},

	{rocketcore.ErrNoMajority, notEnoughReplicas},
	{rocketcore.ErrMajorityLost, notEnoughReplicasAfter},
	// The topic is known to exist at this point. Old clients treat UNKNOWN_TOPIC_OR_PARTITION as fatal while a
	// partition moves (kafka.md I-58).
	{rocketcore.ErrUnknownQueue, notLeaderOrFollower},
	{rocketcore.ErrNotLeader, notLeaderOrFollower},
	{rocketcore.ErrClosed, notLeaderOrFollower},
	{rocketcore.ErrOffsetOutOfRange, offsetOutOfRange},
	{rocketcore.ErrOutOfOrderSequence, outOfOrderSequence},
	{rocketcore.ErrInvalidProducerEpoch, invalidProducerEpoch},
	{rocketcore.ErrUnknownProducerID, unknownProducerID},
	{rocketcore.ErrNotLeased, invalidRecordState},
	{rocketcore.ErrAcknowledged, invalidRecordState},
	{rocketcore.ErrNoTransaction, invalidTxnState},
	{rocketcore.ErrOpenTransaction, invalidTxnState},
	{rocketcore.ErrFencedCoordinator, coordinatorFenced},
	{rocketcore.ErrTooManyTransactions, requestTimedOut},
	{rocketcore.ErrInvalidBatch, invalidRecord},
	{rocketcore.ErrDelayTooLong, invalidRecord},
	{rocketcore.ErrReadOnly, policyViolation},
	{rocketcore.ErrTooLarge, messageTooLarge},
	{rocketcore.ErrBusy, requestTimedOut},
	{rocketcore.ErrUnknownOutcome, requestTimedOut},
	{rocketcore.ErrCorrupt, storageError},
	{rocketcore.ErrRemote, storageError},
	{rocketcore.ErrDiskFull, storageError},
	{rocketcore.ErrFailed, storageError},

	{controller.ErrInvalidTopicName, invalidTopic},
	{controller.ErrReservedTopicName, invalidTopic},
	{controller.ErrTopicNameCollision, invalidTopic},
	{controller.ErrTopicExists, topicAlreadyExists},
	{controller.ErrUnknownTopic, unknownTopicOrPartition},
	{controller.ErrUnknownTopicID, unknownTopicID},
	{controller.ErrDuplicateTopic, invalidRequest},
	{controller.ErrInvalidQueues, invalidPartitions},
	{controller.ErrTooManyQueues, policyViolation},
	{controller.ErrInvalidReplicas, invalidReplicationFactor},
	{controller.ErrInvalidAssignment, invalidReplicaAssignment},
	{controller.ErrUnconfirmedMove, policyViolation},
	{controller.ErrNoReassignment, noReassignmentInProgress},
	{controller.ErrInvalidConfig, invalidConfig},
	{controller.ErrDuplicateConfig, invalidRequest},
	{controller.ErrInvalidRequest, invalidRequest},
	{controller.ErrUnknownNode, brokerIDNotRegistered},
	{controller.ErrInvalidVoters, invalidRequest},
	{controller.ErrNodeInUse, invalidRequest},
	{controller.ErrQuorumUnknown, requestTimedOut},
	{controller.ErrInvalidCredential, unacceptableCredential},
	{controller.ErrUnknownMechanism, unsupportedSASLMechanism},
	{controller.ErrUnknownCredential, resourceNotFound},
	{controller.ErrFeatureLevel, unsupportedVersion},
	{controller.ErrUpgradeBlocked, featureUpdateFailed},
	{controller.ErrStaleIncarnation, staleBrokerEpoch},
	{controller.ErrOtherCluster, inconsistentClusterID},

	{access.ErrMutationQuota, throttlingQuotaExceeded},
	{context.DeadlineExceeded, requestTimedOut},
	{context.Canceled, requestTimedOut},
}

// codeOf maps an error to its Kafka error code. All errors go through it.
//
// An unknown error becomes KAFKA_STORAGE_ERROR, which clients retry after refreshing metadata. UNKNOWN_SERVER_ERROR
// would stop Streams, Connect and Flink permanently (kafka.md I-23).
func codeOf(err error) Code {
	if err == nil {
		return none
	}
	if f := (*fault)(nil); errors.As(err, &f) {
		return f.code
	}
	for _, e := range errorCodes {
		if errors.Is(err, e.err) {
			return e.code
		}
	}
	return storageError
}

// readCode is codeOf for read responses. Consumers do not expect REQUEST_TIMED_OUT or NOT_ENOUGH_REPLICAS there
// (kafka.md I-22); NOT_LEADER_OR_FOLLOWER makes them retry.
func readCode(err error) Code {
	switch code := codeOf(err); code {
	case requestTimedOut, notEnoughReplicas, notEnoughReplicasAfter:
		return notLeaderOrFollower
	default:
		return code
	}
}

// The first Produce and Fetch versions that support KAFKA_STORAGE_ERROR (KIP-112).
const (
	storageErrorInProduce = 4
	storageErrorInFetch   = 6
)

// codeForVersion maps KAFKA_STORAGE_ERROR to NOT_LEADER_OR_FOLLOWER for old clients, which treat unknown codes as
// fatal. Both codes make a client find the leader and retry.
func codeForVersion(version, since int16, code Code) Code {
	if code == storageError && version < since {
		return notLeaderOrFollower
	}
	return code
}

// coordinatorCode is codeOf for coordinator responses. Shard errors map to codes that make clients find the coordinator
// again; many clients treat other codes as fatal (GroupMetadataManager.appendGroupMetadataErrorToResponseError).
func coordinatorCode(err error) Code {
	switch code := codeOf(err); code {
	case requestTimedOut, notEnoughReplicas, notEnoughReplicasAfter:
		return coordinatorNotAvailable
	case notLeaderOrFollower, storageError:
		return notCoordinator
	default:
		return code
	}
}

// coordinatorChanged reports whether an error is the routine result of a leader change or a slot move.
func coordinatorChanged(err error) bool {
	code := codeOf(err)
	return code == notCoordinator || code == coordinatorLoading
}

// errorMessage returns the error_message field of a response, or nil on success.
func errorMessage(err error) *string {
	if err == nil {
		return nil
	}
	return new(text.Message(err.Error()))
}
