package backups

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
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// A backup is a copy of every log. Any node can serve it, and forwards requests for shards without a local replica.
//
// Each copy contains the entries committed before it was made. The metadata log is copied last, so it contains every
// topic and producer id that a shard refers to. Shards are copied at different times, so a committed offset may lie
// beyond the end of a queue in another shard; see FirstStart.

// maxReadBytes limits the bytes that one request can read.
const maxReadBytes = 4 << 20

// Copies creates, reads and releases the copies of the cluster's logs.
type Copies struct {
	Node    int32
	Version string // of this node
	// Metadata returns the metadata log. It is not called for requests from other nodes, which can arrive before the
	// log is open.
	Metadata func() *kraft.Node
	// Replica returns this node's replica of a shard.
	Replica func(image.ShardID) (*rocketcore.Store, bool)
	// Forward sends a request to ServePeer of another node. It is nil on a node without peers.
	Forward func(ctx context.Context, node int32, body []byte) ([]byte, error)
}

// request is a backup request from a client or from another node.
type request struct {
	Log    string `json:"log"`
	Copy   string `json:"copy,omitempty"` // "": create a copy
	File   string `json:"file,omitempty"` // "": release the copy
	Offset int64  `json:"offset,omitempty"`
	Bytes  int    `json:"bytes,omitempty"` // 0: the file failed verification
}

func (r *request) isRead() bool    { return r.File != "" }
func (r *request) isRelease() bool { return r.Copy != "" && r.File == "" }

// copySource is a log that can be copied.
type copySource interface {
	Copy(ctx context.Context) (*raftlog.Copy, error)
	ReadCopy(id, file string, off int64, buf []byte) (int, error)
	SuspectCopy(id, file string) error
	ReleaseCopy(id string)
}

// Offer copies all logs. The copies pin their files until they are released or expire.
func (c *Copies) Offer(ctx context.Context) (*Offer, error) {
	meta := c.Metadata()
	backup := &Offer{Cluster: meta.Image().ClusterID(), Version: c.Version}
	for placed := placementVersion(meta.Image()); ; {
		shards, err := c.copyShards(ctx, backup.Logs)
		backup.Logs = append(backup.Logs, shards...)
		var metadata *raftlog.Copy
		if err == nil {
			if metadata, err = meta.Copy(ctx); err != nil {
				err = fmt.Errorf("metadata: %w", err)
			}
		}
		if err != nil {
			c.Release(ctx, backup.Logs)
			return nil, err
		}
		// Shards are never fewer than their copies, unless one was retired.
		if now := placementVersion(meta.Image()); now != placed || len(backup.Logs) > meta.Image().ShardCount() {
			c.Release(ctx, backup.Logs)
			backup.Logs, placed = nil, now
		} else if len(backup.Logs) == meta.Image().ShardCount() {
			last := OfferedLog{
				Log: kraft.MetadataDir, Name: kraft.MetadataDir, Node: &c.Node, Copy: *metadata,
			}
			backup.Logs = append(backup.Logs, last)
			return backup, nil
		}
		meta.ReleaseCopy(metadata.ID) // a shard was created, or state has moved, in the meantime
	}
}

// placementVersion changes whenever state may pass from one shard to another. If it changes while the shards are
// copied, that state may be in neither copy.
func placementVersion(img *image.Image) uint64 { return img.SlotEpochs() + img.MoveEpochs() }

// Release unpins the files of an offer that will not be read, so that they do not hold up retention and packing.
func (c *Copies) Release(ctx context.Context, logs []OfferedLog) {
	for _, l := range logs {
		if l.ID != "" {
			_, _ = c.serve(ctx, &request{Log: l.Log, Copy: l.ID}) // otherwise it expires
		}
	}
}

