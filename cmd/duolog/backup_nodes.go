package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// A node serves its own replica of a log if it has one. To reach another replica, a backup therefore connects to
// another node. This also works with builds before 0.1.0, and when the first node is down.

const (
	keepAliveInterval = time.Minute     // a node expires a copy that has not been read for ten minutes
	offerTimeout      = 2 * time.Minute // the node writes a checkpoint of every log
	retryPause        = 2 * time.Second
)

// backupFailure describes why a node could not serve a log.
type backupFailure struct {
	Node    string `json:"node"`
	Log     string `json:"log,omitempty"`
	File    string `json:"file,omitempty"`
	Corrupt bool   `json:"corrupt"` // the file failed verification; otherwise it could not be read
	Reason  string `json:"error"`
}

func (f *backupFailure) Error() string {
	switch {
	case f.Log == "":
		return f.Node + ": " + f.Reason
	case strings.Contains(f.Reason, f.File):
		return f.Node + ": " + f.Log + ": " + f.Reason
	}
	return f.Node + ": " + f.Log + ": " + f.File + ": " + f.Reason
}

// failed records the latest failure of a node with a log, and reports it unless it is a repetition.
func (b *backup) failed(f *backupFailure) {
	key := f.Log + " " + f.Node
	if last := b.failures[key]; last == nil || *last != *f {
		b.fallbacks = append(b.fallbacks, f)
		b.progress.warn("%v", f)
	}
	b.failures[key] = f
}

// takeFromAny takes offers from one node after another until every log is finished, and returns the last attempt.
func (b *backup) takeFromAny(ctx context.Context, began time.Time) (*priorBackup, error) {
	b.nodes = hostport.List(b.bootstrap)
	b.bootstrap = reachable(ctx, b.bootstrap)
	first, err := b.connectNode(ctx, b.bootstrap)
	if err != nil {
		return nil, err
	}
	b.findNodes(ctx, first)
	_ = first.Close() // read-only
	var deadline time.Time
	for ; ; b.repairing = true {
		finished, offers := len(b.finished), 0
		for _, address := range b.nodes {
			o, err := b.requestOffer(ctx, address)
			if err != nil {
				if ctx.Err() != nil {
					return nil, context.Cause(ctx)
				}
				b.failed(&backupFailure{Node: b.nodeAt(address), Reason: err.Error()})
				continue
			}
			offers++
			delete(b.failures, " "+o.node)
			taken, err := b.take(ctx, o, began)
			o.close(ctx)
			if taken != nil || err != nil {
				return taken, err
			}
		}
		if deadline.IsZero() && offers == 0 {
			return nil, b.giveUp("no node can serve a backup")
		}
		if deadline.IsZero() || len(b.finished) > finished {
			deadline = time.Now().Add(b.retryFor)
		}
		if len(b.nodes) == 1 && b.allCorrupt() {
			return nil, b.giveUp("the only replica is corrupt; see duolog log repair --help")
		}
		if b.repairing && len(b.finished) == finished && !time.Now().Before(deadline) {
			return nil, b.giveUp("no replica provided an intact copy")
		}
		if err := pause(ctx, min(retryPause, b.retryFor)); err != nil {
			return nil, err
		}
	}
}

// pending lists the failures of logs that are not finished yet.
func (b *backup) pending() (failures []*backupFailure) {
	for _, key := range slices.Sorted(maps.Keys(b.failures)) {
		if _, ok := b.finished[b.failures[key].Log]; !ok {
			failures = append(failures, b.failures[key])
		}
	}
	return failures
}

func (b *backup) allCorrupt() bool {
	return !slices.ContainsFunc(b.pending(), func(f *backupFailure) bool { return !f.Corrupt })
}

func (b *backup) giveUp(reason string) error {
	var reasons []string
	for _, f := range b.pending() {
		reasons = append(reasons, f.Error())
	}
	return fmt.Errorf("backup failed: %s: %s", reason, strings.Join(reasons, "; "))
}

func (b *backup) connectNode(ctx context.Context, address string) (*rocketclient.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	d := b.dial
	d.bootstrap = address
	return d.connectRocketMQ(ctx)
}

// findNodes lists the addresses to try, the bootstrap node's first. It runs before the backup, while that node is still
// reachable. If the cluster returns no list, only the --bootstrap addresses are used.
func (b *backup) findNodes(ctx context.Context, first *rocketclient.Client) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	b.nodeIDs = map[string]int32{}
	var found []string
	d := b.dial
	if c, err := d.connect(ctx); err == nil {
		members, _ := c.Members(ctx)
		c.Close()
		for _, m := range members.Brokers {
			b.nodeIDs[m.Address] = m.ID
			if m.Address == d.bootstrap {
				b.nodeIDs[b.bootstrap] = m.ID
			} else {
				found = append(found, m.Address)
			}
		}
		if len(members.Brokers) == 1 && len(b.nodes) == 1 {
			found, b.nodeIDs[b.bootstrap] = nil, members.Brokers[0].ID // its advertised address is the same node
		}
	}
	if len(b.nodeIDs) == 0 {
		brokers, _ := first.Brokers(ctx)
		for _, leader := range brokers {
			found = append(found, leader.Address())
		}
	}
	given := b.nodes
	b.nodes = nil
	for _, address := range slices.Concat([]string{b.bootstrap}, found, given) {
		if address != "" && !slices.Contains(b.nodes, address) {
			b.nodes = append(b.nodes, address)
		}
	}
}

