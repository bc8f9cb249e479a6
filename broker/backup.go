package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
)

// A backup is a copy of every log. Any node gives it: it asks others for the shards of which it has no replica.
//
// Each copy has what was committed in its log before it was made. The metadata come last: they know every topic whose records a shard
// has, and have handed out every producer id that one knows. What does not fit together, because shards are copied at different moments,
// are committed offsets beyond the end of a queue in another shard; see broker/restored.go.

// Backup is what a node offers.
type Backup struct {
	Cluster string      `json:"cluster"`
	Version string      `json:"version"` // of the node
	Logs    []BackupLog `json:"logs"`    // the metadata last
}

// BackupLog is the copy of one log.
type BackupLog struct {
	Log  string `json:"log"`  // its directory in a data directory
	Name string `json:"name"` // of the shard
	// Node has the replica. It is nil if that node, or the one that forwards the request, is of an earlier release.
	Node *int32 `json:"node,omitempty"`
	raftlog.Copy
}

// backupRequest is what a node asks another one, or a client asks any.
type backupRequest struct {
	Log    string `json:"log"`
	Copy   string `json:"copy,omitempty"` // "": make one
	File   string `json:"file,omitempty"` // "": end the copy
	Offset int64  `json:"offset,omitempty"`
	Bytes  int    `json:"bytes,omitempty"` // 0: the file has failed verification
}

func (r *backupRequest) ends() bool { return r.Copy != "" && r.File == "" }

// copied is a log of which copies can be made.
type copied interface {
	Copy(ctx context.Context) (*raftlog.Copy, error)
	ReadCopy(id, file string, off int64, buf []byte) (int, error)
	SuspectCopy(id, file string) error
	EndCopy(id string)
}

// OfferBackup makes copies of all logs and says as JSON what they consist of.
func (b *Broker) OfferBackup(ctx context.Context) ([]byte, error) {
	backup := Backup{Cluster: b.ClusterID(), Version: b.opts.Version}
	for {
		shards, err := b.copyShards(ctx, backup.Logs)
		backup.Logs = append(backup.Logs, shards...)
		var metadata *raftlog.Copy
		if err == nil {
			if metadata, err = b.meta.Copy(ctx); err != nil {
				err = fmt.Errorf("metadata: %w", err)
			}
		}
		if err != nil {
			b.endCopies(ctx, backup.Logs)
			return nil, err
		}
		if len(backup.Logs) == b.meta.Image().ShardCount() {
			last := BackupLog{Log: kraft.MetadataDir, Name: kraft.MetadataDir, Node: &b.opts.NodeID, Copy: *metadata}
			backup.Logs = append(backup.Logs, last)
			return json.Marshal(backup)
		}
		b.meta.EndCopy(metadata.ID) // a shard was made meanwhile
	}
}

// endCopies unpins the files of an offer that has failed, so that they do not hold up retention and packing.
func (b *Broker) endCopies(ctx context.Context, logs []BackupLog) {
	for _, l := range logs {
		if l.ID != "" {
			_, _ = b.backup(ctx, &backupRequest{Log: l.Log, Copy: l.ID}) // otherwise it expires
		}
	}
}

// copyShards makes copies, at the same time, of the shards that have none yet.
func (b *Broker) copyShards(ctx context.Context, done []BackupLog) (copies []BackupLog, err error) {
	var errs []error
	var mu sync.Mutex
	var copying sync.WaitGroup
	for shard := range b.meta.Image().Shards() {
		log := shardLog(shard.ID)
		if slices.ContainsFunc(done, func(l BackupLog) bool { return l.Log == log }) {
			continue
		}
		copying.Go(func() {
			c := BackupLog{Log: log, Name: shard.Name}
			answer, err := b.backup(ctx, &backupRequest{Log: log})
			if err == nil {
				err = json.Unmarshal(answer, &c)
			}
			mu.Lock()
			defer mu.Unlock()
			if copies = append(copies, c); err != nil {
				errs = append(errs, fmt.Errorf("shard %s: %w", shard.Name, err))
			}
		})
	}
	copying.Wait()
	slices.SortFunc(copies, func(a, b BackupLog) int { return strings.Compare(a.Log, b.Log) })
	return copies, errors.Join(errs...)
}

