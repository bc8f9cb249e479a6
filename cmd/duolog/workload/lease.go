package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Lease consumes the topics from their start as a new group that acknowledges each record, for at most Options.Time.
// Timing starts at the first confirmed acknowledgement, because joining a group may take seconds. p may be nil.
func Lease(ctx context.Context, o Options, p *Progress) (Result, error) {
	if p == nil {
		p = NewProgress()
	}
	b, err := o.connect(ctx)
	if err != nil {
		return Result{}, err
	}
	defer b.close()
	group := fmt.Sprintf("%s-%08x", clientID, rand.Uint32())
	there, err := b.newGroup(ctx, group, o.topics())
	if err != nil {
		return Result{}, err
	}
	if there == 0 {
		return Result{}, fmt.Errorf("topic %s is empty", o.Topic)
	}
	var members sync.WaitGroup
	defer members.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := &failures{stop: cancel}
	silent := time.AfterFunc(stallTimeout, func() {
		cancel(fmt.Errorf("group %s received no record in %v", group, stallTimeout))
	})
	defer silent.Stop()
	began := sync.OnceValue(func() time.Time {
		silent.Stop()
		time.AfterFunc(o.Time, func() { cancel(errDone) })
		return time.Now()
	})
	var read atomic.Int64
	acked := func(records, bytes int) {
		began()
		read.Add(int64(bytes))
		if p.Records.Add(int64(records)) >= there {
			cancel(errDone)
		}
	}
	for range max(o.Clients, 1) {
		members.Go(func() { f.note(b.lease(ctx, group, o.topics(), acked)) })
	}
	<-ctx.Done()
	r := o.result("lease", p, max(time.Since(began()), time.Microsecond), false)
	r.Bytes = read.Load()
	return r, failed(ctx)
}
