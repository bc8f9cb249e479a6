package kraft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/raftlog"
)

// Bootstrap of a multi-node cluster, in any start order and without a format step.
//
// Each configured voter creates its data directory with a random id, and requests the identity of all other voters.
// Once all have responded and none belongs to a cluster, the voter with the lowest node id bootstraps one: it writes
// the cluster id and the list of initial voters (the founders), with their directory ids, to its identity file. This
// write is the commit point. The others keep polling, and a node that finds its own directory in such a list belongs to
// that cluster. A founder's raft id in the metadata log is its position in the list.
//
// All voters must take part, because a node with a wiped disk looks like a new one: if the others could bootstrap
// without it, or it without them, they might lose an existing cluster. The list names directories, not just nodes,
// because a voter that has lost its log must not vote as if it still had it.
//
// Nodes that know only each other's addresses first discover the node id at each address. Until all addresses have
// responded, a node does not report its voter list, so no cluster can be bootstrapped with it. Again all must take
// part, with the same list.
//
// A node that starts later, or with a new disk, is admitted by the cluster: the quorum assigns its directory a new raft
// id, and the leader replicates to it. A node with a new disk takes over the quorum seat and the replicas of its old
// directory.

// Founder is an initial voter of the metadata quorum.
type Founder struct {
	Node      image.NodeID
	Directory image.UUID
}

// introduction is a node's identity and its view of its cluster.
type introduction struct {
	Cluster   string // "" until the node belongs to a cluster
	Node      image.NodeID
	Directory image.UUID
	Voters    []image.NodeID // from the configuration
	Founders  []Founder
	// Bare means that the node holds no shards or, once it has a cluster, that one of the founders holds none; see
	// Identity.
	Bare bool
}

// An introduction is encoded in the oldest version that can represent it.
const (
	introductionVersion = 1
	bareVersion         = 2 // implies Bare; adds no fields
)

func (i *introduction) encode() []byte {
	return enc.Encode(func(e *enc.Codec) {
		e.Version = introductionVersion
		if i.Bare {
			e.Version = bareVersion
		}
		enc.Uint(e, &e.Version)
		i.fields(e)
	})
}

func (i *introduction) fields(e *enc.Codec) {
	enc.String(e, &i.Cluster, image.MaxNameBytes)
	enc.NonNegative(e, &i.Node)
	enc.UUID(e, &i.Directory)
	enc.List(e, &i.Voters, maxVoters, func(id *image.NodeID) { enc.NonNegative(e, id) })
	enc.List(e, &i.Founders, maxVoters, func(f *Founder) {
		enc.NonNegative(e, &f.Node)
		enc.UUID(e, &f.Directory)
	})
}

func decodeIntroduction(b []byte) (i introduction, err error) {
	v := uint64(introductionVersion) // unchanged if b is too short
	err = enc.Decode(b, func(e *enc.Codec) {
		enc.Uint(e, &v)
		i.fields(e)
	})
	if v != introductionVersion && v != bareVersion {
		return i, fmt.Errorf("introduction has version %d, but this build supports versions up to %d", v, bareVersion)
	}
	i.Bare = v == bareVersion
	return i, err
}

// admissionFields describes a request for admission. Lost is left out if it is zero.
func admissionFields(c *controller.AdmitNode) func(*enc.Codec) {
	return func(e *enc.Codec) {
		enc.NonNegative(e, &c.Node)
		enc.UUID(e, &c.Directory)
		enc.String(e, &c.Address, image.MaxNameBytes)
		if c.Lost != 0 || e.Decoding() && e.Left() > 0 {
			enc.Uint(e, &c.Lost)
		}
	}
}

// bootstrapState is what a node without a cluster knows about the cluster that it may bootstrap.
type bootstrapState struct {
	voters  []image.NodeID // in ascending order; empty: not known yet
	missing string         // why the voters are not known
}

// initialVoters selects the initial voters among the discovered nodes: an odd number of those with the lowest ids. The
// others join later.
func initialVoters(d Discovery) *bootstrapState {
	if d.Missing != "" || len(d.Nodes) == 0 {
		return &bootstrapState{missing: cmp.Or(d.Missing, "no node responds")}
	}
	nodes := slices.Compact(slices.Sorted(slices.Values(d.Nodes)))
	return &bootstrapState{voters: nodes[:min((len(nodes)-1)|1, len(nodes), maxVoters)]}
}

// introduction returns this node's introduction.
func (n *Node) introduction() introduction {
	id := n.Identity()
	i := introduction{
		Cluster: id.ClusterID, Node: id.NodeID, Directory: id.Directory, Voters: n.initial.Load().voters,
		Founders: id.Founders,
	}
	i.Bare = id.Bare
	if i.Cluster == "" {
		i.Bare = n.cfg.Role == image.ControllerRole
	}
	return i
}

