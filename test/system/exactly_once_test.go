package system

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

const exactlyOnceRecords = 1000

// TestExactlyOnce has several processors copy records between topics in transactions, some of them aborted, while the
// nodes are killed in turn. A read_committed consumer must see each record exactly once.
func TestExactlyOnce(t *testing.T) {
	for _, count := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d nodes", count), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			nodes, err := node.StartCluster(ctx, node.Options{Binary: node.Binary, DataDir: t.TempDir(),
				Args: []string{"--group-initial-rebalance-delay-ms=0"}}, count)
			must.OK(t, err)
			defer func() { killAll(nodes) }()
			seeds := make([]string, count)
			for i, n := range nodes {
				seeds[i] = n.Kafka
			}
			fill := newClient(t, seeds)
			admin := kadm.NewClient(fill)
			_, err = admin.CreateTopics(ctx, 6, -1, nil, "from", "to")
			must.OK(t, err)
			var records []*kgo.Record
			for i := range exactlyOnceRecords {
				records = append(records,
					&kgo.Record{Topic: "from", Key: []byte(strconv.Itoa(i)), Value: []byte(strconv.Itoa(i))})
			}
			must.OK(t, fill.ProduceSync(ctx, records...).FirstErr())

			var moved, aborted atomic.Int64
			moving, stop := context.WithCancel(ctx)
			var movers sync.WaitGroup
			for i := range 3 {
				movers.Go(func() { move(moving, t, seeds, fmt.Sprintf("mover-%d", i), &moved, &aborted) })
			}
			kill := func(i int) {
				nodes[i].Kill()
				nodes[i], err = node.Start(ctx, nodes[i].Again())
				must.OK(t, err)
			}
			for next := 0; moved.Load() < exactlyOnceRecords; next++ {
				select {
				case <-time.After(time.Second):
				case <-ctx.Done():
					t.Fatalf("only %d of %d records were moved", moved.Load(), exactlyOnceRecords)
				}
				if next < 9 {
					kill(next % count)
				}
			}
			stop()
			movers.Wait()
			if aborted.Load() == 0 {
				t.Error("no transaction was aborted")
			}
			mustHaveMoved(ctx, t, seeds)
		})
	}
}

func newClient(t *testing.T, seeds []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...)}, opts...)...)
	must.OK(t, err)
	t.Cleanup(client.Close)
	return client
}

// move consumes, produces and commits in transactions until ctx is done. It aborts every fifth transaction.
func move(ctx context.Context, t *testing.T, seeds []string, id string, moved, aborted *atomic.Int64) {
	for ctx.Err() == nil {
		session, err := kgo.NewGroupTransactSession(
			kgo.SeedBrokers(seeds...), kgo.TransactionalID(id), kgo.TransactionTimeout(20*time.Second),
			kgo.ConsumerGroup("movers"),
			kgo.ConsumeTopics("from"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.SessionTimeout(6*time.Second), kgo.RecordDeliveryTimeout(10*time.Second),
		)
		if err != nil {
			t.Error(err)
			return
		}
		err = moveSome(ctx, session, moved, aborted)
		if ctx.Err() == nil {
			t.Logf("%s restarts: %v", id, err)
		}
		session.Close()
	}
}

func moveSome(ctx context.Context, session *kgo.GroupTransactSession, moved, aborted *atomic.Int64) error {
	for n := 1; ; n++ {
		fetches := session.PollRecords(ctx, 5)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if fetches.NumRecords() == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		failed := kgo.AbortingFirstErrPromise(session.Client())
		fetches.EachRecord(func(r *kgo.Record) {
			session.Produce(ctx, &kgo.Record{Topic: "to", Key: r.Key, Value: r.Value}, failed.Promise())
		})
		commit := failed.Err() == nil && n%5 != 0
		committed, err := session.End(ctx, kgo.TransactionEndTry(commit))
		switch {
		case err != nil:
			return err
		case committed:
			moved.Add(int64(fetches.NumRecords()))
		default:
			aborted.Add(1)
		}
	}
}

// mustHaveMoved verifies the committed output.
func mustHaveMoved(ctx context.Context, t *testing.T, seeds []string) {
	t.Helper()
	reader := newClient(t, seeds, kgo.ConsumeTopics("to"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.KeepControlRecords()) // each partition ends with a control record
	ends, err := kadm.NewClient(reader).ListCommittedOffsets(ctx, "to")
	must.OK(t, errors.Join(err, ends.Error()))
	seen, read := map[string]int{}, map[int32]int64{}
	done := func() bool {
		whole := true
		ends.Each(func(o kadm.ListedOffset) { whole = whole && read[o.Partition] >= o.Offset })
		return whole
	}
	for !done() {
		fetches := reader.PollFetches(ctx)
		must.OK(t, fetches.Err0())
		fetches.EachRecord(func(r *kgo.Record) {
			read[r.Partition] = r.Offset + 1
			if !r.Attrs.IsControl() {
				seen[string(r.Value)]++
			}
		})
	}
	var wrong []string
	for i := range exactlyOnceRecords {
		if value := strconv.Itoa(i); seen[value] != 1 {
			wrong = append(wrong, fmt.Sprintf("%s: %d times", value, seen[value]))
		}
	}
	slices.Sort(wrong)
	if len(wrong) > 0 {
		t.Errorf("%d of %d records were not seen once: %.20q", len(wrong), exactlyOnceRecords, wrong)
	}
}
