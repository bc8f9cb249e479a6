package kafkacompat

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kafkacompat/grouplog"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
)

// coordinators holds one group host and one transaction host per local shard replica. A host coordinates while this
// node leads its shard. Hosts start eagerly, because sessions and offsets must expire even without requests.
type coordinators struct {
	f    *Front
	ctx  context.Context
	stop context.CancelFunc
	done chan struct{} // closed when follow returns

	mu     sync.Mutex // guards the fields below; not held while closing a host
	hosts  map[image.ShardID]*coordinator
	closed bool
}

type coordinator struct {
	*group.Host
	transactions *txn.Host
	store        *rocketcore.Store
	log          *grouplog.Log // the shard's group state as __consumer_offsets records
}

func newCoordinators(f *Front) *coordinators {
	c := &coordinators{f: f, done: make(chan struct{}), hosts: map[image.ShardID]*coordinator{}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// start begins coordinating. The front must be fully initialized: a coordinator that finds decided transactions
// immediately writes their markers to local shards.
func (c *coordinators) start() {
	c.reconcile()
	go c.follow()
}

// shardsInterval is the period of the scan for new shards. A request for a new shard opens its hosts immediately.
const shardsInterval = 5 * time.Second

func (c *coordinators) follow() {
	defer close(c.done)
	for range ticks.Every(c.ctx, shardsInterval) {
		c.reconcile()
	}
}

// reconcile opens and closes hosts to match the local replicas.
func (c *coordinators) reconcile() {
	for shard := range c.f.node.Image().Shards() {
		if _, err := c.of(shard.ID); err != nil {
			c.drop(shard.ID)
		}
	}
}

// of returns a shard's group host, starting it if necessary.
func (c *coordinators) of(shard image.ShardID) (*group.Host, error) {
	found, err := c.find(shard)
	if err != nil {
		return nil, err
	}
	return found.Host, nil
}

func (c *coordinators) find(shard image.ShardID) (*coordinator, error) {
	store, ok := c.f.node.Store(shard)
	if !ok {
		return nil, group.ErrNotCoordinator
	}
	c.mu.Lock()
	previous := c.hosts[shard]
	if c.closed {
		c.mu.Unlock()
		return nil, group.ErrNotCoordinator
	}
	if previous != nil && previous.store == store {
		c.mu.Unlock()
		return previous, nil
	}
	var nodes group.Nodes
	if of := c.f.options().Nodes; of != nil {
		nodes = of(shard)
	}
	host, err := group.Open(group.Config{
		Storage: groupStorage{c.f.node, shard, store}, Nodes: nodes, Options: c.f.options().Groups, Topic: c.topic,
		Topics: c.f.topics, Setting: c.f.groupSetting, Now: c.f.options().Now, Logger: c.f.log.With("shard", shard),
		Metrics: c.f.options().Metrics,
	})
	var transactions *txn.Host
	if err == nil {
		transactions, err = c.openTransactions(shard, store)
	}
	var found *coordinator
	if err == nil {
		found = &coordinator{host, transactions, store, grouplog.New(store, c.topic)}
		c.hosts[shard] = found
	}
	c.mu.Unlock()
	if previous != nil {
		previous.close() // its store is closed
	}
	return found, err
}

func (c *coordinators) openTransactions(shard image.ShardID, store *rocketcore.Store) (*txn.Host, error) {
	o := c.f.options()
	return txn.Open(txn.Config{
		Storage: transactionStorage{store}, Options: o.Transactions, NewProducerID: c.f.producerIDs.take,
		SendMarkers: c.f.sendMarkers, Now: o.Now,
		Logger: c.f.log.With("shard", shard), Metrics: o.Metrics,
	})
}

// close stops both hosts.
func (c *coordinator) close() {
	c.transactions.Close()
	c.Close()
}

// drop stops the hosts of a shard whose local replica is closed.
func (c *coordinators) drop(shard image.ShardID) {
	c.mu.Lock()
	previous := c.hosts[shard]
	delete(c.hosts, shard)
	c.mu.Unlock()
	if previous != nil {
		previous.close()
	}
}

// topic returns a topic's Kafka name, or its RocketMQ name if it has no Kafka name.
func (c *coordinators) topic(id message.TopicID) (string, bool) {
	t, ok := c.f.node.Image().TopicByID(image.UUID(id))
	if !ok {
		return "", false
	}
	if name, ok := t.KafkaName(); ok {
		return name, true
	}
	return t.Name, true
}

// all returns the group hosts of all local shards.
func (c *coordinators) all() []*group.Host {
	c.reconcile()
	c.mu.Lock()
	defer c.mu.Unlock()
	hosts := make([]*group.Host, 0, len(c.hosts))
	for _, h := range c.hosts {
		hosts = append(hosts, h.Host)
	}
	return hosts
}

// transactionHosts returns the transaction hosts of all local shards.
func (c *coordinators) transactionHosts() []*txn.Host {
	c.reconcile()
	c.mu.Lock()
	defer c.mu.Unlock()
	hosts := make([]*txn.Host, 0, len(c.hosts))
	for _, h := range c.hosts {
		hosts = append(hosts, h.transactions)
	}
	return hosts
}

// configure updates the options of every running host. Hosts that start later read the new options.
func (c *coordinators) configure(o *Options) {
	for _, h := range c.all() {
		h.Configure(o.Groups)
	}
	for _, h := range c.transactionHosts() {
		h.Configure(o.Transactions)
	}
}

func (c *coordinators) close() {
	c.stop()
	<-c.done
	c.mu.Lock()
	c.closed = true
	hosts := c.hosts
	c.hosts = nil
	c.mu.Unlock()
	for _, h := range hosts {
		h.close()
	}
}

// coordinator returns a group's host. The host exists if this node has a replica of the group's shard; the host itself
// checks leadership.
func (f *Front) coordinator(name string) (*group.Host, error) {
	host, err := f.groups.of(f.node.Image().Slot(name))
	if err != nil {
		return nil, fmt.Errorf("group %.100q: %w", name, err)
	}
	return host, nil
}

// topics returns the topics that group members may subscribe to.
func (f *Front) topics() group.Topics { return f.subscribable.at(f.node.Image()) }

// groupSetting returns a group's config override, or "" if it has none.
func (f *Front) groupSetting(name, config string) string {
	if g, ok := f.node.Image().Group(name); ok {
		return g.Configs[config]
	}
	return ""
}

// Coordinator returns the coordinator of a shard's groups, if this node has a replica of the shard.
func (f *Front) Coordinator(shard image.ShardID) (*group.Host, error) { return f.groups.of(shard) }
