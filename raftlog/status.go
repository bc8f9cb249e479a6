package raftlog

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Status is the current state of a replica.
type Status struct {
	Replica    ReplicaID
	Leader     ReplicaID // 0 if unknown
	IsLeader   bool
	Serving    bool // is the leader and has applied everything committed before its term
	Term       Term
	Commit     Index
	Applied    Index
	First      Index // first retained entry
	Last       Index
	Checkpoint Index // newest published checkpoint
	Voters     []ReplicaID
	Learners   []ReplicaID
	LogTime    int64  // time of the newest applied entry, in ms
	Alarm      string // problem with this node's clock; empty if none
	HashChecks uint64 // number of matching state hash comparisons
	Failed     error  // failure that stopped the replica
	Bytes      int64  // in segments and packs
}

// Status returns this replica's local state, which may lag other replicas.
func (l *Log) Status() Status {
	v := l.view.Load()
	s := Status{
		Replica: l.cfg.Replica, Leader: ReplicaID(v.leader), IsLeader: v.role == raft.StateLeader,
		Term: Term(v.term), Commit: Index(v.commit), Applied: Index(l.applied.Load()),
		First: Index(l.seg().First()), Last: Index(l.seg().Last()),
		Alarm: v.alarm, HashChecks: l.applier.hashes.checked.Load(), Failed: l.Failed(),
		LogTime: l.applier.logTime.Load(),
	}
	s.Serving = l.Serving()
	if n := l.ckpt().Newest(); n != nil {
		s.Checkpoint = Index(n.Index)
	}
	for _, id := range v.conf.Voters {
		s.Voters = append(s.Voters, ReplicaID(id))
	}
	for _, id := range v.conf.Learners {
		s.Learners = append(s.Learners, ReplicaID(id))
	}
	for _, g := range l.Segments() {
		s.Bytes += g.Bytes
	}
	return s
}

// Progress is a member's replication progress, as known to the leader.
type Progress struct {
	Match    Index
	Active   bool // responded within an election timeout
	Snapshot bool // a snapshot is being sent to it
	Learner  bool
}

// Progress returns the members' progress. It is empty unless this replica is the leader.
func (l *Log) Progress() map[ReplicaID]Progress {
	result := make(chan map[ReplicaID]Progress, 1)
	ok := l.inbox.call(func() {
		all := map[ReplicaID]Progress{}
		if l.host.role == raft.StateLeader {
			l.host.rn.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
				all[ReplicaID(id)] = Progress{
					Match: Index(p.Match), Active: p.RecentActive, Snapshot: p.State == tracker.StateSnapshot,
					Learner: kind == raft.ProgressTypeLearner,
				}
			})
		}
		result <- all
	})
	if !ok {
		return nil
	}
	return <-result
}

// Applied is the last entry that the machine has applied.
func (l *Log) Applied() Index { return Index(l.applied.Load()) }

// Last returns the last entry in this replica's log, committed or not.
func (l *Log) Last() Index { return Index(l.seg().Last()) }

// LogTime returns the log time in ms for a command proposed now. It is never below that of an applied entry.
func (l *Log) LogTime() int64 {
	now, _ := l.host.clock.Read()
	return now
}

// TermStart is the first retained entry of a term.
type TermStart struct {
	Term  Term
	First Index
}

// Terms lists the terms of the applied entries that are in segments, oldest first.
func (l *Log) Terms() ([]TermStart, error) {
	var terms []TermStart
	err := l.seg().EachTerm(l.applied.Load(), func(term, first uint64) {
		terms = append(terms, TermStart{Term(term), Index(first)})
	})
	if err != nil {
		return nil, err
	}
	return terms, nil
}
