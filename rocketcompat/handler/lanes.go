package handler

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
)

// OutcomeOf classifies the response to a relayed request.
func OutcomeOf(response *remoting.Command) route.Outcome {
	if response == nil {
		return route.Completed
	}
	switch remoting.ResponseCode(response.Code) {
	case remoting.ServiceNotAvailable:
		return route.Misdirected
	case remoting.PullNotFound, remoting.PollingTimeout:
		return route.NoMessages
	}
	if found, notification := response.Fields.Get("hasMsg"); notification && found == "false" {
		return route.NoMessages
	}
	return route.Completed
}

// Lanes relays the sends and commits of moved partitions in order. Calls between nodes run concurrently, so each
// connection has one call in flight per queue, and the requests that arrive meanwhile form the next call. The zero
// value is ready to use.
type Lanes struct {
	mu     sync.Mutex
	active map[laneKey]*lane // guarded by mu
}

// Limits of one call, which has at least one request.
const (
	laneBatchRequests = 256
	laneBatchBytes    = 1 << 20
)

type laneKey struct {
	session *clients.LocalSession
	caller  route.Caller // with the queue's broker as its shard
	topic   image.UUID
	queueID int32
}

type lane struct {
	laneKey
	node    *Node
	relay   *route.Relay
	waiting []*laneRequest // guarded by Lanes.mu
}

type laneRequest struct {
	command  *remoting.Command
	handle   func(*Request) remoting.Result
	arrived  time.Time
	response *remoting.Command
	done     chan struct{}
}

// Enqueue relays a request after the earlier ones of its connection and queue. The request is served even if the
// connection closes, because clients send one-way messages and their last commits just before they disconnect.
func (l *Lanes) Enqueue(
	r *Request, handle func(*Request) remoting.Result, relay *route.Relay, ref *route.QueueRef,
) remoting.Result {
	command := *r.Command // may outlive the request's frame
	command.Fields = slices.Clone(r.Fields)
	command.Body = bytes.Clone(r.Body)
	command.Memory = nil
	request := &laneRequest{command: &command, handle: handle, arrived: time.Now(), done: make(chan struct{})}
	key := laneKey{r.Node.Clients.Session(r.Conn), ref.Caller, ref.Topic.Topic.ID, ref.QueueID}

	l.mu.Lock()
	defer l.mu.Unlock()
	current := l.active[key]
	if current == nil {
		current = &lane{laneKey: key, node: r.Node, relay: relay}
		if l.active == nil {
			l.active = map[laneKey]*lane{}
		}
		l.active[key] = current
		r.Node.Go(func(ctx context.Context) {
			for batch := l.next(current); len(batch) > 0; batch = l.next(current) {
				current.serve(ctx, batch)
			}
		})
	}
	current.waiting = append(current.waiting, request)
	return remoting.Deferred(func(ctx context.Context) *remoting.Command {
		select {
		case <-request.done:
			return request.response
		case <-ctx.Done():
			return nil
		}
	})
}

// next takes the requests of a lane's next call. If there are none, it removes the lane.
func (l *Lanes) next(current *lane) []*laneRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, size := 0, 0
	for _, request := range current.waiting {
		size += len(request.command.Body)
		for _, field := range request.command.Fields {
			size += len(field.Value)
		}
		if n == laneBatchRequests || n > 0 && size > laneBatchBytes {
			break
		}
		n++
	}
	if n == 0 {
		delete(l.active, current.laneKey)
	}
	batch := slices.Clone(current.waiting[:n])
	current.waiting = slices.Delete(current.waiting, 0, n)
	return batch
}

// serve repeats the requests of a batch that had no effect, for up to route.RelayLimit after their arrival. A send with
// any other error may have been stored.
func (l *lane) serve(ctx context.Context, batch []*laneRequest) {
	l.relay.Run(ctx, route.Poll{}, func(node image.NodeID, _ time.Duration) route.Outcome {
		if node == l.node.ID() {
			l.serveHere(ctx, batch)
		} else {
			l.forward(ctx, node, batch)
		}
		batch = slices.DeleteFunc(batch, func(request *laneRequest) bool {
			if MissedLeader(request.response) && time.Since(request.arrived) < route.RelayLimit {
				return false
			}
			close(request.done)
			return true
		})
		if len(batch) > 0 {
			return route.Misdirected
		}
		return route.Completed
	})
	for _, request := range batch {
		close(request.done)
	}
}

func (l *lane) serveHere(ctx context.Context, batch []*laneRequest) {
	results := make([]remoting.Result, len(batch))
	for i, request := range batch {
		results[i] = request.handle(&Request{
			Request: &remoting.Request{Command: request.command}, Node: l.node, Caller: l.caller, Forwarded: l.session,
		})
	}
	for i, request := range batch {
		request.response = results[i].Await(ctx)
	}
}

func (l *lane) forward(ctx context.Context, node image.NodeID, batch []*laneRequest) {
	commands := make([]*remoting.Command, len(batch))
	for i, request := range batch {
		commands[i] = request.command
		l.node.Forwarded.Inc()
	}
	ctx, cancel := context.WithTimeout(ctx, service.ForwardTimeout)
	defer cancel()
	responses, err := l.node.Clients.ForwardAll(ctx, node, &l.caller, l.session, commands)
	for i, request := range batch {
		if err != nil {
			request.response = failure(request.command, service.ForwardError(node, err))
		} else {
			request.response = responses[i]
		}
	}
}
