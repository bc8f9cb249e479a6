package workload

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/rocketcore/message"
)

// A broker that takes no records for a while may take some later, so clients try again, and say nothing. Whoever measures wants to
// know: after a moment the broker is asked why, and after patience the load ends with what it said.

// moment is how long a broker may take no record before it is asked why.
const moment = 3 * time.Second

// trouble is what a broker answered last that was not what a client wanted.
type trouble struct{ last atomic.Pointer[string] }

func (t *trouble) note(what string) { t.last.Store(&what) }

// Trouble is why the broker takes nothing, as far as it said; "" if it said nothing.
func (p *Progress) Trouble() string {
	if what := p.trouble.last.Load(); what != nil {
		return *what
	}
	return ""
}

// awaitProgress ends a load that waits for answers and gets none for patience. Ask lets the broker say why it takes no record.
func (p *Progress) awaitProgress(ctx context.Context, ask func(context.Context) error, stop context.CancelCauseFunc) {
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
			if now.Sub(since) >= patience {
				stop(p.stalled())
				return
			}
			if now.Sub(since) >= moment {
				if err := ask(ctx); err != nil && ctx.Err() == nil {
					p.trouble.note(err.Error())
				}
			}
		}
	}
}

func (p *Progress) stalled() error {
	err := fmt.Errorf("the broker has taken no record for %v", patience)
	if why := p.Trouble(); why != "" {
		err = fmt.Errorf("%w: %s", err, why)
	}
	return err
}

// refusal writes one record past the client that tries again, and returns the broker's own words if it takes none.
func (b *kafkaBroker) refusal(ctx context.Context, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, moment)
	defer cancel()
	c, err := admin.DialBy(ctx, b.options.Security, b.options.Address, clientID)
	if err != nil {
		return err
	}
	defer c.Close()
	record := message.Record{Timestamp: time.Now().UnixMilli(), Value: filler(b.options.Size)}
	return c.Write(ctx, topic, 0, message.Build([]message.Record{record}, message.BuildOptions{}), moment)
}
