package kraft

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// Subdirectories of a data directory: the metadata log, and the shard logs, which the broker opens.
const (
	MetadataDir = "metadata"
	ShardsDir   = "shards"
)

// openDirectory reads the identity of a data directory and checks it against the configuration, or creates one if there
// is none. Nothing is written to a rejected directory.
func openDirectory(cfg *Config) (Identity, error) {
	id, found, err := readIdentity(cfg.FS, cfg.Dir)
	if err != nil {
		return id, err
	}
	if err := checkLevel(cfg.Dir, id.FeatureLevel, cfg.maxLevel); err != nil {
		return id, err
	}
	hasLog, err := exists(cfg.FS, path.Join(cfg.Dir, MetadataDir))
	if err != nil {
		return id, err
	}
	hasShards, err := exists(cfg.FS, path.Join(cfg.Dir, ShardsDir))
	if err != nil {
		return id, err
	}
	if _, err := cfg.FS.Size(path.Join(cfg.Dir, BackupFile)); err == nil {
		return id, reject(ErrBackup,
			"%s is a backup, not a data directory; restore it with duolog restore %s --data-dir DIR", cfg.Dir, cfg.Dir)
	}
	if !found {
		if hasLog || hasShards && cfg.Previous == nil {
			return id, reject(ErrIdentityMissing,
				"%s holds logs but no %s; restore that file or start with an empty directory",
				cfg.Dir, IdentityFile)
		}
		return makeDirectory(cfg)
	}
	if id.ClusterID == "" && (cfg.NodeID != id.NodeID || cfg.alone()) {
		// the node never joined a cluster, so the directory can be reused
		return makeDirectory(cfg)
	}
	if cfg.NodeID != id.NodeID {
		return id, reject(ErrOtherNode, "%s is the data directory of node %d, but node.id is %d",
			cfg.Dir, id.NodeID, cfg.NodeID)
	}
	switch {
	case id.ClusterID == "": // still waiting for its cluster to bootstrap
	case cfg.ClusterID != "" && cfg.ClusterID != id.ClusterID:
		return id, reject(ErrOtherCluster, "%s is a data directory of cluster %q, but cluster.id is %q",
			cfg.Dir, id.ClusterID, cfg.ClusterID)
	case id.registered() && !hasLog:
		return id, reject(ErrMetadataMissing, "%s has no %s directory, although node %d has run from it before",
			cfg.Dir, MetadataDir, id.NodeID)
	}
	return id, nil
}

// makeDirectory creates the identity of a new data directory and syncs the directory's entry. If several nodes
// bootstrap the cluster, the cluster id stays empty for now.
func makeDirectory(cfg *Config) (Identity, error) {
	id := Identity{NodeID: cfg.NodeID}
	var err error
	if id.Directory, err = newID(cfg.Rand); err != nil {
		return id, err
	}
	if p := cfg.Previous; p != nil {
		if cfg.alone() {
			return id, reject(ErrMetadataMissing, "%s has no metadata, but other log directories hold shards of "+
				"cluster %s; bring its disk back, or name the cluster's other nodes in "+
				"controller.quorum.bootstrap.servers, or empty all directories and restore a backup", cfg.Dir,
				p.ClusterID)
		}
		id.Directory = p.Directory
	}
	if cfg.alone() {
		id.ClusterID = cmp.Or(cfg.ClusterID, cfg.NewClusterID)
		id.MetadataReplica = 1
		id.Bare = cfg.Role == image.ControllerRole
		if id.ClusterID == "" {
			cluster, err := newID(cfg.Rand)
			if err != nil {
				return id, err
			}
			id.ClusterID = image.FormatUUID(cluster)
		}
	}
	if err := cfg.FS.MkdirAll(cfg.Dir); err != nil {
		return id, fmt.Errorf("creating data directory %s: %w", cfg.Dir, err)
	}
	if err := SyncParents(cfg.FS, cfg.Dir); err != nil {
		return id, fmt.Errorf("creating data directory %s: %w", cfg.Dir, err)
	}
	return id, writeIdentity(cfg.FS, cfg.Dir, id)
}

// SyncParents syncs every ancestor of a directory, because they may have been created with it. An unreadable ancestor
// was not created by this user.
func SyncParents(files vfs.FS, dir string) error {
	for dir = path.Clean(dir); dir != "." && dir != "/"; {
		dir = path.Dir(dir)
		err := files.SyncDir(dir)
		if errors.Is(err, fs.ErrPermission) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkDirectory compares the identity with the image from the same directory's metadata log. It detects a directory
// assembled from several others, and a copy whose twin has been started since.
func checkDirectory(dir string, id Identity, img *image.Image) error {
	if img.ClusterID() != id.ClusterID {
		return reject(ErrCopiedDirectory, "%s has cluster id %q in %s, but %q in its metadata log",
			dir, id.ClusterID, IdentityFile, img.ClusterID())
	}
	node, ok := img.Node(id.NodeID)
	switch {
	case !ok && id.Previous != image.UUID{}:
		return reject(ErrCopiedDirectory,
			"%s has registered node %d before, but the node is missing from its metadata log", dir, id.NodeID)
	case !ok:
		return nil
	case node.Directory != id.Directory:
		return reject(ErrCopiedDirectory, "%s has directory id %s, but node %d is registered with %s",
			dir, image.FormatUUID(id.Directory), id.NodeID, image.FormatUUID(node.Directory))
	case node.Incarnation != id.Incarnation && node.Incarnation != id.Previous:
		return reject(ErrCopiedDirectory, "%s: node %d has since been started from another copy of this directory", dir,
			id.NodeID)
	}
	return nil
}

// metadataUID returns the id of a cluster's metadata log: the same on all its voters, and unique per cluster.
func metadataUID(clusterID string) raftlog.UID {
	sum := sha256.Sum256([]byte("metadata log of cluster " + clusterID))
	return raftlog.UID(sum[:16])
}

// newID generates a version 4 UUID whose text does not start with "-", which command lines would parse as a flag
// (org.apache.kafka.common.Uuid.randomUuid).
func newID(random io.Reader) (id image.UUID, err error) {
	for {
		if _, err := io.ReadFull(random, id[:]); err != nil {
			return id, fmt.Errorf("generating an id: %w", err)
		}
		id[6] = id[6]&0x0f | 0x40
		id[8] = id[8]&0x3f | 0x80
		if image.FormatUUID(id)[0] != '-' {
			return id, nil
		}
	}
}

// exists reports whether a directory exists and is not empty.
func exists(files vfs.FS, dir string) (bool, error) {
	names, err := files.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading %s: %w", dir, err)
	}
	return len(names) > 0, nil
}
