package clients

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/rpc"
)

// maxPushes limits the in-flight pushes to clients of other nodes.
const maxPushes = 256

// peers connects the registry to those of other nodes. Every node knows and can reach all clients (remote_clients.go,
// sessions.go), and forwards requests that arrive at the wrong node (forward.go).
type peers struct {
	registry *Registry
	calls    *rpc.Method[rpc.Bytes, rpc.Bytes]
	serve    ServeFunc

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	pushes  chan struct{} // semaphore for in-flight pushes

	mu       sync.Mutex                           // guards the rest
	followed map[image.ShardID]context.CancelFunc // shards whose coordinators are followed
	synced   map[image.ShardID]chan struct{}      // closed once the coordinator's full list has been received
	old      announcements
}

func newPeers(f *Registry, serve ServeFunc) *peers {
	n := &peers{registry: f, serve: serve, pushes: make(chan struct{}, maxPushes),
		followed: map[image.ShardID]context.CancelFunc{},
		synced:   map[image.ShardID]chan struct{}{},
		old:      announcements{rand.Uint64(), map[image.NodeID]context.CancelFunc{}, map[image.NodeID]announcer{}}}
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.calls = rpc.Provide(f.service.Calls, "rocketmq peer", n.servePeer)
	return n
}

// refreshInterval is how often to check for added or removed shards and nodes.
const refreshInterval = time.Second

func (n *peers) run() {
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	for service := n.registry.service; n.ctx.Err() == nil; {
		img := service.Image()
		n.refresh()
		var switched <-chan struct{}
		if img.MovingSlots() > 0 {
			switched = service.Changed(img.Version())
		}
		select {
		case <-n.ctx.Done():
		case <-ticker.C:
		case <-switched:
		}
	}
}

// close stops the goroutines that Join started.
func (n *peers) close() {
	if n != nil {
		n.mu.Lock()
		n.stop()
		n.mu.Unlock()
		n.running.Wait()
	}
}

// spawn runs f on a goroutine that Close waits for. It returns false after Close.
func (n *peers) spawn(f func()) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ctx.Err() != nil {
		return false
	}
	n.running.Go(f)
	return true
}

// subject is the type of a peerMessage.
type subject string

const (
	aboutRequest  subject = "request"  // a client request forwarded to the leader
	aboutRequests subject = "requests" // several requests of one client, in order
	aboutClient   subject = "client"   // a command for a client connected to the receiver
	aboutClients  subject = "clients"  // an announcement of the sender's clients
)

// A peerMessage is sent from one node's registry to another's. It is encoded as JSON, followed by a remoting command.
type peerMessage struct {
	About subject `json:"about"`

	// For a request: the client's session and endpoint.
	Session  int64          `json:"session,omitempty"`
	Client   netip.AddrPort `json:"client,omitzero"`
	Local    netip.AddrPort `json:"local,omitzero"`
	Listener string         `json:"listener,omitempty"`
	Shard    image.ShardID  `json:"shard"`
	// Principal is the client's principal. It is "" from nodes that do not report it, whose clients are treated as
	// anonymous.
	Principal string `json:"principal,omitempty"`

	// For an announcement: the sender's incarnation, the sequence number, whether the list is complete, and the
	// changes.
	Start   uint64            `json:"life,omitempty"` // of the sender
	Number  uint64            `json:"number,omitempty"`
	Full    bool              `json:"anew,omitempty"`
	Clients []json.RawMessage `json:"clients,omitempty"`
	Compat  bool              `json:"answers,omitempty"` // the sender announces only because legacy nodes do

	command  *remoting.Command
	commands []*remoting.Command // in place of command, for aboutRequests
}

var errPeerMessage = errors.New("truncated peer message")

