// Package upgrade decides when an upgrade can be finalized, and defines the status that tools show.
//
// A cluster keeps its feature level after its nodes are upgraded, so that they can go back to the previous release.
// Finalizing raises the level, and cannot be undone. See docs/decisions/upgrades.md.
package upgrade

import (
	"fmt"
	"time"

	"github.com/duolog/duolog/kraft/image"
)

// Feature is the name of the feature level in Kafka's ApiVersions and UpdateFeatures.
const Feature = "duolog.version"

// DefaultDelay is the default time between the upgrade of the last node and automatic finalization.
const DefaultDelay = 24 * time.Hour

// Report is a node's part of the upgrade status. It travels between nodes as JSON. Times are durations, so that the
// nodes' clocks need not agree. A node of an older release reports only Level.
type Report struct {
	Level   int32  `json:"level"` // the highest supported feature level; 0 if the node is down
	Version string `json:"version"`
	// Age is the time since the node first started with support for Level, and Uptime the time since its last start.
	Age    time.Duration `json:"age"`
	Uptime time.Duration `json:"uptime"`
	// Delay is the node's upgrade.finalize.delay.ms. A negative value disables automatic finalization.
	Delay time.Duration `json:"delay"`
	// Finalizing is set while the node, as quorum leader, may still raise the feature level.
	Finalizing bool `json:"finalizing"`
	// Stopping is set during a planned stop, which may be the first step of a rollback.
	Stopping bool `json:"stopping"`
}

// Member is a node of the cluster with its report.
type Member struct {
	ID image.NodeID
	Report
}

// Request asks for a Status in the tagged fields of Kafka's DescribeQuorum.
type Request struct {
	UpgradeStatus bool `json:"upgradeStatus"`
}

// State summarizes a Status.
type State string

// The states of an upgrade.
const (
	Finalized State = "finalized" // no running node supports a higher level
	Blocked   State = "blocked"   // a node is down, stopping or not upgraded
	Ready     State = "ready"     // all nodes are upgraded and running
)

// Status is the state of a cluster's upgrade.
type Status struct {
	State        State `json:"state"`
	FeatureLevel int32 `json:"featureLevel"`
	// TargetLevel is the highest level that any running node supports.
	TargetLevel int32 `json:"targetLevel"`
	// Reason explains the state Blocked.
	Reason string `json:"reason,omitempty"`
	// Automatic is false if a node's settings disable automatic finalization.
	Automatic bool `json:"automatic"`
	// FinalizeAt is the time of automatic finalization, in Unix milliseconds; 0 if none is scheduled.
	FinalizeAt int64        `json:"finalizeAt,omitempty"`
	Nodes      []NodeStatus `json:"nodes"`
}

// NodeStatus is a node in a Status.
type NodeStatus struct {
	ID             image.NodeID `json:"id"`
	Up             bool         `json:"up"`
	Version        string       `json:"version,omitempty"`        // unknown for releases up to 0.2.0
	SupportedLevel int32        `json:"supportedLevel,omitempty"` // unknown if the node is down
	// UpgradedAt is when the node first started with the target level, in Unix milliseconds; 0 after finalization.
	UpgradedAt int64 `json:"upgradedAt,omitempty"`
}

// Evaluate returns the status of a cluster at a feature level. Its times are relative to now.
func Evaluate(level int32, members []Member, now time.Time) *Status {
	s := &Status{State: Finalized, FeatureLevel: level, TargetLevel: level, Automatic: true}
	for _, m := range members {
		s.TargetLevel = max(s.TargetLevel, m.Level)
		s.Automatic = s.Automatic && m.Delay >= 0
	}
	for _, m := range members {
		node := NodeStatus{ID: m.ID, Up: m.Level > 0, Version: m.Version, SupportedLevel: m.Level}
		if level < s.TargetLevel && m.Level == s.TargetLevel {
			node.UpgradedAt = now.Add(-m.Age).UnixMilli()
		}
		s.Nodes = append(s.Nodes, node)
	}
	if level == s.TargetLevel {
		return s
	}
	s.Reason = blocker(members, s.TargetLevel)
	if s.Reason != "" {
		s.State = Blocked
		return s
	}
	s.State = Ready
	if s.Automatic {
		s.FinalizeAt = now.Add(Remaining(members...)).UnixMilli()
	}
	return s
}

// blocker names the first node that prevents finalization, or returns "".
func blocker(members []Member, target int32) string {
	for _, m := range members {
		switch {
		case m.Level == 0:
			return fmt.Sprintf("node %d is down; start it, or remove it with duolog node remove %[1]d", m.ID)
		case m.Level < target:
			return fmt.Sprintf("node %d supports only feature level %d; upgrade it", m.ID, m.Level)
		case m.Stopping:
			return fmt.Sprintf("node %d is stopping; wait until it has restarted", m.ID)
		}
	}
	return ""
}

// maxGracePeriod limits how long a restart postpones automatic finalization.
const maxGracePeriod = 10 * time.Minute

// Remaining returns the time until automatic finalization: the longest delay of any node, counted from the last
// upgrade. Time during which a node was stopped counts. So that a node never finalizes as soon as it is started, which
// may be in preparation of a rollback, all nodes must also have run for a tenth of the delay, up to maxGracePeriod.
func Remaining(members ...Member) time.Duration {
	var delay, remaining time.Duration
	for _, m := range members {
		delay = max(delay, m.Delay)
	}
	grace := min(delay/10, maxGracePeriod)
	for _, m := range members {
		remaining = max(remaining, delay-m.Age, grace-m.Uptime)
	}
	return remaining
}
