package raftlib

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/raftlog/internal/entry"
)

// SoleVoter reports whether replica is the only member.
func SoleVoter(conf *raftpb.ConfState, replica entry.ReplicaID) bool {
	return len(conf.Voters) == 1 && conf.Voters[0] == uint64(replica) && len(conf.Learners) == 0
}
