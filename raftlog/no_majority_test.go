package raftlog

import (
	"errors"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestQuorumLoss checks that pending proposals fail within seconds and new ones fail immediately. Entries that commit
// later are applied everywhere, whatever error their proposer got.
func TestQuorumLoss(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		for _, size := range []int{10, 30 << 10} { // one bundled command, and one with its own entry
			old, l := w.awaitLeader(t)
			w.write(t, l, 10, 10)
			var heal []func()
			for h := range 3 {
				heal = append(heal, w.net.sever(old.host, h), w.net.sever(h, old.host))
			}
			began := time.Now()
			_, ticket := w.propose(l, simKey{client: 1, sequence: w.ledger.serial + 1}, make([]byte, size))
			if _, err := ticket.Wait(t.Context()); !errors.Is(err, ErrMajorityLost) ||
				!errors.Is(err, ErrUnknownOutcome) {
				t.Errorf("a command of %d bytes that cannot reach a majority: %v", size, err)
			}
			if took := time.Since(began); took > 6*time.Second {
				t.Errorf("the response arrived after %v", took)
			}
			if _, err := l.Propose(Command{Kind: simKind}).Wait(t.Context()); !errors.Is(err, ErrNoMajority) ||
				!errors.Is(err, ErrNotLeader) {
				t.Errorf("a command while there is no majority: %v", err)
			}
			if err := l.ReadIndex(t.Context()); !errors.Is(err, ErrNoMajority) {
				t.Errorf("a read: %v", err)
			}
			for _, f := range heal {
				f()
			}
			must.OK(t, errors.Join(l.AwaitLeader(t.Context()), l.ReadIndex(t.Context())))
			w.agree(t)
		}
	})
}