// copyShards concurrently copies the shards that are not in done.
func (c *Copies) copyShards(ctx context.Context, done []OfferedLog) (copies []OfferedLog, err error) {
	var errs []error
	var mu sync.Mutex
	var copying sync.WaitGroup
	for shard := range c.Metadata().Image().Shards() {
		log := shardLog(shard.ID)
		if slices.ContainsFunc(done, func(l OfferedLog) bool { return l.Log == log }) {
			continue
		}
		copying.Go(func() {
			offered := OfferedLog{Log: log, Name: shard.Name}
			response, err := c.serve(ctx, &request{Log: log})
			if err == nil {
				err = json.Unmarshal(response, &offered)
			}
			mu.Lock()
			defer mu.Unlock()
			copies = append(copies, offered)
			if err != nil {
				errs = append(errs, fmt.Errorf("shard %s: %w", shard.Name, err))
			}
		})
	}
	copying.Wait()
	slices.SortFunc(copies, func(a, b OfferedLog) int { return strings.Compare(a.Log, b.Log) })
	return copies, errors.Join(errs...)
}

func shardLog(id image.ShardID) string { return kraft.ShardsDir + "/" + strconv.Itoa(int(id)) }

// serve handles a request for a local log, or forwards it to a node that has a replica.
func (c *Copies) serve(ctx context.Context, r *request) ([]byte, error) {
	if r.Log == kraft.MetadataDir {
		return c.serveLocal(ctx, c.Metadata(), r)
	}
	number, err := strconv.ParseInt(strings.TrimPrefix(r.Log, kraft.ShardsDir+"/"), 10, 32)
	shard, known := c.Metadata().Image().Shard(image.ShardID(number))
	if err != nil || !known {
		return nil, fmt.Errorf("unknown log %q", r.Log)
	}
	// If a replica cannot create a copy, the next one is tried. An existing copy is known only to the replica that
	// created it.
	var failed error
	if store, here := c.Replica(shard.ID); here {
		response, err := c.serveLocal(ctx, store.Log(), r)
		served := err == nil && !r.isRelease()
		readFailed := r.isRead() && !errors.Is(err, raftlog.ErrCopyExpired) // of a copy that this replica has
		if served || readFailed {
			return response, err
		}
		failed = err
	}
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	for _, replica := range shard.Replicas {
		node, ok := c.Metadata().Image().Node(replica.Node)
		isPeer := ok && c.Forward != nil && int32(node.ID) != c.Node
		if !isPeer || node.Fenced && !r.isRead() {
			continue
		}
		var response []byte
		err := fmt.Errorf("the replica on node %d is unavailable", node.ID)
		if !node.Fenced {
			response, err = c.Forward(ctx, int32(replica.Node), body)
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

// ServePeer serves a request that another node has forwarded.
func (c *Copies) ServePeer(ctx context.Context, body []byte) ([]byte, error) {
	r := &request{}
	if err := json.Unmarshal(body, r); err != nil {
		return nil, err
	}
	number, err := strconv.ParseInt(strings.TrimPrefix(r.Log, kraft.ShardsDir+"/"), 10, 32)
	if err != nil {
		return nil, fmt.Errorf("log %q not found on this node", r.Log)
	}
	store, here := c.Replica(image.ShardID(number))
	if !here {
		return nil, fmt.Errorf("log %q not found on this node", r.Log)
	}
	return c.serveLocal(ctx, store.Log(), r)
}

func (c *Copies) serveLocal(ctx context.Context, log copySource, r *request) ([]byte, error) {
	switch {
	case r.Copy == "":
		copied, err := log.Copy(ctx)
		if err != nil {
			return nil, err
		}
		return json.Marshal(struct {
			Node int32 `json:"node"`
			*raftlog.Copy
		}{c.Node, copied})
	case r.File == "":
		log.ReleaseCopy(r.Copy)
		return nil, nil
	case r.Bytes == 0:
		return nil, log.SuspectCopy(r.Copy, r.File)
	case r.Bytes < 0 || r.Bytes > maxReadBytes:
		return nil, fmt.Errorf("invalid read size %d: must be 1 to %d bytes", r.Bytes, maxReadBytes)
	}
	buf := make([]byte, r.Bytes)
	n, err := log.ReadCopy(r.Copy, r.File, r.Offset, buf)
	return buf[:n], err
}
