package raftlog

import (
	"fmt"
	"runtime/debug"

	"github.com/duolog/duolog/internal/diskspace"
)

// A round normally takes five goroutine switches: to the host, the writer, the host, the applier and the proposer. On
// an idle node each switch wakes a thread, and together they cost more than the round's work. The only proposer
// of an idle log therefore runs these stages inline. It holds the lock of one stage at a time, as that stage's goroutine
// does, so the host keeps ticking while the proposer waits for the disk.

const (
	// inlineAfter is the number of consecutive proposals that must find the log idle before rounds run inline.
	inlineAfter = 8
	// inlineProbe is the interval at which a proposal takes the normal path. An inline round blocks its proposer, and
	// so hides further commands that could have shared the round.
	inlineProbe = 32
)

// A stage is a part of the log that the host passes work to.
type stage int

const (
	noStage stage = iota
	writeStage
	applyStage
)

// StoredInline reports whether Propose ran the command's round itself, and the command was applied without an error.
func (t *Ticket) StoredInline() bool {
	select {
	case <-t.done:
		return t.inline && t.err == nil
	default:
		return false
	}
}

// allowsInline excludes rounds that are likely to block for long, because the proposer cannot time out meanwhile. With
// other members, a majority may commit while the local disk stalls.
func (l *Log) allowsInline(c *Command) bool {
	return !l.isLarge(c) && l.loneVoter() && l.opt.Space.State().Level == diskspace.Normal
}

// admitsInline counts a proposal that is about to be queued, and reports whether its round may run inline. The caller
// must hold mu.
func (in *inbox) admitsInline() bool {
	in.alone++
	if len(in.proposals) > 0 || !in.hostIdle.Load() {
		in.alone = 0
	}
	return in.alone > inlineAfter && in.alone%inlineProbe != 0
}

// runRound runs a round on the calling goroutine. Any further work is left to the background goroutines.
func (l *Log) runRound() {
	if !l.inline.tryLock() {
		l.inbox.wake.Notify()
		return
	}
	defer l.inline.unlock()
	defer crashOnPanic()
	l.counters.inline.Inc()
	l.host.turn(false, writeStage)
	if _, wrote := l.writer.round(false); wrote {
		l.host.turn(false, applyStage)
		l.applier.drain(false)
		l.host.turn(false, noStage)
	}
}

// crashOnPanic ends the process, as a panic on one of the log's goroutines does. The proposer's connection would
// recover, and the node would continue with a half-applied entry.
func crashOnPanic() {
	if r := recover(); r != nil {
		go panic(fmt.Sprintf("%v\n%s", r, debug.Stack()))
		select {}
	}
}
