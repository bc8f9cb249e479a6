package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Requests from tools to RocketMQ's controller (class ControllerRequestProcessor). The metadata quorum is the
// controller, a shard's leader is the master, its term is the master epoch, and a replica's broker id is its node id.
// Every node serves these requests.

// ControllerMetadata serves CONTROLLER_GET_METADATA_INFO. Tools send their next request to the leader's address, so
// this node advertises itself if they cannot reach the leader.
func ControllerMetadata(r *handler.Request) *remoting.Command {
	f, img := r.Node, r.Node.Image()
	self := f.ID()
	leader := f.Elections.QuorumLeader()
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
			fmt.Fprintf(&voters, "%d:%s;", m.Node, addressOf(r, img, m.Node, 0))
		}
	}
	return r.OK().Field("group", f.Options().ClusterName).IntField("controllerLeaderId", int64(leader)).
		BoolField("isLeader", leader == self).
		Field("controllerLeaderAddress", cmp.Or(addressOf(r, img, leader, 0), addressOf(r, img, self, 0))).
		Field("peers", voters.String())
}

// addressOf returns the address at which the client reaches a shard on a node, or "" if there is none.
func addressOf(r *handler.Request, img *image.Image, node image.NodeID, shard image.ShardID) string {
	endpoint := r.Caller.Endpoint
	endpoint.Listener = image.BaseListener(endpoint.Listener)
	address, _ := r.Node.Router.Address(img, endpoint, node, shard)
	return address
}

