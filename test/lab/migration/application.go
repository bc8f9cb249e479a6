package migration

import (
	"sync"
	"time"
)

// application is the producer and the consumer group of one topic, which move between clusters together.
type application struct {
	*lab
	topic, group string
	// pace is the number of records that the group consumes in a poll. A small one makes it lag.
	pace int

	mu       sync.Mutex         // guards the fields below
	outcomes map[string]outcome // by value
	seen     map[string]int
	// stages counts the records that the group has consumed in each cluster, in the order of its moves.
	stages []int
	// delivered holds the positions of the current stage. The death of a node may repeat a delivery, but a move must
	// not.
	delivered map[delivery]bool
}

// outcome is what a producer knows about a record.
type outcome int

const (
	unknown outcome = iota
	acknowledged
	aborted
)

type delivery struct {
	partition string
	offset    int64
}

// pollPause limits the rate of a group to its pace.
const pollPause = 50 * time.Millisecond

func (l *lab) newApplication(topic, group string, pace int) *application {
	return &application{
		lab: l, topic: topic, group: group, pace: pace, outcomes: map[string]outcome{}, seen: map[string]int{},
	}
}

func (a *application) produced(o outcome, values ...string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, value := range values {
		a.outcomes[value] = o
	}
}

// beginStage precedes the start of the group in a cluster.
func (a *application) beginStage() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stages, a.delivered = append(a.stages, 0), map[delivery]bool{}
}

func (a *application) consumed(at delivery, value string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.delivered[at] {
		a.delivered[at] = true
		a.seen[value]++
		a.stages[len(a.stages)-1]++
	}
}

// awaitSeen waits until the group has consumed something in the current stage, and the given values in any.
func (a *application) awaitSeen(values ...string) {
	a.eventually(func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		require(a.stages[len(a.stages)-1] > 0, "group %s consumes nothing", a.group)
		for _, value := range values {
			require(a.seen[value] > 0, "group %s has not consumed %q", a.group, value)
		}
	})
}

// awaitAll waits until the group has consumed every acknowledged record.
func (a *application) awaitAll() {
	var values []string
	a.mu.Lock()
	for value, o := range a.outcomes {
		if o == acknowledged {
			values = append(values, value)
		}
	}
	a.mu.Unlock()
	a.awaitSeen(values...)
}

// verify compares the deliveries of the stopped group with the values that the topic finally has.
func (a *application) verify(stored []string) {
	times := map[string]int{}
	for _, value := range stored {
		times[value]++
		o, produced := a.outcomes[value]
		require(times[value] == 1 && produced && o != aborted, "%s has %q %d times, with outcome %d", a.topic, value,
			times[value], o)
		require(a.seen[value] == 1, "group %s consumed %q %d times", a.group, value, a.seen[value])
	}
	for value, o := range a.outcomes {
		require(o != acknowledged || times[value] == 1, "%s lacks %q", a.topic, value)
	}
	require(len(a.seen) == len(stored), "group %s consumed %d records, but %s has %d", a.group, len(a.seen), a.topic,
		len(stored))
	a.logf("group %s consumed each of %d records once: %v at the source, here, and at the source again", a.group,
		len(stored), a.stages)
}
