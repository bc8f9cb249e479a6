package image

import (
	"cmp"
	"slices"
)

// Topic is a topic with the placement of its queues. It is immutable once it is in an Image.
type Topic struct {
	ID   UUID
	Name string
	// Alias is the topic's name in the protocol in which Name is illegal. It is "" if Name is legal in both, or if no
	// alias was available. See KafkaName and RocketMQName.
	Alias    string
	Queues   []Placement // index = Kafka partition
	Configs  map[string]string
	Created  int64 // log time, ms
	Origin   Origin
	Internal bool // created by the broker for itself: retry, dead-letter or trace topic
	RocketMQ bool // RocketMQ clients have used the topic
	// Moves are the partition moves in progress, by partition, and Departures the recently completed ones, oldest
	// first. MoveEpoch is the last number that was issued for a move or one of its steps.
	Moves      []Move
	Departures []Departure
	MoveEpoch  uint64

	// Derived when the topic enters an image.
	overrides overrides
	onShard   map[ShardID][]int32
	onBroker  map[ShardID][]int32
}

// Placement is the location of a queue on a shard, and its RocketMQ address: Home and LocalID.
type Placement struct {
	Shard ShardID
	// LocalID is the RocketMQ queueId: the queues of a topic with the same home are 0..n-1.
	LocalID int32
	// Away is set while the queue is on another shard than its home, which is then AwayFrom.
	Away     bool
	AwayFrom ShardID
	// EpochBase is added to the shard's term to give Kafka's leader epoch, so that the epoch never decreases for a
	// topic name. Clients cache it by name, even if the topic is deleted and recreated.
	EpochBase int32
	// Since is the log time at which a move gave the partition this shard or this LocalID, or 0.
	Since int64
	// Pinned partitions were placed by an operator. The balancer does not move them.
	Pinned bool
}

// Home returns the shard whose name RocketMQ clients use for the queue. A move does not change it.
func (h Placement) Home() ShardID {
	if h.Away {
		return h.AwayFrom
	}
	return h.Shard
}

// Origin is the protocol through which a topic was created.
type Origin uint8

// The origins.
const (
	ByBroker Origin = iota
	ByKafka
	ByRocketMQ
)

// String names the origin.
func (o Origin) String() string {
	switch o {
	case ByKafka:
		return "kafka"
	case ByRocketMQ:
		return "rocketmq"
	default:
		return "broker"
	}
}

// OnShard returns the partitions that a shard stores. Those that are at home come first, in the order of their queue
// ids. The caller must not modify the slice.
func (t *Topic) OnShard(shard ShardID) []int32 { return t.onShard[shard] }

// OnBroker returns the partitions that have their RocketMQ address on a shard, indexed by queue id, wherever they are
// stored. The caller must not modify the slice.
func (t *Topic) OnBroker(home ShardID) []int32 { return t.onBroker[home] }

// Partition translates a RocketMQ address to the Kafka partition number.
func (t *Topic) Partition(home ShardID, localID int32) (int32, bool) {
	on := t.onBroker[home]
	if localID < 0 || int(localID) >= len(on) {
		return 0, false
	}
	return on[localID], true
}

// LeaderEpoch is Kafka's leader epoch of a queue on a shard with this term.
func (h Placement) LeaderEpoch(term int64) int32 { return h.EpochBase + int32(term) }

// KafkaName returns the topic's name for Kafka clients, or false if it has no legal one.
func (t *Topic) KafkaName() (string, bool) { return t.legalName(KafkaLegal) }

// RocketMQName returns the topic's name for RocketMQ clients, or false if it has no legal one.
func (t *Topic) RocketMQName() (string, bool) { return t.legalName(RocketMQLegal) }

func (t *Topic) legalName(legal func(string) bool) (string, bool) {
	switch {
	case legal(t.Name):
		return t.Name, true
	case t.Alias != "" && legal(t.Alias):
		return t.Alias, true
	default:
		return "", false
	}
}

// derive returns a copy with the derived fields for lookups filled in.
func (t *Topic) derive() *Topic {
	c := *t
	c.overrides = parseOverrides(t.Configs)
	c.onBroker = make(map[ShardID][]int32)
	for p, placed := range t.Queues {
		c.onBroker[placed.Home()] = append(c.onBroker[placed.Home()], int32(p))
	}
	for _, on := range c.onBroker {
		slices.SortStableFunc(on, func(a, b int32) int { return cmp.Compare(t.Queues[a].LocalID, t.Queues[b].LocalID) })
	}
	c.onShard = c.onBroker
	if t.hasAwayQueues() {
		c.onShard = c.groupByShard()
	}
	return &c
}

func (t *Topic) hasAwayQueues() bool {
	return slices.ContainsFunc(t.Queues, func(p Placement) bool { return p.Away })
}

func (t *Topic) groupByShard() map[ShardID][]int32 {
	onShard := make(map[ShardID][]int32)
	for home, on := range t.onBroker {
		for _, p := range on {
			if !t.Queues[p].Away {
				onShard[home] = append(onShard[home], p)
			}
		}
	}
	for p, placed := range t.Queues {
		if placed.Away {
			onShard[placed.Shard] = append(onShard[placed.Shard], int32(p))
		}
	}
	return onShard
}
