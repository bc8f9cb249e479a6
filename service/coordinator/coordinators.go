// Package coordinator hosts the group and transaction coordinators (packages group and txn) of the shards that this
// node leads. It connects them to their shard's store and to other nodes. Groups of all protocols share them.
package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/leader"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Service holds one group host and one transaction host per local shard replica. A host coordinates while this node
// leads its shard. Hosts start eagerly, because sessions and offsets must expire even without requests.
type Service struct {
	env              *env.Env
	transactionCalls *rpc.Method[transactionRequest, transactionResponse]
	lockCalls        *rpc.Method[lockRequest, lockResponse]
	members          members
	subscribable     subscribable
	producerIDs      producerIDs
	mover            slotMover
	// AfterMoveStep, if not nil, is called after each of SlotMoveSteps, so that a simulation can crash the node there.
	AfterMoveStep func(step string)

	mu      sync.Mutex // guards the fields below; not held while closing a host
	hosts   map[image.ShardID]*shardHosts
	clients func(image.ShardID) group.Nodes
	stopped error // why no host can open; nil between Start and Close
}

// shardHosts are the coordinators of one shard, for one view of its slots.
type shardHosts struct {
	groups       *group.Host
	transactions *txn.Host
	store        *rocketcore.Store
	slots        *rocketcore.SlotView
	closed       chan struct{}
}

// New returns the service, which coordinates nothing until Start.
func New(e *env.Env) *Service {
	c := &Service{env: e, hosts: map[image.ShardID]*shardHosts{}, stopped: group.ErrLoading}
	c.transactionCalls = rpc.Provide(e.Calls, "transactions", c.serveTransactionRequest)
	c.lockCalls = rpc.Provide(e.Calls, "queue locks", c.serveLockRequest)
	c.members.claimCalls = rpc.Provide(e.Calls, "claim topic", c.serveClaim)
	c.members.membershipCalls = rpc.Provide(e.Calls, "memberships", c.serveMemberships)
	c.initSlotMover(e.Metrics)
	return c
}

// SetClients supplies the nodes whose RocketMQ clients are members of a shard's groups. Call it before Start.
func (c *Service) SetClients(of func(image.ShardID) group.Nodes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients = of
}

// Start begins coordinating. A coordinator that finds decided transactions immediately writes their markers.
func (c *Service) Start() {
	c.mu.Lock()
	c.stopped = nil
	c.mu.Unlock()
	c.env.Go(func(ctx context.Context) { c.env.Leaders.Follow(ctx, c.keepHosts) })
	c.env.Go(func(ctx context.Context) { c.env.Leaders.Run(ctx, c.moveSlots) })
	c.env.Go(c.maintainBaselines)
}

// keepHosts keeps the hosts of a replica open for as long as the replica is. Followers have hosts too, which reject
// requests and load their state as soon as the replica leads.
func (c *Service) keepHosts(ctx context.Context, replica leader.Replica) {
	_, _ = c.find(replica.Shard) // fails only if the replica or the service is closed already
	<-ctx.Done()
	c.drop(replica)
}

// Host returns a shard's group host, starting it if necessary. The host exists if this node has a replica of the shard;
// the host itself checks leadership.
func (c *Service) Host(shard image.ShardID) (*group.Host, error) {
	found, err := c.find(shard)
	if err != nil {
		return nil, err
	}
	return found.groups, nil
}

// GroupHost returns the Host of a group's shard.
func (c *Service) GroupHost(name string) (*group.Host, error) {
	found, err := c.holder(c.env.Image().Slot(name), name)
	if err != nil {
		return nil, fmt.Errorf("group %.100q: %w", name, err)
	}
	return found.groups, nil
}

// holder returns a shard's hosts if they serve a group or transactional id. They do so for as long as they run, because
// a slot change replaces them.
func (c *Service) holder(shard image.ShardID, name string) (*shardHosts, error) {
	found, err := c.find(shard)
	if err == nil && !found.slots.Holds(name) {
		return nil, group.ErrNotCoordinator
	}
	return found, err
}

