package raftlog

import (
	"fmt"
	"sync"

	"github.com/duolog/duolog/internal/memory"
)

// simLedger is the simulation's oracle. It sees every entry that any replica applies, every result that a client gets,
// and every vote and acknowledgement that a replica sends. Anything that contradicts an earlier fact is reported as a
// violation immediately.
type simLedger struct {
	violated func(text string)

	mu       sync.Mutex
	entries  map[Index]simEntry
	stored   map[uint64]Index // attempt → index at which it is stored
	effects  map[simKey]Index // command → index at which it was applied
	attempts map[uint64]*simAttempt
	serial   uint64 // attempts so far
	top      Index  // highest entry that any replica has applied
	acked    Index  // highest index acknowledged to a client

	leaders map[Term]ReplicaID
	votes   map[simVote]ReplicaID
	terms   map[ReplicaID]Term // highest term in which each replica has voted or acknowledged
}

// simEntry is an entry as seen by the first replica that applied it.
type simEntry struct {
	term   Term
	time   int64
	digest uint64
	by     ReplicaID
}

type simVote struct {
	voter ReplicaID
	term  Term
}

// simVerdict is the outcome reported to a client.
type simVerdict uint8

const (
	simPending simVerdict = iota
	simStored
	simNotStored
	simUnknown
)

// simAttempt is one Propose.
type simAttempt struct {
	command simCommand
	verdict simVerdict
	result  simResult
	err     error
	after   Index // highest index acknowledged to any client before this attempt
	memory  memory.Block
}

func newSimLedger(violated func(string)) *simLedger {
	return &simLedger{
		violated: violated, entries: map[Index]simEntry{}, stored: map[uint64]Index{}, effects: map[simKey]Index{},
		attempts: map[uint64]*simAttempt{}, leaders: map[Term]ReplicaID{}, votes: map[simVote]ReplicaID{},
		terms: map[ReplicaID]Term{},
	}
}

func (l *simLedger) violate(format string, args ...any) { l.violated(fmt.Sprintf(format, args...)) }

// propose records an attempt before it is made.
func (l *simLedger) propose(k simKey) *simAttempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.serial++
	a := &simAttempt{command: simCommand{k, l.serial}, after: l.acked}
	l.attempts[l.serial] = a
	return a
}

// recordVerdict records the outcome of an attempt's ticket.
func (l *simLedger) recordVerdict(a *simAttempt, verdict simVerdict, result simResult, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a.verdict, a.result, a.err = verdict, result, err
	if verdict == simStored {
		l.acked = max(l.acked, result.At)
	}
	l.checkVerdict(a)
}

// checkVerdict checks an attempt's outcome against the facts known so far; it runs again at the end of the simulation.
// The caller must hold mu.
func (l *simLedger) checkVerdict(a *simAttempt) {
	at, stored := l.stored[a.command.attempt]
	switch a.verdict {
	case simNotStored:
		if stored {
			l.violate("attempt %d of command %v failed with %q but is stored at %d", a.command.attempt,
				a.command.simKey, a.err, at)
		}
	case simStored:
		if !stored || at != a.result.At {
			l.violate("attempt %d of command %v got index %d but is stored at %d", a.command.attempt, a.command.simKey,
				a.result.At, at)
		}
		if l.effects[a.command.simKey] != a.result.First {
			l.violate("command %v got index %d but was applied at %d", a.command.simKey, a.result.First,
				l.effects[a.command.simKey])
		}
		if a.result.At < a.after {
			l.violate("attempt %d is stored at %d, before %d, which was acknowledged before it was proposed",
				a.command.attempt, a.result.At, a.after)
		}
	}
}

// applied records an entry that a replica has applied. Every replica must see the same entry, across restarts too.
func (l *simLedger) applied(by ReplicaID, e *Entry, outcomes []simOutcome) {
	found := simEntry{term: e.Term, time: e.Time, digest: entryDigest(e), by: by}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.top = max(l.top, e.Index)
	known, ok := l.entries[e.Index]
	if !ok {
		l.entries[e.Index] = found
		for _, o := range outcomes {
			l.enter(e.Index, o)
		}
		return
	}
	if known.term != found.term || known.time != found.time || known.digest != found.digest {
		l.violate(
			"replica %d applied at %d term %d, time %d, digest %x; replica %d applies term %d, time %d, digest %x",
			known.by, e.Index, known.term, known.time, known.digest, by, found.term, found.time, found.digest)
	}
}

// enter records a command of an entry that is applied for the first time on any replica. The caller must hold mu.
func (l *simLedger) enter(index Index, o simOutcome) {
	if o.err != nil {
		l.violate("entry %d holds a command that no client proposed: %v", index, o.err)
		return
	}
	c := o.command
	if l.attempts[c.attempt] == nil || l.attempts[c.attempt].command != c {
		l.violate("entry %d holds attempt %d of command %v, which no client made", index, c.attempt, c.simKey)
	}
	if at, twice := l.stored[c.attempt]; twice {
		l.violate("attempt %d of command %v is stored at %d and at %d", c.attempt, c.simKey, at, index)
	}
	l.stored[c.attempt] = index
	if o.result.Duplicate {
		return
	}
	if at, twice := l.effects[c.simKey]; twice {
		l.violate("command %v is applied at %d and at %d", c.simKey, at, index)
	}
	l.effects[c.simKey] = index
}

// entryDigest hashes the commands of an entry.
func entryDigest(e *Entry) uint64 {
	h := uint64(len(e.Commands))
	for i := range e.Commands {
		c := &e.Commands[i]
		h = mix(h, uint64(c.Kind), uint64(c.Version), bytesDigest(c.Head), bytesDigest(c.Body))
	}
	return h
}

// leads records that a replica sent a message that only the leader of a term may send.
func (l *simLedger) leads(id ReplicaID, term Term) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if other, ok := l.leaders[term]; ok && other != id {
		l.violate("replicas %d and %d both lead in term %d", other, id, term)
	}
	l.leaders[term] = id
}

// promises records a message that a replica may send only once its term is durable.
func (l *simLedger) promises(id ReplicaID, term Term) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.terms[id] = max(l.terms[id], term)
}

// vote records a vote that has been sent.
func (l *simLedger) vote(voter ReplicaID, term Term, candidate ReplicaID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	v := simVote{voter, term}
	if other, ok := l.votes[v]; ok && other != candidate {
		l.violate("replica %d voted for %d and for %d in term %d", voter, other, candidate, term)
	}
	l.votes[v] = candidate
}

// reopened checks the hard state of a restarted replica against the messages that it sent earlier.
func (l *simLedger) reopened(id ReplicaID, term Term, vote ReplicaID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term < l.terms[id] {
		l.violate("replica %d comes back in term %d after it promised something in term %d", id, term, l.terms[id])
	}
	if cast, ok := l.votes[simVote{id, term}]; ok && cast != vote {
		l.violate("replica %d comes back in term %d with a vote for %d after it voted for %d", id, term, vote, cast)
	}
}

// forget drops a replica's recorded promises, so that the consequences of breaking them must be detected instead.
func (l *simLedger) forget(id ReplicaID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.terms, id)
	for v := range l.votes {
		if v.voter == id {
			delete(l.votes, v)
		}
	}
}

// barrier returns the index that a read starting now must see: the highest applied, and thus committed, on any replica.
func (l *simLedger) barrier() Index {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.top
}

// recheck checks every outcome again once all replicas have applied everything.
func (l *simLedger) recheck() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := uint64(1); i <= l.serial; i++ {
		l.checkVerdict(l.attempts[i])
	}
}
