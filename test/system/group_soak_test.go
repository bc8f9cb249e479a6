package system

import (
	"context"
	"encoding/binary"
	"flag"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	coordinator "github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/test/harness/embedded"
)

var (
	soakMembers = flag.Int("soak.members", 12, "total number of members in all groups")
	soakTime    = flag.Duration("soak.time", 4*time.Second, "how long members join and leave")
)

const (
	soakPartitions = 24
	soakBatch      = 5 // records per soakTick
	soakTick       = 10 * time.Millisecond
)

// soakGroups are the groups, to which members are assigned round-robin. Members of a gentle group only join and leave,
// so no record may be processed twice. Members of a rough group also crash and hang.
var soakGroups = []struct {
	name        string
	cooperative bool
	rough       bool
}{
	{"eager-gentle", false, false}, {"cooperative-gentle", true, false}, {"eager-rough", false, true},
	{"cooperative-rough", true, true},
}

// Session timeouts. A gentle member must not expire because the machine is busy.
const (
	gentleSession = 20 * time.Second
	roughSession  = 3 * time.Second
)

// soak is one run of the soak test.
type soak struct {
	t        *testing.T
	kafka    string // the node's address
	rng      *rand.Rand
	ledgers  []*ledger
	produced atomic.Int64 // acknowledged
	ending   sync.WaitGroup
}

// TestSoak lets members of real clients join, leave, crash and hang while records are written. No record may be lost,
// no record committed before a revocation may be reprocessed, and generations must only increase.
func TestSoak(t *testing.T) {
	t.Parallel()
	s := openSoak(t)
	stop := s.produce()
	slots := make([]soakMember, *soakMembers)
	for i := range slots {
		slots[i] = s.start(i)
	}
	for end, changes := time.Now().Add(*soakTime), 0; time.Now().Before(end) || changes < 2*len(slots); changes++ {
		<-time.After(time.Duration(50+s.rng.IntN(400)) * time.Millisecond)
		s.change(slots, s.rng.IntN(len(slots)))
	}
	stop()
	for i := range slots { // live members must process the records that crashed members left
		if slots[i] == nil && i < 2*len(soakGroups) {
			slots[i] = s.start(i)
		}
	}
	for _, l := range s.ledgers {
		l.complete(s.produced.Load())
	}
	for _, m := range slots {
		if m != nil {
			s.ending.Go(m.leave)
		}
	}
	s.ending.Wait()
	for _, l := range s.ledgers {
		l.check()
	}
}

func openSoak(t *testing.T) *soak {
	t.Helper()
	at := embedded.Open(t, config.Options{
		DataDir: t.TempDir(),
		Storage: config.StorageOptions{SegmentBytes: 64 << 20},
		Kafka: config.KafkaOptions{
			Groups: coordinator.Options{InitialRebalanceDelay: 100 * time.Millisecond, MinSessionTimeout: time.Second},
		},
	})
	s := &soak{t: t, kafka: at.Kafka, rng: rand.New(rand.NewPCG(*seed, 6))}
	for _, g := range soakGroups {
		s.ledgers = append(s.ledgers, newLedger(t, g.name, g.rough))
	}
	return s
}

// start starts the member of a slot.
func (s *soak) start(slot int) soakMember {
	g := soakGroups[slot%len(soakGroups)]
	l := s.ledgers[slot%len(soakGroups)]
	membership := l.membership()
	if !g.cooperative && slot/len(soakGroups)%2 == 1 {
		return startSarama(s, membership)
	}
	return startFranz(s, membership, g.cooperative)
}

// change applies a random membership change to a slot.
func (s *soak) change(slots []soakMember, i int) {
	m := slots[i]
	if m == nil {
		slots[i] = s.start(i)
		return
	}
	switch chance := s.rng.IntN(4); {
	case !soakGroups[i%len(soakGroups)].rough || chance == 0:
		s.ending.Go(m.leave)
		slots[i] = nil
	case chance == 1:
		s.ending.Go(m.crash)
		slots[i] = nil
	case chance == 2:
		m.hang(roughSession + 500*time.Millisecond)
	}
}

// produce writes numbers to all partitions. stop ends it and waits for the last write.
func (s *soak) produce() (stop func()) {
	s.t.Helper()
	client := connect(s.t, []string{s.kafka}, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if _, err := kadm.NewClient(client).CreateTopic(s.t.Context(), soakPartitions, 1, nil, topic); err != nil {
		s.t.Fatal(err)
	}
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		defer client.Close()
		ticker := time.NewTicker(soakTick)
		defer ticker.Stop()
		for next := uint64(0); ; {
			select {
			case <-ticker.C:
			case <-quit:
				if err := client.Flush(context.Background()); err != nil {
					s.t.Error(err)
				}
				return
			}
			for range soakBatch {
				client.Produce(context.Background(), &kgo.Record{Value: binary.BigEndian.AppendUint64(nil, next)},
					func(_ *kgo.Record, err error) {
						if err != nil {
							s.t.Errorf("produce: %v", err)
							return
						}
						s.produced.Add(1)
					})
				next++
			}
		}
	}()
	return func() {
		close(quit)
		<-done
	}
}