func (c *Service) find(shard image.ShardID) (*shardHosts, error) {
	c.mu.Lock()
	store, ok := c.env.Store(shard) // under the lock, so that a closed replica cannot displace its successor's hosts
	if !ok {
		c.mu.Unlock()
		return nil, group.ErrNotCoordinator
	}
	previous, slots := c.hosts[shard], store.Slots().View()
	if err := c.stopped; err != nil {
		c.mu.Unlock()
		return nil, err
	}
	if previous != nil && previous.store == store && previous.slots == slots {
		c.mu.Unlock()
		return previous, nil
	}
	var nodes group.Nodes
	if c.clients != nil {
		nodes = c.clients(shard)
	}
	host, err := group.Open(group.Config{
		Storage: groupStorage{c.env.Node, shard, slotStorage{store, slots}}, Nodes: nodes,
		Options: c.env.Options().Groups, Topic: c.TopicName, Topics: c.Topics, Setting: c.groupSetting,
		Holds: slots.Holds, Now: c.env.Now, Logger: c.env.Log.With("shard", shard), Metrics: c.env.Metrics,
	})
	var transactions *txn.Host
	if err == nil {
		transactions, err = c.openTransactions(shard, slotStorage{store, slots})
	}
	var found *shardHosts
	if err == nil {
		found = &shardHosts{host, transactions, store, slots, make(chan struct{})}
		c.hosts[shard] = found
		c.env.Go(func(context.Context) { c.replaceAfterSlotChange(shard, found) })
		if previous != nil {
			c.env.Go(func(context.Context) { previous.close() }) // the caller may be one of its tasks
		}
	}
	c.mu.Unlock()
	return found, err
}

func (c *Service) replaceAfterSlotChange(shard image.ShardID, h *shardHosts) {
	select {
	case <-h.slots.Replaced():
		_, _ = c.find(shard) // fails only if the replica or the service is closed
	case <-h.closed:
	}
}

func (c *Service) openTransactions(shard image.ShardID, store slotStorage) (*txn.Host, error) {
	return txn.Open(txn.Config{
		Storage: transactionStorage{store}, Options: c.env.Options().KafkaTransactions, NewProducerID: c.NewProducerID,
		SendMarkers: c.sendMarkers, Now: c.env.Now, Logger: c.env.Log.With("shard", shard), Metrics: c.env.Metrics,
	})
}

// close stops both hosts.
func (h *shardHosts) close() {
	h.transactions.Close()
	h.groups.Close()
	close(h.closed)
}

// drop stops the hosts of a replica, unless those of a newer replica have replaced them.
func (c *Service) drop(replica leader.Replica) {
	c.mu.Lock()
	h := c.hosts[replica.Shard]
	if h == nil || h.store != replica.Store {
		c.mu.Unlock()
		return
	}
	delete(c.hosts, replica.Shard)
	c.mu.Unlock()
	h.close()
}

// TopicName returns a topic's Kafka name, or its RocketMQ name if it has no Kafka name.
func (c *Service) TopicName(id message.TopicID) (string, bool) {
	res := route.ResolveID(c.env.Image(), image.UUID(id))
	if res.Topic == nil {
		return "", false
	}
	return cmp.Or(res.Name, res.Topic.Name), true
}

// GroupHosts returns the group coordinators of all local shard replicas.
func (c *Service) GroupHosts() []*group.Host {
	return hostsOf(c, func(h *shardHosts) *group.Host { return h.groups })
}

// TransactionHosts returns the transaction coordinators of all local shard replicas.
func (c *Service) TransactionHosts() []*txn.Host {
	return hostsOf(c, func(h *shardHosts) *txn.Host { return h.transactions })
}

func hostsOf[H any](c *Service, pick func(*shardHosts) H) (hosts []H) {
	for shard := range c.env.Image().Shards() {
		if h, err := c.find(shard.ID); err == nil {
			hosts = append(hosts, pick(h))
		}
	}
	return hosts
}

// Reconfigure applies the current options to every running host. Hosts that start later read them anyway.
func (c *Service) Reconfigure() {
	o := c.env.Options()
	for _, h := range c.GroupHosts() {
		h.Configure(o.Groups)
	}
	for _, h := range c.TransactionHosts() {
		h.Configure(o.KafkaTransactions)
	}
}

// Stop closes all hosts.
func (c *Service) Stop() {
	c.mu.Lock()
	c.stopped = group.ErrNotCoordinator
	hosts := c.hosts
	c.hosts = nil
	c.mu.Unlock()
	for _, h := range hosts {
		h.close()
	}
}

// Topics returns the topics that group members may subscribe to.
func (c *Service) Topics() group.Topics { return c.subscribable.at(c.env.Image()) }

// groupSetting returns a group's config override, or "" if it has none.
func (c *Service) groupSetting(name, config string) string {
	return route.GroupConfigs(c.env.Image(), name)[config]
}

// Groups lists the groups that this node coordinates.
func (c *Service) Groups() (all []group.Listed) {
	for _, host := range c.GroupHosts() {
		if listed, err := host.List(nil); err == nil { // on error, another node is the coordinator
			all = append(all, listed...)
		}
	}
	return all
}
