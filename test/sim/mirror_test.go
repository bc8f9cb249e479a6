package sim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// migrationKinds are the ways in which a mirror copies and ends.
var migrationKinds = []struct{ protocol, action string }{
	{mirrorapi.Kafka, mirrorapi.Promote},
	{mirrorapi.RocketMQ, mirrorapi.Promote},
	{mirrorapi.Kafka, mirrorapi.Failover},
}

// TestMirrorUnderFaults migrates into three nodes while faults are injected.
func TestMirrorUnderFaults(t *testing.T) {
	for seed := *first; seed < *first+uint64(max(3, *seeds*3/4)); seed++ {
		bubble.Test(t, func(t *testing.T) {
			p := NewProfile(seed)
			p.only("kill", "power", "power all", "armed", "stop", "slow", "isolate", "one way", "split", "lag", "wipe")
			p.duration, p.pace = 25*time.Second, max(p.pace, 2*time.Second)
			migrate(t, seed, p, 40, func(w *World) { w.spawnPending(w.injectFaults) })
		})
	}
}

// TestMirrorCrashesAtEveryStep cuts the power of a single node during each log sync of a migration in turn. Every step
// of a mirror ends with such a sync. With the default number of seeds, it takes a sample of the steps.
func TestMirrorCrashesAtEveryStep(t *testing.T) {
	stride := int64(1)
	if *seeds <= defaultSeeds {
		stride = 5
	}
	for kind := range uint64(len(migrationKinds)) {
		var syncs atomic.Int64
		step := int64(1)
		for ; !t.Failed() && (step == 1 || syncs.Load() >= step-stride); step += stride {
			syncs.Store(0)
			bubble.Test(t, func(t *testing.T) {
				seed := uint64(step)*uint64(len(migrationKinds)) + kind
				p := NewProfile(seed)
				p.nodes, p.delay, p.downtime = 1, time.Millisecond, time.Second
				migrate(t, seed, p, 4, func(w *World) {
					disk := w.nodes()[0].running().disk
					disk.BeforeOp(func(op vfs.Op) {
						if op.Kind == vfs.OpSync && strings.Contains(op.Name, "/log/") && syncs.Add(1) == step {
							disk.Crash()
						}
					})
				})
			})
		}
		t.Logf("%v: crashed at up to %d steps", migrationKinds[kind], step-2*stride)
	}
}

// Hosts of a migration. Faults do not affect them.
const (
	sourceHost   hostID = 200
	migratorHost hostID = 201
)

const (
	mirroredTopic = "mirrored"
	movingGroup   = "moving"
)

// migration is the operator and the clients of one migration.
type migration struct {
	*World
	net              *attachment
	protocol, action string
	source           *kgo.Client
	committed        int64 // the offset of movingGroup in partition 0 of the source
}

// migrate copies a topic from a separate node that is under load, takes it over, and compares the two.
func migrate(t *testing.T, seed uint64, p *Profile, rounds int, startFaults func(*World)) {
	p.smallSegments = false
	w, kind := newWorld(seed, p, nil), migrationKinds[seed%uint64(len(migrationKinds))]
	m := &migration{World: w, net: w.net.attach(migratorHost), protocol: kind.protocol, action: kind.action}
	n := newNode(w, sourceHost)
	o := n.options(&process{disk: n.disk, net: w.net.attach(sourceHost)})
	o.Cluster.Voters, o.Listeners = nil, o.Listeners[:2]
	source, err := broker.Open(t.Context(), o, nil)
	if err != nil {
		t.Fatal(err)
	}
	m.source = m.kafka(sourceHost)
	w.calm()
	if w.ctx.Err() == nil {
		if err := m.run(rounds, startFaults); err != nil {
			w.violate("%v: %v", kind, err)
		}
	}
	m.source.Close()
	w.end()
	if err := source.Close(); err != nil {
		t.Error(err)
	}
	bubble.Sleep(time.Minute) // closed connections linger
	if len(w.violations) > 0 {
		t.Errorf("seed %d: %s", seed, formatTrace(&Report{Violations: w.violations, Events: w.events}))
	}
}

func (m *migration) kafka(host hostID, options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(addressOf(host, kafkaPort).String()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(mirroredTopic),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			return m.net.Dial(ctx, address)
		}))...)
	if err != nil {
		panic(err) // the options are constant
	}
	return k
}

