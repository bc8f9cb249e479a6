// Package summary describes moves, upgrades, the quorum and mirrors in the same words for their commands and for
// duolog doctor.
package summary

import (
	"fmt"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/kraft/upgrade"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

func MoveProgress(p placement.Progress) string {
	text := string(p.State)
	if p.State == placement.Copying && p.Bytes > 0 {
		text += fmt.Sprintf(" %d%%", min(100*p.Copied/p.Bytes, 99))
	}
	if p.Detail != "" {
		text += ": " + p.Detail
	}
	return text
}

// Moves describes moves in one line, by the first that has started. It returns "" for none.
func Moves(moves []placement.PartitionMoveReport) string {
	if len(moves) == 0 {
		return ""
	}
	first := moves[0]
	for _, m := range moves {
		if m.State != placement.Queued {
			first = m
			break
		}
	}
	text := fmt.Sprintf("partition %d of %s to %s, %s", first.Partition, first.Topic, first.To,
		MoveProgress(first.Progress))
	if len(moves) > 1 {
		text += fmt.Sprintf(" (and %d more)", len(moves)-1)
	}
	return text
}

func Upgrade(s *upgrade.Status) string {
	if s.State == upgrade.Finalized {
		return fmt.Sprintf("feature level %d, finalized", s.FeatureLevel)
	}
	return fmt.Sprintf("feature level %d; the upgrade to level %d is not finalized and can be rolled back",
		s.FeatureLevel, s.TargetLevel)
}

// NextUpgradeStep describes how an upgrade that is not finalized continues.
func NextUpgradeStep(s *upgrade.Status) string {
	switch {
	case s.State == upgrade.Blocked:
		return "it cannot be finalized yet: " + s.Reason
	case s.Automatic:
		return fmt.Sprintf("it will be finalized automatically at %s; to do so now, run duolog upgrade finalize",
			UpgradeTime(s.FinalizeAt))
	}
	return "automatic finalization is off (upgrade.finalize.delay.ms); run duolog upgrade finalize"
}

func UpgradeTime(ms int64) string { return time.UnixMilli(ms).Format("2006-01-02 15:04:05 MST") }

// InactiveVoters returns the voters that are not responding.
func InactiveVoters(q *admin.Quorum) (nodes []int32) {
	for _, v := range q.Voters {
		if !v.Active && v.ID != q.Leader {
			nodes = append(nodes, v.ID)
		}
	}
	return nodes
}

func MirrorLag(l mirrorapi.Lag) string {
	if l.Ms < 1000 {
		return OffsetOrUnknown(l.Offsets)
	}
	return fmt.Sprintf("%s (%s)", OffsetOrUnknown(l.Offsets),
		units.FormatDuration(time.Duration(l.Ms/1000)*time.Second))
}

func OffsetOrUnknown(n int64) string {
	if n < 0 {
		return "unknown"
	}
	return fmt.Sprint(n)
}