// introduce handles an identity request or an admission request.
func (n *Node) introduce(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) > 0 {
		return n.admit(ctx, body)
	}
	i := n.introduction()
	if f := n.initial.Load(); i.Cluster == "" && f.missing != "" {
		return nil, fmt.Errorf("the node is itself waiting: %s", f.missing)
	}
	return i.encode(), nil
}

const (
	introduceInterval     = 100 * time.Millisecond
	introduceTimeout      = 2 * time.Second
	waitingInterval       = 10 * time.Second // interval between log lines about missing nodes
	changedReasonInterval = 2 * time.Second  // the same, when the set of missing nodes has changed
)

// join finds this node's cluster, or bootstraps it with the other voters.
func (n *Node) join(ctx context.Context) error {
	var loggedAt time.Time
	var last string
	logWaiting := func(msg, reason string) {
		if since := time.Since(loggedAt); reason != "" &&
			(since > waitingInterval || since > changedReasonInterval && reason != last) {
			loggedAt, last = time.Now(), reason
			n.cfg.Logger.Info(msg, "because", reason)
		}
	}
	for {
		others, err := n.discover(ctx)
		if err != nil {
			return err
		}
		responses, missing := n.queryIntroductions(ctx, others)
		if f := n.initial.Load(); f.missing != "" {
			missing = []string{f.missing}
		}
		c, needsAdmission, err := resolveCluster(n.introduction(), responses)
		if errors.Is(err, errOtherVoters) && n.cfg.Discover != nil {
			// the other nodes' lists may still lead to a cluster
			missing, err = append(missing, err.Error()), nil
		}
		if err != nil && n.cfg.Previous == nil {
			return err
		}
		reason := strings.Join(missing, "; ")
		if n.cfg.Previous != nil {
			if err = n.readmit(ctx, responses); err == nil {
				return nil
			}
			reason = err.Error()
			logWaiting("waiting for the cluster to replace this node's metadata log", reason)
		} else if needsAdmission {
			replica, err := n.requestAdmission(ctx, c.Node, 0)
			if err == nil {
				return n.saveMembership(c, replica)
			}
			reason = err.Error()
			logWaiting("waiting for admission to the cluster", reason)
		} else if c.Founders != nil {
			return n.saveMembership(c, 0)
		} else {
			logWaiting("waiting for all voters to bootstrap a new cluster", reason)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the node has no cluster yet, and bootstrapping one requires all voters (%s): %s: %w",
				n.cfg.bootstrapSetting(), reason, context.Cause(ctx))
		case <-time.After(introduceInterval):
		}
	}
}

// bootstrapSetting returns the name of the setting that lists the initial voters.
func (c *Config) bootstrapSetting() string {
	if c.Discover != nil {
		return "controller.quorum.bootstrap.servers"
	}
	return "controller.quorum.voters"
}

// discover returns the nodes to query for a cluster.
func (n *Node) discover(ctx context.Context) ([]image.NodeID, error) {
	if n.cfg.Discover == nil {
		return n.cfg.Voters, nil
	}
	found, err := n.cfg.Discover(ctx)
	if err != nil {
		return nil, err
	}
	n.initial.Store(initialVoters(found))
	return found.Nodes, nil
}

// requestAdmission requests admission from a member of a cluster, and returns this node's replica id in the metadata
// log. lost is the replica id to replace, or 0.
func (n *Node) requestAdmission(
	ctx context.Context, from image.NodeID, lost raftlog.ReplicaID,
) (raftlog.ReplicaID, error) {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	id := n.Identity()
	request := &controller.AdmitNode{
		Node: id.NodeID, Directory: id.Directory, Address: n.cfg.Address, Lost: uint64(lost),
	}
	body, err := n.cfg.Network.Introduce(ctx, from, enc.Encode(admissionFields(request)))
	if err != nil {
		return 0, err
	}
	var replica raftlog.ReplicaID
	err = enc.Decode(body, func(e *enc.Codec) { enc.Uint(e, &replica) })
	return replica, err
}

// admit handles a node's request to join this cluster.
func (n *Node) admit(ctx context.Context, body []byte) ([]byte, error) {
	if !n.opened.Load() {
		return nil, errors.New("the node has not opened its metadata log yet")
	}
	cmd := new(controller.AdmitNode)
	if err := enc.Decode(body, admissionFields(cmd)); err != nil {
		return nil, err
	}
	var result *controller.AdmitNodeResult
	var err error
	if cmd.Lost != 0 {
		result, err = n.replaceLost(ctx, cmd)
	} else {
		result, err = controller.Propose(ctx, n, cmd)
	}
	if err != nil {
		return nil, err
	}
	n.cfg.Logger.Info("node admitted to the cluster", "node", cmd.Node, "directory", image.FormatUUID(cmd.Directory))
	return enc.Encode(func(e *enc.Codec) { enc.Uint(e, &result.Replica) }), nil
}