// encode writes the length of the JSON (4 bytes), the JSON, and the frames of its commands.
func (l *peerMessage) encode() ([]byte, error) {
	head, err := json.Marshal(l)
	if err != nil {
		return nil, err
	}
	b := append(binary.BigEndian.AppendUint32(nil, uint32(len(head))), head...)
	for _, c := range l.commands {
		if b, err = appendCommand(b, c); err != nil {
			return nil, err
		}
	}
	return appendCommand(b, l.command)
}

func decodePeerMessage(b []byte) (*peerMessage, error) {
	if len(b) < 4 || int64(binary.BigEndian.Uint32(b)) > int64(len(b)-4) {
		return nil, errPeerMessage
	}
	l, size := new(peerMessage), binary.BigEndian.Uint32(b)
	if err := json.Unmarshal(b[4:4+size], l); err != nil {
		return nil, err
	}
	var err error
	if l.About == aboutRequests {
		l.commands, err = decodeCommands(b[4+size:])
	} else {
		l.command, err = decodeCommand(b[4+size:])
	}
	return l, err
}

// appendCommand appends a command and its body. A nil command appends nothing.
func appendCommand(b []byte, c *remoting.Command) ([]byte, error) {
	if c == nil {
		return b, nil
	}
	b, err := remoting.AppendFrame(b, c)
	return append(b, c.Body...), err
}

func decodeCommand(b []byte) (*remoting.Command, error) {
	if len(b) == 0 {
		return nil, nil
	}
	if len(b) < 4 || int(binary.BigEndian.Uint32(b)) != len(b)-4 {
		return nil, errPeerMessage
	}
	return remoting.Decode(b[4:])
}

// decodeCommands decodes consecutive frames.
func decodeCommands(b []byte) (commands []*remoting.Command, err error) {
	for len(b) > 0 {
		if len(b) < 4 || int64(binary.BigEndian.Uint32(b)) > int64(len(b)-4) {
			return nil, errPeerMessage
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		c, err := decodeCommand(b[:end:end])
		if err != nil {
			return nil, err
		}
		commands, b = append(commands, c), b[end:]
	}
	return commands, nil
}

// send sends a message to another node and returns the command in its response, or nil if there is none.
func (n *peers) send(ctx context.Context, to image.NodeID, l *peerMessage) (*remoting.Command, error) {
	b, err := l.encode()
	if err != nil {
		return nil, err
	}
	return n.call(ctx, to, l.About != aboutClients, b)
}

func (n *peers) call(ctx context.Context, to image.NodeID, bulk bool, encoded []byte) (*remoting.Command, error) {
	method := n.calls
	if bulk {
		method = method.Bulk()
	}
	response, err := method.CallNode(ctx, to, (*rpc.Bytes)(&encoded))
	if err != nil {
		return nil, err
	}
	return decodeCommand(response)
}

// servePeer handles a message from another node's registry.
func (n *peers) servePeer(ctx context.Context, origin rpc.Origin, b *rpc.Bytes) (rpc.Bytes, error) {
	f, from := n.registry, origin.Node
	l, err := decodePeerMessage(*b)
	switch {
	case err != nil:
		return nil, err

	case l.About == aboutClients:
		return nil, n.applyAnnouncement(from, l)
	case l.About == aboutRequests:
		return n.serveAll(ctx, from, l)
	case l.command == nil:
		return nil, errPeerMessage
	case l.About == aboutClient:
		response, err := f.reach(ctx, l)
		if err != nil {
			return nil, err
		}
		return appendCommand(nil, response)
	case l.About == aboutRequest:
		return appendCommand(nil, n.startForwarded(from, l, l.command).Await(ctx))
	}
	return nil, fmt.Errorf("unknown peer message type %q", l.About)
}

// reach relays another node's command to a local client.
func (f *Registry) reach(ctx context.Context, l *peerMessage) (*remoting.Command, error) {
	found, ok := f.numbered.Load(l.Session)
	switch {
	case !ok:
		return nil, remoting.ErrConnClosed
	case l.command.IsOneWay():
		return nil, found.(*LocalSession).Push(l.command)
	}
	return found.(*LocalSession).Call(ctx, l.command)
}