func shardLog(id image.ShardID) string { return kraft.ShardsDir + "/" + strconv.Itoa(int(id)) }

// ReadBackup reads a part of a copy's file, which ends where the answer is shorter than was asked for. Without a file it ends the copy.
// With 0 bytes it reports that the file has failed verification, which starts the replica's own check and repair.
func (b *Broker) ReadBackup(ctx context.Context, log, id, file string, off int64, bytes int) ([]byte, error) {
	if id == "" {
		return nil, errors.New("the request names no copy")
	}
	return b.backup(ctx, &backupRequest{Log: log, Copy: id, File: file, Offset: off, Bytes: bytes})
}

// backup answers for a log of this node, or has a node answer that has a replica.
func (b *Broker) backup(ctx context.Context, r *backupRequest) ([]byte, error) {
	if r.Log == kraft.MetadataDir {
		return b.answerBackup(ctx, b.meta, r)
	}
	number, err := strconv.ParseInt(strings.TrimPrefix(r.Log, kraft.ShardsDir+"/"), 10, 32)
	shard, known := b.meta.Image().Shard(image.ShardID(number))
	if err != nil || !known {
		return nil, fmt.Errorf("there is no log %q", r.Log)
	}
	// A replica that cannot make a copy leaves that to the others. A copy is where it was made: the others don't know it.
	var failed error
	if store, here := b.shards.store(shard.ID); here {
		answer, err := b.answerBackup(ctx, store.Log(), r)
		if err == nil && !r.ends() || r.File != "" && !errors.Is(err, raftlog.ErrCopyEnded) {
			return answer, err
		}
		failed = err
	}
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	for _, replica := range shard.Replicas {
		node, ok := b.meta.Image().Node(replica.Node)
		if !ok || node.Fenced || b.peers == nil || int32(node.ID) == b.opts.NodeID {
			continue
		}
		answer, err := b.peers.mesh.Call(ctx, int32(replica.Node), serviceBackup, true, body)
		if err == nil && !r.ends() {
			return answer, nil
		}
		if err != nil && (failed == nil || strings.Contains(failed.Error(), raftlog.ErrCopyEnded.Error())) {
			failed = err
		}
	}
	if r.ends() {
		return nil, nil // every replica was told to end it
	}
	return nil, cmp.Or(failed, errors.New("no node has a replica"))
}

// answerBackup serves other nodes.
func (p *peers) answerBackup(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	r := &backupRequest{}
	if err := json.Unmarshal(body, r); err != nil {
		return nil, err
	}
	number, err := strconv.ParseInt(strings.TrimPrefix(r.Log, kraft.ShardsDir+"/"), 10, 32)
	if err != nil || p.b.shards == nil {
		return nil, fmt.Errorf("there is no log %q here", r.Log)
	}
	store, here := p.b.shards.store(image.ShardID(number))
	if !here {
		return nil, fmt.Errorf("there is no log %q here", r.Log)
	}
	return p.b.answerBackup(ctx, store.Log(), r)
}

func (b *Broker) answerBackup(ctx context.Context, log copied, r *backupRequest) ([]byte, error) {
	switch {
	case r.Copy == "":
		c, err := log.Copy(ctx)
		if err != nil {
			return nil, err
		}
		return json.Marshal(struct {
			Node int32 `json:"node"`
			*raftlog.Copy
		}{b.opts.NodeID, c})
	case r.File == "":
		log.EndCopy(r.Copy)
		return nil, nil
	case r.Bytes == 0:
		return nil, log.SuspectCopy(r.Copy, r.File)
	case r.Bytes < 0 || r.Bytes > maxFilePart:
		return nil, fmt.Errorf("%d bytes of a file, it must be 1 to %d", r.Bytes, maxFilePart)
	}
	buf := make([]byte, r.Bytes)
	n, err := log.ReadCopy(r.Copy, r.File, r.Offset, buf)
	return buf[:n], err
}
