package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"

	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/test/harness/devices"
)

// runMQTT runs the workload of package devices until the faults are over, and checks its history.
func (c *clients) runMQTT() {
	w, k := c.w, c.w.newKafka("mqtt-audit", 60)
	k.topic = rules.DefaultTopic
	defer k.close()
	workload := devices.Start(w.ctx, devices.Config{Groups: 2, Pause: w.profile.think, Dialer: c.mqttDialer})
	defer workload.Stop()
	select {
	case <-c.closing:
	case <-w.ctx.Done():
		return
	}
	ctx, cancel := context.WithTimeout(w.ctx, w.profile.recoveryTimeout-requestTimeout)
	defer cancel()
	summary := ""
	err := workload.AwaitFlow(ctx)
	if err == nil {
		summary, err = workload.Finish(ctx, func(ctx context.Context, visit func(key, value string)) {
			for next := int64(0); ctx.Err() == nil && k.pause(); {
				records, _ := k.fetch(0, next) // retried
				for _, r := range records {
					visit(r.key, r.value)
					next = r.offset + 1
				}
			}
		})
	}
	if err != nil && w.ctx.Err() == nil {
		w.violate("%v", err)
	}
	w.event("%s", summary)
}

// mqttDialer gives a client its own machine, which connects to a random node each time.
func (c *clients) mqttDialer(number int) func(context.Context) (net.Conn, error) {
	machine, rng := c.w.net.attach(hostID(200+number)), rand.New(rand.NewPCG(c.w.seed, 200+uint64(number)))
	return func(ctx context.Context) (net.Conn, error) {
		return machine.Dial(ctx, fmt.Sprint(addressOf(faults.Pick(rng, c.w.nodes()...).host, mqttPort)))
	}
}
