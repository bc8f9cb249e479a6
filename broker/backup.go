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
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
)

// A backup is a copy of every log. Any node can serve it, and forwards requests for shards without a local replica.
//
// Each copy contains the entries committed before it was made. The metadata log is copied last, so it contains every
// topic and producer id that a shard refers to. Shards are copied at different times, so a committed offset may lie
// beyond the end of a queue in another shard; see broker/restore.go.

// backupRequest is a backup request from a client or from another node.
type backupRequest struct {
	Log    string `json:"log"`
	Copy   string `json:"copy,omitempty"` // "": create a copy
	File   string `json:"file,omitempty"` // "": release the copy
	Offset int64  `json:"offset,omitempty"`
	Bytes  int    `json:"bytes,omitempty"` // 0: the file failed verification
}

func (r *backupRequest) isRelease() bool { return r.Copy != "" && r.File == "" }

// copySource is a log that can be copied.
type copySource interface {
	Copy(ctx context.Context) (*raftlog.Copy, error)
	ReadCopy(id, file string, off int64, buf []byte) (int, error)
	SuspectCopy(id, file string) error
	ReleaseCopy(id string)
}

// OfferBackup creates copies of all logs and returns their description as JSON. The cluster keeps their tiered data
// for at least hold.
func (b *Broker) OfferBackup(ctx context.Context, hold time.Duration) ([]byte, error) {
	backup, err := b.remote.offerHeld(ctx, hold, time.Time{})
	if err != nil {
		return nil, err
	}
	return json.Marshal(backup)
}

func (b *Broker) offer(ctx context.Context) (*backups.Offer, error) {
	backup := &backups.Offer{Cluster: b.ClusterID(), Version: b.opts.Version}
	for placed := placementVersion(b.meta.Image()); ; {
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
		// Shards are never fewer than their copies, unless one was retired.
		if now := placementVersion(b.meta.Image()); now != placed || len(backup.Logs) > b.meta.Image().ShardCount() {
			b.endCopies(ctx, backup.Logs)
			backup.Logs, placed = nil, now
		} else if len(backup.Logs) == b.meta.Image().ShardCount() {
			last := backups.OfferedLog{
				Log: kraft.MetadataDir, Name: kraft.MetadataDir, Node: &b.opts.NodeID, Copy: *metadata,
			}
			backup.Logs = append(backup.Logs, last)
			return backup, nil
		}
		b.meta.ReleaseCopy(metadata.ID) // a shard was created, or state has moved, in the meantime
	}
}

// placementVersion changes whenever state may pass from one shard to another. If it changes while the shards are
// copied, that state may be in neither copy.
func placementVersion(img *image.Image) uint64 { return img.SlotEpochs() + img.MoveEpochs() }

// endCopies unpins the files of an offer that has failed, so that they do not hold up retention and packing.
func (b *Broker) endCopies(ctx context.Context, logs []backups.OfferedLog) {
	for _, l := range logs {
		if l.ID != "" {
			_, _ = b.backup(ctx, &backupRequest{Log: l.Log, Copy: l.ID}) // otherwise it expires
		}
	}
}

// copyShards concurrently copies the shards that are not in done.
func (b *Broker) copyShards(ctx context.Context, done []backups.OfferedLog) (copies []backups.OfferedLog, err error) {
	var errs []error
	var mu sync.Mutex
	var copying sync.WaitGroup
	for shard := range b.meta.Image().Shards() {
		log := shardLog(shard.ID)
		if slices.ContainsFunc(done, func(l backups.OfferedLog) bool { return l.Log == log }) {
			continue
		}
		copying.Go(func() {
			c := backups.OfferedLog{Log: log, Name: shard.Name}
			response, err := b.backup(ctx, &backupRequest{Log: log})
			if err == nil {
				err = json.Unmarshal(response, &c)
			}
			mu.Lock()
			defer mu.Unlock()
			copies = append(copies, c)
			if err != nil {
				errs = append(errs, fmt.Errorf("shard %s: %w", shard.Name, err))
			}
		})
	}
	copying.Wait()
	slices.SortFunc(copies, func(a, b backups.OfferedLog) int { return strings.Compare(a.Log, b.Log) })
	return copies, errors.Join(errs...)
}

