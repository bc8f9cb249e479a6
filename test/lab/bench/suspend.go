package bench

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/duolog/duolog/protocol/remoting/client"
)

// isolate resumes v and suspends the other servers that use CPU while idle.
func (v *server) isolate(ctx context.Context, servers []*server) error {
	for _, other := range servers {
		if other == v || !other.busyWhenIdle {
			continue
		}
		if err := syscall.Kill(other.pids[0], syscall.SIGSTOP); err != nil {
			return err
		}
		other.stopped = true
	}
	return v.resume(ctx)
}

// resume continues a suspended Apache RocketMQ and waits until the broker is registered with its name server, which may
// have expired it. The broker spends the first second catching up on its timers.
func (v *server) resume(ctx context.Context) error {
	if !v.stopped {
		return nil
	}
	if err := syscall.Kill(v.pids[0], syscall.SIGCONT); err != nil {
		return err
	}
	v.stopped = false
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	c, err := client.Dial(ctx, v.nameServer)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // read-only client
	for {
		time.Sleep(time.Second)
		if _, err := c.NewQueues(ctx, "bench"); err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// resumeAll resumes all suspended servers.
func resumeAll(ctx context.Context, servers []*server) (err error) {
	for _, v := range servers {
		err = errors.Join(err, v.resume(ctx))
	}
	return err
}
