package broker

import (
	"cmp"

	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// newStats creates the node's statistics collector. The shards must exist.
func newStats(b *Broker) *stats.Collector {
	return stats.New(b.ctx, stats.Node{
		Options: b.now, Metadata: b.meta, DataDir: b.fullestDir, Listeners: b.clientListeners,
		Disk:   func() *diskspace.Monitor { return b.dirs.Fullest().Disk.Monitor },
		Stores: func() map[image.ShardID]*rocketcore.Store { return *b.shards.open.Load() },
		Outage: func() (all, local int) {
			o := cmp.Or(b.shards.outage.Load(), &outage{})
			return o.count, o.held
		},
		Problems: b.fitness.Problems, Calls: b.calls,
	})
}

func (b *Broker) clientListeners() (all []stats.Listener) {
	for _, l := range b.listeners.All() {
		if l.ForClients() {
			all = append(all, stats.Listener{Listener: l.Wire, Name: l.Name, Protocol: l.Protocol})
		}
	}
	return all
}