// queryIntroductions requests the introductions of nodes, and reports those that did not respond.
func (n *Node) queryIntroductions(
	ctx context.Context, nodes []image.NodeID,
) (responses []introduction, missing []string) {
	type reply struct {
		node image.NodeID
		introduction
		err error
	}
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	replies := make(chan reply)
	pending := 0
	for _, v := range nodes {
		if v == n.cfg.NodeID {
			continue
		}
		pending++
		go func() {
			r := reply{node: v}
			body, err := n.cfg.Network.Introduce(ctx, v, nil)
			if r.err = err; err == nil {
				r.introduction, r.err = decodeIntroduction(body)
			}
			replies <- r
		}()
	}
	for range pending {
		r := <-replies
		if r.err != nil {
			missing = append(missing, fmt.Sprintf("node %d (%v)", r.node, r.err))
			continue
		}
		responses = append(responses, r.introduction)
	}
	slices.Sort(missing)
	return responses, missing
}

// errOtherVoters means that nodes have different lists of initial voters.
var errOtherVoters = errors.New("all nodes of a new cluster must list the same voters")

// resolveCluster decides from all introductions whether this node has a cluster, which is the case if the result has
// Founders. The result has no cluster id if this node must bootstrap it. needsAdmission is true if this node is not a
// founder.
func resolveCluster(
	self introduction, responses []introduction,
) (cluster introduction, needsAdmission bool, err error) {
	for _, a := range responses {
		switch {
		case a.Cluster == "":
		case cluster.Cluster == "":
			cluster = a
		case cluster.Cluster != a.Cluster:
			return introduction{}, false,
				fmt.Errorf("node %d belongs to cluster %q and node %d to cluster %q: list only nodes of one cluster",
					cluster.Node, cluster.Cluster, a.Node, a.Cluster)
		}
	}
	if cluster.Cluster != "" {
		return cluster, !slices.Contains(cluster.Founders, Founder{self.Node, self.Directory}), nil
	}
	if len(self.Voters) == 0 { // the voters are not known yet
		return introduction{}, false, nil
	}
	for _, a := range responses {
		if !slices.Equal(a.Voters, self.Voters) {
			return introduction{}, false,
				fmt.Errorf("controller.quorum.voters lists nodes %v here and %v on node %d: %w",
					self.Voters, a.Voters, a.Node, errOtherVoters)
		}
	}
	if self.Node != slices.Min(self.Voters) {
		return introduction{}, false, nil
	}
	for _, v := range self.Voters {
		if v != self.Node && !slices.ContainsFunc(responses, func(a introduction) bool { return a.Node == v }) {
			return introduction{}, false, nil
		}
	}
	cluster.Bare = self.Bare || slices.ContainsFunc(responses, func(a introduction) bool { return a.Bare })
	for _, v := range self.Voters {
		f := Founder{Node: v, Directory: self.Directory}
		if i := slices.IndexFunc(responses, func(a introduction) bool { return a.Node == v }); i >= 0 {
			f.Directory = responses[i].Directory
		}
		cluster.Founders = append(cluster.Founders, f)
	}
	return cluster, false, nil
}

// saveMembership persists this node's cluster. replica is its id in the metadata log if it was admitted, or 0 for a
// founder.
func (n *Node) saveMembership(c introduction, replica raftlog.ReplicaID) error {
	id := n.Identity()
	id.ClusterID = c.Cluster
	id.Founders = c.Founders
	id.Bare = c.Bare
	if id.ClusterID == "" {
		id.ClusterID = cmp.Or(n.cfg.ClusterID, n.cfg.NewClusterID)
		if id.ClusterID == "" {
			id.ClusterID = image.FormatUUID(n.NewID())
		}
	}
	if want := n.cfg.ClusterID; want != "" && want != id.ClusterID {
		return reject(ErrOtherCluster, "node %d belongs to cluster %q, but cluster.id of node %d is %q",
			c.Node, id.ClusterID, id.NodeID, want)
	}
	id.MetadataReplica = replica
	if replica == 0 {
		id.MetadataReplica = id.founder()
	}
	if err := writeIdentity(n.cfg.FS, n.cfg.Dir, id); err != nil {
		return err
	}
	n.cfg.Logger.Info("joined cluster", "cluster", id.ClusterID, "bootstrapped_by_this_node", c.Cluster == "")
	n.setIdentity(id)
	n.cfg.Network.Identify(id)
	return nil
}
