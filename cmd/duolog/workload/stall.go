package workload

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/rocketcore/message"
)

// Clients silently retry when a broker rejects records temporarily. To explain such a stall, the workload probes the
// broker after probeAfter, and fails with the broker's error after stallTimeout.

// probeAfter is how long a stall lasts before the broker is probed.
const probeAfter = 3 * time.Second

// stallReason holds the last error returned by the broker.
type stallReason struct{ last atomic.Pointer[string] }

func (t *stallReason) note(description string) { t.last.Store(&description) }

// StallReason returns the broker's last error, or "" if there was none.
func (p *Progress) StallReason() string {
	if description := p.stall.last.Load(); description != nil {
		return *description
	}
	return ""
}

// awaitProgress stops a workload that has records in flight but gets no response for stallTimeout. probe fetches the
// broker's reason.
func (p *Progress) awaitProgress(ctx context.Context, probe func(context.Context) error, stop context.CancelCauseFunc) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for done, since := int64(-1), time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			if n := p.Records.Load(); n != done || p.sent.Load() == n {
				done, since = n, now
				continue
			}
			if now.Sub(since) >= stallTimeout {
				stop(p.stalled())
				return
			}
			if now.Sub(since) >= probeAfter {
				if err := probe(ctx); err != nil && ctx.Err() == nil {
					p.stall.note(err.Error())
				}
			}
		}
	}
}

func (p *Progress) stalled() error {
	err := fmt.Errorf("the broker has accepted no record for %v", stallTimeout)
	if reason := p.StallReason(); reason != "" {
		err = fmt.Errorf("%w: %s", err, reason)
	}
	return err
}

// probeWrite writes one record without retries and returns the broker's error.
func (b *kafkaBroker) probeWrite(ctx context.Context, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, probeAfter)
	defer cancel()
	c, err := admin.DialWith(ctx, b.options.Security, b.options.Address, clientID)
	if err != nil {
		return err
	}
	defer c.Close()
	record := message.Record{Timestamp: time.Now().UnixMilli(), Value: filler(b.options.Size)}
	return c.Write(ctx, topic, 0, message.Build([]message.Record{record}, message.BuildOptions{}), probeAfter)
}
