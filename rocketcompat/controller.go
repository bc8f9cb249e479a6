package rocketcompat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
)

// Requests from tools to RocketMQ's controller (class ControllerRequestProcessor). The metadata quorum is the
// controller, a shard's leader is the master, its term is the master epoch, and a replica's broker id is its node id.
// Every node serves these requests.

// Elections is the part of the node that controller requests use.
type Elections interface {
	// QuorumLeader is the node that leads the metadata quorum, or image.NoNode.
	QuorumLeader() image.NodeID
	// Elect transfers leadership of a shard that this node leads to another replica, which becomes its preferred
	// leader. It returns the new term.
	Elect(ctx context.Context, shard *image.Shard, to image.Replica) (term int64, err error)
}

// noElections implements Elections for a standalone node.
type noElections image.NodeID

func (n noElections) QuorumLeader() image.NodeID { return image.NodeID(n) }

func (noElections) Elect(context.Context, *image.Shard, image.Replica) (int64, error) {
	return 0, errors.New("this is a standalone node")
}

// controllerMetadata serves CONTROLLER_GET_METADATA_INFO. Tools send their next request to the leader's address, so
// this node advertises itself if they cannot reach the leader.
func controllerMetadata(r *request) *remoting.Command {
	f, img := r.front, r.front.cluster.Image()
	self, leader := f.cluster.NodeID(), f.elections.QuorumLeader()
	if leader == image.NoNode {
		return r.Response(remoting.ServiceNotAvailable,
			"the metadata quorum has no leader; duolog quorum status shows its voters")
	}
	members := []image.Member{{Node: self, Voter: true}}
	if q, ok := img.Quorum(); ok {
		members = q.Members
	}
	var voters strings.Builder
	for _, m := range members {
		if m.Voter {
			fmt.Fprintf(&voters, "%d:%s;", m.Node, r.addressOf(img, m.Node, 0))
		}
	}
	return r.ok().Field("group", f.options().ClusterName).IntField("controllerLeaderId", int64(leader)).
		BoolField("isLeader", leader == self).
		Field("controllerLeaderAddress", cmp.Or(r.addressOf(img, leader, 0), r.addressOf(img, self, 0))).
		Field("peers", voters.String())
}

// addressOf returns the address at which the client reaches a shard on a node, or "" if there is none.
func (r *request) addressOf(img *image.Image, node image.NodeID, shard image.ShardID) string {
	endpoint := r.endpoint()
	endpoint.Listener = image.BaseListener(endpoint.Listener)
	address, _ := r.front.address(img, endpoint, node, shard)
	return address
}

// syncStateSets serves CONTROLLER_GET_SYNC_STATE_DATA. As in Apache RocketMQ, unknown broker names are omitted.
func syncStateSets(r *request) *remoting.Command {
	var names []string
	if err := remoting.DecodeBody(r.Body, &names); err != nil {
		return r.failure(err)
	}
	img := r.front.cluster.Image()
	sets := remoting.SyncStateSets{Brokers: map[string]remoting.SyncStateSet{}}
	for s := range img.Shards() {
		if !slices.Contains(names, s.Name) {
			continue
		}
		set := remoting.SyncStateSet{
			Master: int64(leaderOf(s)), MasterAddress: r.addressOf(img, leaderOf(s), s.ID), MasterEpoch: int32(s.Term),
			Epoch:  int32(s.Version),
			InSync: []remoting.BrokerReplica{}, NotInSync: []remoting.BrokerReplica{},
		}
		for _, replica := range s.Replicas {
			shown := remoting.BrokerReplica{
				Broker: s.Name, ID: int64(replica.Node), Address: r.addressOf(img, replica.Node, s.ID),
				Alive: isAlive(img, replica.Node),
			}
			if shown.Alive && !s.Lags(replica) {
				set.InSync = append(set.InSync, shown)
			} else {
				set.NotInSync = append(set.NotInSync, shown)
			}
		}
		sets.Brokers[s.Name] = set
	}
	return r.body(remoting.EncodeBody(sets), nil)
}

func isAlive(img *image.Image, id image.NodeID) bool {
	n, ok := img.Node(id)
	return ok && !n.Fenced
}

// brokerEpochs serves GET_BROKER_EPOCH_CACHE.
func brokerEpochs(_ context.Context, r *request) *remoting.Command {
	endpoint, broker := named(r)
	s, store, err := r.front.led(r.front.cluster.Image(), endpoint, broker)
	if err != nil {
		return r.failure(err)
	}
	terms, err := store.Log().Terms()
	if err != nil {
		return r.failure(err)
	}
	end := int64(message.NewPosition(uint64(store.Log().Applied())+1, 0))
	shown := remoting.BrokerEpochs{
		Cluster: r.front.options().ClusterName, Broker: s.Name, Epochs: make([]remoting.BrokerEpoch, len(terms)),
		End: end,
	}
	for i, t := range slices.Backward(terms) {
		start := int64(message.NewPosition(uint64(t.First), 0))
		shown.Epochs[i], end = remoting.BrokerEpoch{Epoch: int32(t.Term), Start: start, End: end}, start
	}
	return r.body(remoting.EncodeBody(shown), nil)
}

