package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// restore makes a data directory of a backup.
type restore struct {
	dial
	fs        vfs.Disk
	from      string
	dataDir   string
	node      int32
	clusterID string
}

// restoringFile is in a directory as long as a restore is under way; without the identity file no node takes it for its own.
const restoringFile = "restoring"

// restored is what the verb says.
type restored struct {
	Directory string    `json:"directory"`
	Cluster   string    `json:"cluster"`
	Node      int32     `json:"node"`
	Time      time.Time `json:"time"` // of the backup
	Bytes     int64     `json:"bytes"`
	Shards    int       `json:"shards"`
}

func newRestore() *cobra.Command {
	r := &restore{}
	cmd := &cobra.Command{
		Use:   "restore BACKUP",
		Short: "Make a node's data directory of a backup",
		Long: `Make a node's data directory of a backup.

BACKUP is a directory that duolog backup has made, or the one that has them all: then the newest is taken. Every byte is checked. The node that
starts on the data directory is the whole cluster, with all topics, records, groups and settings; further nodes join it with empty directories and
get replicas. However many nodes there were, one is enough to come back.`,
		Example: "  duolog restore /backups/orders --data-dir /var/lib/duolog\n  duolog start --data-dir /var/lib/duolog",
		Args:    exactly("a backup"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.node < 0 {
				return fmt.Errorf("%w: --node-id is %d, it can't be negative", errUsage, r.node)
			}
			r.from = args[0]
			done, err := r.make()
			if err != nil {
				return err
			}
			return r.say(cmd.OutOrStdout(), done, "%s has %s of cluster %s as it was at %s\nstart it: duolog start --data-dir %[1]s --node-id %[5]d",
				text.Escape(done.Directory), size(done.Bytes), text.Escape(done.Cluster), done.Time.Local().Format(time.DateTime), done.Node)
		},
	}
	cmd.Flags().StringVar(&r.dataDir, "data-dir", "data", "data directory to make; it must be empty")
	cmd.Flags().Int32Var(&r.node, "node-id", 1, "id of the node that will run there")
	cmd.Flags().StringVar(&r.clusterID, "cluster-id", "", "another id for the cluster, if the old one still runs; default: as it was")
	cmd.Flags().StringVarP(&r.output, "output", "o", "text", "text or json")
	return cmd
}

func (r *restore) make() (*restored, error) {
	facts, err := r.choose()
	if err != nil {
		return nil, err
	}
	if err := r.claim(); err != nil {
		return nil, err
	}
	lock, err := r.fs.Lock(path.Join(r.dataDir, "lock"), "a restore (duolog restore)")
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	defer func() { _ = lock.Close() }()
	done := &restored{Directory: r.dataDir, Node: r.node, Time: facts.Time, Shards: len(facts.Logs) - 1}
	for _, l := range facts.Logs {
		done.Bytes += l.bytes()
	}
	if free, _, err := r.fs.Space(r.dataDir); err == nil && free < uint64(done.Bytes) {
		return nil, fmt.Errorf("%s has room for %s, the backup has %s: %w", r.dataDir, size(int64(free)), size(done.Bytes), vfs.ErrNoSpace)
	}
	metadata, shards, err := planRestore(r.fs, r.from, &facts, restoreTarget{r.dataDir, r.node, r.clusterID})
	if err != nil {
		return nil, err
	}
	for _, s := range shards {
		name := s.log.Log
		if err := r.copyLog(s.log); err != nil {
			return nil, err
		}
		config := raftlog.Config{
			FS: r.fs, Dir: path.Join(r.dataDir, name), UID: s.UID, Replica: s.Replica, Logger: slog.New(slog.DiscardHandler),
		}
		if err := raftlog.Restore(config, s.Term); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if err := errors.Join(syncTree(r.fs, path.Join(r.dataDir, kraft.ShardsDir)), metadata.Write()); err != nil {
		return nil, err
	}
	done.Cluster = metadata.Cluster()
	return done, errors.Join(r.fs.Remove(path.Join(r.dataDir, restoringFile)), r.fs.SyncDir(r.dataDir))
}

// restoreTarget is the node that a backup is restored to.
type restoreTarget struct {
	dataDir   string
	node      int32
	clusterID string
}

// restoreShard is a shard of a backup's metadata, with its files.
type restoreShard struct {
	kraft.RestoredShard
	log *backupLog
}

// planRestore reads a backup's metadata and finds the log of every shard. It writes nothing, so a backup ends with it.
func planRestore(fs vfs.FS, from string, facts *backupFacts, to restoreTarget) (*kraft.Restoration, []restoreShard, error) {
	metadata := &kraft.Restoration{
		FS: fs, From: path.Join(from, kraft.MetadataDir), Dir: to.dataDir, Node: image.NodeID(to.node),
		ClusterID: to.clusterID, Rand: rand.Reader,
	}
	needed, err := metadata.Read()
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", metadata.From, err)
	}
	var shards []restoreShard
	for _, s := range needed {
		name := path.Join(kraft.ShardsDir, fmt.Sprint(s.ID))
		i := slices.IndexFunc(facts.Logs, func(l backupLog) bool { return l.Log == name })
		if i < 0 {
			return nil, nil, fmt.Errorf("%s: the backup lacks shard %s", from, s.Name)
		}
		shards = append(shards, restoreShard{s, &facts.Logs[i]})
	}
	return metadata, shards, nil
}

