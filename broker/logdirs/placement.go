package logdirs

import (
	"cmp"
	"slices"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// Of returns the directory of a shard's local replica, or the data directory if there is none.
func (l *Set) Of(id image.ShardID) *Dir {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.located[id].dir, l.all[0])
}

// Place returns the directory in which to open a shard's replica, and chooses one for a new replica.
func (l *Set) Place(id image.ShardID) *Dir {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d := l.located[id].dir; d == nil || d.Offline() {
		l.located[id] = location{dir: l.preferred()[0]}
	}
	return l.located[id].dir
}

// preferred orders the online directories for a new replica: those that are not nearly full come first, then those
// with fewer replicas, then those with more free space. The caller holds mu.
func (l *Set) preferred() []*Dir {
	replicas, states := l.replicaCounts(), map[*Dir]*diskspace.State{}
	online := slices.DeleteFunc(slices.Clone(l.all), (*Dir).Offline)
	for _, d := range online {
		states[d] = d.Disk.Monitor.State()
	}
	slices.SortStableFunc(online, func(a, b *Dir) int {
		return cmp.Or(cmp.Compare(states[a].Level, states[b].Level), cmp.Compare(replicas[a], replicas[b]),
			cmp.Compare(states[b].Writable, states[a].Writable))
	})
	return online
}

// Room returns the space for a new replica in the directory that it would get.
func (l *Set) Room() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.roomOn(l.preferred()[0])
}

// replicaCounts counts the replicas in each directory. The caller holds mu.
func (l *Set) replicaCounts() map[*Dir]int {
	counts := map[*Dir]int{}
	for _, at := range l.located {
		counts[at.dir]++
	}
	return counts
}

// Opened records a replica whose files are durable. It must precede the replica's first vote or acknowledgement.
func (l *Set) Opened(id image.ShardID, replica uint64, d *Dir) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.located[id] = location{d, replica, l.located[id].incoming}
	was, stored := l.manifest.Replicas[id], StoredReplica{replica, d.Absolute}
	if was == stored {
		return nil
	}
	l.manifest.Replicas[id] = stored
	err := l.save()
	if err != nil {
		l.manifest.Replicas[id] = was // the next attempt saves again
	}
	return err
}

// Remove deletes a shard's local replica. Its entry in the manifest is harmless, because its id is never used again.
func (l *Set) Remove(id image.ShardID) error {
	if d := l.Of(id); !d.Offline() {
		if err := l.opts.FS.RemoveAll(d.ShardDir(id)); err != nil && !l.FailsWith(d, err) {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.located, id)
	return nil
}

// roomOn returns only the space below the low watermark, so that a new replica does not bring the disk near its limit.
func (l *Set) roomOn(d *Dir) int64 {
	s := d.Disk.Monitor.State()
	if s.Total <= 0 {
		return placement.Unlimited
	}
	// An empty shard fits as long as writes are accepted.
	return min(max(s.Free-s.Total/100*int64(100-l.now().LowWatermark()), smallShard), s.Writable)
}

// smallShard is the size below which a shard may go to any node that accepts writes.
const smallShard = 1 << 20

// Reserve chooses a directory with room for a lost replica of the given size. Filling a disk would stop the healthy
// replicas on it. pending returns the bytes that another shard's replica has yet to write, given its reservation.
func (l *Set) Reserve(id image.ShardID, bytes int64, pending func(other image.ShardID, reserved int64) int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	reserved := map[*Dir]int64{}
	for other, at := range l.located {
		if other != id {
			reserved[at.dir] += pending(other, at.incoming)
		}
	}
	candidates := l.preferred()
	if d := l.located[id].dir; d != nil && !d.Offline() {
		candidates = []*Dir{d} // files of an older replica may be there, or this is a retry
	}
	for _, d := range candidates {
		if bytes <= l.roomOn(d)-reserved[d] {
			l.located[id] = location{dir: d, incoming: bytes}
			return true
		}
	}
	return false
}
