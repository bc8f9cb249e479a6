package shards

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// loadMeter measures the partitions of the shards that this node leads, for the balancer. It samples only when it is
// asked, so a rate is the mean since the previous request.
type loadMeter struct {
	mu      sync.Mutex
	samples map[image.ShardID]*loadSample
}

type loadSample struct {
	store   *rocketcore.Store
	at      time.Time
	written map[message.Queue]int64
	rates   map[message.Queue]int64 // in the window that ended at this sample
}

func (m *loadMeter) measure(
	open map[image.ShardID]*rocketcore.Store, window time.Duration,
) map[image.ShardID]kraft.ShardLoad {
	m.mu.Lock()
	defer m.mu.Unlock()
	loads, samples := map[image.ShardID]kraft.ShardLoad{}, map[image.ShardID]*loadSample{}
	for id, store := range open {
		if _, leads := store.Leadership(); leads {
			samples[id], loads[id] = sampleLoad(store, m.samples[id], window)
		}
	}
	m.samples = samples
	return loads
}

func sampleLoad(store *rocketcore.Store, last *loadSample, window time.Duration) (*loadSample, kraft.ShardLoad) {
	var sizes []rocketcore.Size
	store.Queues().EachSize(func(s rocketcore.Size) { sizes = append(sizes, s) })
	if last == nil || last.store != store {
		last = &loadSample{}
	}
	if elapsed := time.Since(last.at); elapsed >= window {
		next := &loadSample{store, time.Now(), map[message.Queue]int64{}, map[message.Queue]int64{}}
		for _, s := range sizes {
			next.written[s.Queue] = s.Bytes
			if before, ok := last.written[s.Queue]; ok && s.Bytes > before {
				next.rates[s.Queue] = int64(float64(s.Bytes-before) / elapsed.Seconds())
			}
		}
		last = next
	}
	var load kraft.ShardLoad
	var all []kraft.PartitionLoad
	for _, s := range sizes {
		p := kraft.PartitionLoad{Topic: image.UUID(s.Queue.Topic), Partition: s.Queue.Number}
		p.Bytes, p.Rate = s.Local, last.rates[s.Queue]
		if p.Bytes+p.Rate > 0 {
			load.Bytes += p.Bytes
			load.Rate += p.Rate
			all = append(all, p)
		}
	}
	for _, heavier := range []func(a, b kraft.PartitionLoad) int{
		func(a, b kraft.PartitionLoad) int { return cmp.Compare(b.Rate, a.Rate) },
		func(a, b kraft.PartitionLoad) int { return cmp.Compare(b.Bytes, a.Bytes) },
	} {
		slices.SortStableFunc(all, heavier)
		n := min(len(all), placement.Heaviest)
		load.Heaviest, all = append(load.Heaviest, all[:n]...), all[n:]
	}
	return last, load
}

// Loads returns the load of each shard that this node leads. window is the shortest time over which a rate is taken.
func (s *Set) Loads(window time.Duration) map[image.ShardID]kraft.ShardLoad {
	return s.load.measure(s.Stores(), window)
}