// choose finds the backup, the newest if a directory of several is given.
func (r *restore) choose() (backupFacts, error) {
	if _, err := r.fs.Size(path.Join(r.from, kraft.BackupFile)); errors.Is(err, vfs.ErrNotExist) {
		names, err := r.fs.List(r.from)
		if err != nil {
			return backupFacts{}, err
		}
		newest := ""
		for _, name := range names {
			if _, err := time.Parse(backupLayout, name); err == nil {
				newest = name
			}
		}
		if newest == "" {
			return backupFacts{}, fmt.Errorf("%s has no backup that is whole", r.from)
		}
		r.from = path.Join(r.from, newest)
	} else if strings.HasSuffix(path.Clean(r.from), partialSuffix) {
		return backupFacts{}, fmt.Errorf("%s was not finished: run duolog backup again, or take an older one", r.from)
	}
	return readBackupFacts(r.fs, r.from)
}

// claim refuses a directory with anything in it that an interrupted restore has not left.
func (r *restore) claim() error {
	if err := r.fs.MkdirAll(r.dataDir); err != nil {
		return err
	}
	names, err := r.fs.List(r.dataDir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == "lost+found" })
	interrupted := slices.Contains(names, restoringFile) && !slices.Contains(names, kraft.IdentityFile)
	if len(names) > 0 && !interrupted {
		return fmt.Errorf("%s is not empty: a restore replaces nothing; name another --data-dir, or move away what is there", r.dataDir)
	}
	if err := vfs.WriteFile(r.fs, path.Join(r.dataDir, restoringFile), []byte("from "+r.from+"\n")); err != nil {
		return err
	}
	return errors.Join(r.fs.RemoveAll(path.Join(r.dataDir, kraft.ShardsDir)), r.fs.RemoveAll(path.Join(r.dataDir, kraft.MetadataDir)))
}

// copyLog copies a log's files and compares them with what the backup says of them.
func (r *restore) copyLog(l *backupLog) error {
	for _, f := range l.Files {
		if !cleanName(l.Log) || !cleanName(f.Name) {
			return fmt.Errorf("the backup names a file %q", path.Join(l.Log, f.Name))
		}
		from, to := path.Join(r.from, l.Log, f.Name), path.Join(r.dataDir, l.Log, f.Name)
		if err := r.fs.MkdirAll(path.Dir(to)); err != nil {
			return err
		}
		file, err := r.fs.Create(to)
		if err != nil {
			return err
		}
		at, sum := int64(0), uint32(0)
		err = readParts(r.fs, from, func(p []byte) error {
			_, err := file.WriteAt(p, at)
			at, sum = at+int64(len(p)), crc32c.Update(sum, p)
			return err
		})
		if err == nil && (at != f.Bytes || sum != f.CRC) {
			err = fmt.Errorf("%s is damaged: it has %d bytes with checksum %08x, and had %d with %08x; take an older backup", from, at, sum, f.Bytes, f.CRC)
		}
		if err == nil {
			err = file.Sync()
		}
		if err = errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}