// SyncStateSets serves CONTROLLER_GET_SYNC_STATE_DATA. As in Apache RocketMQ, unknown broker names are omitted.
func SyncStateSets(r *handler.Request) *remoting.Command {
	var names []string
	if err := remoting.DecodeBody(r.Body, &names); err != nil {
		return r.Fail(err)
	}
	img := r.Node.Image()
	sets := remoting.SyncStateSets{Brokers: map[string]remoting.SyncStateSet{}}
	for s := range img.Shards() {
		if !slices.Contains(names, s.Name) {
			continue
		}
		set := remoting.SyncStateSet{
			Master: int64(route.LeaderOf(s)), MasterAddress: addressOf(r, img, route.LeaderOf(s), s.ID),
			MasterEpoch: int32(s.Term),
			Epoch:       int32(s.Version),
			InSync:      []remoting.BrokerReplica{}, NotInSync: []remoting.BrokerReplica{},
		}
		for _, replica := range s.Replicas {
			shown := remoting.BrokerReplica{
				Broker: s.Name, ID: int64(replica.Node), Address: addressOf(r, img, replica.Node, s.ID),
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
	return r.WithBody(remoting.EncodeBody(sets), nil)
}

func isAlive(img *image.Image, id image.NodeID) bool {
	n, ok := img.Node(id)
	return ok && !n.Fenced
}

// BrokerEpochs serves GET_BROKER_EPOCH_CACHE.
func BrokerEpochs(_ context.Context, r *handler.Request) *remoting.Command {
	endpoint, broker := handler.Named(r)
	s, store, err := r.Node.Router.Led(r.Node.Image(), endpoint, broker)
	if err != nil {
		return r.Fail(err)
	}
	terms, err := store.Log().Terms()
	if err != nil {
		return r.Fail(err)
	}
	end := int64(message.NewPosition(uint64(store.Log().Applied())+1, 0))
	shown := remoting.BrokerEpochs{
		Cluster: r.Node.Options().ClusterName, Broker: s.Name, Epochs: make([]remoting.BrokerEpoch, len(terms)),
		End: end,
	}
	for i, t := range slices.Backward(terms) {
		start := int64(message.NewPosition(uint64(t.First), 0))
		shown.Epochs[i], end = remoting.BrokerEpoch{Epoch: int32(t.Term), Start: start, End: end}, start
	}
	return r.WithBody(remoting.EncodeBody(shown), nil)
}

// OfController returns the target broker of a controller request.
func OfController(r *handler.Request) (route.Endpoint, string) {
	broker, _ := r.Fields.Get("brokerName")
	return r.Caller.Endpoint, broker
}

// controlled returns the target broker's shard, or an error unless this node leads it.
func controlled(r *handler.Request, img *image.Image) (*image.Shard, error) {
	if cluster, _ := r.Fields.Get("clusterName"); cluster != "" && !r.Node.Router.IsCluster(cluster) {
		return nil, translate.Reject(remoting.ControllerUnknownBroker, "this is cluster %q, not %q",
			r.Node.Options().ClusterName, fault.Clip(cluster))
	}
	_, name := OfController(r)
	s, ok := img.ShardByName(name)
	if !ok {
		return nil, translate.Reject(remoting.ControllerUnknownBroker,
			"broker %q does not exist; mqadmin clusterList lists the brokers", fault.Clip(name))
	}
	_, err := r.Node.Router.StoreOf(img, s)
	return s, err
}

// replicaByID finds a replica by its broker id, or returns a rejection with the given code.
func replicaByID(s *image.Shard, id string, code remoting.ResponseCode) (image.Replica, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(id), 10, 32)
	replica, ok := s.ReplicaOn(image.NodeID(n))
	if err != nil || !ok {
		return replica,
			translate.Reject(code, "broker %q has no replica %q; its replica ids are the node ids %v", s.Name,
				fault.Clip(id), s.Nodes())
	}
	return replica, nil
}

// ElectMaster serves CONTROLLER_ELECT_MASTER.
func ElectMaster(ctx context.Context, r *handler.Request) *remoting.Command {
	f, img := r.Node, r.Node.Image()
	s, err := controlled(r, img)
	if err != nil {
		return r.Fail(err)
	}
	id, _ := r.Fields.Get("brokerId")
	to, err := replicaByID(s, id, remoting.ControllerElectionFailed)
	if err != nil {
		return r.Fail(err)
	}
	if to.Node == route.LeaderOf(s) {
		return r.Fail(translate.Reject(remoting.ControllerMasterStillExists,
			"node %d is already the leader of broker %q",
			to.Node, s.Name))
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	term, err := f.Elections.Elect(ctx, s, to)
	if err != nil {
		return r.Fail(translate.Reject(remoting.ControllerElectionFailed,
			"cannot make node %d the leader of broker %q: %v",
			to.Node, s.Name, err))
	}
	if now, ok := f.Image().Shard(s.ID); ok {
		s = now
	}
	var group remoting.BrokerMemberGroup
	group.Members.Name = s.Name
	group.Members.Cluster = f.Options().ClusterName
	group.Members.Addresses = map[int64]string{}
	for _, id := range s.Nodes() {
		group.Members.Addresses[int64(id)] = addressOf(r, img, id, s.ID)
	}
	return r.WithBody(remoting.EncodeBody(group), nil).IntField("masterBrokerId", int64(to.Node)).
		Field("masterAddress", addressOf(r, img, to.Node, s.ID)).
		IntField("masterEpoch", term).IntField("syncStateSetEpoch", int64(s.Version))
}

// CleanReplicas serves CLEAN_BROKER_DATA: it removes replicas from a broker. The shard keeps its replication factor, so
// other nodes replace them.
func CleanReplicas(ctx context.Context, r *handler.Request) error {
	f := r.Node
	img := r.Node.Image()
	fields := r.Reader()
	ids := splitNames(fields.OptionalString("brokerControllerIdsToClean"), ";")
	living := fields.OptionalBool("isCleanLivingBroker", false)
	s, err := controlled(r, img)
	if err = cmp.Or(fields.Err(), err); err != nil {
		return err
	}
	if len(ids) == 0 {
		return translate.Reject(remoting.ControllerInvalidClean,
			"cannot remove all of broker %q; select from its replicas %v with -b", s.Name, s.Nodes())
	}
	var gone []image.NodeID
	for _, id := range ids {
		replica, err := replicaByID(s, id, remoting.ControllerInvalidClean)
		switch {
		case err != nil:
			return err
		case isAlive(img, replica.Node) && !living:
			return translate.Reject(remoting.ControllerInvalidClean,
				"node %d is running; stop it first, or add -l",
				replica.Node)
		}
		gone = append(gone, replica.Node)
	}
	nodes := placement.Replace(img, s.ID, gone)
	if nodes == nil {
		return translate.Reject(remoting.ControllerInvalidClean,
			"no node is available to replace node %d in broker %q; start another node first", gone[len(gone)-1],
			s.Name)
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	_, err = f.Propose(ctx, &controller.PlaceReplicas{Shard: s.ID, Nodes: nodes})
	return err
}
