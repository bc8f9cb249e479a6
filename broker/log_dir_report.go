package broker

import (
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kafkacompat"
)

// LogDirs describes the node's log directories.
func (n node) LogDirs() (all []kafkacompat.LogDir) {
	for _, d := range n.b.dirs.All() {
		out := kafkacompat.LogDir{Path: d.Absolute, Offline: d.Offline(), Free: -1, Total: -1}
		if !out.Offline {
			out.Free, out.Total = d.Space()
		}
		for id := range *n.b.shards.open.Load() {
			if n.b.dirs.Of(id) == d {
				out.Shards = append(out.Shards, id)
			}
		}
		all = append(all, out)
	}
	return all
}

// fullestDir is node.DataDir for the directory that is closest to rejecting writes.
func (b *Broker) fullestDir() (dir string, free, total int64) {
	d := b.dirs.Fullest()
	free, total = d.Space()
	return d.Absolute, free, total
}

func dirFamily(name, help string) *metrics.Family {
	return &metrics.Family{Name: name, Help: help, Labels: []string{"dir"}}
}

var (
	dirOffline  = dirFamily("duolog_log_dir_offline", "1 if the log directory has failed.")
	dirReplicas = dirFamily("duolog_log_dir_replicas", "Open shard replicas in the log directory.")
	dirSize     = dirFamily("duolog_log_dir_size_bytes", "Size of the log directory's disk.")
	dirFree     = dirFamily("duolog_log_dir_free_bytes", "Free bytes on the log directory's disk.")
	lostShards  = &metrics.Family{Name: "duolog_replicas_lost",
		Help: "Replicas of this node that are in no online log directory, and are not being copied yet."}
)

func (s *shards) reportDirs(show metrics.Show) {
	for _, d := range (node{s.b}).LogDirs() {
		offline := 0.0
		if d.Offline {
			offline = 1
		}
		show(dirOffline, offline, d.Path)
		show(dirReplicas, float64(len(d.Shards)), d.Path)
		if d.Total >= 0 {
			show(dirSize, float64(d.Total), d.Path)
			show(dirFree, float64(d.Free), d.Path)
		}
	}
	show(lostShards, float64(len(s.lostReplicas())))
}

// lostReplicas returns the names of the shards whose local replica is missing.
func (s *shards) lostReplicas() (names []string) {
	for shard := range s.b.meta.Image().Shards() {
		if r, kept := shard.KeptOn(s.b.id()); kept && s.b.dirs.Missing(shard.ID, r) != nil {
			names = append(names, shard.Name)
		}
	}
	return names
}
