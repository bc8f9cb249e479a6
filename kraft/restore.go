package kraft

import (
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// Files of a backup and of a directory that was made of one.
const (
	// BackupFile says what a directory with a backup has.
	BackupFile = "backup.json"
	// RestoredFile is in a data directory that was restored, until its first start has looked at what does not fit together.
	RestoredFile = "restored"
)

// ErrBackup says that a directory is no node's: it has a backup.
var ErrBackup = errors.New("the directory holds a backup")

// Restoration makes the data directory of a lone node of a cluster's metadata. The node has a replica of every shard, which is the only
// one. Other nodes join it with empty directories, and get replicas as those of any cluster do.
type Restoration struct {
	FS        vfs.FS
	From      string // the metadata log of a backup
	Dir       string // the data directory
	Node      image.NodeID
	ClusterID string // "": as it was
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

// Read reads the metadata and says which shards they need.
func (r *Restoration) Read() ([]RestoredShard, error) {
	m := newMachine()
	c := &savedImage{fs: r.FS, dir: r.From}
	if err := m.Restore(c); err != nil {
		return nil, err
	}
	cluster, ok := m.img.Cluster()
	if !ok {
		return nil, fmt.Errorf("%s: the backup has no cluster's metadata", r.From)
	}
	var err error
	if r.identity, err = r.identify(m.img); err != nil {
		return nil, err
	}
	changes := r.alone(m.img)
	if r.identity.ClusterID != cluster.ID {
		next := *cluster
		next.ID = r.identity.ClusterID
		changes = append(changes, &next)
	}
	var shards []RestoredShard
	for s := range m.img.Shards() {
		next := *s
		next.Replicas = []image.Replica{{Node: r.Node, ID: s.NextReplica}}
		next.NextReplica++
		next.Version++
		next.Settled, next.Retiring, next.Before, next.Behind, next.Leader = next.Version, nil, nil, nil, image.NoNode
		next.Pinned = false
		changes = append(changes, &next)
		shards = append(shards, RestoredShard{ID: s.ID, Name: s.Name, UID: raftlog.UID(s.UID), Replica: raftlog.ReplicaID(s.NextReplica), Term: raftlog.Term(s.Term)})
	}
	if r.img, err = m.img.Apply(changes...); err != nil {
		return nil, err
	}
	r.img = r.img.At(m.img.Version())
	r.state.Index, r.state.Term, r.state.Time = c.at.Index, c.at.Term, c.at.Time
	return shards, nil
}

// identify makes the new directory's identity. Its replica of the metadata log has an id that none has had.
func (r *Restoration) identify(img *image.Image) (id Identity, err error) {
	id = Identity{ClusterID: r.ClusterID, NodeID: r.Node, MetadataReplica: 2}
	if id.ClusterID == "" {
		id.ClusterID = img.ClusterID()
	}
	if q, known := img.Quorum(); known {
		id.MetadataReplica = raftlog.ReplicaID(q.Next)
	}
	id.Directory, err = newID(r.Rand)
	return id, err
}

// alone takes the other nodes away, and what was set on single nodes, such as addresses.
func (r *Restoration) alone(img *image.Image) (changes []image.Record) {
	for n := range img.Nodes() {
		changes = append(changes, image.RemoveNode(n.ID), image.RemoveSettings(n.ID))
	}
	member := image.Member{Replica: uint64(r.identity.MetadataReplica), Node: r.Node, Directory: r.identity.Directory, Voter: true}
	return append(changes, &image.Quorum{Next: member.Replica + 1, Members: []image.Member{member}})
}

// Write makes the metadata log and then, when all else is there, the identity file, without which no node starts.
func (r *Restoration) Write() error {
	m := newMachine()
	m.img = r.img
	for record := range r.img.Records() {
		m.dirty[string(image.RecordKey(record))] = struct{}{}
	}
	state := m.Freeze()
	r.state.Hash, r.state.Records = m.Hash(), state.Records
	err := raftlog.Found(raftlog.Config{
		FS: r.FS, Dir: path.Join(r.Dir, MetadataDir), UID: metadataUID(r.identity.ClusterID), Replica: r.identity.MetadataReplica,
	}, r.state)
	if err != nil {
		return fmt.Errorf("metadata log: %w", err)
	}
	if err := vfs.WriteFile(r.FS, path.Join(r.Dir, RestoredFile), []byte("look for committed offsets beyond their queues' ends\n")); err != nil {
		return err
	}
	return writeIdentity(r.FS, r.Dir, r.identity)
}

// Cluster is the id that the restored cluster has.
func (r *Restoration) Cluster() string { return r.identity.ClusterID }

// savedImage is a checkpoint in a directory that no node uses.
type savedImage struct {
	fs  vfs.FS
	dir string
	at  raftlog.CheckpointInfo
}

func (s *savedImage) Index() raftlog.Index { return s.at.Index }

func (s *savedImage) Records(yield func(key, value []byte) error) (err error) {
	s.at, err = raftlog.ReadCheckpoint(s.fs, s.dir, yield)
	return err
}
