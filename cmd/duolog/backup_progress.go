package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/text"
)

// byteRate is a flag for bytes per second.
type byteRate int64

func (r *byteRate) String() string { return strconv.FormatInt(int64(*r), 10) }

func (r *byteRate) Type() string { return "bytes" }

func (r *byteRate) Set(value string) error {
	n, err := units.ParseBytes(strings.TrimSuffix(strings.ToLower(value), "/s"))
	if err != nil {
		return errors.New("expected bytes per second, such as 500KiB or 50MiB")
	}
	*r = byteRate(n)
	return nil
}

// backupProgress rate-limits a backup and reports its progress.
type backupProgress struct {
	out   io.Writer
	line  *output.Activity // on a terminal, replaces the lines on out
	every time.Duration
	limit byteRate

	next       time.Time // when the bytes requested so far are paid off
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
		output.Size(done), output.Size(state.Total), 100*done/max(state.Total, 1), output.Size(int64(rate)),
		text.Escape(state.Activity))
	p.line.Set("%s", status)
	if p.line == nil {
		fmt.Fprintln(p.out, status)
	}
	p.lastReport, p.lastCopied = now, state.Copied
	p.due = now.Add(p.every)
}

// throttle waits until the rate limit allows a read, and returns its size: at most a quarter of the per-second limit,
// so that a low limit does not cause bursts. Idle time earns no credit.
func (p *backupProgress) throttle(ctx context.Context, wanted int64) (int64, error) {
	if p.limit == 0 {
		return wanted, context.Cause(ctx)
	}
	bytes := min(wanted, max(int64(p.limit)/4, 1))
	p.next = p.next.Add(time.Duration(bytes * int64(time.Second) / int64(p.limit)))
	if p.next.Before(time.Now()) {
		p.next = time.Now()
	}
	return bytes, cli.Pause(ctx, time.Until(p.next))
}