// retry repeats f, with each node in turn, until it succeeds.
func (m *migration) retry(f func(ctx context.Context, host hostID) error) (err error) {
	deadline := time.Now().Add(m.profile.duration + m.profile.recoveryTimeout)
	for i := 0; time.Now().Before(deadline); i++ {
		ctx, cancel := context.WithTimeout(m.ctx, 10*time.Second)
		err = f(ctx, hostID(1+i%m.profile.nodes))
		cancel()
		if err == nil || !m.sleep(500*time.Millisecond) {
			break
		}
	}
	return err
}

// administer repeats f with the mirror's status, which is empty if the mirror does not exist, until it succeeds.
func (m *migration) administer(f func(ctx context.Context, c *client.Client, s *mirrorapi.Status) error) error {
	return m.retry(func(ctx context.Context, host hostID) error {
		c, err := client.DialBy(ctx, m.net.Dial, addressOf(host, rocketPort).String())
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // all responses have been read
		s, err := admin.MirrorStatus(ctx, c, "old", mirrorapi.Query{})
		if err != nil && !errors.Is(err, admin.ErrNotFound) {
			return err
		}
		return f(ctx, c, &s)
	})
}

func (m *migration) run(rounds int, startFaults func(*World)) error {
	if _, err := kadm.NewClient(m.source).CreateTopic(m.ctx, 2, 1, nil, mirroredTopic); err != nil {
		return err
	}
	startFaults(m.World)
	port := map[string]int{mirrorapi.Kafka: kafkaPort, mirrorapi.RocketMQ: rocketPort}[m.protocol]
	err := m.administer(func(ctx context.Context, c *client.Client, s *mirrorapi.Status) error {
		if s.Name != "" {
			return nil
		}
		source := mirrorapi.Source{Protocol: m.protocol, Addresses: []string{addressOf(sourceHost, port).String()}}
		p, err := admin.CreateMirror(ctx, c, &mirrorapi.Create{Name: "old", Source: source})
		return fmt.Errorf("the mirror does not exist: %+v, %w", p, err)
	})
	if err != nil {
		return err
	}
	payer := m.kafka(sourceHost, kgo.TransactionalID("payer"), kgo.TransactionTimeout(10*time.Minute))
	defer payer.Close()
	if err := m.load(payer, rounds); err != nil {
		return err
	}
	var aborted []mirrorapi.Transaction
	err = m.administer(func(ctx context.Context, c *client.Client, s *mirrorapi.Status) error {
		switch {
		case s.State == mirrorapi.Promoted && s.TopicStates[mirrorapi.Promoted] == 1:
			aborted = s.Topics[0].Aborted
			return nil
		case s.State != mirrorapi.Mirroring:
		case m.action == mirrorapi.Promote || m.hasCopiedAll(ctx, c):
			_ = admin.AlterMirror(ctx, c, "old", mirrorapi.Alter{Action: m.action}) // the next status has the outcome
		}
		return fmt.Errorf("the mirror is not promoted: %+v", *s)
	})
	if err != nil {
		return err
	}
	if m.action == mirrorapi.Failover {
		if len(aborted) != 1 {
			return fmt.Errorf("the failover reports the transactions %+v, want one", aborted)
		}
		if err := payer.EndTransaction(m.ctx, kgo.TryAbort); err != nil { // the logs are equal again
			return err
		}
	}
	if m.protocol == mirrorapi.RocketMQ {
		if err := m.sendLate(rounds); err != nil {
			return err
		}
	}
	for m.busy() && m.sleep(time.Second) {
	}
	m.calm()
	return m.audit()
}

// hasCopiedAll reports whether a failover would lose nothing.
func (m *migration) hasCopiedAll(ctx context.Context, c *client.Client) bool {
	ends, err := kadm.NewClient(m.source).ListEndOffsets(ctx, mirroredTopic)
	s, _ := admin.MirrorStatus(ctx, c, "old", mirrorapi.Query{Partitions: true})
	if err != nil || len(s.Topics) == 0 || slices.ContainsFunc(s.Topics[0].Details, func(p mirrorapi.Partition) bool {
		return p.Copied != ends[mirroredTopic][p.Partition].Offset
	}) {
		return false
	}
	queues, err := c.Queues(ctx, mirroredTopic)
	i := slices.IndexFunc(queues, func(q client.Queue) bool { return q.Partition == 0 })
	if err != nil || i < 0 {
		return false
	}
	committed, err := c.Committed(ctx, queues[i], movingGroup)
	return err == nil && committed == m.committed
}

