// Package mirrorapi has the JSON forms of the requests and reports about mirrors, which the nodes, the command line and
// the HTTP API share.
package mirrorapi

import "time"

// Protocols of a source.
const (
	Kafka    = "kafka"
	RocketMQ = "rocketmq"
)

// Source says how to connect to the cluster that is mirrored. Secrets are stored encrypted and never reported.
type Source struct {
	Protocol string `json:"protocol"`
	// Addresses are Kafka bootstrap servers or RocketMQ name servers.
	Addresses []string `json:"addresses"`

	// User and Password are SASL credentials, or RocketMQ's access key and secret key.
	User      string `json:"user,omitempty"`
	Password  string `json:"password,omitempty"`
	Mechanism string `json:"mechanism,omitempty"`

	TLS         bool `json:"tls,omitempty"`
	TLSInsecure bool `json:"tlsInsecure,omitempty"` // skips the verification of certificates
	TLSAnyHost  bool `json:"tlsAnyHost,omitempty"`  // skips only the verification of host names
	// CA, Certificate and Key are PEM text, or a PKCS12 store in base64.
	CA                  string `json:"ca,omitempty"`
	CAPassword          string `json:"caPassword,omitempty"`
	Certificate         string `json:"certificate,omitempty"`
	CertificatePassword string `json:"certificatePassword,omitempty"`
	Key                 string `json:"key,omitempty"`
	KeyPassword         string `json:"keyPassword,omitempty"`
}

// Selection selects the listed topics and those whose whole name matches Pattern. If both are empty, it selects all.
type Selection struct {
	Topics  []string `json:"topics,omitempty"`
	Pattern string   `json:"pattern,omitempty"`
}

// All reports whether the selection is empty.
func (s *Selection) All() bool { return len(s.Topics) == 0 && s.Pattern == "" }

// Create is a request to create a mirror.
type Create struct {
	Name   string `json:"name"`
	Source Source `json:"source"`
	// Registry is the source's schema registry, if that is copied too.
	Registry *Registry `json:"registry,omitempty"`
	Selection
	Exclude         string `json:"exclude,omitempty"`
	BytesPerSecond  int64  `json:"bytesPerSecond,omitempty"`
	NoACLs          bool   `json:"noAcls,omitempty"`
	NoQuotas        bool   `json:"noQuotas,omitempty"`
	KeepBrokerNames bool   `json:"keepBrokerNames,omitempty"`
	DryRun          bool   `json:"dryRun,omitempty"`
	// Replace is set by a cluster that swaps roles with this one. It lists the topics that give way to copies.
	Replace []Replaced `json:"replace,omitempty"`
	// Cluster lists the clusters to copy, separated by commas, if a RocketMQ name server has several.
	Cluster string `json:"cluster,omitempty"`
}

// Preflight lists what a mirror would copy.
type Preflight struct {
	// Created is false after a dry run, and if there are errors.
	Created  bool            `json:"created"`
	Topics   []PlannedTopic  `json:"topics"`
	Skipped  []SkippedTopic  `json:"skipped"`
	Groups   []string        `json:"groups"`
	ACLs     int             `json:"acls"`
	Quotas   int             `json:"quotas"`
	Pending  *Pending        `json:"pending,omitempty"`
	Registry *RegistryStatus `json:"registry,omitempty"`
	// Errors prevent the mirror. Warnings name the parts of the source that are not copied, or that behave differently.
	Errors   []string `json:"errors"`
	Warnings []string `json:"warnings"`
}

// PlannedTopic is a topic that a mirror would copy.
type PlannedTopic struct {
	Name       string            `json:"name"`
	Partitions int               `json:"partitions"`
	Offsets    int64             `json:"offsets"` // between the start and end offsets, including gaps
	Configs    map[string]string `json:"configs,omitempty"`
	Change     string            `json:"change,omitempty"` // of a replaced topic
}

// Pending counts the messages that a RocketMQ source has not made visible yet. Half includes the transactions that
// were decided very recently. Until a topic is promoted, both may include messages of topics that are not mirrored.
type Pending struct {
	Delayed int64 `json:"delayed"`
	Half    int64 `json:"half"`
}

// Actions of an Alter.
const (
	Update   = "update"
	Pause    = "pause"
	Resume   = "resume"
	Promote  = "promote"
	Failover = "failover"
	Delete   = "delete"
	Accept   = "accept"
	Revoke   = "revoke"
)

