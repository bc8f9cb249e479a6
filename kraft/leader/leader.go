// Package leader routes requests to the leader of a shard, on whichever node it runs.
//
//	services := leader.New(id, img, call)                 // one per node; call reaches the other nodes
//	count := leader.Provide(services, "count", countHere) // every node serves this for the shards that it leads
//	response, err := count.Call(ctx, shard, &request)     // and every node can call it
//
// Requests and responses are encoded as JSON. A service that depends on its caller's metadata must wait for that
// metadata itself.
package leader

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
)

// ErrNone means that a shard has no known or reachable leader.
var ErrNone = errors.New("no leader is known")

// Call sends a message to another node, whose Services handle it with Serve.
type Call func(ctx context.Context, to image.NodeID, message []byte) ([]byte, error)

// Services is a node's registry of shard leader services. It is safe for concurrent use.
type Services struct {
	id    image.NodeID
	image func() *image.Image
	call  Call

	mu       sync.RWMutex
	services map[string]func(ctx context.Context, shard image.ShardID, request []byte) ([]byte, error) // guarded by mu
}

// New returns the services of a node. call is nil if there are no other nodes.
func New(id image.NodeID, img func() *image.Image, call Call) *Services {
	return &Services{
		id: id, image: img, call: call,
		services: map[string]func(context.Context, image.ShardID, []byte) ([]byte, error){},
	}
}

// message is the wire form of a request.
type message struct {
	Service string          `json:"service"`
	Shard   image.ShardID   `json:"shard"`
	Request json.RawMessage `json:"request"`
}

// Serve handles a message from another node.
func (s *Services) Serve(ctx context.Context, encoded []byte) ([]byte, error) {
	var m message
	if err := json.Unmarshal(encoded, &m); err != nil {
		return nil, fmt.Errorf("decoding shard leader request: %w", err)
	}
	s.mu.RLock()
	serve, ok := s.services[m.Service]
	s.mu.RUnlock()
	if !ok {
		return nil, fmt.Errorf("unknown service %.100q", m.Service)
	}
	return serve(ctx, m.Shard, m.Request)
}

// Service is one named service with its request and response types.
type Service[Request, Response any] struct {
	all    *Services
	name   string
	handle func(ctx context.Context, shard image.ShardID, r *Request) (Response, error)
}

// Provide registers a service. The handler runs on the shard's leader, or on any replica if CallAny is used. It must
// itself verify that its node has that role.
func Provide[Request, Response any](
	all *Services, name string, handle func(ctx context.Context, shard image.ShardID, r *Request) (Response, error),
) *Service[Request, Response] {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.services[name] = func(ctx context.Context, shard image.ShardID, encoded []byte) ([]byte, error) {
		var r Request
		if err := json.Unmarshal(encoded, &r); err != nil {
			return nil, fmt.Errorf("decoding %s request: %w", name, err)
		}
		result, err := handle(ctx, shard, &r)
		if err != nil {
			return nil, err
		}
		return json.Marshal(result)
	}
	return &Service[Request, Response]{all, name, handle}
}

// Call sends a request to the shard's leader according to the metadata. It does not retry at another node.
func (s *Service[Request, Response]) Call(
	ctx context.Context, id image.ShardID, r *Request,
) (result Response, err error) {
	shard, ok := s.all.image().Shard(id)
	if !ok || shard.Leader == image.NoNode {
		return result, fmt.Errorf("%w: shard %d", ErrNone, id)
	}
	return s.callNode(ctx, shard.Leader, id, r)
}

// CallAny sends a request to the shard's leader and, after a failure or timeout, to each other replica in turn.
func (s *Service[Request, Response]) CallAny(
	ctx context.Context, id image.ShardID, timeout time.Duration, r *Request,
) (result Response, err error) {
	shard, ok := s.all.image().Shard(id)
	if !ok {
		return result, fmt.Errorf("%w: shard %d does not exist", ErrNone, id)
	}
	nodes := []image.NodeID{shard.Leader}
	for _, replica := range shard.Replicas {
		if replica.Node != shard.Leader {
			nodes = append(nodes, replica.Node)
		}
	}
	err = fmt.Errorf("%w: shard %d", ErrNone, id)
	for _, node := range nodes {
		if node == image.NoNode {
			continue
		}
		if ctx.Err() != nil {
			return result, errors.Join(err, ctx.Err())
		}
		short, cancel := context.WithTimeout(ctx, timeout)
		result, err = s.callNode(short, node, id, r)
		cancel()
		if err == nil {
			break
		}
	}
	return result, err
}

// callNode sends a request to a node, which may be this one.
func (s *Service[Request, Response]) callNode(
	ctx context.Context, node image.NodeID, shard image.ShardID, r *Request,
) (result Response, err error) {
	switch {
	case node == s.all.id:
		return s.handle(ctx, shard, r)
	case s.all.call == nil:
		return result, fmt.Errorf("%w: node %d leads shard %d, but this node has no peers", ErrNone, node, shard)
	}
	request, err := json.Marshal(r)
	if err != nil {
		return result, err
	}
	encoded, err := json.Marshal(message{s.name, shard, request})
	if err != nil {
		return result, err
	}
	response, err := s.all.call(ctx, node, encoded)
	if err != nil {
		return result, fmt.Errorf("request to node %d for shard %d: %w", node, shard, err)
	}
	return result, json.Unmarshal(response, &result)
}
