package mirrorapi

// ReverseAction is the action of an Alter whose response is a ReversePlan.
const ReverseAction = "reverse"

// Reverse is a request to send promoted topics back to the source of their mirror.
type Reverse struct {
	DryRun bool `json:"dryRun,omitempty"`
	// Finish makes the topics read-only here, and completes the copy. Cancel makes them writable again, unless they are
	// finished. Force finishes although records would be missed or repeated.
	Finish bool `json:"finish,omitempty"`
	Cancel bool `json:"cancel,omitempty"`
	Force  bool `json:"force,omitempty"`
	// Copy copies records back to a duolog source too, instead of swapping the roles.
	Copy bool `json:"copy,omitempty"`
	// Self says how a duolog source connects to this cluster. The default is the plaintext listeners.
	Self *Source `json:"self,omitempty"`
	// Registry says how it connects to this cluster's schema registry, if it is to copy that too.
	Registry *Registry `json:"registry,omitempty"`
}

// Modes of a ReversePlan.
const (
	CopyBack  = "copy"
	SwapRoles = "swap"
)

// ReversePlan lists what a Reverse does.
type ReversePlan struct {
	Mode      string   `json:"mode"`
	Addresses []string `json:"addresses"` // of the source
	// Applied is false after a dry run, and if there are errors.
	Applied  bool              `json:"applied"`
	Topics   []PlannedReversal `json:"topics"`
	Groups   []string          `json:"groups"`
	Errors   []string          `json:"errors"`
	Warnings []string          `json:"warnings"`
}

// PlannedReversal is a topic of a ReversePlan.
type PlannedReversal struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Offsets    int64  `json:"offsets"`          // to be copied, including gaps; -1 if the copy has begun
	Change     string `json:"change,omitempty"` // of the topic at the source, other than new records
}

// States of a ReversedTopic.
const (
	Reversing = "reversing"
	Finishing = "finishing"
	Finished  = "finished"
)

// Reversal is the state of the copy back to a mirror's source.
type Reversal struct {
	// Lag counts the offsets here that are not copied back, or is -1 if a leader does not respond.
	Lag int64 `json:"lag"`
	// Delayed counts the delayed messages here that are not due yet.
	Delayed int64           `json:"delayed"`
	Topics  []ReversedTopic `json:"topics"`
	Groups  []Group         `json:"groups"`
	// Waiting lists what the finishing topics are waiting for.
	Waiting []string `json:"waiting"`
}

// ReversedTopic is the state of a topic that is copied back.
type ReversedTopic struct {
	Name       string `json:"name"`
	State      string `json:"state"`
	Partitions int    `json:"partitions"`
	Lag        int64  `json:"lag"`
	// Lost counts the offsets that were deleted here before they were copied back. Foreign counts the records of other
	// producers at the source that are not here, and Duplicates those that the source stored twice.
	Lost       int64 `json:"lost"`
	Foreign    int64 `json:"foreign"`
	Duplicates int64 `json:"duplicates"`
}

// States of a Group in a Reversal, besides GroupCopied, GroupClamped and GroupFailed.
const (
	GroupActive  = "active"  // the group has members at the source, so its offsets are left alone
	GroupAhead   = "ahead"   // the group has committed later offsets at the source, which are left alone
	GroupInexact = "inexact" // the group would receive some records again
)

// Replaced is a topic of a former primary that a new mirror replaces with a copy.
type Replaced struct {
	Name       string              `json:"name"`
	ID         string              `json:"id,omitempty"`
	Partitions []ReplacedPartition `json:"partitions"`
}

// ReplacedPartition says that the new primary has the offsets from Start to End of a partition of the former one.
type ReplacedPartition struct {
	Broker string `json:"broker,omitempty"`
	Queue  int32  `json:"queue"`
	Start  int64  `json:"start"`
	End    int64  `json:"end"`
}