// Alter is a request to change a mirror or some of its topics.
type Alter struct {
	Action string `json:"action"`
	Selection
	// For Update. Source replaces all connection settings.
	Source         *Source   `json:"source,omitempty"`
	Registry       *Registry `json:"registry,omitempty"`
	BytesPerSecond *int64    `json:"bytesPerSecond,omitempty"`
	Exclude        *string   `json:"exclude,omitempty"`
	Cluster        *string   `json:"cluster,omitempty"`
	// Findings names the findings of Accept and Revoke, and those that Promote and Delete accept first; see
	// MatchesFinding.
	Findings []string `json:"findings,omitempty"`
	// For Delete. Force disregards all findings, including the messages that are still pending at a RocketMQ source.
	DeleteTopics bool `json:"deleteTopics,omitempty"`
	Force        bool `json:"force,omitempty"`
	// For ReverseAction.
	Reverse *Reverse `json:"reverse,omitempty"`
}

// Query selects the details of a Status.
type Query struct {
	Selection
	Partitions bool `json:"partitions,omitempty"`
	// Verify asks for a Verification of the selected topics instead.
	Verify *Verify `json:"verify,omitempty"`
}

// States of mirrors and topics.
const (
	Mirroring = "mirroring"
	Paused    = "paused"
	Promoting = "promoting"
	Switching = "switching"
	Promoted  = "promoted"
	Failed    = "failed"
)

// Summary is the state of a mirror.
type Summary struct {
	Name      string    `json:"name"`
	Protocol  string    `json:"protocol"`
	Addresses []string  `json:"addresses"`
	User      string    `json:"user,omitempty"`
	TLS       bool      `json:"tls"`
	Created   time.Time `json:"created"`
	State     string    `json:"state"`

	TopicStates    map[string]int `json:"topicStates"` // number of topics by state
	BytesPerSecond int64          `json:"bytesPerSecond"`
	Lag
	// Lost counts the offsets that the source deleted before they were copied, and the copied messages that are too
	// large to be delivered.
	Lost int64 `json:"lost"`
	// ReverseLag is Reversal.Lag, if the mirror copies topics back.
	ReverseLag *int64 `json:"reverseLag,omitempty"`
	// LastContact is when the source last responded. It is absent if it has not since the mirror's manager started.
	LastContact time.Time `json:"lastContact,omitzero"`
	// Problems lists what currently prevents a complete copy, including the open findings that are not temporary.
	Problems []string `json:"problems"`
}

// Lag is the distance between a copy and its source.
type Lag struct {
	// Offsets is -1 if the source's end is unknown. After a promotion, it counts the source's offsets that are not
	// here.
	Offsets int64 `json:"lag"`
	// Ms is the age of the last copied record, if there are later ones.
	Ms int64 `json:"lagMs"`
}

// Status is a Summary with details.
type Status struct {
	Summary
	Selection Selection `json:"selection"`
	Exclude   string    `json:"exclude,omitempty"`
	Cluster   string    `json:"cluster,omitempty"`
	Topics    []Topic   `json:"topics"`
	Groups    []Group   `json:"groups"`
	Pending   *Pending  `json:"pending,omitempty"`
	Warnings  []string  `json:"warnings"`
	// Findings holds the findings about the selected topics that are not accepted, as of the latest comparison.
	Findings []Finding       `json:"findings"`
	Registry *RegistryStatus `json:"registry,omitempty"`
	// Waiting lists what a promotion is waiting for, or would be.
	Waiting []string `json:"waiting"`
	// Reverse is set if the mirror copies topics back to the source.
	Reverse *Reversal `json:"reverse,omitempty"`
}

// Topic is the state of a mirrored topic.
type Topic struct {
	Name       string `json:"name"`
	State      string `json:"state"`
	Failover   bool   `json:"failover,omitempty"`
	Partitions int    `json:"partitions"`
	Lag
	Lost int64 `json:"lost"`
	// LagAtSwitch is the last known lag when the copy ended, or -1 if it was unknown.
	LagAtSwitch *int64 `json:"lagAtSwitch,omitempty"`
	// Late counts the offsets that were read from a RocketMQ source after the promotion.
	Late    int64         `json:"late,omitempty"`
	Aborted []Transaction `json:"aborted,omitempty"`
	Events  []Event       `json:"events,omitempty"`
	Details []Partition   `json:"details,omitempty"`
}

// Partition is the progress of one partition.
type Partition struct {
	Partition int32  `json:"partition"`
	Source    string `json:"source"` // the partition, or RocketMQ's broker name and queue id
	Copied    int64  `json:"copied"` // the next offset to read from the source, or -1
	SourceEnd int64  `json:"sourceEnd"`
	Error     string `json:"error,omitempty"`
}

// Transaction is a transaction that a failover has aborted in one partition.
type Transaction struct {
	Partition   int32 `json:"partition"`
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
}

// Event is a loss or a failure.
type Event struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// States of a Group.
const (
	GroupCopied  = "copied"  // the offsets equal those at the source
	GroupClamped = "clamped" // the group has consumed records that are not copied yet
	GroupMoved   = "moved"   // the group consumes or has committed some partitions here, which are left alone
	GroupFailed  = "failed"
)

// Group is the state of a consumer group's offsets.
type Group struct {
	Name  string `json:"name"`
	State string `json:"state"`
}
