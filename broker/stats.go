package broker

import (
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/diskspace"
)

// newStats creates the node's statistics collector. The shards must exist.
func newStats(b *Broker) *stats.Collector {
	return stats.New(b.ctx, stats.Node{
		Options: b.now, Metadata: b.meta, DataDir: b.fullestDir, Listeners: b.clientListeners,
		Disk:   func() *diskspace.Monitor { return b.dirs.Fullest().Disk.Monitor },
		Stores: b.shards.Stores, Outage: b.shards.UnavailablePartitions,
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

// fullestDir is node.DataDir for the directory that is closest to rejecting writes.
func (b *Broker) fullestDir() (dir string, free, total int64) {
	d := b.dirs.Fullest()
	free, total = d.Space()
	return d.Absolute, free, total
}
