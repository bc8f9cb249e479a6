package state

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/records"
)

// Parts of keys: the released prefixes, near misses, and well-formed and malformed names.
var (
	keyHeads = strings.Fields(`kafka.group kafka.member kafka.pending kafka.transaction rocketmq.kv rocketmq.closed
		rocketmq.locked rocketmq.locks rocketmq.failed mqtt.session mqtt.subscriptions mqtt.progress mqtt.retained
		mqtt.once mqtt.share mqtt.start mqtt.member mirror.late mirror.reverse move mqtt. mqtt.new kafka.groups x`)
	keyTails = []string{"", "/", "//", "/a", "/b", "/1/a", "/1/bc/d", "/9/a", "/-1/a", "/+1/c", "/x/y/z", "/\xff"}
)

func randomKey(r *rand.Rand) string {
	return keyHeads[r.IntN(len(keyHeads))] + keyTails[r.IntN(len(keyTails))]
}

// TestApplyMatchesRelease applies seeded changes of records, slot moves and partition moves. The expected values come
// from a build that parsed the keys itself and had no index. Its replicas compare their state hashes with this build's.
func TestApplyMatchesRelease(t *testing.T) {
	r, s, digest := rand.New(rand.NewPCG(1, 2)), New(Faults{}), sha256.New()
	apply := func(c Command) {
		results := []any{nil}
		entry := &raftlog.Entry{Index: raftlog.Index(s.Applied + 1), Term: 1, Time: 1000}
		entry.Commands = []raftlog.Applied{{Kind: c.Kind(), Version: Version, Body: whole(c)}}
		s.Apply(entry, results)
		err, _ := results[0].(error)
		fmt.Fprintln(digest, err != nil, s.hash)
	}
	for round := range uint64(60) {
		for range 100 {
			step := Step{Kind: StepPut, Name: randomKey(r), Value: []byte{byte(r.IntN(256))}}
			if r.IntN(4) == 0 {
				step = Step{Kind: StepDelete, Name: step.Name}
			}
			apply(&Coordinate{Steps: []Step{step}})
		}
		action := []SlotAction{CloseSlots, OpenSlots, OpenSlots, DropSlots}[r.IntN(4)]
		apply(&ChangeSlots{Action: action, Count: 4, Slots: []SlotEpoch{{r.Int32N(4), round}}})

		q := queue(1, int32(round))
		incoming, installing := QueueMove{Phase: Incoming, Move: 1}, QueueMove{Phase: Installing, Move: 1, Attempt: 1}
		apply(&ChangeMove{Queue: q, To: incoming})
		apply(&ChangeMove{Queue: q, From: incoming, To: installing})
		moved := []records.Record{{Key: randomKey(r), Value: []byte("a")}, {Key: randomKey(r), Value: []byte("b")}}
		apply(&InstallState{Queue: q, Attempt: 1, Records: moved})
		outcome := []QueueMove{{}, incoming, {Phase: Departed, Move: 1}, installing}[r.IntN(4)]
		apply(&ChangeMove{Queue: q, From: installing, To: outcome})

		checkpoint := map[string]string{}
		s.Freeze()
		must.OK(t, s.Write(&sync.Mutex{}, func(key, value []byte) error {
			checkpoint[string(key)] = string(value)
			return nil
		}))
		s.Release(true)
		for _, key := range slices.Sorted(maps.Keys(checkpoint)) {
			fmt.Fprintf(digest, "%q %q\n", key, checkpoint[key])
		}
	}
	got := fmt.Sprintf("%d records, %d staged, hash %x, digest %.12x", s.Records.Len(), len(s.Records.Keys("move/01")),
		s.hash, digest.Sum(nil))
	const want = "230 records, 36 staged, hash 25c7cf24cb65b19d, digest 25193b9d061a6f62eef66d06"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestKeysMatchFullScan(t *testing.T) {
	r, s, model := rand.New(rand.NewPCG(3, 4)), New(Faults{}), map[string]bool{}
	for range 10 {
		for range 200 {
			key := randomKey(r)
			if r.IntN(3) > 0 {
				s.Records.put(key, []byte{1})
				model[key] = true
				continue
			}
			if removed := s.Records.remove(key); removed != model[key] {
				t.Fatalf("remove(%q) = %t", key, removed)
			}
			delete(model, key)
		}
		all := slices.Sorted(maps.Keys(model))
		for range 200 {
			key := randomKey(r)
			prefix := key[:r.IntN(len(key)+1)]
			want := slices.DeleteFunc(slices.Clone(all), func(k string) bool { return !strings.HasPrefix(k, prefix) })
			if got := s.Records.Keys(prefix); !slices.Equal(got, want) {
				t.Fatalf("Keys(%q) = %q, want %q", prefix, got, want)
			}
		}
		s = restored(t, s)
	}
}

// groupsAndSessions returns a table with ten groups and a number of MQTT sessions.
func groupsAndSessions(sessions int) *Records {
	table := newRecords()
	table.rowIDs = make(map[string]uint32, sessions) // growing it would take most of the time
	for i := range 10 {
		table.put(records.KafkaGroup+strconv.Itoa(i), []byte{1})
	}
	for i := range sessions {
		table.put(records.MQTTSession+strconv.Itoa(i), []byte{1})
	}
	return &table
}

func TestKeysSkipUnrelatedRecords(t *testing.T) {
	small, large := groupsAndSessions(0), groupsAndSessions(1_000_000)
	for prefix, want := range map[string]int{
		records.KafkaGroup: 10, records.KafkaGroup + "3": 10, "kafka.": 10, records.MQTTRetained: 0,
		stagedPrefix(queue(1, 0)): 0, "undeclared/": 0,
	} {
		for _, table := range []*Records{small, large} {
			if visited := len(slices.Collect(table.candidates(prefix))); visited != want {
				t.Errorf("query for %q visits %d of %d rows, want %d", prefix, visited, table.Len(), want)
			}
		}
	}
}

func BenchmarkKeys(b *testing.B) {
	for _, unrelated := range []int{0, 1_000_000} {
		b.Run(fmt.Sprint("unrelated=", unrelated), func(b *testing.B) {
			table := groupsAndSessions(unrelated)
			for b.Loop() {
				table.Keys(records.KafkaGroup)
			}
		})
	}
}
