package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/raftlog"
)

const (
	// OfferTimeout bounds the creation of an offer, for which the nodes write a checkpoint of every log.
	OfferTimeout = 2 * time.Minute
	// keepAliveInterval is well below the ten minutes after which a node expires a copy that is not read.
	keepAliveInterval = time.Minute
	// noticeTimeout bounds the requests whose responses are not needed.
	noticeTimeout = 10 * time.Second
)

// In place of a log, a read request can name one of these operations on the node's object store.
const (
	GetObject   = "remote/get"     // the file is the object
	ListObjects = "remote/list"    // the copy is the prefix, and the file the name after which the page begins
	ReleaseHold = "remote/release" // the copy is Offer.Hold
)

// Offer describes the copies of all logs that a node has made for a backup.
type Offer struct {
	Cluster string       `json:"cluster"`
	Version string       `json:"version"` // the node's version
	Logs    []OfferedLog `json:"logs"`    // the metadata log is last
	// History is the cluster's history, if it has tiered storage.
	History string `json:"history,omitempty"`
	// Store is set if the node serves the operations on its object store.
	Store *Store `json:"store,omitempty"`
	// Hold names the hold that protects the backup's tiered data. Warning explains why there is none.
	Hold    string `json:"hold,omitempty"`
	Warning string `json:"warning,omitempty"`
}

// OfferedLog is the copy of one log.
type OfferedLog struct {
	Log  string `json:"log"`  // path relative to the data directory
	Name string `json:"name"` // shard name
	// Node is the node that holds the replica. It is nil if that node, or the forwarding node, runs a build before
	// 0.1.0.
	Node *int32 `json:"node,omitempty"`
	raftlog.Copy
}

func (o *Offer) validate() error {
	if len(o.Logs) == 0 || o.Logs[len(o.Logs)-1].Log != kraft.MetadataDir {
		return errors.New("the last log is not the metadata")
	}
	for _, l := range o.Logs {
		if len(l.Files) == 0 {
			return fmt.Errorf("log %q has no files", l.Log)
		}
		for _, f := range l.Files {
			if !cleanName(l.Log) || !cleanName(f.Name) {
				return fmt.Errorf("file name %q", path.Join(l.Log, f.Name))
			}
		}
	}
	return nil
}

// manifest returns the manifest of a backup of the copies, without checksums.
func (o *Offer) manifest(at time.Time, origin Origin) *Manifest {
	m := &Manifest{
		Format: Format, Cluster: o.Cluster, History: o.History, Version: o.Version, Time: at, Origin: origin,
		Store: o.Store,
	}
	for _, l := range o.Logs {
		log := Log{Log: l.Log, Name: l.Name, Source: l.Source, Index: l.Index}
		for _, f := range l.Files {
			log.Files = append(log.Files, File{Name: f.Name, Bytes: f.Bytes})
		}
		m.Logs = append(m.Logs, log)
	}
	return m
}

// ErrNoResponse means that a node has stopped responding.
var ErrNoResponse = errors.New("no response")

// Node is a node that can serve a backup. It serves its own replica of a log if it has one.
type Node struct {
	Name string
	// Offer connects to the node and requests an offer.
	Offer func(ctx context.Context) (*Offer, Connection, error)
}

// Connection reads the copies of an offer. It is used concurrently.
type Connection interface {
	// ReadBackup sends a request of docs/format/backup.md. The error may wrap ErrNoResponse.
	ReadBackup(ctx context.Context, log, copy, file string, offset int64, bytes int) ([]byte, error)
	Close() error
}

// session is an offer that is being read. Its copies stay pinned until they are released.
type session struct {
	*Offer
	node       string
	connection Connection
	// keepHold is set once a backup may depend on the offer's hold.
	keepHold bool

	stop      context.CancelFunc
	keepAlive sync.WaitGroup

	mu       sync.Mutex
	released map[string]bool // by log
	broken   bool
}