// ofController returns the target broker of a controller request.
func ofController(r *request) (Endpoint, string) {
	broker, _ := r.Fields.Get("brokerName")
	return r.endpoint(), broker
}

// controlled returns the target broker's shard, or an error unless this node leads it.
func (r *request) controlled(img *image.Image) (*image.Shard, error) {
	if cluster, _ := r.Fields.Get("clusterName"); cluster != "" && !r.front.IsCluster(cluster) {
		return nil, reject(remoting.ControllerUnknownBroker, "this is cluster %q, not %q",
			r.front.options().ClusterName, clip(cluster))
	}
	_, name := ofController(r)
	s, ok := img.ShardByName(name)
	if !ok {
		return nil, reject(remoting.ControllerUnknownBroker,
			"broker %q does not exist; mqadmin clusterList lists the brokers", clip(name))
	}
	_, err := r.front.storeOf(img, s)
	return s, err
}

// replicaByID finds a replica by its broker id, or returns a rejection with the given code.
func replicaByID(s *image.Shard, id string, code remoting.ResponseCode) (image.Replica, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(id), 10, 32)
	replica, ok := s.ReplicaOn(image.NodeID(n))
	if err != nil || !ok {
		return replica, reject(code, "broker %q has no replica %q; its replica ids are the node ids %v", s.Name,
			clip(id), s.Nodes())
	}
	return replica, nil
}

// electMaster serves CONTROLLER_ELECT_MASTER.
func electMaster(ctx context.Context, r *request) *remoting.Command {
	f, img := r.front, r.front.cluster.Image()
	s, err := r.controlled(img)
	if err != nil {
		return r.failure(err)
	}
	id, _ := r.Fields.Get("brokerId")
	to, err := replicaByID(s, id, remoting.ControllerElectionFailed)
	if err != nil {
		return r.failure(err)
	}
	if to.Node == leaderOf(s) {
		return r.failure(reject(remoting.ControllerMasterStillExists, "node %d is already the leader of broker %q",
			to.Node, s.Name))
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	term, err := f.elections.Elect(ctx, s, to)
	if err != nil {
		return r.failure(reject(remoting.ControllerElectionFailed, "cannot make node %d the leader of broker %q: %v",
			to.Node, s.Name, err))
	}
	if now, ok := f.cluster.Image().Shard(s.ID); ok {
		s = now
	}
	var group remoting.BrokerMemberGroup
	group.Members.Name, group.Members.Cluster, group.Members.Addresses = s.Name, f.options().ClusterName,
		map[int64]string{}
	for _, id := range s.Nodes() {
		group.Members.Addresses[int64(id)] = r.addressOf(img, id, s.ID)
	}
	return r.body(remoting.EncodeBody(group), nil).IntField("masterBrokerId", int64(to.Node)).
		Field("masterAddress", r.addressOf(img, to.Node, s.ID)).
		IntField("masterEpoch", term).IntField("syncStateSetEpoch", int64(s.Version))
}

// cleanReplicas serves CLEAN_BROKER_DATA: it removes replicas from a broker. The shard keeps its replication factor, so
// other nodes replace them.
func cleanReplicas(ctx context.Context, r *request) *remoting.Command {
	f, img, fields := r.front, r.front.cluster.Image(), r.Reader()
	ids, living := splitNames(fields.OptionalString("brokerControllerIdsToClean"), ";"),
		fields.OptionalBool("isCleanLivingBroker", false)
	s, err := r.controlled(img)
	if err = cmp.Or(fields.Err(), err); err != nil {
		return r.failure(err)
	}
	if len(ids) == 0 {
		return r.failure(reject(remoting.ControllerInvalidClean,
			"cannot remove all of broker %q; select from its replicas %v with -b", s.Name, s.Nodes()))
	}
	var gone []image.NodeID
	for _, id := range ids {
		replica, err := replicaByID(s, id, remoting.ControllerInvalidClean)
		switch {
		case err != nil:
			return r.failure(err)
		case isAlive(img, replica.Node) && !living:
			return r.failure(reject(remoting.ControllerInvalidClean, "node %d is running; stop it first, or add -l",
				replica.Node))
		}
		gone = append(gone, replica.Node)
	}
	nodes := placement.Replace(img, s.ID, gone)
	if nodes == nil {
		return r.failure(reject(remoting.ControllerInvalidClean,
			"no node is available to replace node %d in broker %q; start another node first", gone[len(gone)-1],
			s.Name))
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	_, err = f.cluster.Propose(ctx, &controller.PlaceReplicas{Shard: s.ID, Nodes: nodes})
	return r.done(err)
}
