// Package rpc is the typed way to call another node: a shard's leader, any of its replicas, or a node by id.
//
//	count := rpc.Provide(registry, "count", countHere) // every node serves the method
//	response, err := count.Call(ctx, shard, &request)  // and every node can call it
//
// Requests and responses are encoded as JSON, unless they implement encoding.BinaryMarshaler. A handler's error reaches
// the caller as a *fault.Error of the same kind. A method that depends on its caller's metadata must wait for that
// metadata itself.
package rpc

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/fault"
)

// Channel is the peer service that carries all calls.
const Channel = 15

// Timeout suits calls that wait for neither a client nor an election.
const Timeout = 2 * time.Second

var (
	// ErrNoLeader means that a shard has no known or reachable leader.
	ErrNoLeader = errors.New("no leader is known")
	// ErrLegacyNode means that the other node runs a release that does not serve Channel. The call was not started.
	ErrLegacyNode = errors.New("the node does not serve typed calls")
)

// Transport sends a message on a channel to another node, which passes it to Registry.Serve. Bulk messages do not
// delay others. The error is rocketcore.ErrUnknownOutcome if the other node may have processed the message.
type Transport func(ctx context.Context, to image.NodeID, channel uint8, bulk bool, message []byte) ([]byte, error)

// Origin identifies the calling node, and the shard that a call addresses or image.NoShard.
type Origin struct {
	Node  image.NodeID
	Shard image.ShardID
}

// Registry holds the methods of a node. It is safe for concurrent use.
type Registry struct {
	id        image.NodeID
	image     func() *image.Image
	transport Transport
	methods   sync.Map // name → handler
}

type handler func(ctx context.Context, from Origin, request []byte) ([]byte, error)

// New returns the registry of a node. transport is nil if there are no other nodes.
func New(id image.NodeID, img func() *image.Image, transport Transport) *Registry {
	return &Registry{id: id, image: img, transport: transport}
}

// Clustered reports whether the node can reach other nodes.
func (r *Registry) Clustered() bool { return r.transport != nil }

// Serve handles a message from another node.
//
// A request is the method name, the shard id (4 bytes) and the payload. A response is an error kind followed by the
// error message or, if the kind is empty, by the payload. Names and kinds are prefixed by their length (2 bytes).
func (r *Registry) Serve(ctx context.Context, from image.NodeID, channel uint8, message []byte) ([]byte, error) {
	if channel != Channel {
		return r.serveLegacy(ctx, from, channel, message)
	}
	in := fields.Reader{Rest: message}
	name := in.Text()
	shard := image.ShardID(in.U32())
	if in.Failed {
		return nil, errors.New("truncated call")
	}
	response, err := r.dispatch(ctx, name, Origin{from, shard}, in.Rest)
	if err != nil {
		response = []byte(err.Error())
	}
	return append(fields.AppendText(nil, string(fault.KindOf(err))), response...), nil
}

func (r *Registry) dispatch(ctx context.Context, name string, from Origin, request []byte) ([]byte, error) {
	h, ok := r.methods.Load(name)
	if !ok {
		return nil, fault.New(fault.Unavailable, "node %d does not serve method %.100q yet", r.id, name)
	}
	return h.(handler)(ctx, from, request)
}

func (r *Registry) send(ctx context.Context, to Origin, name string, bulk bool, request []byte) ([]byte, error) {
	message := fields.AppendText(make([]byte, 0, len(name)+6+len(request)), name)
	message = append(binary.LittleEndian.AppendUint32(message, uint32(to.Shard)), request...)
	response, err := r.transport(ctx, to.Node, Channel, bulk, message)
	if errors.Is(err, ErrLegacyNode) {
		return r.sendLegacy(ctx, to, name, bulk, request)
	}
	if err != nil {
		return nil, err
	}
	in := fields.Reader{Rest: response}
	if kind := in.Text(); kind != "" || in.Failed {
		return nil, &fault.Error{Kind: cmp.Or(fault.Kind(kind), fault.Internal), Text: string(in.Rest)}
	}
	return in.Rest, nil
}

// Method is a named operation with its request and response types.
type Method[Request, Response any] struct {
	all    *Registry
	name   string
	bulk   bool
	handle func(ctx context.Context, from Origin, r *Request) (Response, error)
}

// Provide registers a method. A handler that must run on a shard's leader or replica verifies that role itself.
func Provide[Request, Response any](
	all *Registry, name string, handle func(ctx context.Context, from Origin, r *Request) (Response, error),
) *Method[Request, Response] {
	all.methods.Store(name, handler(func(ctx context.Context, from Origin, encoded []byte) ([]byte, error) {
		var r Request
		if err := decode(encoded, &r); err != nil {
			return nil, fmt.Errorf("decoding %s request: %w", name, err)
		}
		result, err := handle(ctx, from, &r)
		if err != nil {
			return nil, err
		}
		return encode(&result)
	}))
	return &Method[Request, Response]{all: all, name: name, handle: handle}
}

// Bulk returns the method for large messages, which use a separate connection.
func (s Method[Request, Response]) Bulk() *Method[Request, Response] {
	s.bulk = true
	return &s
}

// Call sends a request to the shard's leader according to the metadata. It does not retry at another node.
func (s *Method[Request, Response]) Call(
	ctx context.Context, id image.ShardID, r *Request,
) (result Response, err error) {
	shard, ok := s.all.image().Shard(id)
	if !ok || shard.Leader == image.NoNode {
		return result, fmt.Errorf("%w: shard %d", ErrNoLeader, id)
	}
	return s.call(ctx, shard.Leader, id, r)
}

// CallAny sends a request to the shard's leader and, after a failure or timeout, to each other replica in turn.
func (s *Method[Request, Response]) CallAny(
	ctx context.Context, id image.ShardID, timeout time.Duration, r *Request,
) (result Response, err error) {
	shard, ok := s.all.image().Shard(id)
	if !ok {
		return result, fmt.Errorf("%w: shard %d does not exist", ErrNoLeader, id)
	}
	nodes := []image.NodeID{shard.Leader}
	for _, replica := range shard.Replicas {
		if replica.Node != shard.Leader {
			nodes = append(nodes, replica.Node)
		}
	}
	err = fmt.Errorf("%w: shard %d", ErrNoLeader, id)
	for _, node := range nodes {
		if node == image.NoNode {
			continue
		}
		if ctx.Err() != nil {
			return result, errors.Join(err, ctx.Err())
		}
		short, cancel := context.WithTimeout(ctx, timeout)
		result, err = s.call(short, node, id, r)
		cancel()
		if err == nil {
			break
		}
	}
	return result, err
}

// CallNode sends a request to a node, which may be this one.
func (s *Method[Request, Response]) CallNode(ctx context.Context, node image.NodeID, r *Request) (Response, error) {
	return s.call(ctx, node, image.NoShard, r)
}

func (s *Method[Request, Response]) call(
	ctx context.Context, node image.NodeID, shard image.ShardID, r *Request,
) (result Response, err error) {
	switch {
	case node == s.all.id:
		return s.handle(ctx, Origin{node, shard}, r)
	case !s.all.Clustered():
		return result, fmt.Errorf("%w: cannot reach node %d, because this node has no peers", ErrNoLeader, node)
	}
	encoded, err := encode(r)
	if err == nil {
		encoded, err = s.all.send(ctx, Origin{node, shard}, s.name, s.bulk, encoded)
	}
	if _, remote := err.(*fault.Error); remote {
		return result, err
	}
	if err != nil {
		return result, fmt.Errorf("request to node %d: %w", node, err)
	}
	return result, decode(encoded, &result)
}
