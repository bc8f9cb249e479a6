package stats

import (
	"context"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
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
	Problems                 []Problem `json:",omitempty"`
}

// Rate is the number of messages per second that clients wrote and read.
type Rate struct {
	// ms; a multiple of sampleInterval, so that rates of different nodes can be summed
	Time        int64   `json:"time"`
	KafkaIn     float64 `json:"kafkaIn"`
	KafkaOut    float64 `json:"kafkaOut"`
	RocketMQIn  float64 `json:"rocketmqIn"`
	RocketMQOut float64 `json:"rocketmqOut"`
	MQTTIn      float64 `json:"mqttIn"`
	MQTTOut     float64 `json:"mqttOut"`
}

func (s *Collector) nodeStats() NodeStats {
	o := s.node.Options()
	disk := s.node.Disk().Refresh()
	n := NodeStats{ID: o.NodeID, Version: o.Version, DiskFull: disk.Level >= diskspace.Full}
	n.DataDir, n.DiskFree, n.DiskTotal = s.node.DataDir()
	n.Problems = s.node.Problems()
	n.DiskNearlyFull = disk.Level > diskspace.Normal
	for _, l := range s.node.Listeners() {
		n.Clients += l.Connections()
	}
	for _, store := range s.ledShards() {
		n.Delayed += store.Timers().Pending()
		n.HalfMessages += int64(store.HalfMessages().Count())
	}
	var growth float64
	n.Rates, growth = s.history.rates()
	if growth > 0 && disk.Total > 0 {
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
	at                                                                time.Time
	kafkaIn, kafkaOut, rocketIn, rocketOut, mqttIn, mqttOut, logBytes int64
}

// Sample fills the history until ctx is done. All nodes sample at the same wall-clock times.
func (s *Collector) Sample(ctx context.Context) {
	for {
		now := sample{at: time.Now()}
		now.kafkaIn, now.kafkaOut = s.kafka.Records()
		now.rocketIn, now.rocketOut = s.service.Traffic.Sent.Load(), s.service.Traffic.Delivered.Load()
		now.mqttIn, now.mqttOut = s.service.Traffic.MQTTIn.Load(), s.service.Traffic.MQTTOut.Load()
		for _, store := range s.node.Stores() {
			now.logBytes += store.Space().LogBytes()
		}
		s.history.add(now)
		select {
		case <-time.After(time.Until(now.at.Round(sampleInterval).Add(sampleInterval))):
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
		first := h.samples[0]
		from := h.samples[i-1]
		to := h.samples[i]
		rate := func(n int64) float64 { return float64(n) / to.at.Sub(from.at).Seconds() }
		all = append(all, Rate{
			to.at.Round(sampleInterval).UnixMilli(),
			rate(to.kafkaIn - from.kafkaIn), rate(to.kafkaOut - from.kafkaOut), rate(to.rocketIn - from.rocketIn),
			rate(to.rocketOut - from.rocketOut), rate(to.mqttIn - from.mqttIn), rate(to.mqttOut - from.mqttOut),
		})
		growth = float64(to.logBytes-first.logBytes) / to.at.Sub(first.at).Seconds()
	}
	return all, growth
}