func (b *backup) nodeAt(address string) string {
	if id, ok := b.nodeIDs[address]; ok {
		return fmt.Sprintf("node %d", id)
	}
	return "node at " + address
}

// backupOffer is a connection to a node, and the copies of all logs that the node has made.
type backupOffer struct {
	broker.Backup
	node   string
	client *rocketclient.Client

	stop          context.CancelFunc
	keepAliveDone sync.WaitGroup

	mu     sync.Mutex
	ended  map[int]bool // by index in Logs
	broken bool         // a request got no response
}

// requestOffer connects to a node and requests copies of its logs. They stay pinned until they are ended or the offer
// is closed.
func (b *backup) requestOffer(ctx context.Context, address string) (*backupOffer, error) {
	client, err := b.connectNode(ctx, address)
	if err != nil {
		return nil, err
	}
	o := &backupOffer{node: b.nodeAt(address), client: client, ended: map[int]bool{}}
	body, err := o.request(ctx, offerTimeout, remoting.NewRequest(remoting.OfferBackup))
	if err == nil {
		err = o.decode(body)
	}
	if err != nil {
		_ = client.Close() // the first error takes precedence
		return nil, fmt.Errorf("backup request failed: %w", err)
	}
	ctx, o.stop = context.WithCancel(ctx)
	o.keepAliveDone.Go(func() { o.keepAlive(ctx) })
	return o, nil
}

func (o *backupOffer) decode(body []byte) error {
	if err := json.Unmarshal(body, &o.Backup); err != nil {
		return fmt.Errorf("invalid response: %w", err)
	}
	if len(o.Logs) == 0 || o.Logs[len(o.Logs)-1].Log != kraft.MetadataDir {
		return errors.New("invalid response: the last log is not the metadata")
	}
	for _, l := range o.Logs {
		if len(l.Files) == 0 {
			return fmt.Errorf("invalid response: log %q has no files", l.Log)
		}
		for _, f := range l.Files {
			if !backups.CleanName(l.Log) || !backups.CleanName(f.Name) {
				return fmt.Errorf("invalid response: file name %q", path.Join(l.Log, f.Name))
			}
		}
	}
	return nil
}

func (o *backupOffer) request(ctx context.Context, timeout time.Duration, r *remoting.Command) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := o.client.Call(limited, r)
	if err == nil {
		return response.Body, nil
	}
	if !errors.As(err, new(*rocketclient.ResponseError)) && ctx.Err() == nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.broken = true
	}
	return nil, err
}

// lost reports whether the node has stopped responding.
func (o *backupOffer) lost() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.broken
}

func copyRequest(l *broker.BackupLog) *remoting.Command {
	return remoting.NewRequest(remoting.ReadBackup).Field("log", l.Log).Field("copy", l.ID)
}

func (o *backupOffer) read(ctx context.Context, l *broker.BackupLog, file string, at, bytes int64) ([]byte, error) {
	return o.request(ctx, clientTimeout,
		copyRequest(l).Field("file", file).IntField("offset", at).IntField("bytes", bytes))
}

// suspect asks the replica to verify a file on its own disk and to repair it if it is corrupt.
func (o *backupOffer) suspect(ctx context.Context, l *broker.BackupLog, file string) {
	_, _ = o.request(ctx, probeTimeout, copyRequest(l).Field("file", file)) // builds before 0.1.0 reject it
}

// keepAlive periodically reads one byte of each open copy, so that none expires while other files are processed.
func (o *backupOffer) keepAlive(ctx context.Context) {
	for pause(ctx, keepAliveInterval) == nil {
		for i := range o.Logs {
			o.mu.Lock()
			ended := o.ended[i]
			o.mu.Unlock()
			if l := &o.Logs[i]; !ended {
				_, _ = o.read(ctx, l, l.Files[len(l.Files)-1].Name, 0, 1) // a failure shows when the log is copied
			}
		}
	}
}

// end lets the node unpin the files of log i, also when the backup is interrupted.
func (o *backupOffer) end(ctx context.Context, i int) {
	o.mu.Lock()
	skip := o.ended[i] || o.broken
	o.ended[i] = true
	o.mu.Unlock()
	if !skip {
		_, _ = o.request(context.WithoutCancel(ctx), probeTimeout, copyRequest(&o.Logs[i])) // otherwise it expires
	}
}

func (o *backupOffer) close(ctx context.Context) {
	o.stop()
	o.keepAliveDone.Wait()
	for i := range o.Logs {
		o.end(ctx, i)
	}
	_ = o.client.Close() // every response has arrived
}

// nodeOf names the node whose replica backs a copy. Builds before 0.1.0 do not report it when they forward the request.
func (o *backupOffer) nodeOf(l *broker.BackupLog) string {
	if l.Node != nil {
		return fmt.Sprintf("node %d", *l.Node)
	}
	return o.node
}

func (o *backupOffer) failure(l *broker.BackupLog, file, reason string) *backupFailure {
	return &backupFailure{Node: o.nodeOf(l), Log: l.Log, File: file, Reason: reason}
}
