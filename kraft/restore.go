package kraft

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
)

// Marker files of a backup and of a restored data directory.
const (
	// BackupFile is the manifest of a backup directory.
	BackupFile = "backup.json"
	// RestoredFile marks a restored data directory until its first start has reconciled the shards.
	RestoredFile = "restored"
)

// ErrBackup means that a directory holds a backup, not a node's data.
var ErrBackup = errors.New("the directory holds a backup")

// Restoration creates a single node's data directory from a cluster's metadata. The node holds the only replica of
// every shard. Other nodes join it with empty directories and receive replicas as in any cluster.
type Restoration struct {
	FromFS    vfs.FS // default: FS
	From      string // the metadata log of a backup
	FS        vfs.FS
	Dir       string // the data directory
	Node      image.NodeID
	ClusterID string // "": keep the backup's id
	Rand      io.Reader

	img      *image.Image
	identity Identity
	state    raftlog.State
}

// RestoredShard is a shard whose log Restoration expects in the data directory.
type RestoredShard struct {
	ID      image.ShardID
	Name    string
	UID     raftlog.UID
	Replica raftlog.ReplicaID
	Term    raftlog.Term // the highest that clients have seen
}

// Read reads the metadata and returns the shards that it requires.
func (r *Restoration) Read() ([]RestoredShard, error) {
	m := newMachine()
	c := &savedImage{fs: cmp.Or(r.FromFS, r.FS), dir: r.From}
	if err := m.Restore(c); err != nil {
		return nil, err
	}
	cluster, ok := m.img.Cluster()
	if !ok {
		return nil, fmt.Errorf("%s: the backup contains no cluster metadata", r.From)
	}
	err := checkLevel("the backup", cluster.FeatureLevel, controller.FeatureLevel)
	if err != nil {
		return nil, err
	}
	if r.identity, err = r.identify(m.img); err != nil {
		return nil, err
	}
	changes := r.singleNodeRecords(m.img)
	restored := *cluster
	restored.ID = r.identity.ClusterID
	if restored.Histories != "" {
		restored.BeginHistory(r.identity.Directory) // the original may still run, and must keep its objects
		restored.Store = ""                         // the store may have been replaced since the backup
	}
	changes = append(changes, &restored)
	// The copy of a move's target may be newer than that of its source.
	for t := range m.img.TopicsWithMoves() {
		next := *t
		next.Moves, next.Departures = nil, nil
		changes = append(changes, &next)
	}
	for s := range m.img.Slots() {
		if s.Phase == image.SlotCopying { // the target's copy may be newer than the source's
			changes = append(changes, controller.CancelSlots.Apply(s))
		}
	}
	var shards []RestoredShard
	for s := range m.img.Shards() {
		next := *s
		next.Replicas = []image.Replica{{Node: r.Node, ID: s.NextReplica}}
		next.NextReplica++
		next.Version++
		next.Settled = next.Version
		next.Retiring = nil
		next.Before = nil
		next.Behind = nil
		next.Leader = image.NoNode
		next.Pinned = false
		changes = append(changes, &next)
		shards = append(shards, RestoredShard{
			ID: s.ID, Name: s.Name, UID: raftlog.UID(s.UID), Replica: raftlog.ReplicaID(s.NextReplica),
			Term: raftlog.Term(s.Term),
		})
	}
	if r.img, err = m.img.Apply(changes...); err != nil {
		return nil, err
	}
	r.img = r.img.At(m.img.Version())
	r.state.Index = c.at.Index
	r.state.Term = c.at.Term
	r.state.Time = c.at.Time
	return shards, nil
}

// identify creates the new directory's identity, with a metadata replica id that was never used.
func (r *Restoration) identify(img *image.Image) (id Identity, err error) {
	id = Identity{ClusterID: cmp.Or(r.ClusterID, img.ClusterID()), NodeID: r.Node, MetadataReplica: 2}
	id.FeatureLevel = recordedLevel(img.FeatureLevel())
	if q, known := img.Quorum(); known {
		id.MetadataReplica = raftlog.ReplicaID(q.Next)
	}
	id.Directory, err = newID(r.Rand)
	return id, err
}

// singleNodeRecords removes all nodes and their per-node settings, such as addresses, and makes this node the only
// voter.
func (r *Restoration) singleNodeRecords(img *image.Image) (changes []image.Record) {
	for n := range img.Nodes() {
		changes = append(changes, image.RemoveNode(n.ID), image.RemoveSettings(n.ID))
	}
	member := image.Member{
		Replica: uint64(r.identity.MetadataReplica), Node: r.Node, Directory: r.identity.Directory, Voter: true,
	}
	return append(changes, &image.Quorum{Next: member.Replica + 1, Members: []image.Member{member}})
}

// Write creates the metadata log and, last, the identity file, without which no node starts.
func (r *Restoration) Write() error {
	m := newMachine()
	m.img = r.img
	for record := range r.img.Records() {
		m.dirty[string(image.RecordKey(record))] = struct{}{}
	}
	state := m.Freeze()
	r.state.Hash, r.state.Records = m.Hash(), state.Records
	err := raftlog.Create(raftlog.Config{
		FS: r.FS, Dir: path.Join(r.Dir, MetadataDir), UID: metadataUID(r.identity.ClusterID),
		Replica: r.identity.MetadataReplica,
	}, r.state)
	if err != nil {
		return fmt.Errorf("metadata log: %w", err)
	}
	if err := vfs.WriteFile(r.FS, path.Join(r.Dir, RestoredFile),
		[]byte("look for committed offsets beyond their queues' ends\n")); err != nil {
		return err
	}
	return writeIdentity(r.FS, r.Dir, r.identity)
}

// Cluster returns the id of the restored cluster.
func (r *Restoration) Cluster() string { return r.identity.ClusterID }

// Image returns the metadata of the restored cluster.
func (r *Restoration) Image() *image.Image { return r.img }

// savedImage is a checkpoint in a directory that no node uses.
type savedImage struct {
	fs  vfs.FS
	dir string
	at  logoffline.CheckpointInfo
}

func (s *savedImage) Index() raftlog.Index { return s.at.Index }

func (s *savedImage) Records(yield func(key, value []byte) error) (err error) {
	s.at, err = logoffline.ReadCheckpoint(s.fs, s.dir, yield)
	return err
}
