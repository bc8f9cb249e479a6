package workload

import (
	"context"
	"io"
	"sync"
	"time"
)

// senders is a producer that sends one request per message, with one goroutine per in-flight message.
type senders struct {
	connection io.Closer
	request    func(sendJob) (busy bool, err error)
	progress   *Progress
	work       chan sendJob
	running    sync.WaitGroup
	unsent     sync.WaitGroup // in-flight messages
}

type sendJob struct {
	ctx context.Context
	record
}

func newSenders(
	count int, connection io.Closer, progress *Progress, request func(sendJob) (busy bool, err error),
) *senders {
	p := &senders{connection: connection, request: request, progress: progress, work: make(chan sendJob)}
	for range count {
		p.running.Go(p.run)
	}
	return p
}

func (p *senders) run() {
	for s := range p.work {
		s.done(s.at, p.sendOne(s))
		p.unsent.Done()
	}
}

// busyWait is the backoff before resending a message that the broker rejected as busy.
const busyWait = 10 * time.Millisecond

// sendOne retries until the broker accepts the message. Apache RocketMQ rejects a request that was queued for 200 ms
// and expects the client to retry. Retries count toward latency.
func (p *senders) sendOne(s sendJob) error {
	for {
		busy, err := p.request(s)
		if !busy {
			return err
		}
		p.progress.Rejected.Add(1)
		p.progress.stall.note(err.Error())
		select {
		case <-time.After(busyWait):
		case <-s.ctx.Done():
			return err
		}
	}
}

func (p *senders) send(ctx context.Context, r record) {
	p.unsent.Add(1)
	p.work <- sendJob{ctx, r}
}

func (p *senders) flush(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		p.unsent.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *senders) close() {
	close(p.work)
	p.running.Wait()
	_ = p.connection.Close() // all responses have been read
}
