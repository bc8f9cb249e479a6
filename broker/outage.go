package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
)

// A partition takes writes while a majority of its replicas is in reach. Where it is not, all that a node tells says so: /readyz, /healthz,
// the metrics, the log, and answers to clients.

// outageInterval is the time between two looks for partitions that take no writes.
const outageInterval = 500 * time.Millisecond

// outage is what can't be written to, as far as this node can tell.
type outage struct {
	shards     map[image.ShardID]bool
	names      []string // of the shards
	partitions []string // the first ones, by name
	count, all int
	held       int            // those of which this node has a replica
	here       bool           // this node has a replica of one of the shards
	away       []image.NodeID // who would have to come back
}

// maxNamedPartitions are named in a sentence about more.
const maxNamedPartitions = 3

// A condition is logged once it has lasted for so many checks. Counting checks instead of time keeps a process that was
// paused from reporting the state that it finds in the moment when it resumes.
const (
	outageChecks = 3
	quorumChecks = 7 // longer than an election takes
)

// condition debounces the log messages about something that is checked periodically.
type condition struct {
	checks int    // consecutive ones in which it held
	logged string // the reason that was logged last; "" if there is none
}

// update takes the result of a check, "" for healthy. It reports whether to log a new reason, or the recovery.
func (c *condition) update(reason string, after int) (raised, cleared bool) {
	if reason == "" {
		cleared = c.logged != ""
		*c = condition{}
		return false, cleared
	}
	if c.checks++; c.checks < after || reason == c.logged {
		return false, false
	}
	c.logged = reason
	return true, false
}

// stopping reports whether the node is shutting down. It then logs no outage: the whole cluster may be shutting down, and
// otherwise the remaining nodes report it.
func (h *health) stopping() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.doing == "stopping"
}

// watchOutage looks for partitions that take no writes, until ctx ends.
func (s *shards) watchOutage(ctx context.Context) {
	var unavailable condition
	for range ticks.Every(ctx, outageInterval) {
		before, now := s.outage.Load(), s.findOutage()
		switch raised, cleared := unavailable.update(now.String(), outageChecks); {
		case raised && !s.b.health.stopping():
			s.b.log.Error("shards are unavailable for writes", "why", now.String())
		case cleared:
			s.b.log.Info("all shards are available for writes again")
		}
		s.outage.Store(now)
		if (before == nil) != (now == nil) {
			s.leaderChanged.Notify()
		}
	}
}

// findOutage returns nil while all is well.
func (s *shards) findOutage() *outage {
	img := s.b.meta.Image()
	away := s.b.away(img)
	o := &outage{shards: map[image.ShardID]bool{}}
	for shard := range img.Shards() {
		if s.takesWrites(shard, away) {
			continue
		}
		o.shards[shard.ID], o.names = true, append(o.names, shard.Name)
		if _, here := s.store(shard.ID); here {
			o.here = true
		}
		for _, r := range shard.Replicas {
			if slices.Contains(away, r.Node) && !slices.Contains(o.away, r.Node) {
				o.away = append(o.away, r.Node)
			}
		}
	}
	if len(o.shards) == 0 {
		return nil
	}
	slices.Sort(o.away)
	o.countPartitions(img, s)
	return o
}

