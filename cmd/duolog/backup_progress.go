package main

import (
	"fmt"
	"io"
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

// backupProgress reports the progress of a backup.
type backupProgress struct {
	out   io.Writer
	line  *output.Activity // on a terminal, replaces the lines on out
	every time.Duration

	due        time.Time // time of the next progress line
	lastReport time.Time
	lastCopied int64
}

// report prints a line if one is due. The first one comes early, to show that the backup is under way.
func (p *backupProgress) report(state backups.Progress) {
	now := time.Now()
	if p.lastReport.IsZero() {
		p.lastReport = now
		p.due = now.Add(min(p.every, time.Second))
	}
	if p.every <= 0 || now.Before(p.due) {
		return
	}
	done := min(state.Done, state.Total)
	rate := float64(max(state.Copied-p.lastCopied, 0)) / max(now.Sub(p.lastReport), time.Millisecond).Seconds()
	status := fmt.Sprintf("%s of %s (%d%%), %s/s, %s",
		text.Size(done), text.Size(state.Total), 100*done/max(state.Total, 1), text.Size(int64(rate)),
		text.Escape(state.Activity))
	p.line.Set("%s", status)
	if p.line == nil {
		fmt.Fprintln(p.out, status)
	}
	p.lastReport, p.lastCopied = now, state.Copied
	p.due = now.Add(p.every)
}
