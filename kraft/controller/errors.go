package controller

import (
	"errors"
	"fmt"
)

// Reasons for rejecting a command or a part of one. Each is wrapped in a Rejection, or in the error from UnknownTopic,
// whose message names the request, the limit and the setting. The message is for people; the fronts map the sentinel to
// an error code (Kafka's are noted here).
var (
	ErrNoCluster            = errors.New("the cluster has no metadata yet")
	ErrOtherCluster         = errors.New("cluster id mismatch")                          // INCONSISTENT_CLUSTER_ID
	ErrInvalidTopicName     = errors.New("invalid topic name")                           // INVALID_TOPIC_EXCEPTION
	ErrReservedTopicName    = errors.New("the topic name is reserved")                   // INVALID_TOPIC_EXCEPTION
	ErrTopicNameCollision   = errors.New("the topic name collides with an existing one") // INVALID_TOPIC_EXCEPTION
	ErrTopicExists          = errors.New("the topic already exists")                     // TOPIC_ALREADY_EXISTS
	ErrUnknownTopic         = errors.New("the topic does not exist")                     // UNKNOWN_TOPIC_OR_PARTITION
	ErrUnknownTopicID       = errors.New("no topic has this id")                         // UNKNOWN_TOPIC_ID
	ErrDuplicateTopic       = errors.New("duplicate topic in request")                   // INVALID_REQUEST
	ErrInvalidQueues        = errors.New("invalid partition count")                      // INVALID_PARTITIONS
	ErrTooManyQueues        = errors.New("too many partitions")                          // POLICY_VIOLATION
	ErrInvalidReplicas      = errors.New("invalid replication factor")                   // INVALID_REPLICATION_FACTOR
	ErrInvalidAssignment    = errors.New("invalid replica assignment")                   // INVALID_REPLICA_ASSIGNMENT
	ErrNoReassignment       = errors.New("no reassignment in progress")                  // NO_REASSIGNMENT_IN_PROGRESS
	ErrInvalidConfig        = errors.New("invalid config")                               // INVALID_CONFIG
	ErrDuplicateConfig      = errors.New("duplicate config in request")                  // INVALID_REQUEST
	ErrInvalidRequest       = errors.New("invalid request")                              // INVALID_REQUEST
	ErrNoShards             = errors.New("the cluster has no shards")
	ErrDirectoryMismatch    = errors.New("the node is registered with another data directory")
	ErrCopiedDirectory      = errors.New("the data directory is a copy, or was assembled from several")
	ErrUnknownNode          = errors.New("the node is not registered")                    // BROKER_ID_NOT_REGISTERED
	ErrStaleIncarnation     = errors.New("a newer incarnation of the node is registered") // STALE_BROKER_EPOCH
	ErrUnknownShard         = errors.New("unknown shard")
	ErrShardExists          = errors.New("the shard already exists")
	ErrUnknownSlot          = errors.New("unknown coordinator slot")
	ErrStaleTerm            = errors.New("a leader of a newer term was reported")
	ErrQuorumUnknown        = errors.New("the members of the metadata quorum are not recorded yet")
	ErrInvalidVoters        = errors.New("invalid voter set for the metadata quorum")
	ErrNodeInUse            = errors.New("the node is in use")
	ErrUnknownMirror        = errors.New("the mirror does not exist")
	ErrMirrorState          = errors.New("not possible in the mirror's current state")
	ErrStalePlan            = errors.New("the placement has changed since the move was planned")
	ErrUnconfirmedMove      = errors.New("the move affects RocketMQ clients and is not confirmed") // POLICY_VIOLATION
	ErrInvalidCredential    = errors.New("invalid credential")                                     // UNACCEPTABLE_CREDENTIAL
	ErrUnknownMechanism     = errors.New("unknown SASL mechanism")                                 // UNSUPPORTED_SASL_MECHANISM
	ErrUnknownCredential    = errors.New("the user has no such credential")                        // RESOURCE_NOT_FOUND
	ErrFeatureLevel         = errors.New("the request " + NeedsHigherLevel)
	ErrUpgradeBlocked       = errors.New("the upgrade cannot be finalized") // FEATURE_UPDATE_FAILED
	ErrProducerIDsExhausted = errors.New("producer ids are exhausted")
)

// Rejection is the error for a rejected command: a user-facing message, and a sentinel for errors.Is.
type Rejection struct {
	Message string
	Cause   error
}

func (r *Rejection) Error() string { return r.Message }

// Unwrap returns the sentinel.
func (r *Rejection) Unwrap() error { return r.Cause }

func reject(cause error, format string, args ...any) error {
	return &Rejection{Message: fmt.Sprintf(format, args...), Cause: cause}
}