// away are the nodes that don't answer. The quorum's leader hears of them; where there is none in reach, this node goes by its own
// connections.
func (b *Broker) away(img *image.Image) (nodes []image.NodeID) {
	alone := b.peers != nil && !b.meta.InTouch()
	for n := range img.Nodes() {
		if n.ID != b.id() && (n.Fenced || alone && b.peers.mesh.Reached(int32(n.ID)) != nil) {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// takesWrites says whether a shard has a leader with a majority. A replica here that hears of a leader knows that it has. One that does not
// may be cut off, or not be a member yet, while the others go on: then it counts what the metadata say, as for shards that are elsewhere.
func (s *shards) takesWrites(shard *image.Shard, away []image.NodeID) bool {
	if store, here := s.store(shard.ID); here {
		own, member := shard.ReplicaOn(s.b.id())
		switch {
		case !store.Log().NoMajority():
			return true
		case !s.b.meta.InTouch() || member && !shard.Lags(own):
			return false
		}
	}
	return hasMajority(shard, away)
}

// hasMajority reports whether the metadata show a live leader and a majority in sync. While a shard moves, the new
// replicas do not vote until they have caught up, so a majority of the previous ones is sufficient.
func hasMajority(shard *image.Shard, away []image.NodeID) bool {
	majority := func(nodes []image.NodeID) bool {
		inSync := 0
		for _, node := range nodes {
			if r, kept := shard.KeptOn(node); kept && !slices.Contains(away, node) && !shard.Lags(r) {
				inSync++
			}
		}
		return inSync > len(nodes)/2
	}
	return !slices.Contains(away, shard.Leader) && (majority(shard.Nodes()) || majority(shard.Before))
}

func (o *outage) countPartitions(img *image.Image, s *shards) {
	held := map[image.ShardID]bool{}
	for shard := range o.shards {
		_, held[shard] = s.store(shard)
	}
	for t := range img.Topics() {
		o.all += len(t.Queues)
		for n, home := range t.Queues {
			if !o.shards[home.Shard] {
				continue
			}
			o.count++
			if held[home.Shard] {
				o.held++
			}
			if len(o.partitions) < maxNamedPartitions {
				o.partitions = append(o.partitions, fmt.Sprintf("%s-%d", t.Name, n))
			}
		}
	}
}

// String says what can't be written to, why, and what to do; "" for nil.
func (o *outage) String() string {
	if o == nil {
		return ""
	}
	what := "nothing can be written"
	switch {
	case o.count == 0 && len(o.names) == 1: // a shard without partitions may still coordinate groups and transactions
		what = fmt.Sprintf("shard %s is unavailable (it has no partitions)", o.names[0])
	case o.count == 0:
		what = fmt.Sprintf("shards %s are unavailable (they have no partitions)", strings.Join(o.names, ", "))
	case o.count < o.all:
		what = fmt.Sprintf("%d of %d partitions take no writes (%s", o.count, o.all, strings.Join(o.partitions, ", "))
		if o.count > len(o.partitions) {
			what += ", …"
		}
		what += ")"
	}
	if len(o.away) == 0 {
		return what + ": the replicas have not elected a leader; check the logs of their nodes"
	}
	return what + ": " + missing(o.away)
}

// unsafe says why no other node may be stopped now, "" if one may: this node's replicas lack something, or too few others are left.
func (s *shards) unsafe() string {
	if o := s.outage.Load(); o != nil && o.here {
		return o.String()
	}
	return s.catchingUp()
}

// shutdownLevel is the log level for a step of a graceful shutdown that needs other nodes and has failed. That is expected
// when the whole cluster shuts down.
func (b *Broker) shutdownLevel() slog.Level {
	if b.meta.InTouch() {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

// lacks is what does not work although this node does.
func (b *Broker) lacks() string {
	partitions, quorum := b.shards.outage.Load().String(), b.lacksQuorum()
	if partitions == "" || quorum == "" {
		return partitions + quorum
	}
	return partitions + "; " + leaderlessQuorum // what to do has been said
}

const leaderlessQuorum = "the metadata quorum has no leader in reach: topics, groups' settings and nodes can't be changed, and no node can start"

// lacksQuorum tells that the metadata quorum is out of reach: shards are served all the same.
func (b *Broker) lacksQuorum() string {
	if b.peers == nil {
		return ""
	}
	meta := b.metadata.Load()
	if meta != nil && meta.InTouch() {
		return ""
	}
	var away []image.NodeID
	for _, v := range b.quorumVoters() {
		if v == b.id() {
			continue
		}
		err := b.peers.mesh.Reached(int32(v))
		if refused := (*peer.RefusedError)(nil); errors.As(err, &refused) {
			return fmt.Sprintf("node %d refuses this one: %s", v, b.withCommand(refused.Sentence))
		}
		if err != nil {
			away = append(away, v)
		}
	}
	switch {
	case len(away) > 0:
		return leaderlessQuorum + ": " + missing(away)
	case meta == nil:
		return "" // it is just being looked for
	}
	return leaderlessQuorum
}

// quorumVoters are those that the metadata name or, until they are known, the settings.
func (b *Broker) quorumVoters() (voters []image.NodeID) {
	if meta := b.metadata.Load(); meta != nil {
		if q, known := meta.Image().Quorum(); known {
			for _, m := range q.Members {
				if m.Voter {
					voters = append(voters, m.Node)
				}
			}
			return voters
		}
	}
	for _, v := range b.opts.Voters {
		voters = append(voters, image.NodeID(v.NodeID))
	}
	return voters
}

// watchQuorum logs why the metadata quorum is out of reach, also while this node starts and waits for it, until ctx ends.
func (b *Broker) watchQuorum(ctx context.Context) {
	var unavailable condition
	previous := ""
	for range ticks.Every(ctx, outageInterval) {
		reason := b.lacksQuorum()
		if reason == leaderlessQuorum && previous != reason {
			unavailable.checks = 0 // the last voter has just become reachable, so the election only begins
		}
		previous = reason
		switch raised, cleared := unavailable.update(reason, quorumChecks); {
		case raised && !b.health.stopping():
			b.log.Warn("no metadata quorum", "why", reason)
		case cleared:
			b.log.Info("the metadata quorum is in reach again")
		}
	}
}

// missing says which nodes don't answer, and what to do about it.
func missing(nodes []image.NodeID) string {
	if len(nodes) == 1 {
		return fmt.Sprintf("node %d does not answer; start it, or mend the network between", nodes[0])
	}
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = fmt.Sprint(n)
	}
	last := len(names) - 1
	return fmt.Sprintf("nodes %s and %s don't answer; start them, or mend the network between", strings.Join(names[:last], ", "), names[last])
}
