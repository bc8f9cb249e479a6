package broker

import (
	"context"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/kraft/image"
)

// NodeStats describes a node's state.
type NodeStats struct {
	ID                       int32
	Version, DataDir         string
	DiskFree, DiskTotal      int64
	DiskFull, DiskNearlyFull bool
	DiskDaysLeft             float64 // 0: the logs are not growing
	Clients                  int
	Delayed, HalfMessages    int64
	Rates                    []Rate
}

// Rate is the number of messages per second that clients wrote and read.
type Rate struct {
	// ms; a multiple of sampleInterval, so that rates of different nodes can be summed
	Time        int64   `json:"time"`
	KafkaIn     float64 `json:"kafkaIn"`
	KafkaOut    float64 `json:"kafkaOut"`
	RocketMQIn  float64 `json:"rocketmqIn"`
	RocketMQOut float64 `json:"rocketmqOut"`
}

// Nodes returns the statistics of the nodes that respond.
func (a *API) Nodes(ctx context.Context, c Caller) ([]NodeStats, error) {
	if err := a.authorizeCluster(c, image.DescribeOp); err != nil {
		return nil, err
	}
	return a.collect(ctx, statsRequest{Nodes: true}).Nodes, nil
}

func (a *API) nodeStats() NodeStats {
	b, disk := a.b, a.b.disk.monitor.Refresh()
	n := NodeStats{ID: b.NodeID(), Version: b.opts.Version, DiskFull: b.disk.full() != nil}
	n.DataDir, n.DiskFree, n.DiskTotal = node{b}.DataDir()
	n.DiskNearlyFull = disk.Level > diskspace.Normal
	for _, l := range a.clientListeners() {
		n.Clients += l.wire.Connections()
	}
	for _, store := range a.ledShards() {
		n.Delayed, n.HalfMessages = n.Delayed+store.Pending(), n.HalfMessages+int64(store.PreparedCount())
	}
	var growth float64
	if n.Rates, growth = a.history.rates(); growth > 0 && disk.Total > 0 {
		n.DiskDaysLeft = float64(disk.Writable) / growth / (24 * time.Hour).Seconds()
	}
	return n
}

const (
	sampleInterval = 5 * time.Second
	keptSamples    = 121 // ten minutes
)

// history holds the latest samples of a node's counters.
type history struct {
	mu      sync.Mutex
	samples []sample
}

type sample struct {
	at                                               time.Time
	kafkaIn, kafkaOut, rocketIn, rocketOut, logBytes int64
}

// sample fills the history until ctx is done. All nodes sample at the same wall-clock times.
func (a *API) sample(ctx context.Context) {
	for {
		s := sample{at: time.Now()}
		s.kafkaIn, s.kafkaOut = a.b.fronts.groups.Records()
		s.rocketIn, s.rocketOut = a.b.fronts.rocket.Messages()
		for _, store := range *a.b.shards.open.Load() {
			s.logBytes += store.LogBytes()
		}
		a.history.add(s)
		select {
		case <-time.After(time.Until(s.at.Round(sampleInterval).Add(sampleInterval))):
		case <-ctx.Done():
			return
		}
	}
}

func (h *history) add(s sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(h.samples[max(len(h.samples)+1-keptSamples, 0):], s)
}

// rates returns the message rates, and the growth of the logs in bytes per second.
func (h *history) rates() (all []Rate, growth float64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := 1; i < len(h.samples); i++ {
		first, from, to := h.samples[0], h.samples[i-1], h.samples[i]
		rate := func(n int64) float64 { return float64(n) / to.at.Sub(from.at).Seconds() }
		all = append(all, Rate{
			to.at.Round(sampleInterval).UnixMilli(),
			rate(to.kafkaIn - from.kafkaIn), rate(to.kafkaOut - from.kafkaOut), rate(to.rocketIn - from.rocketIn),
			rate(to.rocketOut - from.rocketOut),
		})
		growth = float64(to.logBytes-first.logBytes) / to.at.Sub(first.at).Seconds()
	}
	return all, growth
}
