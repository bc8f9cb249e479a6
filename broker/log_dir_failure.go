package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/raftlog"
)

// A failed log directory goes offline until the next start. Its replicas are closed, get new ids, and are copied from
// their shards' leaders into the other directories. A failure of the data directory stops the node, because the
// metadata log is there.

const (
	// dirProbeInterval is the period at which a directory is written to, so that an idle disk's failure is noticed.
	dirProbeInterval = 5 * time.Second
	probeFile        = "probe"
)

// probe returns an error if a directory's disk has failed or was unmounted.
func (l *logDirs) probe(d *logDir) error {
	err := d.fitness.activity.Track(func() error { return l.writeProbe(d) })
	for _, exhausted := range []error{vfs.ErrNoSpace, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if errors.Is(err, exhausted) {
			return nil
		}
	}
	return err
}

// writeProbe overwrites the probe file in place, so that its sync costs as much as that of a log.
func (l *logDirs) writeProbe(d *logDir) error {
	fs, name := l.b.opts.FS, path.Join(d.path, probeFile)
	if _, err := fs.Size(path.Join(d.path, lockFile)); err != nil {
		return err
	}
	file, err := fs.OpenReadWrite(name)
	if errors.Is(err, vfs.ErrNotExist) {
		file, err = fs.Create(name)
	}
	if err != nil {
		return err
	}
	_, err = file.WriteAt([]byte("written to detect a failed disk\n"), 0)
	if err == nil {
		err = d.fitness.activity.Sync(file.SyncData)
	}
	return errors.Join(err, file.Close())
}

// failsWith takes a directory offline if its disk is the cause of err, and reports whether it is offline.
func (l *logDirs) failsWith(d *logDir, err error) bool {
	if d != l.all[0] && !d.offline() && (errors.Is(err, syscall.EIO) || l.probe(d) != nil) {
		l.setOffline(d, err)
	}
	return d.offline()
}

func (l *logDirs) setOffline(d *logDir, cause error) {
	if d.failure.CompareAndSwap(nil, &cause) {
		l.b.log.Error("log directory is offline; replace its disk and restart the node", "dir", d.path, "err", cause)
	}
}

// problem describes the offline directories, or returns "".
func (l *logDirs) problem() string {
	var problems []string
	for _, d := range l.all {
		if cause := d.failure.Load(); cause != nil {
			problems = append(problems, fmt.Sprintf("log directory %s is offline: %v", d.path, *cause))
		}
	}
	return strings.Join(problems, "; ")
}

// fullDisks describes the directories whose disks reject writes for lack of space, or returns "".
func (l *logDirs) fullDisks() string {
	var reasons []string
	for _, d := range l.all {
		if !d.offline() && d.disk.full() != nil {
			reasons = append(reasons, fmt.Sprintf("the disk of log directory %s is full", d.absolute))
		}
	}
	return strings.Join(reasons, "; ")
}

// missing returns an error if a replica has existed on this node and is in no online directory.
func (l *logDirs) missing(id image.ShardID, replica image.Replica) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, stored := l.located[id], l.manifest.Replicas[id]
	if !l.tracked || stored.ID != replica.ID || at.dir != nil && !at.dir.offline() && at.replica >= replica.ID {
		return nil
	}
	return fmt.Errorf("the replica was in log directory %s, which is offline, empty or no longer configured",
		stored.Dir)
}

// watchDir probes a directory until it is offline, and then closes its replicas.
func (s *shards) watchDir(ctx context.Context, d *logDir) {
	for range ticks.Every(ctx, dirProbeInterval) {
		if d.offline() {
			s.closeOffline()
		} else if err := s.b.dirs.probe(d); err != nil {
			s.b.dirs.setOffline(d, err)
			s.closeOffline()
		}
	}
}

// failShard handles an error that a replica cannot recover from. It costs the replica's directory if that disk has
// failed, and otherwise the node.
func (s *shards) failShard(id image.ShardID, err error) {
	if s.b.dirs.failsWith(s.b.dirs.of(id), err) {
		s.closeOffline()
	} else {
		s.b.fail(err)
	}
}

// closeOffline closes the replicas in offline directories, and makes follow rebuild them.
func (s *shards) closeOffline() {
	s.closing.Lock()
	defer s.closing.Unlock()
	for id, store := range *s.open.Load() {
		if !s.b.dirs.of(id).offline() {
			continue
		}
		if s.b.peers != nil {
			s.b.peers.detach(store.Log().UID())
		}
		s.remove(id)
		s.again.Notify()
		s.b.run(func(context.Context) { _ = store.Close() }) // may block on the disk, whose failure is known
	}
}