// load writes records and transactions, and commits offsets. Before a failover, it leaves a transaction open.
func (m *migration) load(payer *kgo.Client, rounds int) error {
	for round := range rounds {
		plain := &kgo.Record{Key: []byte("plain"), Value: fmt.Append(nil, round)}
		err := errors.Join(m.source.ProduceSync(m.ctx, plain).FirstErr(), payer.BeginTransaction(),
			payer.ProduceSync(m.ctx, &kgo.Record{Partition: int32(round % 2), Value: plain.Value}).FirstErr())
		if round < rounds-1 || m.action != mirrorapi.Failover {
			err = errors.Join(err, payer.EndTransaction(m.ctx, round%3 != 0))
		}
		m.committed = plain.Offset + 1
		offsets := kadm.Offsets{}
		offsets.AddOffset(mirroredTopic, 0, m.committed, -1)
		if err := errors.Join(err, kadm.NewClient(m.source).CommitAllOffsets(m.ctx, movingGroup, offsets)); err != nil {
			return err
		}
		m.sleep(m.random.below(400 * time.Millisecond))
	}
	return nil
}

// sendLate stands in for the delayed messages that a source delivers after the promotion.
func (m *migration) sendLate(count int) error {
	for i := range count {
		if err := m.source.ProduceSync(m.ctx, &kgo.Record{Value: fmt.Append(nil, "late ", i)}).FirstErr(); err != nil {
			return err
		}
		m.sleep(m.random.below(400 * time.Millisecond))
	}
	return nil
}

// committedRecords writes a last record to each partition, and returns all committed records before it.
func (m *migration) committedRecords(ctx context.Context, host hostID) (all []string, _ error) {
	// The client holds a mutex while it requests a producer id, which would stop the virtual time.
	k := m.kafka(host, kgo.ConsumeTopics(mirroredTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.DisableIdempotentWrite())
	defer k.Close()
	last := []byte("last")
	if err := k.ProduceSync(ctx, &kgo.Record{Key: last}, &kgo.Record{Key: last, Partition: 1}).FirstErr(); err != nil {
		return nil, err
	}
	for ended := map[int32]bool{}; len(ended) < 2 && ctx.Err() == nil; {
		for _, r := range k.PollFetches(ctx).Records() {
			switch {
			case slices.Equal(r.Key, last):
				ended[r.Partition] = true
			case strings.HasPrefix(string(r.Value), "late"):
				all = append(all, string(r.Value))
			default:
				all = append(all,
					fmt.Sprintf("%d@%d %s=%s %d", r.Partition, r.Offset, r.Key, r.Value, r.Timestamp.UnixMilli()))
			}
		}
	}
	slices.Sort(all)
	return all, ctx.Err()
}

func (m *migration) audit() error {
	err := m.administer(func(ctx context.Context, c *client.Client, s *mirrorapi.Status) error {
		if s.Name == "" {
			return nil
		}
		m.sleep(6 * time.Second)
		if s.Lost > 0 { // the manager has seen the source's end offsets afterwards
			return fmt.Errorf("the mirror has lost records: %+v", *s)
		}
		r := mirrorapi.Alter{Action: mirrorapi.Delete}
		if m.action == mirrorapi.Failover || m.protocol == mirrorapi.RocketMQ { // the abort marker, or sendLate
			r.Findings = []string{"writes:" + mirroredTopic}
		}
		return admin.AlterMirror(ctx, c, "old", r)
	})
	if err != nil {
		return err
	}
	var got []string
	var offsets kadm.OffsetResponses
	err = m.retry(func(ctx context.Context, host hostID) (err error) {
		k := m.kafka(host)
		defer k.Close()
		if offsets, err = kadm.NewClient(k).FetchOffsets(ctx, movingGroup); err == nil {
			got, err = m.committedRecords(ctx, host)
		}
		return err
	})
	want, sourceErr := m.committedRecords(m.ctx, sourceHost)
	switch at := offsets[mirroredTopic][0].At; {
	case err != nil || sourceErr != nil:
		return errors.Join(err, sourceErr)
	case at != m.committed:
		return fmt.Errorf("the group is at offset %d, but at %d at the source", at, m.committed)
	case !slices.Equal(got, want):
		return fmt.Errorf("the copy has\n%q, but the source has\n%q", got, want)
	}
	return nil
}
