package mqttcompat

import (
	"context"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/mqtt/report"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// controlRequest addresses a connection on another node. Without an action, it only describes the session.
type controlRequest struct {
	Connection cluster.Connection
	// Disconnect, if not 0, closes the connection with that reason, and waits until its end is stored.
	Disconnect mqtt.Reason
	// Unsubscribe, if not "", ends that subscription.
	Unsubscribe string
}

func (f *Front) serveControl(ctx context.Context, _ rpc.Origin, r *controlRequest) (report.SessionDetails, error) {
	var none report.SessionDetails
	f.mu.Lock()
	s := f.sessions[r.Connection.Number]
	f.mu.Unlock()
	if s == nil || s.connection != r.Connection {
		return none, fault.New(fault.NotFound, "the connection has ended")
	}
	switch {
	case r.Disconnect != 0:
		text := "an administrator has deleted the session"
		if r.Disconnect == mqtt.SessionTakenOver {
			text = "another connection has the same client id"
			if s.ctx.Err() == nil {
				f.count.takeovers.Inc()
			}
		}
		s.Close(&mqtt.Error{Reason: r.Disconnect, Text: text})
		select {
		case <-s.ended:
			return none, nil
		case <-ctx.Done():
			return none, ctx.Err()
		}
	case r.Unsubscribe != "":
		return none, s.exclusively(func() error {
			reasons, err := s.removeFilters([]string{r.Unsubscribe})
			if err == nil && reasons[0] != mqtt.Success {
				return noSubscription(s.id, r.Unsubscribe)
			}
			return err
		})
	}
	return s.details(), nil
}

var errFenced = mqtt.Errorf(mqtt.ServerShuttingDown, "the node is shutting down or has lost contact with the cluster")

// watchFencing disconnects all clients when this node is fenced, because shard leaders then end their connections and
// publish their wills.
func (f *Front) watchFencing(ctx context.Context) {
	for {
		img := f.svc.Image()
		if node, ok := img.Node(f.svc.ID()); !ok || node.Fenced {
			for _, s := range f.allSessions() {
				s.Close(errFenced)
			}
		}
		select {
		case <-f.svc.Changed(img.Version()):
		case <-time.After(fencingInterval):
		case <-ctx.Done():
			return
		}
	}
}

const (
	// fencingInterval is the period of watchFencing on a node with stale metadata, which gets no new image version.
	fencingInterval = time.Second
	// probeInterval is the period at which a node checks that it reaches the shards of its sessions.
	probeInterval = 5 * time.Second
	// verifyProbes is the number of probes after which it verifies all sessions.
	verifyProbes = 12
)

// watchOwnership disconnects the clients whose session another node has taken over without reaching this one. It also
// disconnects those whose shard stays unreachable, so that they move to a node that can serve them.
func (f *Front) watchOwnership(ctx context.Context) {
	failing, probes := map[image.ShardID]time.Time{}, 0
	for range ticks.Every(ctx, probeInterval) {
		probes++
		byShard := map[image.ShardID][]*session{}
		for _, s := range f.allSessions() {
			if s.currentOwner().Epoch != 0 {
				shard := f.cluster.ShardOf(s.id)
				byShard[shard] = append(byShard[shard], s)
			}
		}
		var clients []string
		for shard, sessions := range byShard {
			if _, failed := failing[shard]; !failed && probes%verifyProbes != 0 {
				byShard[shard] = sessions[:1]
			}
			for _, s := range byShard[shard] {
				clients = append(clients, s.id)
			}
		}
		owners, failed := f.cluster.Owners(ctx, clients), map[image.ShardID]time.Time{}
		for shard, sessions := range byShard {
			since, known := failing[shard]
			if !known {
				since = time.Now()
			}
			for _, s := range sessions {
				switch current, reached := owners[s.id]; {
				case !reached && time.Since(since) >= cluster.OpTimeout:
					s.Close(fault.New(fault.Unavailable, "the node cannot reach the shard of the session"))
				case !reached:
					failed[shard] = since
				case current.Epoch != s.currentOwner().Epoch || !current.Connected:
					s.Close(cluster.ErrFenced)
				}
			}
		}
		failing = failed
	}
}

func (s *session) currentOwner() cluster.Owner {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.owner
}