func shardLog(id image.ShardID) string { return kraft.ShardsDir + "/" + strconv.Itoa(int(id)) }

// ReadBackup reads part of a file of a copy; a short response marks the end of the file. An empty file name releases
// the copy. A length of 0 reports that the file failed verification, which starts the replica's own check and repair.
func (b *Broker) ReadBackup(ctx context.Context, log, id, file string, off int64, bytes int) ([]byte, error) {
	if id == "" {
		return nil, errors.New("backup request has no copy id")
	}
	request := &backupRequest{Log: log, Copy: id, File: file, Offset: off, Bytes: bytes}
	if log == backups.GetObject || log == backups.ListObjects || log == backups.ReleaseHold {
		return b.remote.serveBackup(ctx, request)
	}
	return b.backup(ctx, request)
}

// backup handles a request for a local log, or forwards it to a node that has a replica.
func (b *Broker) backup(ctx context.Context, r *backupRequest) ([]byte, error) {
	if r.Log == kraft.MetadataDir {
		return b.handleBackup(ctx, b.meta, r)
	}
	number, err := strconv.ParseInt(strings.TrimPrefix(r.Log, kraft.ShardsDir+"/"), 10, 32)
	shard, known := b.meta.Image().Shard(image.ShardID(number))
	if err != nil || !known {
		return nil, fmt.Errorf("unknown log %q", r.Log)
	}
	// If a replica cannot create a copy, the next one is tried. An existing copy is known only to the replica that
	// created it.
	var failed error
	if store, here := b.shards.store(shard.ID); here {
		response, err := b.handleBackup(ctx, store.Log(), r)
		if err == nil && !r.isRelease() || r.File != "" && !errors.Is(err, raftlog.ErrCopyExpired) {
			return response, err
		}
		failed = err
	}
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	for _, replica := range shard.Replicas {
		node, ok := b.meta.Image().Node(replica.Node)
		if !ok || node.Fenced && r.File == "" || b.peers == nil || int32(node.ID) == b.opts.NodeID {
			continue
		}
		response, err := []byte(nil), fmt.Errorf("the replica on node %d is unavailable", node.ID)
		if !node.Fenced {
			response, err = b.peers.mesh.Call(ctx, int32(replica.Node), serviceBackup, true, body)
		}
		if err == nil && !r.isRelease() {
			return response, nil
		}
		// Replicas that never had the copy report it as expired, so any other error is the better explanation.
		if err != nil && (failed == nil || strings.Contains(failed.Error(), raftlog.ErrCopyExpired.Error())) {
			failed = err
		}
	}
	if r.isRelease() {
		return nil, nil // the release was sent to every replica
	}
	return nil, cmp.Or(failed, errors.New("no replica available"))
}

// handleBackup serves backup requests from other nodes.
func (p *peers) handleBackup(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	r := &backupRequest{}
	if err := json.Unmarshal(body, r); err != nil {
		return nil, err
	}
	number, err := strconv.ParseInt(strings.TrimPrefix(r.Log, kraft.ShardsDir+"/"), 10, 32)
	if err != nil || p.b.shards == nil {
		return nil, fmt.Errorf("log %q not found on this node", r.Log)
	}
	store, here := p.b.shards.store(image.ShardID(number))
	if !here {
		return nil, fmt.Errorf("log %q not found on this node", r.Log)
	}
	return p.b.handleBackup(ctx, store.Log(), r)
}

func (b *Broker) handleBackup(ctx context.Context, log copySource, r *backupRequest) ([]byte, error) {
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
		log.ReleaseCopy(r.Copy)
		return nil, nil
	case r.Bytes == 0:
		return nil, log.SuspectCopy(r.Copy, r.File)
	case r.Bytes < 0 || r.Bytes > maxFilePart:
		return nil, fmt.Errorf("invalid read size %d: must be 1 to %d bytes", r.Bytes, maxFilePart)
	}
	buf := make([]byte, r.Bytes)
	n, err := log.ReadCopy(r.Copy, r.File, r.Offset, buf)
	return buf[:n], err
}
