// Package pairwise tests every pair of features on one topic, with a writer and a reader of each protocol, against a
// model. Nodes and clients run in virtual time on an in-memory network.
//
//	go test ./test/pairwise -seeds 20 -nodes 3
//	go test ./test/pairwise -seeds 20 -run 'TestPairs/seed=7/delay.leases' -v
package pairwise

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

var (
	seeds = flag.Int("seeds", 1, "seeds for each pair; from the second on, a seed adds further features at random")
	nodes = flag.Int("nodes", 1, "nodes of the cluster: 1 or 3")
)

type feature string

const (
	delay        feature = "delay"
	transactions feature = "transactions"
	compaction   feature = "compaction"
	filters      feature = "filters"
	leases       feature = "leases"
	deadLetters  feature = "dead-letters"
	namespaces   feature = "namespaces"
	aliases      feature = "aliases"
	recreation   feature = "recreation"
	tiering      feature = "tiering"
	moves        feature = "moves"
)

var features = []feature{
	delay, transactions, compaction, filters, leases, deadLetters, namespaces, aliases, recreation, tiering, moves,
}

func TestPairs(t *testing.T) {
	for seed := range uint64(*seeds) {
		for i, first := range features {
			for j, second := range features[i+1:] {
				t.Run(fmt.Sprintf("seed=%d/%s+%s", seed, first, second), func(t *testing.T) {
					random := rand.New(rand.NewPCG(seed, uint64(i*len(features)+j)))
					with := []feature{first, second}
					for _, f := range features {
						if seed > 0 && random.IntN(3) == 0 && !slices.Contains(with, f) {
							with = append(with, f)
						}
					}
					t.Log("features:", with)
					bubble.Test(t, func(t *testing.T) { newScenario(t, random, with...).run() })
				})
			}
		}
	}
}

const rounds = 8

// run writes and reads in rounds, and then requires every reader to have received everything.
func (s *scenario) run() {
	readers := s.newReaders("early")
	for round := range rounds {
		if s.has(recreation) && round == rounds/2 {
			s.recreate(readers)
		}
		for _, i := range s.random.Perm(len(s.writers)) {
			s.write(s.writers[i])
		}
		if s.has(moves) && round%3 == 1 {
			s.move()
		}
		s.endTransactions(false)
		s.advance(time.Duration(s.random.IntN(4)) * time.Second)
		for _, r := range readers {
			if s.random.IntN(3) > 0 {
				s.read(r)
			}
		}
	}
	s.endTransactions(true)
	s.advance(longestDelay + compactionLag + 2*time.Second)
	s.checkLog()
	readers = append(readers, s.newReaders("late")...)
	s.drain(readers)
	for _, r := range readers {
		s.checkReader(r)
		if s.has(deadLetters) {
			s.checkDeadLetters(r)
		}
	}
	s.checkCopies()
}

// write sends a few records with one writer, in a transaction or not.
func (s *scenario) write(w writer) {
	transactional := s.has(transactions) && s.random.IntN(2) == 0
	records := make([]*record, 1+s.random.IntN(3))
	for i := range records {
		records[i] = s.newRecord(transactional)
	}
	if end := w.write(records, transactional); transactional {
		s.open = append(s.open, transaction{records, end})
	}
}

// endTransactions commits or aborts all open transactions, or some of them.
func (s *scenario) endTransactions(all bool) {
	s.open = slices.DeleteFunc(s.open, func(x transaction) bool {
		if !all && s.random.IntN(2) == 0 {
			return false
		}
		commit := s.random.IntN(3) > 0
		x.end(commit)
		for _, r := range x.records {
			r.open, r.aborted = false, !commit
		}
		return true
	})
}

// recreate deletes and recreates the topic, with its delayed records, transactions and leases still pending.
func (s *scenario) recreate(readers []*reader) {
	s.deleteTopic()
	for _, r := range s.records {
		r.deleted = true
	}
	s.createTopic()
	for _, r := range readers {
		r.consumer.restart()
	}
}

// drain reads until no reader has received anything for longer than a lease.
func (s *scenario) drain(readers []*reader) {
	for idle, pass := 0, 0; idle < 2; pass++ {
		if pass == 20 {
			s.t.Fatal("records are still being redelivered")
		}
		idle++
		for _, r := range readers {
			if s.read(r) > 0 {
				idle = 0
			}
		}
		bubble.Sleep(leaseDuration + time.Second)
	}
}