func openSession(ctx context.Context, n Node) (*session, error) {
	limited, cancel := context.WithTimeout(ctx, OfferTimeout)
	defer cancel()
	offer, connection, err := n.Offer(limited)
	if err != nil {
		return nil, err
	}
	if err := offer.validate(); err != nil {
		_ = connection.Close() // the first error takes precedence
		return nil, fmt.Errorf("invalid response to the backup request: %w", err)
	}
	s := &session{Offer: offer, node: n.Name, connection: connection, released: map[string]bool{}}
	ctx, s.stop = context.WithCancel(ctx)
	s.keepAlive.Go(func() {
		for pause(ctx, keepAliveInterval) == nil {
			s.touch(ctx)
		}
	})
	return s, nil
}

// touch reads one byte of each open copy, so that none expires while other files are processed.
func (s *session) touch(ctx context.Context) {
	for _, l := range s.Logs {
		s.mu.Lock()
		released := s.released[l.Log]
		s.mu.Unlock()
		if !released {
			_, _ = s.request(ctx, l.Log, l.ID, l.Files[len(l.Files)-1].Name, 0, 1) // a failure shows in the copy
		}
	}
}

func (s *session) request(ctx context.Context, log, id, file string, offset int64, bytes int) ([]byte, error) {
	data, err := s.connection.ReadBackup(ctx, log, id, file, offset, bytes)
	if errors.Is(err, ErrNoResponse) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.broken = true
	}
	return data, err
}

// notify sends a request whose failure is harmless, also when the backup is interrupted.
func (s *session) notify(ctx context.Context, log, id, file string) {
	if s.lost() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), noticeTimeout)
	defer cancel()
	_, _ = s.request(ctx, log, id, file, 0, 0)
}

// lost reports whether the node has stopped responding.
func (s *session) lost() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.broken
}

// suspect asks the replica to verify a file on its own disk and to repair it if it is corrupt.
func (s *session) suspect(ctx context.Context, l *OfferedLog, file string) {
	s.notify(ctx, l.Log, l.ID, file)
}

// release lets the node unpin the files of a log.
func (s *session) release(ctx context.Context, l *OfferedLog) {
	s.mu.Lock()
	released := s.released[l.Log]
	s.released[l.Log] = true
	s.mu.Unlock()
	if !released {
		s.notify(ctx, l.Log, l.ID, "")
	}
}

func (s *session) close(ctx context.Context) {
	s.stop()
	s.keepAlive.Wait()
	for i := range s.Logs {
		s.release(ctx, &s.Logs[i])
	}
	if s.Hold != "" && !s.keepHold {
		s.notify(ctx, ReleaseHold, s.Hold, "")
	}
	_ = s.connection.Close() // every response has arrived
}

// nodeOf names the node whose replica backs a copy.
func (s *session) nodeOf(l *OfferedLog) string {
	if l.Node != nil {
		return fmt.Sprintf("node %d", *l.Node)
	}
	return s.node
}

// nodeStore reads the cluster's object store through a node, so that a backup needs no access of its own.
type nodeStore struct {
	objectstore.Store // nil: nothing is written
	run               *run
	session           *session
}

func (n nodeStore) List(ctx context.Context, prefix, after string) (page []objectstore.Object, err error) {
	data, err := n.session.request(ctx, ListObjects, prefix, after, 0, 0)
	if err == nil {
		err = json.Unmarshal(data, &page)
	}
	return page, err
}

func (n nodeStore) Get(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	read := n.run.reader(ctx, n.session, &OfferedLog{Log: GetObject, Copy: raftlog.Copy{ID: ObjectsLog}}, name)
	return readAll(read, offset, offset+int64(length))
}

// readAll returns a range of a file.
func readAll(read readFunc, from, to int64) ([]byte, error) {
	data := make([]byte, 0, to-from)
	for at := from; at < to; at = from + int64(len(data)) {
		chunk, err := read(at, to)
		if err != nil {
			return nil, err
		}
		data = append(data, chunk...)
	}
	return data, nil
}

// pause waits for d, and returns an error if ctx is done before or by then.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