const (
	// rebuildInterval is the delay between attempts to replace a lost replica.
	rebuildInterval = 500 * time.Millisecond
	// spaceRetryAttempts is the number of intervals between attempts while no directory has enough space.
	spaceRetryAttempts = 20
)

var errNoRoom = errors.New("no log directory has enough free space; add a disk, or drain the node")

// rebuildInBackground gives a lost replica a new id as soon as that is safe, after which follow creates it. The node
// serves its other shards meanwhile.
func (s *shards) rebuildInBackground(shard *image.Shard, replica image.Replica, cause error) {
	s.setRepairing(shard.ID, true)
	s.b.run(func(ctx context.Context) {
		defer s.setRepairing(shard.ID, false)
		s.b.integrity.Forget(s.dir(shard.ID))
		var blocked health.Condition
		skip := 0
		for range ticks.Every(ctx, rebuildInterval) {
			now, exists := s.b.meta.Image().Shard(shard.ID)
			if !exists || !s.keeps(shard.ID, replica.ID) {
				return
			}
			skip = max(skip-1, 0)
			if skip > 0 {
				continue
			}
			err := s.renew(ctx, now, replica)
			if err == nil {
				s.renewed.Add(1)
				s.b.log.Warn("recreating replica from the other replicas", "shard", shard.Name, "why", cause)
				return
			}
			after := quorumChecks
			if errors.Is(err, errNoRoom) {
				skip, after = spaceRetryAttempts, 1
			}
			if raised, _ := blocked.Update(err.Error(), after); raised && ctx.Err() == nil {
				s.b.log.Error("lost replica cannot be recreated", "shard", shard.Name, "why", cause, "err", err)
			}
		}
	})
}

// renew reserves space for a replica's successor, and assigns it an id.
func (s *shards) renew(ctx context.Context, shard *image.Shard, replica image.Replica) error {
	switch {
	case len(shard.Replicas)+len(shard.Retiring) == 1:
		return errors.New("the shard has no other replica, and is offline; bring its disk back and restart the node, " +
			"or restore a backup")
	case shard.Leader == s.b.id() || shard.Leader == image.NoNode:
		return errors.New("the shard has no leader on another node")
	}
	ctx, cancel := context.WithTimeout(ctx, recreateTimeout)
	defer cancel()
	report, err := s.b.meta.Placement(ctx, false)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(report.Shards, func(r placement.ShardReport) bool { return r.Name == shard.Name })
	if i >= 0 && !s.reserve(shard.ID, report.Shards[i].Bytes) {
		return errNoRoom
	}
	_, err = s.b.meta.Propose(ctx, &controller.RenewReplica{Shard: shard.ID, Node: s.b.id(), Replica: replica.ID})
	return err
}

// reserve chooses a directory with room for a lost replica. Filling a disk would stop the healthy replicas on it.
func (s *shards) reserve(id image.ShardID, bytes int64) bool {
	l, img := s.b.dirs, s.b.meta.Image()
	l.mu.Lock()
	defer l.mu.Unlock()
	others, reserved := maps.Clone(l.located), map[*logDir]int64{}
	delete(others, id)
	for other, at := range others {
		shard, exists := img.Shard(other)
		if store, open := s.store(other); !open {
			reserved[at.dir] += at.incoming
		} else if exists && shard.Moving() {
			reserved[at.dir] += max(at.incoming-store.Space().DiskBytes(), 0)
		}
	}
	candidates := l.preferred()
	if d := l.located[id].dir; d != nil && !d.offline() {
		candidates = []*logDir{d} // files of an older replica may be there, or this is a retry
	}
	for _, d := range candidates {
		if bytes <= s.b.roomOn(d)-reserved[d] {
			l.located[id] = location{dir: d, incoming: bytes}
			return true
		}
	}
	return false
}

// dirOf returns the directory of a log's local replica, or the data directory.
func (b *Broker) dirOf(log []byte) *logDir {
	if meta := b.metadata.Load(); meta != nil && len(log) == len(raftlog.UID{}) {
		for shard := range meta.Image().Shards() {
			if shard.UID == image.UUID(log) {
				return b.dirs.of(shard.ID)
			}
		}
	}
	return b.dirs.all[0]
}
