package shards

import (
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/image"
)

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

// In returns the shards whose open replica is in a directory.
func (s *Set) In(d *logdirs.Dir) (ids []image.ShardID) {
	for _, id := range s.IDs() {
		if s.dirs.Of(id) == d {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *Set) reportDirs(show metrics.Show) {
	for _, d := range s.dirs.All() {
		offline := 0.0
		if d.Offline() {
			offline = 1
		}
		show(dirOffline, offline, d.Absolute)
		show(dirReplicas, float64(len(s.In(d))), d.Absolute)
		if d.Offline() {
			continue
		}
		if free, total := d.Space(); total >= 0 {
			show(dirSize, float64(total), d.Absolute)
			show(dirFree, float64(free), d.Absolute)
		}
	}
	show(lostShards, float64(len(s.lostReplicas())))
}

// lostReplicas returns the names of the shards whose local replica is missing.
func (s *Set) lostReplicas() (names []string) {
	for shard := range s.meta.Image().Shards() {
		if r, kept := shard.KeptOn(s.id()); kept && s.dirs.Missing(shard.ID, r) != nil {
			names = append(names, shard.Name)
		}
	}
	return names
}
